"""The limits of a campaign, and what it records. A scripted pool stands in for the runs."""

from collections.abc import Callable, Iterator
from dataclasses import replace
from itertools import count
from pathlib import Path
from typing import Any, Self

import pytest

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.failure_identity import Judged, JudgedRun, Violation
from splitbrain.harness.batch.pool import Done, Pool
from splitbrain.harness.campaign.results import findings
from splitbrain.harness.campaign.runner import Settings, running
from splitbrain.harness.campaign.seeded_search import SeededSearch
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.search.candidates import accounts
from splitbrain.harness.search.chooser import Chooser
from splitbrain.harness.search.effects import AppliedFault, Effects
from splitbrain.harness.search.experiments import Place
from splitbrain.harness.search.goals import Errand, Seeds
from splitbrain.harness.search.record import Record, Recorder
from tests.harness.search.searching import space_claiming

FAMILIES = ("pause", "power", "power", "clock")


class Cycle:
    """A search that takes its faults from `FAMILIES` in turn."""

    def needs(self, seed: int) -> int:
        return 0

    def plan(self, seed, families=()):
        return Plan.build({"target": "raft", "nemeses": sorted(families) or [FAMILIES[seed % 4]], "seed": seed})

    def accounted(self, run, effects):
        return run


class Scripted(Pool):
    """A pool in which each run takes 10 s of CPU time, and breaks two invariants if it has a power loss."""

    def __init__(self, workers: int = 1) -> None:
        super().__init__(workers)
        self.plans: list[Plan] = []
        self.cpu_s = 0.0
        self._done: list[Done] = []

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        pass

    @property
    def tags(self) -> list[Any]:
        return [one.tag for one in self._done]

    def begin(self, tag: Any, function: Callable[..., Any], *args: Any) -> None:
        plan = args[0].plan
        broken = (Violation("command-failed", "it failed", (), "check", ("stock", "points")),)
        fails = "power" in plan.families
        judged = (Judged("held", False, Verdict.FAIL if fails else Verdict.PASS, "", broken * fails),)
        self.plans.append(plan)
        effects = Effects(tuple(AppliedFault(f"{family}-1", family, (Place(),)) for family in plan.families))
        result = JudgedRun(plan.seed, judged, "", "", 1, 1, 1, tuple(plan.families), effects, cpu_s=10)
        if (limit_s := args[-1]) < result.cpu_s:
            result = replace(result, cpu_s=limit_s, is_abandoned=True)
        self.cpu_s += result.cpu_s
        self._done.append(Done(tag, result))

    def done(self, timeout_s: float | None = None) -> Iterator[Done]:
        yield self._done.pop()


def search(runner, first_seed, choice):
    runner.pursue(SeededSearch(choice, Seeds(count(first_seed), runner.settings.runs_max), runner.ended))


def campaign(folder: Path, measured: tuple[int, ...] = (), **limits: Any) -> tuple[Record, Scripted]:
    pool = Scripted()
    with Recorder(folder, "x") as recorder:
        with running([], recorder, Settings(folder, 1, pool=lambda _: pool, **limits), lambda *_: None) as runner:
            runner.measure(list(map(Errand, [Cycle().plan(seed) for seed in measured])))
            search(runner, 0, Cycle())
        return recorder.read(), pool


def test_a_run_that_would_overshoot_the_cpu_budget_is_not_begun(tmp_path: Path) -> None:
    record, pool = campaign(tmp_path, measured=(0,), cpu_budget_s=25)
    assert [(run.seed, run.is_measuring) for run in record.runs] == [(0, True), (0, False)]
    assert (len(pool.plans), next(record.seeds(0))) == (2, 1)
    assert {plan.recovery for plan in pool.plans} == {90}


def test_a_measuring_run_is_abandoned_at_the_end_of_the_budget(tmp_path: Path) -> None:
    record, pool = campaign(tmp_path, measured=(0, 4), cpu_budget_s=8)
    assert (list(record.runs), len(pool.plans)) == ([], 1)
    assert pool.cpu_s <= 8


def test_a_plan_that_does_not_fit_is_passed_over(tmp_path: Path) -> None:
    pool = Scripted()
    short, long = (Plan.build({"target": "raft", "time": time_s}) for time_s in (10, 100))
    settings = Settings(tmp_path, 1, pool=lambda _: pool, cpu_budget_s=35)
    with Recorder(tmp_path, "x") as recorder, running([], recorder, settings, lambda *_: None) as runner:
        runner.measure(list(map(Errand, [short, long, short])))
        assert runner.budget.fits(short) and not runner.budget.fits(long)
    assert [plan.time for plan in pool.plans] == [10, 10]


