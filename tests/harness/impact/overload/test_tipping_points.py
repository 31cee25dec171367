"""The search for the highest loads, on a model of a system and in the commands that use it."""

import json
import subprocess
import sys
from pathlib import Path
from random import Random
from typing import Any

import pytest

from splitbrain import Verdict
from splitbrain.harness.campaign.overloading import subjects_of
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.search.candidates import any_plan
from splitbrain.harness.search.overload import Reading, Search, Step, Subject
from splitbrain.harness.search.space import Bounds, menu
from tests.harness.impact.overload.loaded import EXAMPLES, STORE, fault
from tests.support.supervised import needs_namespaces
from tests.support.tiers import needs


@pytest.fixture(scope="module")
def subject() -> Subject:
    return Subject(resolve(Plan.build(STORE)))


def retry_storm(**options: Any) -> PluginSpec:
    return Plan.build({"target": {"name": str(EXAMPLES / "retry-storm.yaml"), **options}}).target


def answer_of(folder: Path, *words: str) -> Any:
    command = [sys.executable, "-m", "splitbrain", *words, "--jobs", "1", "--json"]
    return json.loads(subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, check=False, timeout=1800).stdout)


@pytest.mark.parametrize("seed", range(12))
def test_the_search_brackets_the_tipping_point(seed: int, subject: Subject) -> None:
    random = Random(seed)
    limit, utilization_at_limit = random.uniform(5, 150), random.uniform(0.7, 1)
    tipping_point, family = limit * random.uniform(0.2, 0.65), random.choice(subject.triggers()).family

    def execute(step: Step) -> Reading:
        rate = step.plan.workload.options["rate"]
        copes = rate < (tipping_point if family in step.plan.families else limit)
        return Reading(Verdict.PASS if copes else Verdict.FAIL, utilization_at_limit * rate / limit)

    found = Search(subject, execute).tipping_point()
    assert found.served and found.recovered and found.tipped
    assert 0.8 * limit < found.served < limit
    assert found.recovered < tipping_point < found.tipped < found.recovered + 0.16 * limit


@pytest.mark.parametrize("reading", [None, Reading(Verdict.INCONCLUSIVE), Reading(Verdict.ERROR)])
def test_a_trigger_without_a_verdict_is_no_recovery(reading: Reading | None, subject: Subject) -> None:
    def execute(step: Step) -> Reading | None:
        return reading if "surge" in step.plan.families else Reading(Verdict.PASS, 0.95)

    found = Search(subject, execute).tipping_point()
    assert (found.served_text, found.recovered_text) == ("10/s", "not measured")
    assert found.gap


def test_the_other_runs_of_a_campaign_have_no_capacity() -> None:
    target = retry_storm(claims=["linearizable", {"recovers": {"share": 0.9}}])
    experiment = resolve(any_plan(menu(target, Bounds())))
    assert ([claim.id for claim in experiment.claims], experiment.plan.capacity) == (["linearizable"], {})


def test_the_triggers_follow_the_target_and_the_options() -> None:
    [found] = subjects_of(retry_storm(claims=[], spare=["web"]), Bounds(families=("kill", "surge")))
    assert [trigger.words for trigger in found.triggers()] == ["a kill of db", "twice the load"]
    assert not subjects_of(retry_storm(claims=[], capacity={}), Bounds())


@pytest.mark.long
def test_a_comparison_shows_both_loads(tmp_path: Path) -> None:
    (tmp_path / "plan.yaml").write_text(json.dumps(STORE | {"script": fault("surge"), "seed": 1}))
    answer = answer_of(tmp_path, "compare", "multi-leader", "--plan", "plan.yaml", "--markdown", "table.md")
    found, runs = (answer["targets"]["multi-leader"][name] for name in ("overload", "overload_runs"))
    assert set(runs) == {load for load in ("served", "recovered", "tipped") if found[load]}
    page = (tmp_path / answer["report"]).read_text()
    assert all(f"{Path(run).name}/report.html" in page for run in runs.values())
    assert 14 < found["recovered"] < 18 < found["served"] < 20
    assert "of its answers after the clients had given up" in found["slowest"]
    for file in "table.md", answer["report"]:
        assert f"{found['served']:g}/s" in (tmp_path / file).read_text()


@pytest.mark.long
@needs_namespaces
@needs("redis-server")
def test_a_campaign_needs_only_a_capacity_to_find_a_retry_storm(tmp_path: Path) -> None:
    """Kills are left out, because this Redis saves nothing."""
    target = f"{EXAMPLES}/retry-storm.yaml:claims=[linearizable]"
    answer = answer_of(tmp_path, "campaign", target, "--seeds", "2", "--nemesis", "pause,limits")
    assert [failure["anomaly"] for failure in answer["failures"]] == ["sustained-outage"]
    assert {claim["claim"]: claim["verdict"] for claim in answer["claims"]}["linearizable"] == "pass"
    assert answer["overload"][0]["served"] == pytest.approx(19, rel=0.05)
    assert answer["amplification"][0]["factor"] == pytest.approx(2, rel=0.25)
    assert "did not recover from a pause of db" in (tmp_path / answer["page"]).read_text()


@pytest.mark.long
def test_a_gate_checks_a_share_under_an_open_load(tmp_path: Path) -> None:
    claim = STORE | {"expect": STORE["expect"][0], "script": fault("surge"), "time": "28s", "seeds": 2}
    (tmp_path / "claims.yaml").write_text(json.dumps({"claims": [claim]}))
    answer = answer_of(tmp_path, "gate", "claims.yaml")
    assert answer["verdict"] == "pass", answer
