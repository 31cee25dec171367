"""The loads that stress a system: those that find its tipping point, and those whose transactions conflict."""

from collections import deque
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from itertools import cycle
from math import inf
from typing import Any, NamedTuple, cast

from pydantic import BaseModel

from splitbrain.harness.basics.json_types import JsonObject
from splitbrain.harness.basics.units import duration_s
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import NO_CLAIM, Claim
from splitbrain.harness.contracts.workload import Workload, traits_of
from splitbrain.harness.documents.comparison import HighestLoads
from splitbrain.harness.history.answers import client_answers
from splitbrain.harness.history.faults import covers, load_end_ns, phase_marks
from splitbrain.harness.impact.overload import Interval, Service, Traffic, overload_evidence, warmed_up
from splitbrain.harness.plans import capacity
from splitbrain.harness.plans.experiment import Experiment
from splitbrain.harness.plans.factories import cluster_class, make
from splitbrain.harness.plans.loads import claims_share
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.plans.script import Entry
from splitbrain.harness.running.outcome import Outcome

# Searches for a system's tipping point, for campaigns and for `compare`.
#
# The search finds the highest load that a system serves without faults, and then the highest from which it recovers.
# Each run depends on the one before. A system that recovers from a trigger is assumed to do so at any lower load, too.


class TippingPoint(BaseModel):
    """Loads in requests a second. None means that no load was seen to qualify.

    Attributes:
        served: The highest load that the system served without faults.
        is_saturated: Whether that load is near the system's limit, rather than merely the highest that was tried.
        recovered: The highest load at which it recovered from every trigger.
        tipped: The lowest load at which it did not recover from one, which is `trigger`.
        gap: What the search left open, if anything.
        slowest: The slowest recovery that met the claim, and its cause, if it took longer than its trigger.
    """

    served: float | None = None
    is_saturated: bool = False
    recovered: float | None = None
    tipped: float | None = None
    trigger: str = ""
    gap: str = ""
    slowest: str = ""

    @property
    def served_text(self) -> str:
        if self.served is None:
            return "not measured"
        return f"{'' if self.is_saturated else 'at least '}{self.served:g}/s"

    @property
    def recovered_text(self) -> str:
        if self.recovered is None:
            return "not measured" if self.tipped is None else f"below {self.tipped:g}/s"
        return f"{'' if self.tipped else 'at least '}{self.recovered:g}/s"

    def to_json(self) -> HighestLoads:
        return cast("HighestLoads", self.model_dump())

    def sentence(self) -> str:
        facts = [
            self.served and f"serves {self.served_text} without faults",
            self.recovered and f"recovered from every trigger at {self.recovered:g}/s",
            self.tipped and f"did not recover from {self.trigger} at {self.tipped:g}/s",
            self.gap,
            self.slowest,
        ]
        return "; ".join(fact for fact in facts if isinstance(fact, str) and fact)


# The system under test, and the plans that put it under load.

_SHARE = 0.9
"""The share of its throughput that a system must regain by default. It leaves room for chance and for a short queue."""

_RECOVERY_FACTOR = 10
"""By default, a recovery may take this many times as long as its trigger.

At three quarters of its capacity, a plain queue needs 3 times as long, and 5 times with a retry budget of a tenth.
"""

_SHORT_S, _LONG_S = 3.0, 10.0
"""The durations of triggers. The first outlasts the usual timeouts, and the second several health checks."""

_STEADY_S, _STEADY_REQUESTS = 8.0, 50
"""The least time, and number of requests, before a trigger and after the deadline of its recovery."""

_KEPT = (
    "target",
    "cluster",
    "nodes",
    "first_node",
    "regions",
    "capacity",
    "value_size",
    "timeout",
    "quotas",
    "packages",
)
"""The fields of a plan that describe the system and its clients."""


class Trigger(NamedTuple):
    """A fault that may start an overload. `role` is None if it affects the whole system."""

    words: str
    family: str
    options: JsonObject
    role: str | None = None
    lasts_s: float = _SHORT_S


