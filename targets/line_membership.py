"""Membership changes over the line protocol of `splitbrain.targets.registers`. These requests go to the leader:

members             ok NODE NODE ...
remove NODE         ok
admit NODE          ok
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from functools import partial

from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.targets import membership, registers
from splitbrain.targets.request_errors import NotSent


@dataclass(frozen=True, slots=True)
class LineMembership:
    """Membership changes over the line protocol of `splitbrain.targets.registers`.

    `definite` lists the error codes after which the membership is known to be unchanged.
    """

    system: str
    definite: Collection[str]

    async def members(self, cluster: Cluster) -> Sequence[str]:
        return (await membership.read(self.system, partial(_ask, cluster, "members"))).split()

    async def leave(self, cluster: Cluster, node: str) -> None:
        """Removes the node from the membership. The node keeps running and keeps its data."""
        await membership.change(self.system, _ask(cluster, "remove", node), self.definite)

    async def join(self, cluster: Cluster, node: str) -> None:
        """Adds the node as a voter."""
        await membership.change(self.system, _ask(cluster, "admit", node), self.definite)


async def _ask(cluster: Cluster, *words: str) -> str:
    leaders = await registers.primaries(cluster)
    if not leaders:
        raise NotSent("no node reports being the leader")
    line = registers.Line(partial(cluster.dial, leaders[0], registers.PORT))
    try:
        return (await line.ask(*words))[1]
    finally:
        line.drop()