def test_an_abandoned_run_does_not_end_a_campaign_that_has_budget_left(tmp_path: Path) -> None:
    pool = Scripted(workers=16)  # the first runs get too small a share of the budget
    settings = Settings(tmp_path, 16, pool=lambda _: pool, cpu_budget_s=100)
    with Recorder(tmp_path, "x") as recorder, running([], recorder, settings, lambda *_: None) as runner:
        runner.measure(list(map(Errand, [Cycle().plan(0)])))
        assert (len(pool.plans), runner.ended) == (1, [])
        search(runner, 0, Cycle())
    assert runner.ended and pool.cpu_s <= 100


@pytest.mark.parametrize(("given_s", "expected"), [(30, [30, 660]), (0, [0, 0])])
def test_the_given_recovery_time_follows_a_quiet_time(tmp_path: Path, given_s: float, expected: list[float]) -> None:
    pool = Scripted()
    plans = [Plan.build({"target": "raft", "settle": settle_s, "recovery": settle_s + 60}) for settle_s in (3, 630)]
    settings = Settings(tmp_path, 1, pool=lambda _: pool, recovery_s=given_s)
    with Recorder(tmp_path, "x") as recorder, running([], recorder, settings, lambda *_: None) as runner:
        runner.measure(list(map(Errand, plans)))
    assert [plan.recovery for plan in pool.plans] == expected


class InVain(Scripted):
    """A pool in which no pause takes effect."""

    def begin(self, tag: Any, function: Callable[..., Any], *args: Any) -> None:
        super().begin(tag, function, *args)
        if "pause" in args[0].plan.families:
            judged = (Judged("held", False, Verdict.INCONCLUSIVE, "no pause was injected"),)
            self._done[-1] = Done(tag, replace(self._done[-1].result, judged=judged, applied=()))


def test_a_run_whose_fault_had_no_effect_is_replaced(tmp_path: Path) -> None:
    pool = InVain()
    settings = Settings(tmp_path, 1, 2, pool=lambda _: pool)
    with Recorder(tmp_path, "x") as recorder, running([], recorder, settings, lambda *_: None) as runner:
        search(runner, 3, Cycle())
    assert [plan.families[0] for plan in pool.plans] == ["clock", "pause", "power"]


class Unserved(Scripted):
    """A pool in which no operation succeeds during the pauses of the first `undecided` runs that have some."""

    def __init__(self, undecided):
        super().__init__()
        self._undecided = undecided

    def begin(self, tag, function, *args):
        super().begin(tag, function, *args)
        if "pause" in args[0].plan.families and self._undecided:
            self._undecided -= 1
            judged = (Judged("held", False, Verdict.INCONCLUSIVE, "no operation succeeded during the pauses"),)
            self._done[-1] = Done(tag, replace(self._done[-1].result, judged=judged))


@pytest.mark.parametrize(("undecided", "pauses"), [(0, 1), (1, 2), (2, 3), (100, 4)])
def test_a_fault_with_only_undecided_runs_is_repeated_a_few_times(tmp_path, undecided, pauses):
    pool = Unserved(undecided)
    settings = Settings(tmp_path, 1, 2, pool=lambda _: pool)
    with Recorder(tmp_path, "x") as recorder, running([], recorder, settings, lambda *_: None) as runner:
        search(runner, 3, Cycle())
    assert [plan.families[0] for plan in pool.plans] == ["clock", *["pause"] * pauses]


def test_it_stops_at_the_first_violation(tmp_path: Path) -> None:
    record, _ = campaign(tmp_path / "searching", runs_max=50, stop_on_violation=True)
    assert [run.seed for run in record.runs] == [0, 1]
    record, _ = campaign(tmp_path / "measuring", measured=(1, 0), runs_max=50, stop_on_violation=True)
    assert [run.is_measuring for run in record.runs] == [True]
    [(experiment, tally)] = accounts(record)["raft"].experiments.items()
    assert (experiment.claim, experiment.disturbance.fault, tally.failed) == ("held", "power (measuring)", 1)


@pytest.mark.system
def test_each_run_is_recorded_with_its_schedule_and_its_experiments(tmp_path: Path) -> None:
    space = space_claiming(linearizable="partition power")
    with Recorder(tmp_path, "x") as recorder:
        settings = Settings(tmp_path, 1, runs_max=12, pool=lambda _: Scripted())
        with running([space], recorder, settings, lambda *_: None) as runner:
            search(runner, 1, Chooser([space]))
        runs = recorder.read().runs
    assert [run.seed for run in runs] == list(range(1, 13))
    assert all(run.schedule and run.attempt and run.attempt.claims == ("linearizable",) for run in runs)
    assert {finding.failure.cause for finding in findings(runs)} == {"stock", "points"}


def test_a_plan_that_replays_an_earlier_run_uses_up_its_own_seed(tmp_path: Path) -> None:
    class Replaying(Cycle):
        def plan(self, seed, families=()):
            return super().plan(0)

    settings = Settings(tmp_path, 1, runs_max=3, pool=lambda _: Scripted())
    with Recorder(tmp_path, "x") as recorder:
        with running([], recorder, settings, lambda *_: None) as runner:
            search(runner, 1, Replaying())
        assert [run.seed for run in recorder.read().runs] == [1, 2, 3]
