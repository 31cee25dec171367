"""Planted bugs for the outbox store. Each overrides one method."""

from __future__ import annotations

from typing import Any

from splitbrain.targets.bundled.servers.outbox import Entry, Outbox


class AcceptsBeforeDurable(Outbox):
    """A branch server that acknowledges an entry before syncing it to disk. A crash can then lose the entry.

    Real-world example: producers that buffer messages, or brokers that flush periodically.
    """

    async def _make_durable(self, number: int) -> None:
        self.after(1, lambda: self.spawn(super(AcceptsBeforeDurable, self)._make_durable(number)))


class BooksAgain(Outbox):
    """A head office server that does not detect duplicates. An entry that is sent again is counted twice.

    A branch sends an entry again if the confirmation is lost. This resembles a consumer that treats at-least-once
    delivery as exactly-once.
    """

    def _is_new(self, branch: str, entry: Entry) -> bool:
        return True


class DropsOldest(Outbox):
    """A branch server that silently drops its oldest entry when its queue is full.

    Real-world example: ring buffers in log shippers and agents.
    """

    def _make_room(self) -> None:
        if len(self._waiting) >= self._limit:
            self._waiting.popleft()


class ForgetsQueue(Outbox):
    """A branch server that loses its undelivered entries on restart, and recovers only its sequence number.

    Real-world example: an in-memory retry queue beside a durable journal.
    """

    def _recover(self, records: list[Any]) -> None:
        super()._recover(records)
        self._waiting.clear()
