"""Pauses: the service on some nodes is suspended and later resumed.

A pause imitates a long garbage collection or a virtual machine migration.

A node that is down or already paused is `skipped`. A node that is killed while paused restarts unpaused, so healing the
pause reports that there was nothing to do.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from splitbrain.harness.contracts.abilities import HELD_CALL, IN_RECOVERY
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.history.faults import Effect, Evidence, Fault, FaultDescription, Injection, Status
from splitbrain.nemeses.down import processes
from splitbrain.nemeses.stopping import Stopping
from splitbrain.nemeses.victims import resolve

_HOLD_ACTION = f"Pause one thread of {{nodes}} just before it {{{HELD_CALL}}}"


class Pause(Stopping):
    """Pauses: the service on some nodes is suspended and later resumed, as in a long garbage collection.

    Args:
        aim: as for `kill`; or `recovery-call` to pause one thread before a file operation that only a recovery makes.
            Only for real programs in the simulator.
    """

    family = "pause"
    description = FaultDescription(
        {Effect.PAUSES},
        "Pause {nodes}",
        "resume",
        like=["pause"],
        variations={"targets": ("one", "minority", "majority", "primaries")},
    )
    needs = frozenset({"pause"})
    aims = (*Stopping.aims, IN_RECOVERY)

    def __init__(
        self, *, interval: float | str = 10, targets: Any = None, when: Any = "scheduled", aim: Any = None
    ) -> None:
        super().__init__(interval=interval, targets=targets, when=when, aim=aim)
        self._held: dict[str, list[str]] = {}

    async def inject(self, cluster: Cluster, fault: Fault) -> Injection:
        nodes = resolve(fault.draw, cluster.nodes)
        if fault.draw.get("aim") == IN_RECOVERY:
            return await self._hold_thread(cluster, fault, nodes)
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

    async def _hold_thread(self, cluster: Cluster, fault: Fault, nodes: Sequence[str]) -> Injection:
        evidence = await processes(cluster).hold_thread(nodes, fault.draw["seed"], self.patience_s)
        self._held[fault.id] = [node for node, one in evidence.items() if one.status is Status.APPLIED]
        if not self._held[fault.id]:
            return Injection({"nodes": nodes}, evidence)
        [node] = self._held[fault.id]
        call = evidence[node].measured
        resolved = {"nodes": [node], HELD_CALL: f"{call['call']}s {call['file']}"}
        description = replace(self.description, action=_HOLD_ACTION)
        return Injection(resolved, {node: Evidence(Status.APPLIED, {**call, "event": IN_RECOVERY})}, description)

    async def heal(self, cluster: Cluster, fault: Fault) -> Mapping[str, Evidence]:
        if fault.draw.get("aim") == IN_RECOVERY:
            return {node: await processes(cluster).release_thread(node) for node in self._held.pop(fault.id, [])}
        evidence = await processes(cluster).resume(self._held.get(fault.id, []))
        self._held.pop(fault.id, None)
        return evidence

    async def teardown(self, cluster: Cluster) -> None:
        self._held.clear()
        await processes(cluster).resume(cluster.nodes)
