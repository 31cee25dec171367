"""Planted bugs for the sloppy quorum store. Each overrides one method."""

from __future__ import annotations

from splitbrain.targets.bundled.servers.quorum import Key, Version
from splitbrain.targets.bundled.servers.sloppy_quorum import SloppyQuorum


class HintsInMemory(SloppyQuorum):
    """A stand-in replica that keeps hinted writes only in memory. A crash before the handoff loses those writes.

    The writes were already acknowledged. Real-world example: Cassandra's hints between two flushes.
    """

    def _note_hint(self, key: Key, version: Version | None, owner: str) -> None:
        return


class HintsSentOnce(SloppyQuorum):
    """A stand-in replica that sends a hinted write and deletes it at once, without waiting for confirmation.

    Real-world example: handoff over a transport that is assumed to be reliable.
    """

    async def _hand(self, owner: str, hints: list[tuple[Key, Version]]) -> None:
        self._drop(owner, hints)
        await super()._hand(owner, hints)


class HintsNeverSent(SloppyQuorum):
    """A stand-in replica that stores hinted writes but never delivers them to the intended replica.

    Real-world example: a stalled or disabled handoff, like Cassandra's `hinted_handoff_enabled: false` without repairs.
    """

    def _hand_over(self) -> None:
        return
