"""Asks the servers whether they have evicted keys, if their settings allow that."""

from __future__ import annotations

import asyncio

from splitbrain.harness.contracts._abilities.probes import probing
from splitbrain.harness.contracts._permitted_losses import PERMITTED_LOSS, Evicts
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.running.execution.journal import Journal

_PAUSE_S = 0.25
"""A server forgets its evictions when it restarts, so one question at the end of the run would miss them."""


class EvictionObserver:
    """Records the first eviction. It came after the latest question that every server answered with none."""

    def __init__(self, target: Evicts, cluster: Cluster, journal: Journal) -> None:
        self._target = target
        self._cluster = cluster
        self._journal = journal
        self._since_ns = 0
        self._has_evicted = False

    async def watch(self) -> None:
        while not self._has_evicted:
            await self.look()
            await asyncio.sleep(_PAUSE_S)

    async def look(self) -> None:
        asked_ns = self._journal.now()
        with probing():
            eviction = await self._target.eviction(self._cluster)
        if eviction and not self._has_evicted:
            self._has_evicted = True
            self._journal.mark(PERMITTED_LOSS, {"since_ns": self._since_ns, "why": eviction})
        elif eviction is not None:
            self._since_ns = asked_ns
