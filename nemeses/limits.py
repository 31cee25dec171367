"""Resource limits: the service on some nodes gets little memory or CPU time.

The kernel kills a service that exceeds its memory limit, as in an undersized container. Healing restarts the service. A
node with little CPU time is slow but alive: its responses and timers are late.
"""

import random as _random
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, ClassVar

from splitbrain.harness.basics import options
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.units import size_bytes
from splitbrain.harness.contracts.cluster import Cluster, Limits
from splitbrain.harness.contracts.nemesis import FaultImpact, Source, unless_chosen, unless_scheduled
from splitbrain.harness.contracts.system import System
from splitbrain.harness.history.faults import Effect, Evidence, Fault, FaultDescription, Injection, Status
from splitbrain.nemeses import down
from splitbrain.nemeses.targeted import Targeted
from splitbrain.nemeses.victims import resolve

KINDS = ("memory", "cpu")
TARGETS = ("one", "minority", "majority", "primaries", "all")
MEMORY_MIN = 1 << 20


class Limit(Targeted):
    """Resource limits: the service on some nodes gets little memory or CPU time.

    Suitable limits depend on the service and its load. If the service never reaches the limit, the fault is reported as
    `indeterminate`; choose a lower limit. With much less than 0.05 CPUs, real stores do not start in time.

    In the simulator, a node with a `capacity` has one CPU, so `cpus: 0.1` leaves it a tenth of that capacity. Only
    such nodes are affected.

    Args:
        kinds: `memory`, `cpu` or both; both by default, but `cpu` if a node has a `capacity`.
        memory: memory limits to choose from, each at least 1 MiB.
        cpus: numbers of CPUs to choose from, each from 0.01 to 1024.
    """

    family = "limits"
    description = FaultDescription(
        {Effect.IMPAIRS}, "Limit the resources of {nodes}", "lift the limit", like=["limits"]
    )
    usual_targets: ClassVar[Sequence[str]] = TARGETS

    def __init__(
        self,
        *,
        interval: float | str = 10,
        kinds: Any = None,
        memory: Any = ("32MB", "64MB"),
        cpus: Any = (0.05, 0.1),
        targets: Any = None,
    ) -> None:
        own = self.family
        super().__init__(interval=interval, targets=targets)
        self.kinds = options.choices(own, "kinds", list(KINDS) if kinds is None else kinds, KINDS)
        self.needs = frozenset(self.kinds)
        self.memory = tuple(_size(one) for one in _several("memory", memory))
        self.cpus = tuple(options.number(own, "cpus", one, min=0.01, max=1024) for one in _several("cpus", cpus))
        self._has_own_kinds = kinds is not None
        self._limited: Sequence[str] = ()

    def meet_system(self, system: System) -> None:
        """Adapts to simulated capacities, which stand in for the capability `cpu`."""
        limited = [node.name for node in system.nodes if node.capacity and not node.is_spared(self.family)]
        if not limited:
            return
        if not self._has_own_kinds:
            self.kinds = ("cpu",)
        self.needs = frozenset(self.kinds) - {"cpu"}
        for spec in self.victims.specs:
            if not isinstance(spec, str) and set(spec) <= set(system.names) - set(limited):
                raise UsageError(f"limits: {spec[0]} has no capacity to lower: add it to `capacity`")
        self._limited = limited

    def unused_options(self, source: Source) -> Mapping[str, str]:
        return unless_scheduled(source) | unless_chosen("kinds", self.kinds, memory=["memory"], cpus=["cpu"])

    def draw(self, random: _random.Random) -> Mapping[str, Any]:
        kind = self.kinds[random.randrange(len(self.kinds))]
        amounts: Sequence[float] = self.memory if kind == "memory" else self.cpus
        amount = amounts[random.randrange(len(amounts))]
        return {"kind": kind, _AMOUNT[kind]: amount} | self.victims.draw(random)

    def describe(self, draw: Mapping[str, Any]) -> FaultDescription:
        """Allows a service to exit under a memory limit."""
        excuses = [Effect.EXCUSES_EXIT] if draw["kind"] == "memory" else []
        return replace(self.description, effects=[*self.description.effects, *excuses])

    def toll(self, nodes: Sequence[str], draw: Mapping[str, Any]) -> FaultImpact:
        """Counts a node as down if its memory is limited, because the kernel may kill the node's service.

        The limit does not prevent a restart, so healing any other fault may restart those services.
        """
        return FaultImpact(down=frozenset(resolve(draw, nodes))) if draw["kind"] == "memory" else FaultImpact()

    async def inject(self, cluster: Cluster, fault: Fault) -> Injection:
        candidates = [node for node in cluster.nodes if node in self._limited] or cluster.nodes
        draw, nodes = fault.draw, resolve(fault.draw, candidates)
        name = _AMOUNT[draw["kind"]]
        evidence = await _limits(cluster).limit(fault.id, nodes, **{name: draw[name]})
        return Injection({"nodes": nodes, name: draw[name]}, evidence)

    async def heal(self, cluster: Cluster, fault: Fault) -> Mapping[str, Evidence]:
        evidence = dict(await _limits(cluster).lift(fault.id))
        killed = [node for node, one in evidence.items() if one.measured.get("oom_kills")]
        if killed and cluster.processes is not None:
            for node, started in (await down.start_unheld(cluster, killed)).items():
                evidence[node] = _with_start(evidence[node], started)
        return evidence


_AMOUNT = {"memory": "memory_bytes", "cpu": "cpus"}


def _with_start(lifted: Evidence, started: Evidence) -> Evidence:
    """Merges the outcomes of two healing steps: lifting a memory limit, and restarting the killed service.

    Returns `lifted` unchanged if the restart was skipped, which happens when part of the service survived.
    """
    if started.status is Status.SKIPPED:
        return lifted
    status = lifted.status if started.status is Status.APPLIED else started.status
    return Evidence(status, {**lifted.measured, "started": dict(started.measured)}, lifted.why or started.why)


def _several(name: str, raw: Any) -> Sequence[Any]:
    several = raw if isinstance(raw, list | tuple) else [raw]
    if not several:
        raise UsageError(f"limits: {name} must be a number or a list of numbers, not {raw!r}")
    return several


def _size(raw: Any) -> int:
    try:
        size = size_bytes(raw)
    except UsageError as problem:
        raise UsageError(f"limits: memory: {problem}") from None
    if size < MEMORY_MIN:
        raise UsageError(f"limits: memory must be at least {MEMORY_MIN:,} bytes, not {raw!r}")
    return size


def _limits(cluster: Cluster) -> Limits:
    assert cluster.limits is not None, "a run is refused before it starts on a cluster without limits"
    return cluster.limits
