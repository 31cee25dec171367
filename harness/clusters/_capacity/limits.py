"""The capability `limits` of the simulators: a node with a capacity has one CPU, of which a fault leaves a part."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import NamedTuple

from splitbrain.harness.contracts.faults import Evidence, Status

NO_CPU = "simulated nodes use no virtual CPU time, unless they have a `capacity` (see docs/overload.md)"

SetRates = Callable[[Mapping[str, float | None]], Mapping[str, int]]
"""Sets the requests a second of some nodes, or None for no limit. Returns the nanoseconds that each has been busy."""


class _Limit(NamedTuple):
    cpus: float
    busy_before_ns: dict[str, int]


class SimulatedLimits:
    """The capacities of a cluster's nodes, and the faults that lower them. See `harness.contracts.cluster.Limits`."""

    def __init__(self, set_rates: SetRates) -> None:
        self._set_rates = set_rates
        self._capacities: Mapping[str, float] = {}
        self._limits: dict[str, _Limit] = {}

    def set_capacities(self, capacities: Mapping[str, float]) -> None:
        changed = [*self._capacities, *capacities]
        self._capacities = capacities
        self._apply(changed)

    async def limit(
        self, fault: str, nodes: Sequence[str], *, memory_bytes: int | None = None, cpus: float | None = None
    ) -> Mapping[str, Evidence]:
        assert cpus is not None, "a simulated run with a limit on memory is refused before it starts"
        limited = [node for node in nodes if node in self._capacities]
        self._limits[fault] = limit = _Limit(min(cpus, 1), dict.fromkeys(limited, 0))
        limit.busy_before_ns.update(self._apply(limited))
        evidence = dict.fromkeys(nodes, Evidence(Status.SKIPPED, why="it has no capacity"))
        return evidence | {node: Evidence(Status.APPLIED, {"requests_per_s": self._rate(node)}) for node in limited}

    async def lift(self, fault: str) -> Mapping[str, Evidence]:
        if (limit := self._limits.pop(fault, None)) is None:
            return {}
        evidence = {}
        for node, busy_ns in self._apply(limit.busy_before_ns).items():
            throttled_ns = (busy_ns - limit.busy_before_ns[node]) * (1 - limit.cpus)
            evidence[node] = Evidence(Status.APPLIED, {"throttled_ms": round(throttled_ns / 1e6, 3)})
        return evidence

    def _apply(self, nodes: Iterable[str]) -> Mapping[str, int]:
        return self._set_rates({node: self._rate(node) for node in nodes})

    def _rate(self, node: str) -> float | None:
        if node not in self._capacities:
            return None
        cpus = min((limit.cpus for limit in self._limits.values() if node in limit.busy_before_ns), default=1)
        return self._capacities[node] * cpus
