"""What the runs of a target cost, and the size of run that follows from that.

A cost is in *nominal CPU seconds*: counted work at a fixed price. It approximates the CPU time on a current server, but
is the same on every machine, so plans may depend on it. `spent_by` counts the work of a measuring run, and `costs_of`
derives the `Costs` of a target from several. `cost_s` then estimates a plan, and `fitted` limits it.

Counts miss whatever a program computes between its system calls, such as the hash of a password. CPU time differs from
run to run, so `corrected` replaces a count with it only if it is several times as high, and rounds it coarsely. The
plans of any other system depend on counts alone.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from math import inf, log2
from typing import TYPE_CHECKING, Annotated, Any

from pydantic import BaseModel, ConfigDict, Field

from splitbrain.harness.basics.units import duration_s, format_duration
from splitbrain.harness.contracts.aimed_faults import TRIGGER
from splitbrain.harness.contracts.workload import traits_of
from splitbrain.harness.faults.failover import THIN_RATE
from splitbrain.harness.history.answers import client_answers
from splitbrain.harness.history.faults import Effect, fault_spans, installed_description, phase_marks
from splitbrain.harness.history.history import History
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.recovery.continued_load import LAST_WAITS

if TYPE_CHECKING:
    from splitbrain.harness.search.profile import Profile

_Cost = Annotated[float, Field(ge=0, le=1e6)]


class Costs(BaseModel):
    """The costs of one target.

    Attributes:
        nodes: The number of nodes with which the costs were measured.
        fixed: Starting the nodes, and the final reads and checks.
        idle: One virtual second without load.
        commands: One virtual second of the test commands, in addition to `idle`.
        operation: One operation of a client.
        restart: Restarting one node.
    """

    model_config = ConfigDict(frozen=True)

    nodes: int = Field(ge=1)
    fixed: _Cost
    idle: _Cost
    commands: _Cost = 0
    operation: _Cost = 0
    restart: _Cost = 0

    def with_nodes(self, nodes: int) -> Costs:
        """Returns the costs of a cluster of another size. Each node is assumed to do the same work."""
        factor = nodes / self.nodes
        scaled = {"fixed": self.fixed * factor, "idle": self.idle * factor, "operation": self.operation * factor}
        return self.model_copy(update={"nodes": nodes, **scaled})

    def loaded(self, rate: float | None) -> float:
        """Returns the cost of one virtual second at `rate` operations a second. None stands for the test commands."""
        return self.idle + (self.commands if rate is None else rate * self.operation)

    def line(self) -> str:
        """Returns a sentence for the campaign's output."""
        load = f"{60 * self.commands:.2g} for a minute of test commands" if self.commands else ""
        operations = f"{1000 * self.operation:.2g} for 1,000 operations" if self.operation else ""
        parts = [f"{self.fixed:.2g} for a run's start and end", load, operations]
        parts.append(f"{60 * self.idle:.2g} for an idle minute")
        return f"estimated CPU seconds: {', '.join(filter(None, parts))}"


USUAL = Costs(nodes=3, fixed=2, idle=0.03, commands=0.1, operation=0.003, restart=0.2)
"""The costs that are assumed for a target that has not been measured: those of a small replicated server."""


PERIOD_NS = 100_000_000
"""The length of the periods in which both simulators count work."""

_DRAINING_NS = 1_000_000_000
"""The first part of the settle time, in which the nodes finish the work of the load and are not yet idle."""


@dataclass(frozen=True, slots=True)
class Prices:
    """The nominal CPU seconds of one counted unit of work, and of the harness's own work for a run and an operation.

    `starting` is the factor by which a unit is dearer before the load, when programs compute more between their calls.
    """

    unit: float
    starting: float
    run: float
    operation: float


PROGRAMS = Prices(unit=60e-6, starting=1.5, run=1.2, operation=1e-3)
"""The prices for real programs, whose unit is a forwarded system call."""

