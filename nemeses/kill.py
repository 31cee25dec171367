"""Crashes: the service on some nodes is killed, and restarted when the fault is healed.

Kills can overlap with each other and with other faults that stop a service. A node stays down until all such faults are
healed (`nemeses.down`). A kill skips a node that is already down, and healing the kill does not restart that node.

No system has to work without a process that it never replaces. If only one process is killed and none takes its place,
the rest of the node is therefore killed too, as a failed liveness probe would have it.
"""

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from splitbrain.harness.basics import options
from splitbrain.harness.basics.errors import Unsupported
from splitbrain.harness.contracts.abilities import NEW_ADDRESS, ONE_PROCESS, REPLACED, WAITED_S
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.nemesis import Source
from splitbrain.harness.contracts.system import System
from splitbrain.harness.contracts.target import Target
from splitbrain.harness.history.faults import Effect, Evidence, Fault, FaultDescription, Injection, Status
from splitbrain.nemeses import down
from splitbrain.nemeses.addresses import fixed_addresses
from splitbrain.nemeses.stopping import VICTIMS, Stopping
from splitbrain.nemeses.victims import resolve

_REPLACEMENT_S_MAX = 5.0
"""The time for a supervisor to replace a process. Those that poll their children usually do so every second."""


class Kill(Stopping):
    """Crashes: the service on some nodes is killed, and restarted when the fault is healed.

    Args:
        processes: `all`, or `one` to kill a single child process. Only for real programs in the simulator.
        address: `same`, or `new` to restart a node under its name with another address. Only for real programs in the
            simulator.
    """

    family = "kill"
    description = FaultDescription(
        {Effect.RESTARTS}, "Kill {nodes}", "restart", like=["kill"], variations={"targets": VICTIMS}
    )
    needs = frozenset({"kill"})

    def __init__(
        self,
        *,
        interval: float | str = 10,
        targets: Any = None,
        when: Any = "scheduled",
        aim: Any = None,
        processes: str = "all",
        address: str = "same",
    ) -> None:
        super().__init__(interval=interval, targets=targets, when=when, aim=aim)
        self._kills_one = options.choices(self.family, "processes", [processes], ("all", "one")) == ("one",)
        [address] = options.choices(self.family, "address", [address], ("same", "new"))
        self._moves = address == "new" and not self._kills_one
        if self._kills_one:
            self.needs |= {ONE_PROCESS}
            effects = {Effect.RESTARTS, Effect.EXCUSES_EXIT}  # a parent may rightly exit with its child
            self.description = replace(self.description, effects=effects, action="Kill one process of {nodes}")
        if self._moves:
            self.needs |= {NEW_ADDRESS}
            self.description = replace(self.description, undo="restart with another address")
        self._system: System
        self._fixed: Mapping[str, str] = {}

    def unused_options(self, source: Source) -> Mapping[str, str]:
        unused = {"address": "with `processes: one`, which leaves the node where it is"} if self._kills_one else {}
        return {**super().unused_options(source), **unused}

    def meet_system(self, system: System) -> None:
        self._system = system

    def meet(self, target: Target) -> None:
        if self._moves:
            self._fixed = fixed_addresses(target, self._system)

    def check_nodes(self, nodes: Sequence[str]) -> None:
        """Raises `Unsupported` if none of the possible victims can get a new address."""
        super().check_nodes(nodes)
        possible = [node for spec in self.victims.specs for node in (nodes if isinstance(spec, str) else spec)]
        if all(node in self._fixed for node in possible):
            raise Unsupported(f"kill: {possible[0]} cannot get a new address: {self._fixed[possible[0]]}")

    async def inject(self, cluster: Cluster, fault: Fault) -> Injection:
        nodes = resolve(fault.draw, cluster.nodes)
        if self._kills_one:
            return await self._kill_one_process(cluster, fault, nodes)
        if self._moves:
            return await self._kill_and_move(cluster, fault, nodes)
        return await self._kill(cluster, fault, nodes)

    async def _kill(self, cluster: Cluster, fault: Fault, nodes: Sequence[str]) -> Injection:
        hits = await self.await_event(cluster, fault, nodes)
        down.want(cluster, fault.id, nodes)
        evidence = await down.processes(cluster).kill(nodes)
        down.settle(cluster, fault.id, evidence)
        return hits.injection(nodes, evidence)

    async def _kill_one_process(self, cluster: Cluster, fault: Fault, nodes: Sequence[str]) -> Injection:
        hits = await self.await_event(cluster, fault, nodes)
        down.want(cluster, fault.id, nodes)
        processes, seed, began_ns = down.processes(cluster), fault.draw["seed"], cluster.now()
        kills = (processes.kill_one(node, seed, _REPLACEMENT_S_MAX, resumes=node in hits.files) for node in nodes)
        evidence = dict(zip(nodes, await asyncio.gather(*kills), strict=True))
        down.settle(cluster, fault.id, evidence)

        hit = [node for node in nodes if evidence[node].status is Status.APPLIED]
        replaced = [node for node in hit if "successor_pid" in evidence[node].measured]
        stopped = [node for node in hit if node not in replaced]
        await processes.kill(stopped)
        injection = hits.injection(hit or nodes, evidence)
        resolved = {**injection.resolved, REPLACED: replaced, WAITED_S: round((cluster.now() - began_ns) / 1e9, 6)}
        undo = "restart the whole node" if stopped else ""
        return Injection(resolved, injection.nodes, replace(self.description, undo=undo))

    async def _kill_and_move(self, cluster: Cluster, fault: Fault, nodes: Sequence[str]) -> Injection:
        processes = down.processes(cluster)
        reasons = {node: self._fixed.get(node) or await processes.why_immovable(node) for node in nodes}
        evidence = {node: Evidence(Status.SKIPPED, why=why) for node, why in reasons.items() if why}
        if not (movable := [node for node in nodes if node not in evidence]):
            return Injection({"nodes": nodes}, evidence)
        injection = await self._kill(cluster, fault, movable)
        for node, killed in injection.nodes.items():
            moved = (await processes.move(node)).measured if killed.status is Status.APPLIED else {}
            evidence[node] = replace(killed, measured={**killed.measured, **moved})
        return Injection(injection.resolved, evidence)

    async def heal(self, cluster: Cluster, fault: Fault) -> Mapping[str, Evidence]:
        return await down.release(cluster, fault.id)

    async def teardown(self, cluster: Cluster) -> None:
        await down.release_all(cluster, self.family)