@dataclass(frozen=True, slots=True)
class Subject:
    """`claim` is the claim about a share, if one was made. `families` limits the triggers, unless it is None."""

    experiment: Experiment
    claim: Claim | None = None
    families: Collection[str] | None = None

    @property
    def capacities(self) -> dict[str, float]:
        return capacity.of_nodes(self.experiment.system)

    @property
    def has_rate(self) -> bool:
        return traits_of(self.experiment.workload).has_clients and self.experiment.workload.rate is not None

    @property
    def claim_id(self) -> str:
        return self.claim.id if self.claim else "recovers"

    def triggers(self) -> list[Trigger]:
        """Returns the triggers that the claims cover, the likeliest first."""
        return [trigger for trigger in self._triggers() if self._allows(trigger.family)]

    def calm(self, rate: float) -> Plan:
        return self._plan(rate, time=2 * _steady_s(rate), expect=[NO_CLAIM])

    def triggered(self, rate: float, trigger: Trigger, start_s: float) -> Plan:
        """Returns the plan of a trigger. `start_s` is the time that the system takes to start."""
        within_s = _RECOVERY_FACTOR * trigger.lasts_s
        claims: dict[str, object] = {"expect": [{"recovers": {"within": f"{within_s:g}s", "share": _SHARE}}]}
        if self.claim:
            within_s = duration_s(self.claim.expect.options.get("within") or within_s)
            claims = self._checking_only(self.claim)
        at_s = _steady_s(rate)
        healed_s = at_s + trigger.lasts_s + (start_s if trigger.family == "kill" else 0)
        entry = Entry.of(trigger.family, trigger.options, at_s=at_s, lasts_s=trigger.lasts_s)
        return self._plan(rate, script=[entry], time=round(healed_s + within_s + _steady_s(rate)), **claims)

    def _checking_only(self, claim: Claim) -> dict[str, object]:
        offered = self.experiment.offer.claims
        if claim not in offered:
            return {"expect": [claim.expect.to_json()]}
        return {"skip": sorted({other.id for other in offered} - {claim.id})}

    def _plan(self, rate: float, **fields: object) -> Plan:
        base = self.experiment.plan
        workload = PluginSpec(name=base.workload.name, options=base.workload.options | {"rate": rate})
        kept = {name: getattr(base, name) for name in _KEPT}
        return for_measuring(Plan.model_validate({**kept, "workload": workload, "seed": base.seed, **fields}))

    def _triggers(self) -> Iterator[Trigger]:
        for role, node in self._victims("pause", self.capacities):
            yield Trigger(f"a pause of {node}", "pause", {"targets": [node]}, role)
        for role, node in self._victims("kill", ()):
            yield Trigger(f"a kill of {node}", "kill", {"targets": [node]}, role)
        yield Trigger("twice the load", "surge", {"factor": 2})
        # A time limit that the user has stated does not grow with the trigger.
        lasts_s = _SHORT_S if self.claim and self.claim.expect.options.get("within") else _LONG_S
        for role, node in self._victims("limits", self.capacities) if self.capacities else ():
            yield Trigger(f"a slowdown of {node}", "limits", {"targets": [node], "cpus": 0.1}, role, lasts_s)

    def _victims(self, family: str, among: Collection[str]) -> Iterator[tuple[str, str]]:
        """Yields the first node of each role that a fault may affect. An empty `among` allows all nodes."""
        system = self.experiment.system
        for role, nodes in system.roles.items():
            exposed = [node for node in nodes if node in (among or nodes) and not system.node(node).is_spared(family)]
            if exposed:
                yield role, exposed[0]

    def _allows(self, family: str) -> bool:
        if self.families is not None and family not in self.families:
            return False
        offered = self.experiment.offer.claims
        if self.claim and self.claim in offered:
            return covers(self.claim.nemeses, family)
        return family in ("surge", "limits") or any(covers(claim.nemeses, family) for claim in offered)


def share_claims(claims: Collection[Claim]) -> list[Claim]:
    """Returns the claims that only this search can check."""
    return [claim for claim in claims if claims_share(claim) and not claim.expect.negated]


def _steady_s(rate: float) -> float:
    return round(max(_STEADY_S, _STEADY_REQUESTS / rate))


# What the search learns from one run.

_TOLERATED = 0.01
"""The share of the requests that a system may drop at a load that counts as served."""


@dataclass(frozen=True, slots=True)
class Reading:
    """The result of a run.

    Attributes:
        verdict: Whether the system recovered from the trigger or, without one, served the load.
        utilization: The share of the time for which the busiest node with a capacity was busy.
        start_s: The time that the system took to start.
        recovery_s: The time after the trigger until the service was back.
        cause: What was seen to delay it.
    """

    verdict: Verdict
    utilization: float = 0.0
    start_s: float = 0.0
    recovery_s: float = 0.0
    cause: str = ""