PYTHON = Prices(unit=15e-6, starting=1, run=0.05, operation=1e-4)
"""The prices for Python stores, whose unit is a message or a timer."""


@dataclass(frozen=True, slots=True)
class Activity:
    """The units of work in each period of a run. The history begins at `epoch_ns`."""

    counts: Sequence[int]
    prices: Prices
    epoch_ns: int

    def cost(self, since_ns: int, until_ns: int) -> float:
        """Returns the cost of the work between two times of the history."""
        return self.cost_before(until_ns) - self.cost_before(since_ns)

    def cost_before(self, time_ns: int) -> float:
        return self.prices.unit * sum(self.counts[: round((self.epoch_ns + time_ns) / PERIOD_NS)])

    @property
    def total(self) -> float:
        return self.prices.unit * sum(self.counts)


@dataclass(frozen=True, slots=True)
class Spent:
    """The cost of each phase of one run. `operations` is None if test commands made the load."""

    nodes: int
    prices: Prices
    start: float
    load: float
    load_s: float
    operations: int | None
    restarts: int
    idle: float
    idle_s: float
    end: float

    @property
    def total(self) -> float:
        harness = self.prices.run + self.prices.operation * (self.operations or 0)
        return harness + self.start + self.load + self.idle + self.end


def spent_by(plan: Plan, nodes: int, history: History, activity: Activity) -> Spent | None:
    """Returns the costs of a run's phases, or None if the run did not reach its final reads."""
    marks = {name: mark.time for name, mark in phase_marks(history).items()}
    if not {"load", "heal", "settle", "final"} <= marks.keys():
        return None
    settled_ns = marks["settle"] + round(plan.settle * 1e9)
    idle_ns = min(marks["settle"] + _DRAINING_NS, settled_ns)
    answers = client_answers(history)
    operations = len(answers.between(marks["load"], marks["heal"]))
    spent = Spent(
        nodes=nodes,
        prices=activity.prices,
        start=activity.prices.starting * activity.cost_before(marks["load"]),
        load=activity.cost(marks["load"], idle_ns),
        load_s=(marks["heal"] - marks["load"]) / 1e9,
        operations=operations if traits_of(plan.workload.name).has_clients else None,
        restarts=sum(len(span.nodes) for span in fault_spans(history) if span.applied and span.has(Effect.RESTARTS)),
        idle=activity.cost(idle_ns, settled_ns),
        idle_s=(settled_ns - idle_ns) / 1e9,
        end=activity.total - activity.cost_before(settled_ns),
    )
    return _of_rehearsal(spent, history, activity) if plan.rehearse and plan.script else spent


def _of_rehearsal(spent: Spent, history: History, activity: Activity) -> Spent:
    """Keeps only the steady part of the load. The warm-up and the restart would outweigh its few operations."""
    since_ns, until_ns = steady_load_ns(history)
    operations, load_s = len(client_answers(history).between(since_ns, until_ns)), (until_ns - since_ns) / 1e9
    return replace(spent, load=activity.cost(since_ns, until_ns), load_s=load_s, operations=operations, restarts=0)


def costs_of(runs: Sequence[Spent]) -> Costs | None:
    """Returns the costs that explain the measuring runs. The first run must have a light load."""
    if not runs:
        return None
    first = runs[0]
    restart = first.start / first.nodes
    idle = _ratio(sum(run.idle for run in runs), sum(run.idle_s for run in runs))

    def of_load(run: Spent) -> float:
        return max(run.load - idle * run.load_s - restart * run.restarts, 0)

    # Errors and retries can make test commands dearer under faults. An outage can idle them, which must not count.
    commands = [_ratio(of_load(run), run.load_s) for run in runs if run.operations is None]
    operations = sum(run.operations or 0 for run in runs)
    operation = _ratio(sum(of_load(run) for run in runs if run.operations), operations)
    return Costs(
        nodes=first.nodes,
        fixed=_rounded(first.prices.run + first.start + first.end),
        idle=_rounded(idle),
        commands=_rounded(max(commands, default=0)),
        operation=_rounded(first.prices.operation + operation) if operations else 0,
        restart=_rounded(restart),
    )


