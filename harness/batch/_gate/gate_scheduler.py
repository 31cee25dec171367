"""The scheduler that orders the runs of a gate and executes them in parallel.

Cases with the same plan share their runs, because checking one more claim is much cheaper than executing another run.
The seeds that violated a claim in the previous gate are tried first. Then every plan runs its first seed, then its
second seed, and so on, so that even a small budget covers every plan. In each round, the plans with the most faults and
cases go first.

Simulated runs use all cores. Runs on real nodes execute afterwards. They execute one at a time, because client
latencies are checked.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import date
from pathlib import Path

from splitbrain.harness.batch._gate import judged_run
from splitbrain.harness.batch._gate.baseline import Accepted
from splitbrain.harness.batch._gate.case_status import CaseStatus
from splitbrain.harness.batch._gate.claims_file import Case
from splitbrain.harness.batch._gate.judged_run import JudgedRun, Keep
from splitbrain.harness.batch._workers.worker_processes import Pool, WorkerPool
from splitbrain.harness.running.planning.plan import Plan

Watch = Callable[[Sequence[CaseStatus], Sequence[Plan]], None]
"""A progress callback. The arguments are the status of each case and the plans in progress."""


@dataclass(frozen=True, slots=True)
class Settings:
    """The settings of a gate.

    No run starts after `budget_s` seconds of wall time. A run on real nodes starts only if enough of the budget is left
    to finish the run. `remembered` maps the name of each case that failed in the previous gate to the failing seed.
    """

    runs_root: Path
    workers: int
    budget_s: float = float("inf")
    keeps_all: bool = False
    accepted: Sequence[Accepted] = ()
    remembered: Mapping[str, int] = field(default_factory=dict)
    today: date = field(default_factory=date.today)
    pool: Callable[[int], Pool] = WorkerPool
    cpu_budget_s: float = float("inf")
    """No run starts after the finished runs have used this much CPU time."""


@dataclass(slots=True)
class _Regime:
    """A group of cases that have the same plan.

    Each run of the plan is checked for all unfinished cases of the group.
    """

    plan: Plan
    standings: list[CaseStatus]
    seeds: Iterator[int]
    started: int = 0
    in_progress: int = 0
    cpu_s: float = 0.0

    @property
    def simulated(self) -> bool:
        return self.plan.cluster.name == "sim"

    @property
    def wants(self) -> bool:
        """True if another run should start now."""
        return max(standing.wants for standing in self.standings) > self.in_progress

    @property
    def weight(self) -> int:
        """The scheduling priority of this group. More unfinished cases or more fault families raise the priority."""
        return sum(standing.wants > 0 for standing in self.standings) * (1 + len(self.plan.families))


def run_cases(cases: Sequence[Case], settings: Settings, watch: Watch | None = None) -> list[CaseStatus]:
    """Executes runs until every case has a verdict or the budget is spent, and returns each case's status in order.

    An interrupt stops the runs in progress and is re-raised.
    """
    standings = [CaseStatus(case, settings.accepted, settings.today) for case in cases]
    regimes = _regimes(standings, settings.remembered)
    deadline = time.monotonic() + settings.budget_s
    simulated, real = ([one for one in regimes if one.simulated is kind] for kind in (True, False))
    for of_kind, at_once in ((simulated, settings.workers), (real, 1)):
        if of_kind:
            left = replace(settings, cpu_budget_s=settings.cpu_budget_s - _cpu_s(regimes))
            _exhaust(of_kind, at_once, deadline, left, lambda plans: watch and watch(standings, plans))
    for standing in standings:
        if standing.wants and time.monotonic() >= deadline:
            standing.given_up = (
                f"the budget of {settings.budget_s:g} s ended after {standing.tally.runs} of the required runs"
            )
        elif standing.wants and _cpu_s(regimes) >= settings.cpu_budget_s:
            standing.given_up = (
                f"the CPU budget of {settings.cpu_budget_s:g} s ended after {standing.tally.runs} of the required runs"
            )
    return standings


def _cpu_s(regimes: Sequence[_Regime]) -> float:
    return sum(group.cpu_s for group in regimes)


def _regimes(standings: Sequence[CaseStatus], remembered: Mapping[str, int]) -> list[_Regime]:
    grouped: dict[tuple[str, bool], list[CaseStatus]] = {}
    for standing in standings:
        grouped.setdefault((standing.case.plan.to_yaml(), standing.case.is_regression), []).append(standing)
    return [
        _Regime(group[0].case.plan, group, _seeds(group[0].case.plan.seed, _known(group, remembered)))
        for group in grouped.values()
    ]


def _known(group: Sequence[CaseStatus], remembered: Mapping[str, int]) -> list[int]:
    return sorted({remembered[standing.case.name] for standing in group if standing.case.name in remembered})


def _seeds(first: int, remembered: Sequence[int]) -> Iterator[int]:
    yield from remembered
    seed = first
    while True:
        if seed not in remembered:
            yield seed
        seed += 1


@dataclass(frozen=True, slots=True)
class _Tag:
    """A run in progress.

    `regime` is the index of the run's group of cases. `judged` holds the indexes, within that group, of the cases that
    the run checks.
    """

    regime: int
    seed: int
    plan: Plan
    judged: tuple[int, ...]


def _exhaust(
    regimes: Sequence[_Regime],
    at_once: int,
    deadline: float,
    settings: Settings,
    watch: Callable[[Sequence[Plan]], object],
) -> None:
    with settings.pool(at_once) as workers:

        def begin_next() -> bool:
            place = _next(regimes, deadline) if _cpu_s(regimes) < settings.cpu_budget_s else None
            if place is not None:
                _begin(place, regimes[place], workers, settings)
            return place is not None

        for done in workers.results(begin_next, lambda: watch([tag.plan for tag in workers.tags])):
            tag: _Tag = done.tag
            regimes[tag.regime].in_progress -= 1
            _note(
                regimes[tag.regime],
                tag.judged,
                replace(done.result, seed=tag.seed) if done.result else JudgedRun.of_exception(tag.seed, done),
            )


def _begin(place: int, regime: _Regime, workers: Pool, settings: Settings) -> None:
    seed = next(regime.seeds)
    plan = regime.standings[0].case.plan_of(seed)
    tag = _Tag(place, seed, plan, tuple(at for at, standing in enumerate(regime.standings) if standing.wants > 0))
    expects = [regime.standings[at].case.expect.to_json() for at in tag.judged]
    keep = Keep.ALL if settings.keeps_all else Keep.TELLING
    cases = [regime.standings[at].case for at in tag.judged]
    subjects = [case.subject for case in cases] if regime.standings[0].case.is_regression else None
    workers.begin(tag, judged_run.run_and_judge, plan, expects, settings.runs_root, keep, None, None, subjects)
    regime.started += 1
    regime.in_progress += 1


def _next(regimes: Sequence[_Regime], deadline: float) -> int | None:
    """Returns the index of the group of cases to run next.

    The group with the fewest runs is chosen. Ties go to the group with the highest weight.
    """
    left_s = deadline - time.monotonic()
    open_ones = [
        (regime.started, -regime.weight, place)
        for place, regime in enumerate(regimes)
        if regime.wants and left_s > (0 if regime.simulated else regime.plan.time + regime.plan.settle)
    ]
    return min(open_ones)[2] if open_ones else None


def _note(regime: _Regime, judged: Sequence[int], found: JudgedRun) -> None:
    regime.cpu_s += found.cpu_s
    for position, place in enumerate(judged):
        regime.standings[place].note(found, found.judged[position] if position < len(found.judged) else None)