@dataclass(slots=True)
class Gauge:
    """The `Observer` of the search's runs."""

    experiment: Experiment

    def seen(self, outcome: Outcome) -> Reading:
        history, epoch = outcome.history, outcome.folder.epoch()
        if outcome.problem or history is None or epoch is None:
            return Reading(Verdict.ERROR)
        if self.experiment.nemeses:
            claim = outcome.claims[0]
            share = claim.stats.get("share", {})
            return Reading(claim.verdict, recovery_s=share.get("worst_s") or 0.0, cause=share.get("worst_cause", ""))
        service, traffic = Service(client_answers(history)), Traffic.of(history)
        load = Interval(phase_marks(history)["load"].time, load_end_ns(history))
        warm = warmed_up(service, load)
        is_served = service.served(warm) and not overload_evidence(history, service, load, tolerated=_TOLERATED)
        busy = [traffic.utilization(node, warm) for node in traffic.capacity] if traffic else []
        return Reading(Verdict.PASS if is_served else Verdict.FAIL, max(busy, default=0), epoch.cluster_ns / 1e9)


# The choice of loads and triggers.

_CLAIMED_LEVELS = (0.75, 0.6, 0.45, 0.3, 0.15)
"""The shares of the highest served load at which a system must recover, in the order in which they are tried."""

_TOP_LEVEL = 0.9
"""The share that is tried only for the figure. With so little to spare, any queue takes long to drain."""

_FULL = 0.95
"""The utilization at which the runs without faults aim."""

_PRECISION = 1.08
"""A load is not worth a run unless it exceeds the highest served one by this factor."""

_GROWTH_MAX = 4
"""The most by which one load exceeds the last. A low utilization is measured imprecisely."""

_CALM_RUNS_MAX = 6
"""The runs that look for the highest served load. The triggers need the rest of the search's runs."""

_RATE_MAX = 2000
"""The highest load. A run of real programs then takes minutes."""

_RATE_WITHOUT_CAPACITY = 20


class Step(NamedTuple):
    """A run of the search. `claimed` is its trigger if a failure violates the claim, and None if it measures."""

    plan: Plan
    claimed: Trigger | None = None


Execute = Callable[[Step], Reading | None]
"""Executes a run. Returns None if a budget does not allow it."""


class _Stopped(Exception):
    """The search cannot go on, for the given reason."""


