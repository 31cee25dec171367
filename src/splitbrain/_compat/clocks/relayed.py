"""The clocks of Maelstrom nodes, from when a new program did not inherit its node's clock."""

from __future__ import annotations

from typing import Any

from splitbrain.harness.clusters.linux.agent.proxies import RemoteClocks
from splitbrain.harness.contracts.faults import Evidence


class RelayedClocks(RemoteClocks):
    """The capability to change the clocks of Maelstrom nodes that run behind relays. When a node restarts, its clock
    offset is set again after the node has answered `init`."""

    def __init__(self, agent: Any) -> None:
        super().__init__(agent)
        self._offsets_ms: dict[str, float] = {}

    async def skew(self, node: str, offset_ms: float) -> Evidence:
        self._offsets_ms[node] = offset_ms
        return await super().skew(node, offset_ms)

    async def drift(self, node: str, ppm: int) -> Evidence:
        self._offsets_ms.pop(node, None)  # a drifting clock is set continuously
        return await super().drift(node, ppm)

    async def set_again(self, node: str) -> None:
        """Sets the node's clock offset again, so that the offset also applies to a newly started program."""
        if offset_ms := self._offsets_ms.get(node):
            await self.skew(node, offset_ms)
