"""Pauses: the service on some nodes is suspended and later resumed.

A pause imitates a long garbage collection or a virtual machine migration.

A node that is down or already paused is `skipped`. A node that is killed while paused restarts unpaused, so healing the
pause reports that there was nothing to do.
"""

from collections.abc import Mapping
from typing import Any

from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.history.faults import Effect, Evidence, Fault, FaultDescription, Injection, Status
from splitbrain.nemeses.down import processes
from splitbrain.nemeses.stopping import Stopping
from splitbrain.nemeses.victims import resolve


class Pause(Stopping):
    """Pauses: the service on some nodes is suspended and later resumed, as in a long garbage collection."""

    family = "pause"
    description = FaultDescription(
        {Effect.PAUSES},
        "Pause {nodes}",
        "resume",
        like=["pause"],
        variations={"targets": ("one", "minority", "majority", "primaries")},
    )
    needs = frozenset({"pause"})

    def __init__(
        self, *, interval: float | str = 10, targets: Any = None, when: Any = "scheduled", aim: Any = None
    ) -> None:
        super().__init__(interval=interval, targets=targets, when=when, aim=aim)
        self._held: dict[str, list[str]] = {}

    async def inject(self, cluster: Cluster, fault: Fault) -> Injection:
        nodes = resolve(fault.draw, cluster.nodes)
        hits = await self.await_event(cluster, fault, nodes)
        self._held[fault.id] = nodes  # recorded first, so that a partial pause is healed in full
        evidence = {
            **await processes(cluster).pause([node for node in nodes if node not in hits.files]),
            **{node: Evidence(Status.APPLIED, {"state": "paused"}) for node in hits.files},
        }
        self._held[fault.id] = [
            node for node in nodes if node not in evidence or evidence[node].status is not Status.SKIPPED
        ]
        return hits.injection(nodes, evidence)

    async def heal(self, cluster: Cluster, fault: Fault) -> Mapping[str, Evidence]:
        evidence = await processes(cluster).resume(self._held.get(fault.id, []))
        self._held.pop(fault.id, None)
        return evidence

    async def teardown(self, cluster: Cluster) -> None:
        self._held.clear()
        await processes(cluster).resume(cluster.nodes)