class Search:
    def __init__(self, subject: Subject, execute: Execute) -> None:
        self._subject = subject
        self._execute = execute
        self._found = TippingPoint()
        self._start_s = 0.0
        self._slowest_s = 0.0

    def tipping_point(self) -> TippingPoint:
        """Executes the search."""
        try:
            self._find_served()
            if triggers := self._subject.triggers():
                self._find_recovered(triggers)
        except _Stopped as why:
            self._found.gap = str(why)
        return self._found

    def repeat(self) -> None:
        """Repeats the triggers at the highest claimed load, until a budget ends."""
        with suppress(_Stopped):
            for trigger in cycle(self._subject.triggers()):
                self._try(trigger, _CLAIMED_LEVELS[0])

    def _find_served(self) -> None:
        """Extrapolates from the utilization, and bisects once a load has been too high."""
        found, capacities = self._found, self._subject.capacities
        rate = min(min(capacities.values()) / 2, _RATE_MAX) if capacities else _RATE_WITHOUT_CAPACITY
        too_high = inf
        for _ in range(_CALM_RUNS_MAX):
            reading = self._run(Step(self._subject.calm(rate)))
            self._start_s = reading.start_s
            if reading.verdict is not Verdict.PASS:
                too_high = rate
            elif not reading.utilization:
                found.served = rate
                found.gap = "no node with a capacity answered a request" if capacities else ""
                return
            else:
                found.served = rate
                rate *= min(_FULL / reading.utilization, _GROWTH_MAX)
            served = found.served or 0
            found.is_saturated = too_high < inf or rate < _PRECISION * served
            rate = _rounded(min(rate, (served + too_high) / 2, _RATE_MAX))
            if rate < _PRECISION * served:
                return

    def _find_recovered(self, triggers: Sequence[Trigger]) -> None:
        """Lowers the load whenever a trigger tips the system, and goes on with that trigger."""
        found, levels, waiting = self._found, deque(_CLAIMED_LEVELS), deque(triggers)
        undecided = []
        while waiting and levels:
            verdict = self._try(waiting[0], levels[0])
            if verdict is Verdict.FAIL:
                levels.popleft()
                continue
            trigger = waiting.popleft()
            if verdict is not Verdict.PASS:
                undecided.append(trigger.words)
        if undecided:
            raise _Stopped(f"a run with {' or '.join(undecided)} was inconclusive")
        if levels:
            found.recovered = self._rate(levels[0])
        if not found.tipped and all(self._try(trigger, _TOP_LEVEL) is Verdict.PASS for trigger in triggers):
            found.recovered = self._rate(_TOP_LEVEL)

    def _try(self, trigger: Trigger, level: float) -> Verdict:
        rate = self._rate(level)
        plan = self._subject.triggered(rate, trigger, self._start_s)
        is_claimed = level in _CLAIMED_LEVELS
        reading = self._run(Step(plan, trigger if is_claimed else None))
        if reading.verdict is Verdict.PASS and is_claimed:
            self._note_delay(reading, trigger, rate)
        if reading.verdict is Verdict.FAIL and rate < (self._found.tipped or inf):
            self._found.tipped, self._found.trigger = rate, trigger.words
        return reading.verdict

    def _note_delay(self, reading: Reading, trigger: Trigger, rate: float) -> None:
        """Keeps the slowest recovery that took longer than its trigger, as behind a queue of expired requests."""
        if reading.recovery_s <= max(self._slowest_s, trigger.lasts_s):
            return
        self._slowest_s = reading.recovery_s
        delay = f"needed {reading.recovery_s:g} s to recover from {trigger.words} for {trigger.lasts_s:g} s"
        self._found.slowest = ": ".join(filter(None, (f"{delay} at {rate:g}/s", reading.cause)))

    def _rate(self, level: float) -> float:
        if self._found.served is None:
            raise _Stopped("it served none of the loads that were tried, even without faults")
        return _rounded(level * self._found.served)

    def _run(self, step: Step) -> Reading:
        reading = self._execute(step)
        if reading is None:
            raise _Stopped("a budget or a request to stop ended the search early")
        if reading.verdict is Verdict.ERROR:
            raise _Stopped("a run of the search ended in an error")
        return reading


def _rounded(rate: float) -> float:
    return float(f"{rate:.3g}")


# The loads under which transactions overlap and conflict, so that an isolation level shows its anomalies.

_SHAPES = (
    {"keys": 6, "length": 4, "writes_per_key": 16},
    {"keys": 3, "length": 6, "writes_per_key": 24},
)
"""Short transactions on a few keys form cycles, and mostly commit. Longer ones on fewer keys touch a key repeatedly, as
internal anomalies and lost updates require, and deadlock, which supplies the rollbacks for aborted reads."""

_READS, _WRITES = 2, 1
"""The mix of steps. With more writes, a database that takes a second to notice a deadlock commits little."""

TIME_S, CLIENTS = 5.0, 8

CONTENDED_TIMEOUT_S = 10.0
"""A transaction may have to wait for several deadlocks to be resolved."""

CONTENDED_LATENCY = {"latency_ms_min": 0.5, "latency_ms_max": 2}
"""The options of the simulator with which about three transactions are open at a time."""


def contended_rate_on(cluster: str) -> float:
    """Real nodes on one machine answer so fast that transactions overlap only if the clients hardly pause."""
    return 300 if cluster == "sim" else 2000


def contended_loads(workload: Workload) -> list[dict[str, Any]]:
    """Returns sets of options for a transactional workload, without the rate."""
    mix = {step: _READS if step == "r" else _WRITES for step in workload.mix or ()}
    return [{**shape, "mix": mix} for shape in _SHAPES]


def for_measuring(plan: Plan) -> Plan:
    """Returns the plan with fixed arrivals, and without thread stalls unless it asks for them."""
    cluster = plan.cluster
    runs_programs = cluster_class(cluster, make("targets", plan.target)).is_supervised
    if runs_programs and not any(option.startswith("stall_") for option in cluster.options):
        cluster = PluginSpec(name=cluster.name, options=cluster.options | {"stall_reads": 0})
    return plan.model_copy(update={"arrivals": "fixed", "cluster": cluster})