def _ratio(cost: float, amount: float) -> float:
    return cost / amount if amount else 0


def _rounded(cost: float) -> float:
    return float(f"{cost:.2g}")


_FACTOR_MIN = 4
"""The factor by which CPU time must exceed a counted cost. An old or busy processor explains up to three."""

_CPU_S_MIN = 0.3
"""The least CPU time from which a cost is derived. The simulator reports it ten times a second."""

_WARM_UP_SHARE = 1 / 3
"""The share of a load's operations that is not timed. A JVM spends seconds on loading classes for the first ones."""

Samples = Sequence[tuple[int, float]]
"""Pairs of a time of the history, in nanoseconds, and the CPU seconds that the run had used by then."""


@dataclass(frozen=True, slots=True)
class Period:
    """The CPU time of a part of a run, its virtual duration, and the clients' operations in it."""

    cpu_s: float = 0
    virtual_s: float = 0
    operations: int = 0

    def __add__(self, other: Period) -> Period:
        return Period(self.cpu_s + other.cpu_s, self.virtual_s + other.virtual_s, self.operations + other.operations)


@dataclass(frozen=True, slots=True)
class Timing:
    """The load of a run from its warm-up to its first fault, and the idle time before its final reads."""

    loaded: Period = Period()
    idle: Period = Period()


def steady_load_ns(history: History) -> tuple[int, int]:
    """Returns the times at which a finished load has warmed up, and at which its first fault or its end comes."""
    marks, answers = phase_marks(history), client_answers(history)
    until_ns = min([marks["heal"].time, *(fault.injected_at_ns for fault in fault_spans(history))])
    rows = answers.between(marks["load"].time, until_ns)
    return answers.invoked_ns[rows[int(_WARM_UP_SHARE * len(rows))]] if rows else until_ns, until_ns


def timing_of(history: History, samples: Samples) -> Timing:
    """Returns the timing of a run. Each period reaches from its first sample to its last, so a cheap one is empty."""
    marks = {name: mark.time for name, mark in phase_marks(history).items()}
    if not {"load", "heal", "settle", "final"} <= marks.keys():
        return Timing()
    answers = client_answers(history)

    def period(since_ns: int, until_ns: int) -> Period:
        within = [sample for sample in samples if since_ns < sample[0] < until_ns]
        if not within:
            return Period()
        (first_ns, first_s), (last_ns, last_s) = within[0], within[-1]
        return Period(last_s - first_s, (last_ns - first_ns) / 1e9, len(answers.between(first_ns, last_ns)))

    requests_ns = [answers.invoked_ns[row] for row in answers.between(marks["settle"], marks["final"])[:1]]
    idle_ns = min([marks["final"], *requests_ns])
    return Timing(period(*steady_load_ns(history)), period(marks["settle"], idle_ns))


def corrected(counted: Costs, timings: Sequence[Timing]) -> Costs:
    """Returns the costs with the timed ones of an operation and of an idle second, if those are far higher."""
    loaded = sum((timing.loaded for timing in timings), Period())
    idle = sum((timing.idle for timing in timings), Period())
    idle_cost = _far_higher(idle.cpu_s, idle.virtual_s, counted.idle)
    operation = _far_higher(loaded.cpu_s - idle_cost * loaded.virtual_s, loaded.operations, counted.operation)
    return counted.model_copy(update={"idle": idle_cost, "operation": operation})


def _far_higher(cpu_s: float, amount: float, counted: float) -> float:
    """Returns the CPU time per unit, rounded to a power of two, if it is far above `counted`, and else `counted`."""
    if not amount or cpu_s < max(_CPU_S_MIN, _FACTOR_MIN * counted * amount):
        return counted
    return float(f"{2.0 ** round(log2(cpu_s / amount)):.2g}")


