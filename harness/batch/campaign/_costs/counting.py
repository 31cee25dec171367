"""Counts the work of a measuring run in each of its phases, and derives the costs of a target from several runs."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

from splitbrain.harness.batch.campaign._costs.model import Costs
from splitbrain.harness.batch.campaign._costs.timing import steady_load_ns
from splitbrain.harness.contracts._load.traits import traits_of
from splitbrain.harness.contracts.faults import Effect, phases, spans
from splitbrain.harness.contracts.history import History
from splitbrain.harness.judging.answers import client_answers
from splitbrain.harness.running.planning.plan import Plan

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
    marks = {name: mark.time for name, mark in phases(history).items()}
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
        restarts=sum(len(span.nodes) for span in spans(history) if span.applied and span.has(Effect.RESTARTS)),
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
