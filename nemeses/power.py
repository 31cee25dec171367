"""Power losses: some nodes stop at once and lose data that were not synced to disk.

Writes that a store acknowledged without syncing are missing when the fault is healed. By default, at most a minority
loses power at once. `targets: all` simulates the outage of a rack or data centre. Such an outage exposes stores that
rely on copies in other nodes' memory.
"""

from collections.abc import Mapping
from typing import Any

from splitbrain.harness.basics import options
from splitbrain.harness.contracts.aimed_faults import POWER_LOSS
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.history.faults import Effect, Evidence, Fault, FaultDescription, Injection
from splitbrain.nemeses import down
from splitbrain.nemeses.stopping import VICTIMS, Stopping
from splitbrain.nemeses.victims import resolve


class Power(Stopping):
    """Power losses: some nodes stop at once and lose data that were not synced to disk.

    Args:
        loses: how much unsynced data is lost: `all`, or `some` for a random part. Only for real programs in the
            simulator.
        sync_setup: whether to sync all files before the load starts.
    """

    family = "power"
    description = FaultDescription(
        {Effect.RESTARTS}, "Cut the power of {nodes}", "restart", like=["power"], variations={"targets": VICTIMS}
    )
    needs = frozenset({"power-loss"})

    def __init__(
        self,
        *,
        interval: float | str = 10,
        targets: Any = None,
        when: Any = "scheduled",
        aim: Any = None,
        loses: Any = "some",
        sync_setup: bool = False,
    ) -> None:
        super().__init__(interval=interval, targets=targets, when=when, aim=aim)
        [self.loses] = options.choices(self.family, "loses", [loses], ("some", "all"))
        self.outcomes = POWER_LOSS if self.loses == "some" else ""
        self.sync_setup = options.flag(self.family, "sync_setup", sync_setup)

    async def setup(self, cluster: Cluster) -> None:
        await super().setup(cluster)
        disks = cluster.disks
        if self.sync_setup and disks:
            await disks.sync_all()

    async def inject(self, cluster: Cluster, fault: Fault) -> Injection:
        assert cluster.disks is not None, "a run is refused before it starts on a cluster that cannot lose power"
        nodes = resolve(fault.draw, cluster.nodes)
        hits = await self.await_event(cluster, fault, nodes)
        down.want(cluster, fault.id, nodes)
        if self.loses == "all":
            evidence = await cluster.disks.lose_all_unsynced(nodes)
        else:
            evidence = await cluster.disks.lose_power(nodes)
        down.settle(cluster, fault.id, evidence)
        return hits.injection(nodes, evidence)

    async def heal(self, cluster: Cluster, fault: Fault) -> Mapping[str, Evidence]:
        return await down.release(cluster, fault.id)

    async def teardown(self, cluster: Cluster) -> None:
        await down.release_all(cluster, self.family)