RUN_MAX = 30.0
"""The most that a run may cost. That is a fifth of a short campaign, so the estimate may be wrong by a factor of two
before one run takes half of it."""

MEASURING_MAX = 30.0
"""The most that the first runs may cost together, which leaves half of the first minute to the search. The rehearsal
and the run that measures the failover come on top."""

_LOAD_FIRST, _LOAD_LATER = 6.0, 12.0
"""What a load may cost in the first round, and later. A target that is dear to start gets more (`Allowance.of`)."""

_LOAD_MIN = 3.0
"""What a load may cost even if starting the target uses up `RUN_MAX`."""

_WAITING_SHARE = 0.7
"""The share of a run's limit that its wait may take. The rest is for the load around the wait."""

_SHORTENED_S = (12.0, 5.0)
"""The durations to which a load is shortened before its rate is lowered, and after that."""

_RATE_MIN = 5
"""The lowest rate to which a load is slowed. With fewer operations, short faults would meet none."""

_OPERATIONS_SHARE = 0.25
"""The share of a load's limit that is left to its operations."""

_INTERVALS = 4
"""The number of fault intervals that fit into a shortened load."""

_BURST_S_MIN = 0.1
"""The shortest load of a race. At 300 operations a second, most clients of a crowd still take part."""

_OVERRUN = 3
"""The factor by which a run may exceed its estimate, so that it gets at least `RUN_MAX`. Twice is common."""

_COST_PER_BYTE = 0.2e-6
"""The allowance for large values, which the estimates ignore: 40 seconds for the heaviest load of 200 MB."""

_DEFAULT_INTERVAL_S, _DEFAULT_RATE = 10, 100
"""The values of a plan that omits the options `interval` and `rate`."""


@dataclass(frozen=True, slots=True)
class Allowance:
    """What the load of one run may cost, and how long that lets a script last."""

    costs: Costs
    load: float

    @classmethod
    def of(cls, profile: Profile, depth: int) -> Allowance:
        """Returns the allowance in round `depth`. A load may cost twice its run's start, which is otherwise wasted."""
        costs = profile.costs or USUAL
        wanted = max(_LOAD_LATER if depth else _LOAD_FIRST, 2 * costs.fixed)
        return cls(costs, max(min(wanted, RUN_MAX - costs.fixed), _LOAD_MIN))

    @classmethod
    def of_waiting(cls, profile: Profile, depth: int) -> Allowance:
        """Returns the allowance of a run that waits for minutes. A shorter wait would test something else."""
        usual = cls.of(profile, depth)
        return cls(usual.costs, max(min(2 * usual.load, _WAITING_SHARE * (RUN_MAX - usual.costs.fixed)), _LOAD_MIN))

    def loaded_s(self, rate: float, at_most_s: float, restarts: int = 0) -> float:
        """Returns how long a load may last, with clients at `rate` or with the test commands if they cost more."""
        per_second = max(self.costs.loaded(rate), self.costs.loaded(None))
        left = max(self.load - restarts * self.costs.restart, self.load / 2)
        return min(left / per_second, at_most_s) if per_second else at_most_s

    def idle_s(self, at_most_s: float) -> float:
        """Returns how long the nodes may be left alone after a short load."""
        return min(self.load / self.costs.idle, at_most_s) if self.costs.idle else at_most_s


def cost_s(plan: Plan, profile: Profile) -> float:
    """Returns the estimated cost of a plan whose run needs no extension."""
    costs = _costs(plan, profile)
    waiting = plan.failover_waits * (profile.failover_s or 0) * costs.loaded(THIN_RATE)
    return costs.fixed + costs.idle * plan.settle + _load_cost(plan, costs) + waiting


