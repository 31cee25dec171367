"""Planted bugs for the sloppy quorum store. Each overrides one method."""

from __future__ import annotations

from splitbrain.targets.bundled.servers.quorum import Key, Version
from splitbrain.targets.bundled.servers.sloppy_quorum import SloppyQuorum


class HintsInMemory(SloppyQuorum):
    """A fallback server that keeps hints only in memory, so a crash before the handoff loses acknowledged writes.
    Real-world example: Cassandra's hints between two flushes."""

    def _note_hint(self, key: Key, version: Version | None, owner: str) -> None:
        return


class HintsSentOnce(SloppyQuorum):
    """A fallback server that deletes a hint as soon as it is sent, without waiting for confirmation. Real-world
    example: handoff over a transport that is assumed to be reliable."""

    async def _hand(self, owner: str, hints: list[tuple[Key, Version]]) -> None:
        self._drop(owner, hints)
        await super()._hand(owner, hints)


class HintsNeverSent(SloppyQuorum):
    """A fallback server that stores hints but never hands them off. Real-world example: a stalled or disabled handoff,
    like Cassandra's `hinted_handoff_enabled: false` without repairs."""

    def _hand_over(self) -> None:
        return
