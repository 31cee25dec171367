"""Planted bugs for the outbox store. Each overrides one method."""

from __future__ import annotations

from typing import Any

from splitbrain.targets.bundled.servers.outbox import Entry, Outbox


class AcceptsBeforeDurable(Outbox):
    """A branch that acknowledges an entry before syncing it, so a crash loses it. Real-world example: producers that
    buffer messages, or brokers that flush periodically."""

    async def _make_durable(self, number: int) -> None:
        self.after(1, lambda: self.spawn(super(AcceptsBeforeDurable, self)._make_durable(number)))


class BooksAgain(Outbox):
    """A head office that does not skip duplicates, so it counts an entry twice if the confirmation is lost.

    This resembles a consumer that treats at-least-once delivery as exactly-once.
    """

    def _is_new(self, branch: str, entry: Entry) -> bool:
        return True


class DropsOldest(Outbox):
    """A branch that silently drops its oldest entry when the queue is full. Real-world example: ring buffers in log
    shippers and agents."""

    def _make_room(self) -> None:
        if len(self._waiting) >= self._limit:
            self._waiting.popleft()


class ForgetsQueue(Outbox):
    """A branch that recovers its sequence number after a restart, but not its pending entries. Real-world example: an
    in-memory retry queue beside a durable journal."""

    def _recover(self, records: list[Any]) -> None:
        super()._recover(records)
        self._waiting.clear()