def overrun_s(plan: Plan, profile: Profile, expected_cpu_s: float = 0) -> float:
    """Returns the CPU time at which a run has cost far more than its estimate, or infinity if it has none.

    `expected_cpu_s` follows from the runs on this machine. A run may wait for its failovers and twice for a recovery on
    top, and its load may go on for longer, so that a system which stays down is still blamed.
    """
    if profile.costs is None:
        return inf
    costs, estimate = _costs(plan, profile), max(cost_s(plan, profile), expected_cpu_s)
    waiting = (plan.failover_waits + 2) * plan.recovery * costs.loaded(THIN_RATE)
    extension = (plan.extend + (1 + LAST_WAITS) * plan.recovery) * _load_cost(plan, costs) / plan.time
    values = plan.value_size * plan.time * (_rate(plan) or 0) * _COST_PER_BYTE
    return max(_OVERRUN * estimate, RUN_MAX) + _OVERRUN * waiting + extension + values


def final_reads_max(profile: Profile) -> float:
    """Returns the number of final reads that a run can afford. A run that fails repeats them about six times."""
    return _LOAD_MIN / profile.costs.operation if profile.costs and profile.costs.operation else inf


def as_burst(plan: Plan, profile: Profile) -> Plan:
    """Shortens a load without faults until it costs what a first one may. It keeps its rate, which a race needs."""
    if profile.costs is None:
        return plan
    affordable_s = max(
        round(Allowance(profile.costs, _LOAD_FIRST).loaded_s(_rate(plan) or 0, plan.time), 2), _BURST_S_MIN
    )
    return plan.model_copy(update={"time": min(plan.time, affordable_s), "extend": min(plan.extend, affordable_s)})


def fitted(plan: Plan, profile: Profile, depth: int, *, keeps_script: bool = False) -> Plan:
    """Returns a plan whose crashes leave time for restarts, and whose cost is within the limits.

    The plan of a target that has not been measured is not changed. With `keeps_script`, only the rate is lowered.
    That holds for a plan with `await_failovers` too. A wait for a failover cannot be shortened, and has no limit.
    """
    plan = _paced_by_restarts(plan, profile)
    if profile.costs is None:
        return plan
    costs = _costs(plan, profile)
    limit = max(RUN_MAX - costs.fixed - costs.idle * plan.settle, _LOAD_MIN)
    if plan.script:
        plan = _slowed(plan, costs, limit)
        plan = plan if keeps_script else _with_shorter_script(plan, costs, limit)
    elif plan.await_failovers:
        plan = _slowed(plan, costs, min(limit, 2 * Allowance.of(profile, depth).load))
    else:
        # A schedule that asks for a high rate needs it, so the usual allowance is a limit only if exceeded by far.
        limit = min(limit, 2 * Allowance.of(profile, depth).load)
        plan = _shortened(plan, costs, limit, _SHORTENED_S[0])
        plan = _shortened(_slowed(plan, costs, limit), costs, limit, _SHORTENED_S[1])
    return _with_affordable_extension(plan, costs)


def _costs(plan: Plan, profile: Profile) -> Costs:
    costs = profile.costs or USUAL
    if profile.load_s and profile.load_s < plan.time:  # the test commands do the same work in any longer plan
        costs = costs.model_copy(update={"commands": costs.commands * profile.load_s / plan.time})
    return costs if len(profile.services) > 1 else costs.with_nodes(plan.nodes)


def _rate(plan: Plan) -> float | None:
    if not traits_of(plan.workload.name).has_clients:
        return None
    return float(plan.workload.options.get("rate", _DEFAULT_RATE))


def _restarts(family: str) -> bool:
    return installed_description(family).has(Effect.RESTARTS)


def _interval_s(nemesis: PluginSpec) -> float:
    return duration_s(nemesis.options.get("interval", _DEFAULT_INTERVAL_S))


