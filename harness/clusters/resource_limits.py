"""The resources of nodes: their capacities in both simulators, and the enforcement of their quotas."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import NamedTuple

from splitbrain.harness.basics.errors import QuotaExceeded
from splitbrain.harness.basics.text import printable
from splitbrain.harness.clusters.linux.limits import Usage
from splitbrain.harness.contracts.quotas import SPIN_RATE, Quotas
from splitbrain.harness.history.faults import Evidence, Status

# Compares what nodes use with their quotas, and words the error.


def exceeded_by(usage: Usage, quotas: Quotas) -> str | None:
    """Returns the name of a quota that `usage` exceeds, if any."""
    names = ("log", "disk", "files", "processes")
    return next((name for name in names if getattr(usage, name) > getattr(quotas, name)), None)


class CpuAccount:
    """The CPU time of the nodes of a simulation."""

    def __init__(self) -> None:
        self.used_s: defaultdict[str, float] = defaultdict(float)
        self.spun_s: defaultdict[str, float] = defaultdict(float)
        self._virtual_s = 0.0

    def add(self, used_s: Mapping[str, float], virtual_s: float) -> None:
        """Adds the CPU time that the nodes have used since the last call. `virtual_s` is the current virtual time."""
        free_s, self._virtual_s = SPIN_RATE * (virtual_s - self._virtual_s), virtual_s
        for node in {**self.used_s, **used_s}:
            self.used_s[node] += used_s.get(node, 0.0)
            self.spun_s[node] = max(0.0, self.spun_s[node] + used_s.get(node, 0.0) - free_s)

    def exceeded(self, quotas: Quotas) -> tuple[str, str] | None:
        """Returns the node that is most to blame and the name of the quota, if a CPU quota is exceeded."""
        if max(self.spun_s.values(), default=0.0) > quotas.spin:
            return max(self.spun_s, key=self.spun_s.__getitem__), "spin"
        if quotas.cpu and sum(self.used_s.values()) > quotas.cpu:
            return max(self.used_s, key=self.used_s.__getitem__), "cpu"
        return None


def quota_error(node: str, quota: str, quotas: Quotas, usage: Usage, doing: str = "") -> QuotaExceeded:
    """Returns the error for a node that has exceeded a quota. `doing` replaces the node's busiest process."""
    limit = quotas.model_dump()[quota]
    what = {
        "log": f"{node} wrote more than {limit} of logs",
        "disk": f"{node} stored more than {limit}" + (f", most of all in {usage.largest}" if usage.largest else ""),
        "files": f"{node} has more than {limit} files"
        + (f", most of all in {usage.crowded}/" if usage.crowded else ""),
        "processes": f"{node} has more than {limit} processes and threads",
        "spin": f"{node} used more than {limit} of CPU time while virtual time almost stood still",
        "cpu": f"the run used more than {limit} of CPU time, and {node} used the most",
    }[quota]
    parts = [f"{what} (the quota `{quota}`; raise it with --quota {quota}=... or with `quotas` in the plan)"]
    parts += [f"it was {doing}"] if doing else [f"it was running `{usage.busiest}`"] if usage.busiest else []
    parts += [f"the last lines of {usage.last_log}:\n{usage.last_lines}"] if usage.last_lines else []
    return QuotaExceeded(printable("; ".join(parts), keep="\n\t"), node=node, quota=quota)


# The capability `limits` of the simulators: a node with a capacity has one CPU, of which a fault leaves a part.

NO_CPU = "simulated nodes use no virtual CPU time, unless they have a `capacity` (see docs/faults.md#overload)"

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
