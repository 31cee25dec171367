"""Wipes: a node is killed, and returns with an empty disk, as after the replacement of a machine or a lost volume.

Many correct systems do not survive this: a Raft node that forgets its votes and its log breaks the protocol. Only a
claim that lists `wipe` therefore covers it.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import ClassVar

from splitbrain.harness.basics.errors import Unsupported
from splitbrain.harness.contracts.abilities import replace_disk
from splitbrain.harness.contracts.cluster import Cluster, whole
from splitbrain.harness.contracts.nemesis import Source, unless_scheduled
from splitbrain.harness.contracts.system import own_volumes, system_of
from splitbrain.harness.contracts.target import Target
from splitbrain.harness.history.faults import Effect, Evidence, Fault, FaultDescription, Injection, Status
from splitbrain.nemeses import down
from splitbrain.nemeses.targeted import Targeted
from splitbrain.nemeses.victims import resolve


class Wipe(Targeted):
    """Wipes: a node is killed, and returns with an empty data directory, or with new volumes if it is a container."""

    family = "wipe"
    description = FaultDescription(
        {Effect.RESTARTS}, "Kill {nodes} and erase the disk", "restart", on_request=True, claimed_by_default=False
    )
    usual_targets: ClassVar[Sequence[str]] = ("one", "primaries")
    needs = frozenset({"kill", "wipe"})
    _target: Target

    def meet(self, target: Target) -> None:
        self._target = target

    def check_nodes(self, nodes: Sequence[str]) -> None:
        """Raises `Unsupported` if none of the nodes has anything to erase."""
        super().check_nodes(nodes)
        system = system_of(self._target, self._target.node_names or nodes)
        if all(own_volumes(system, node) == {} for node in nodes):
            raise Unsupported(f"{self.family} erases volumes, but none of {', '.join(nodes)} has a volume of its own")

    def unused_options(self, source: Source) -> Mapping[str, str]:
        return unless_scheduled(source)

    async def inject(self, cluster: Cluster, fault: Fault) -> Injection:
        nodes, system = resolve(fault.draw, cluster.nodes), system_of(self._target, whole(cluster).nodes)
        evidence = dict.fromkeys(nodes, Evidence(Status.SKIPPED, why="the node has no volume of its own"))
        stored = [node for node in nodes if own_volumes(system, node) != {}]
        down.want(cluster, fault.id, stored)
        for node, killed in (await down.processes(cluster).kill(stored)).items():
            is_stopped = killed.status is not Status.INDETERMINATE
            evidence[node] = await replace_disk(cluster, system, node) if is_stopped else killed
            if evidence[node].status is Status.SKIPPED and killed.status is Status.APPLIED:
                evidence[node] = replace(evidence[node], status=Status.INDETERMINATE)  # the node is down nevertheless
        return Injection({"nodes": nodes}, evidence)

    async def heal(self, cluster: Cluster, fault: Fault) -> Mapping[str, Evidence]:
        return await down.release(cluster, fault.id)

    async def teardown(self, cluster: Cluster) -> None:
        await down.release_all(cluster, self.family)