def _period_s(nemesis: PluginSpec) -> float:
    """Returns the time for a crash and the pause after it. A node that a trigger has crashed restarts at once."""
    usual_downtime_s = 0 if TRIGGER in nemesis.options else _interval_s(nemesis)
    return _interval_s(nemesis) + duration_s(nemesis.options.get("lasts", usual_downtime_s))


def _load_cost(plan: Plan, costs: Costs) -> float:
    scripted = sum(_restarts(entry.family) for entry in plan.script)
    scheduled = sum(plan.time / _period_s(nemesis) for nemesis in plan.nemeses if _restarts(nemesis.name))
    return plan.time * costs.loaded(_rate(plan)) + (scripted + scheduled) * costs.restart


def _with_option(plugin: PluginSpec, name: str, value: Any) -> PluginSpec:
    return PluginSpec(name=plugin.name, options=plugin.options | {name: value})


def _paced_by_restarts(plan: Plan, profile: Profile) -> Plan:
    """Lets a restarted node serve before the next crash. In a replicated group, the other nodes serve meanwhile."""
    if profile.groups or not profile.expected_restart_s:
        return plan
    least_s = min(profile.expected_restart_s, plan.time / _INTERVALS)

    def paced(nemesis: PluginSpec) -> PluginSpec:
        is_too_fast = _restarts(nemesis.name) and _interval_s(nemesis) < least_s
        return _with_option(nemesis, "interval", format_duration(round(least_s, 3))) if is_too_fast else nemesis

    return plan.model_copy(update={"nemeses": list(map(paced, plan.nemeses))})


def _shortened(plan: Plan, costs: Costs, limit: float, least_s: float) -> Plan:
    """Shortens a load that exceeds `limit`, but not below `least_s`. Every nemesis still acts several times."""
    cost = _load_cost(plan, costs)
    if cost <= limit or plan.time <= least_s:
        return plan
    time_s = round(max(plan.time * limit / cost, least_s), 1)
    longest_s = round(time_s / _INTERVALS, 3)
    nemeses = [
        _with_option(nemesis, "interval", format_duration(longest_s)) if _interval_s(nemesis) > longest_s else nemesis
        for nemesis in plan.nemeses
    ]
    return plan.model_copy(
        update={"time": time_s, "nemeses": nemeses, "await_recovery": min(plan.await_recovery, time_s / 2)}
    )


def _slowed(plan: Plan, costs: Costs, limit: float) -> Plan:
    """Lowers the rate of a load that exceeds `limit`. Operations keep a share, even if restarts cause the excess."""
    rate, excess = _rate(plan), _load_cost(plan, costs) - limit
    if rate is None or rate <= _RATE_MIN or excess <= 0 or not costs.operation:
        return plan
    operations = max(rate * plan.time - excess / costs.operation, _OPERATIONS_SHARE * limit / costs.operation)
    slower = min(max(int(operations / plan.time), _RATE_MIN), rate)
    return plan.model_copy(update={"workload": _with_option(plan.workload, "rate", slower)})


def _with_shorter_script(plan: Plan, costs: Costs, limit: float) -> Plan:
    """Drops the last faults of a script that exceeds `limit`. The first fault, and the final recovery, remain."""

    def end_s(planned: Plan) -> float:
        return max(entry.at + entry.lasts for entry in planned.script)

    recovery_s = plan.time - end_s(plan)
    while len(plan.script) > 1 and _load_cost(plan, costs) > limit:
        plan = plan.model_copy(update={"script": plan.script[:-1]})
        plan = plan.model_copy(update={"time": round(end_s(plan) + recovery_s, 3)})
    return plan


def _with_affordable_extension(plan: Plan, costs: Costs) -> Plan:
    """Limits the extension of the load, so that it adds at most half of `RUN_MAX`."""
    per_second = _load_cost(plan, costs) / plan.time
    if plan.extend * per_second <= RUN_MAX / 2:
        return plan
    return plan.model_copy(update={"extend": round(RUN_MAX / 2 / per_second, 1)})
