"""The faults of a campaign fall inside a test command that ends by itself, and a run that misses it is in vain."""

import sys
from dataclasses import replace
from functools import partial
from itertools import permutations
from pathlib import Path
from random import Random
from typing import Any

import pytest

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.judged_run import Keep
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.plans.script import Entry
from splitbrain.harness.search.costs import Costs, cost_s
from splitbrain.harness.search.effects import EffectsObserver
from splitbrain.harness.search.plans import within_commands
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.search.space import SearchSpace
from splitbrain.harness.verdicts.rule import Coverage, FamilyCoverage, gaps
from tests.harness.campaign.runs import PASS, UNSURE, ran, verdict_on
from tests.harness.search.planning import described, first_plans, plans_named
from tests.support.judging import run_and_judge
from tests.support.supervised import needs_supervisor

MEASURED = Profile(load_s=0.2, groups=(), syncing=("store",))


def store(folder: Path, kind: str = "durable", **fields: Any) -> SearchSpace:
    program = [str(Path(sys.executable).resolve()), "-IS", str(Path(__file__).with_name("brief_check.py"))]
    roles = {"store": {"command": [*program, kind], "port": 7000}, "tests": {"idle": True}}
    test = [{"command": [*program, "check"], "when": "once"}]
    return described(folder, roles=roles, spare=["tests"], test=test, **fields)


def scripted(*times_s: tuple[float, float]) -> Plan:
    script = [Entry.of("pause", {}, at_s=at_s, lasts_s=lasts_s) for at_s, lasts_s in times_s]
    return Plan.build({"target": "raft", "time": 100}).model_copy(update={"script": script})


def undisturbed_s(script: list[Entry], until_s: float) -> float:
    """The time before `until_s` in which no fault is active."""
    free_s, end_s = 0.0, 0.0
    for entry in (entry for entry in script if entry.at <= until_s):
        free_s += max(entry.at - end_s, 0)
        end_s = max(end_s, entry.at + entry.lasts)
    return free_s


@pytest.mark.parametrize("seed", range(20))
def test_a_script_keeps_its_order_and_durations(seed: int) -> None:
    random = Random(seed)
    plan = scripted(*sorted((random.randint(1, 40), random.randint(1, 9)) for _ in range(random.randint(1, 6))))
    script = within_commands(plan, 0.5, random).script
    assert [entry.lasts for entry in script] == [entry.lasts for entry in plan.script]
    assert script[0].at > 0 and undisturbed_s(script, script[-1].at) < 0.5
    for (old, new), (other_old, other_new) in permutations(zip(plan.script, script, strict=True), 2):
        assert old.at + old.lasts > other_old.at or round(new.at + new.lasts, 3) <= other_new.at


def test_an_indivisible_script_only_begins_earlier() -> None:
    first, second = within_commands(scripted((3, 1), (20, 1)), 0.5, Random(0), keeps_pauses=True).script
    assert first.at < 0.5 and second.at - first.at == pytest.approx(17)


def test_a_load_that_outlasts_the_script_changes_nothing() -> None:
    plan = scripted((3, 1), (20, 1))
    assert within_commands(plan, 30, Random(0)) == plan


@pytest.mark.system
@needs_supervisor
@pytest.mark.parametrize("load_s", [0.001, 0.2, 3])
def test_every_plan_is_valid_and_begins_its_faults_in_time(tmp_path: Path, load_s: float) -> None:
    for depth in range(3):
        for name, plan in first_plans(store(tmp_path), MEASURED.model_copy(update={"load_s": load_s}), depth):
            experiment = resolve(Plan.build(plan.model_dump(mode="json")))
            scheduled = [nemesis for nemesis in experiment.nemeses if not nemesis.family.startswith("sweep")]
            starts_s = [entry.at for entry in plan.script[:1]] or [nemesis.interval_s for nemesis in scheduled]
            assert all(start_s <= max(load_s, 0.01) for start_s in starts_s), name


