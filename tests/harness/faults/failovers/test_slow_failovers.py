"""Gates and campaigns measure a failover of any length, and say if there was none."""

import json
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from random import Random
from typing import Any

import pytest
from click.testing import CliRunner

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.judged_run import Keep
from splitbrain.harness.campaign import profiles as campaign_profiles
from splitbrain.harness.cli.main import cli
from splitbrain.harness.clusters.programs.cluster import ProgramsCluster
from splitbrain.harness.contracts.checker import NO_CLAIM, Claim
from splitbrain.harness.gate import claims_file, scheduler
from splitbrain.harness.gate.case import CaseStatus
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.search.catalogue import catalogue
from splitbrain.harness.search.chooser import Chooser
from splitbrain.harness.search.costs import Costs
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.record import Record
from splitbrain.harness.search.space import Bounds, SearchSpace, menu
from splitbrain.harness.verdicts.failovers import Ending
from tests.harness.search.planning import measure
from tests.support.judging import run_and_judge
from tests.support.tiers import examples

STORE = "standby_store:pair"

TIMERS_S = [0.2, 60, *(round(0.2 * 300 ** Random(seed).random(), 2) for seed in range(examples(1, 12)))]
"""Both ends of the range, and timers that are spread evenly over its logarithm."""


def gate(folder: Path, seed: int = 0, **options: Any) -> CaseStatus:
    workload = {"name": "set", "rate": 10}  # the usual rate makes each gate ten times as long
    claim = {"target": {"name": STORE, **options}, "workload": workload, "nemeses": ["partition"], "expect": "set-full"}
    (folder / "claims.yaml").write_text(json.dumps({"claims": [claim | {"nodes": 2}]}))
    cases = claims_file.load(folder / "claims.yaml", seed=seed)
    [standing] = scheduler.run_cases(cases, scheduler.Settings(folder, workers=1, saves_runs=False))
    return standing


@pytest.mark.system
@pytest.mark.parametrize("number", range(len(TIMERS_S)))
def test_the_default_gate_finds_the_loss_at_any_timer(tmp_path: Path, number: int) -> None:
    standing = gate(tmp_path, number, timer_s=TIMERS_S[number])
    assert standing.verdict is Verdict.FAIL and standing.shown and standing.shown.sighting.anomaly == "lost"


@pytest.mark.system
@pytest.mark.parametrize("number", range(len(TIMERS_S)))
def test_the_twin_that_waits_for_its_standby_passes_its_failovers(tmp_path: Path, number: int) -> None:
    standing = gate(tmp_path, number, timer_s=TIMERS_S[number], waits=True)
    assert standing.verdict is Verdict.PASS, standing.why
    assert {"deposed-leader", "failover", "returning-leader", "handover"} & set(standing.experiments.tried)


@pytest.mark.system
def test_a_gate_says_that_the_primary_never_changed(tmp_path: Path) -> None:
    standing = gate(tmp_path)
    assert "the primary never changed during a partition of 90s, so no failover was tested" in standing.why
    assert "absent-member" in standing.experiments.searched and "deposed-leader" not in standing.experiments.schedules


def measured(space: SearchSpace, runs: Path) -> tuple[Profile, list[Plan]]:
    made: list[Plan] = []

    def execute(plans: Sequence[Plan], observe: Any) -> list[Any]:
        made.extend(plans)
        return [run_and_judge(plan, plan.expect or ["set-full"], runs, Keep.NONE, observe).seen for plan in plans]

    return measure(space, 1, execute), made


def space_of(families: tuple[str, ...] | None = None, only: Claim | None = None) -> SearchSpace:
    return menu(PluginSpec(name=STORE, options={"timer_s": 30}), Bounds(nodes=2, families=families), only=only)


@pytest.mark.system
def test_the_failover_is_measured_although_no_claim_covers_a_fault(tmp_path: Path) -> None:
    calm = Claim.of("calm", "set-full", workload="set", nemeses=())
    profile, plans = measured(space_of(only=calm), tmp_path)
    assert (plans[-1].families, plans[-1].expect) == (["partition"], [NO_CLAIM])
    assert profile.failover_ending is Ending.FAILOVER and profile.failover_s == pytest.approx(30, abs=2)
    assert not any(plan.families for plan in measured(space_of((), calm), tmp_path)[1]), "the user asked for none"


@pytest.mark.system
@pytest.mark.parametrize("schedule", ["deposed-leader", "failover", "returning-leader", "handover"])
def test_no_cost_cuts_a_schedule_back_to_less_than_a_failover(tmp_path: Path, schedule: str) -> None:
    costs = Costs(nodes=2, fixed=25, idle=1, operation=0.05)
    profile = Profile(failover_s=30, failover_ending=Ending.FAILOVER, costs=costs)
    plan = Chooser([space_of()], {STORE: profile}, only=schedule).plan(1)
    seen = run_and_judge(plan, ["set-full"], tmp_path, Keep.NONE)
    assert plan.await_failovers == 1 and seen.result.verdict is Verdict.FAIL


def test_a_schedule_that_needs_a_failover_waits_for_a_promotion_however_quick(tmp_path: Path) -> None:
    space = menu(PluginSpec(name=STORE, options={"manual": True}), Bounds(nodes=2))
    profile = Profile(failover_s=1.5, failover_ending=Ending.FAILOVER)
    plan = Chooser([space], {STORE: profile}, only="failover").plan(1)
    assert run_and_judge(plan, ["set-full"], tmp_path, Keep.NONE).result.verdict is Verdict.FAIL


def test_a_run_that_only_compares_replicas_waits_for_no_promotion() -> None:
    claim = Claim.of("agree", "replicas-agree", workload="set", nemeses=["partition"])
    space = menu(PluginSpec(name=STORE, options={"manual": True}), Bounds(nodes=2), only=claim)
    profile = Profile(failover_s=1.5, failover_ending=Ending.FAILOVER)
    assert Chooser([space], {STORE: profile}, only="failover").plan(1).await_failovers == 0


@pytest.mark.parametrize("has_promotion", [False, True])
def test_a_primary_that_an_operator_replaces_is_not_deposed_again_and_again(has_promotion: bool) -> None:
    space = replace(space_of(), cluster=ProgramsCluster, has_promotion=has_promotion)
    profile = Profile(failover_s=1.5, failover_ending=Ending.FAILOVER)
    names = {schedule.name for schedule in catalogue(space, profile, 0, Random(1))}
    assert ("late-replies" in names) != has_promotion


def test_the_profile_of_an_earlier_release_is_measured_again() -> None:
    space, current = space_of(), Profile(failover_s=6).to_json()
    earlier = {name: value for name, value in current.items() if name not in ("failover_ending", "no_failover")}
    for document, is_used in ((current, True), (earlier, False)):
        record = Record(profiles=[{"target": STORE, "bounds": space.bounds.to_json(), "measured": document}])
        assert bool(campaign_profiles.stored_profiles([space], record)) == is_used


@pytest.mark.system
def test_a_campaign_says_that_the_primary_never_changed(tmp_path: Path) -> None:
    options = ["--seeds", "1", "--nodes", "2", "--time", "2s", "--nemesis", "partition", "--jobs", "1"]
    output = CliRunner().invoke(cli, ["campaign", STORE, *options, "--runs", str(tmp_path)]).output
    assert "the primary never changed during a partition of 90s" in " ".join(output.split()), output
