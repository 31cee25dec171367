"""Crashes: the service on some nodes is killed, and restarted when the fault is healed.

Kills can overlap with each other and with other faults that stop a service. A node stays down until all such faults are
healed (`nemeses.down`). A kill skips a node that is already down, and healing the kill does not restart that node.
"""

from collections.abc import Mapping

from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.history.faults import Effect, Evidence, Fault, FaultDescription, Injection
from splitbrain.nemeses import down
from splitbrain.nemeses.stopping import VICTIMS, Stopping
from splitbrain.nemeses.victims import resolve


class Kill(Stopping):
    """Crashes: the service on some nodes is killed, and restarted when the fault is healed."""

    family = "kill"
    description = FaultDescription(
        {Effect.RESTARTS}, "Kill {nodes}", "restart", like=["kill"], variations={"targets": VICTIMS}
    )
    needs = frozenset({"kill"})

    async def inject(self, cluster: Cluster, fault: Fault) -> Injection:
        nodes = resolve(fault.draw, cluster.nodes)
        hits = await self.await_event(cluster, fault, nodes)
        down.want(cluster, fault.id, nodes)
        evidence = await down.processes(cluster).kill(nodes)
        down.settle(cluster, fault.id, evidence)
        return hits.injection(nodes, evidence)

    async def heal(self, cluster: Cluster, fault: Fault) -> Mapping[str, Evidence]:
        return await down.release(cluster, fault.id)

    async def teardown(self, cluster: Cluster) -> None:
        await down.release_all(cluster, self.family)