@pytest.mark.system
@needs_supervisor
@pytest.mark.parametrize(
    ("schedule", "kind", "expected"),
    [
        ("outages", "durable", Verdict.PASS),
        ("crash-points", "durable", Verdict.PASS),
        ("crash-points", "forgetful", Verdict.FAIL),
    ],
)
def test_the_faults_meet_a_short_command(tmp_path: Path, schedule: str, kind: str, expected: Verdict) -> None:
    plan = plans_named(schedule, store(tmp_path, kind), MEASURED)[0]
    result = run_and_judge(plan, [], tmp_path, Keep.NONE)
    assert Verdict.worst(claim.verdict for claim in result.judged) is expected, result


@pytest.mark.system
@needs_supervisor
def test_a_script_that_outlasts_the_command_has_missed_it(tmp_path: Path) -> None:
    plan = plans_named("outages", store(tmp_path), MEASURED)[0]
    late = plan.script[0].model_copy(update={"at": 20})
    plan = plan.model_copy(update={"script": [*plan.script, late], "time": 30})
    result = run_and_judge(plan, [], tmp_path, Keep.NONE, partial(EffectsObserver, None))
    assert (result.applied, result.result.verdict) == (("kill",), UNSURE)
    assert result.seen.has_missed_load


@pytest.mark.system
@needs_supervisor
def test_a_crash_that_kills_the_command_is_in_vain_and_warned_of(tmp_path: Path) -> None:
    test = [{"command": "sleep 2", "when": "once"}]
    target = described(tmp_path, count=1, port=None, command="sleep 100", test=test).target
    plan = Plan.build({"target": target, "time": 3, "script": [{"at": 1, "lasts": 0.1, "kill": {}}]})
    result = run_and_judge(plan, [], tmp_path, Keep.NONE, partial(EffectsObserver, None))
    assert result.result.verdict is UNSURE and result.seen.has_missed_load
    assert "`idle: true`" in result.result.why and "`idle: true`" in result.warnings[target.name, "killed_command"]


@needs_supervisor
@pytest.mark.parametrize("is_swept", [True, False])
def test_only_a_sweep_excuses_an_operator_command_that_never_succeeds(tmp_path: Path, is_swept: bool) -> None:
    target = store(tmp_path, operator={"works": "true", "fails": "false"}).target
    script = [
        {"at": 0.01, "lasts": 0.01, "operator": {"commands": "fails"}},
        {"at": 0.05, "lasts": 0.01, "operator": {"commands": "works"}},
    ]
    sweep = {"name": "sweep", "interval": "10ms", "callers": "tests", "behaviours": "hold-reply"}
    nemeses = [sweep] if is_swept else []
    plan = Plan.build({"target": target, "time": 30, "script": script, "nemeses": nemeses})
    result = run_and_judge(plan, [], tmp_path, Keep.NONE, partial(EffectsObserver, None))
    assert result.result.verdict is UNSURE and "fails never succeeded" in result.result.why
    assert set(result.applied) == set(plan.families)
    assert result.seen.has_missed_load is is_swept


@pytest.mark.system
@needs_supervisor
def test_a_longer_plan_does_not_make_a_short_command_dearer(tmp_path: Path) -> None:
    profile = MEASURED.model_copy(update={"costs": Costs(nodes=2, fixed=1, idle=0, commands=5)})
    plan = plans_named("outages", store(tmp_path), profile)[0]
    assert cost_s(plan.model_copy(update={"time": 60}), profile) == pytest.approx(2)


@pytest.mark.parametrize(("served", "advice"), [(7, "make it retry"), (0, "check that the system starts")])
def test_a_command_that_gives_up_under_a_fault_is_told_to_retry(served: int, advice: str) -> None:
    kills = {"kill": FamilyCoverage(applied=1, skipped=0, indeterminate=0, ops=1, ok_ops=0)}
    tested = Coverage(1, 0, 0, kills, vain_commands={"check": "it exited with 3"}, requests=(8, served))
    [gap] = gaps(tested, needs_service=True)
    assert gap.advice.startswith(advice)


@pytest.mark.system
def test_a_run_that_has_missed_the_load_does_not_prevent_a_pass() -> None:
    paused: dict[str, Any] = {"nemeses": ("pause",), "applied": ("pause",)}
    undecided = ran(2, UNSURE, **paused)
    missed = replace(undecided, has_missed_load=True)
    assert Run.from_json(missed.to_json(), 0) == missed
    assert verdict_on([ran(1), undecided]) is UNSURE
    assert verdict_on([ran(1), missed]) is PASS
    assert verdict_on([missed]) is UNSURE
