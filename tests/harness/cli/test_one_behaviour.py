"""A plan runs in today's way wherever it came from, and a stored run is judged on what it recorded."""

import html
import json
import shutil
from pathlib import Path
from typing import Any

import pytest
import yaml

from splitbrain.harness.batch.failure_identity import KnownFailure
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.failures.record import FailureRate
from splitbrain.harness.gate import claims_file
from splitbrain.harness.plans import migrations, stored
from splitbrain.harness.plans.plan import Plan
from tests.harness.cli.conftest import Splitbrain
from tests.support.supervised import needs_supervisor

STORED = Path(__file__).parents[2] / "stored"
PAIR = Path(__file__).with_name("diverging_pair")

ADDED = ("arrivals", "patience", "served_min", "statements")
"""The fields whose defaults differ from what runs did before the fields existed."""

TODAY = Plan.build({"target": "raft"}).model_dump(include=set(ADDED))


def of_each(pattern: str) -> pytest.MarkDecorator:
    files = sorted(STORED.glob(pattern))
    assert files
    return pytest.mark.parametrize("file", files, ids=lambda file: "-".join(file.relative_to(STORED).parts[:3]))


def fields_of(file: Path) -> dict[str, Any]:
    return yaml.safe_load(file.read_text())


def has_todays_defaults(plan: Plan, stated: dict[str, Any]) -> bool:
    return all(getattr(plan, name) == TODAY[name] for name in ADDED if name not in stated)


def test_a_field_that_the_plan_of_a_stored_run_omits_has_todays_default() -> None:
    for file in STORED.glob("*/runs/*/*/plan.yaml"):
        assert has_todays_defaults(Plan.build({}, file), fields_of(file)), file


@of_each("*/runs/*/*/failure-rate.json")
def test_a_field_that_a_stored_rate_omits_has_todays_default(file: Path) -> None:
    rate = FailureRate.model_validate_json(file.read_text())
    assert has_todays_defaults(rate.plan_of(stored.plan_to_repeat(RunFolder(file.parent))), rate.plan)
    assert migrations.runs_differently(rate.plan) == ("extra_reads" not in rate.plan)


@of_each("*/regressions/*.yaml")
def test_a_stored_regression_plan_gets_the_verdict_of_the_same_plan_written_today(
    splitbrain: Splitbrain, file: Path
) -> None:
    folder, name = splitbrain.folder, f"regressions/{file.name}"
    [claim] = [claim for claim in fields_of(file.parents[1] / "regressions.yaml")["claims"] if claim["plan"] == name]
    shutil.copy(file, folder / "stored.yaml")
    (folder / "today.yaml").write_text(yaml.safe_dump(TODAY | fields_of(file)))
    targets = {"fixed": claim["target"], "broken": claim["target"] | {"r": 1, "w": 1}}
    claims = [
        claim | {"id": f"{build}-{age}", "target": target, "plan": f"{age}.yaml"}
        for build, target in targets.items()
        for age in ("stored", "today")
    ]
    (folder / "claims.yaml").write_text(yaml.safe_dump({"claims": claims}))
    plans = [case.plan.model_dump() for case in claims_file.load(folder / "claims.yaml")]
    assert plans[0::2] == plans[1::2]
    cases = splitbrain.json("gate", "claims.yaml", "--jobs", "1")["cases"]
    assert {case["name"]: case["verdict"] for case in cases} == {
        "fixed-stored": "pass",
        "fixed-today": "pass",
        "broken-stored": "fail",
        "broken-today": "fail",
    }


@pytest.mark.parametrize(("served_min", "patience"), [(0.0, None), (0.2, 0)], ids=["inherited", "chosen"])
def test_a_stored_test_waits_unless_its_author_turned_that_off(
    tmp_path: Path, served_min: float, patience: float | None
) -> None:
    fields = {"workload": "register", "concurrency": 2, "seed": 1, "patience": 0.0, "served_min": served_min}
    (tmp_path / "plan.yaml").write_text(yaml.safe_dump(fields))
    claim = {"id": "kept", "target": "raft", "plan": "plan.yaml", "expect": "linearizable"}
    (tmp_path / "claims.yaml").write_text(yaml.safe_dump({"claims": [claim]}))
    [case] = claims_file.load(tmp_path / "claims.yaml")
    run = RunFolder.create(tmp_path / "runs", "raft", 1)
    run.plan.write_text(yaml.safe_dump(fields | {"target": "raft"}))
    measured = FailureRate(claim="linearizable", plan=fields, revision=7, tried=1, failed=1, passed=0)
    (run.path / "failure-rate.json").write_text(measured.model_dump_json())
    rate = FailureRate.read(run, KnownFailure("linearizable", "linearizable"))
    assert rate is not None
    assert case.plan.patience == rate.plan_of(case.plan).patience == patience


def as_if_recorded_by_0_6(run: Path) -> None:
    plan, inputs = run / "plan.yaml", run / "inputs.json"
    fields = {name: value for name, value in fields_of(plan).items() if name != "statements"}
    plan.write_text(yaml.safe_dump(fields | {"patience": None}))
    inputs.write_text(json.dumps(json.loads(inputs.read_text()) | {"version": "0.6.0", "revision": 6, "plan": {}}))


@pytest.fixture
def pair(splitbrain: Splitbrain) -> Path:
    """A directory with a primary and a standby that diverge, and a plan of 0.6.0 for them."""
    return Path(shutil.copytree(PAIR, splitbrain.folder, dirs_exist_ok=True))


@pytest.mark.system
@needs_supervisor
@pytest.mark.parametrize("stated", ["", "extra_reads: false\n"], ids=["omitted", "stated"])
def test_an_older_plan_finds_the_writes_that_one_node_has_lost(splitbrain: Splitbrain, pair: Path, stated: str) -> None:
    (pair / "plan.yaml").write_text((pair / "older.yaml").read_text() + stated)
    answer = splitbrain.json("run", "--plan", "plan.yaml")
    [claim] = answer["claims"]
    assert claim["verdict"] == "fail"
    assert "waited 90 s" in claim["why"]
    as_if_recorded_by_0_6(pair / answer["run"])
    assert splitbrain.json("check", answer["run"])["verdict"] == "fail", "the history shows that the run has waited"


@pytest.mark.system
@needs_supervisor
def test_an_older_regression_test_finds_them_too(splitbrain: Splitbrain, pair: Path) -> None:
    fields = {name: value for name, value in fields_of(pair / "older.yaml").items() if name not in ("target", "expect")}
    (pair / "regression.yaml").write_text(yaml.safe_dump(fields))
    claim = {"id": "kept", "target": "pair.yaml", "plan": "regression.yaml", "expect": "lost-writes", "seeds": 1}
    (pair / "claims.yaml").write_text(yaml.safe_dump({"claims": [claim]}))
    [case] = splitbrain.json("gate", "claims.yaml", "--jobs", "1")["cases"]
    assert case["verdict"] == "fail"


@pytest.mark.system
@needs_supervisor
def test_an_old_run_that_did_not_wait_for_a_node_passes_and_says_so(splitbrain: Splitbrain, pair: Path) -> None:
    fields = {
        "patience": 0,
        "settle": 0,
        "time": "6s",
        "script": [{"at": "2s", "lasts": "4s", "partition": {"targets": ["n1"]}}],
    }
    (pair / "plan.yaml").write_text(yaml.safe_dump(fields_of(pair / "older.yaml") | fields))
    run = pair / splitbrain.json("run", "--plan", "plan.yaml")["run"]
    [claim] = splitbrain.json("check", str(run))["claims"]
    assert claim["verdict"] == "inconclusive" and "only some of the copies" in claim["why"]
    as_if_recorded_by_0_6(run)
    [claim] = splitbrain.json("check", str(run))["claims"]
    [assumed] = claim["coverage"]["assumptions"]
    assert claim["verdict"] == "pass"
    assert assumed.startswith("the run did not wait for every node") and assumed in claim["why"]
    assert "did not wait for every node" in html.unescape((run / "report.html").read_text(encoding="utf-8"))


def copy_of(splitbrain: Splitbrain, pattern: str) -> Path:
    [stored] = STORED.glob(pattern)
    return Path(shutil.copytree(stored, splitbrain.folder / "run"))


def test_the_report_of_an_old_run_shows_only_the_fields_that_it_had(splitbrain: Splitbrain) -> None:
    run = copy_of(splitbrain, "9cfaa24/runs/raft/*")
    claims = splitbrain.json("check", "run")["claims"]
    assert not any("assumptions" in claim["coverage"] for claim in claims)
    report = (run / "report.html").read_text(encoding="utf-8")
    assert "served_min" in report and "extra_reads" not in report


def test_the_replay_of_another_version_says_that_its_failure_recurred(splitbrain: Splitbrain) -> None:
    copy_of(splitbrain, "9cfaa24/runs/quorum/*")
    replayed = splitbrain.json("replay", "run")
    assert (replayed["recorded_by"], replayed["recurred"]) == ("splitbrain 0.6.0 (revision 6)", True)
    done = splitbrain("replay", "run")
    assert done.returncode == 1
    assert "so the history may differ" in done.stderr and "the failure recurred" in done.stdout


def test_the_replay_of_another_version_is_inconclusive_if_its_failure_does_not_recur(splitbrain: Splitbrain) -> None:
    plan = copy_of(splitbrain, "9cfaa24/runs/quorum/*") / "plan.yaml"
    fields = fields_of(plan)
    plan.write_text(yaml.safe_dump(fields | {"target": fields["target"] | {"r": 2, "w": 2}}))
    replayed = splitbrain.json("replay", "run")
    assert (replayed["verdict"], replayed["recurred"], replayed["exit_code"]) == ("pass", False, 3)
    assert "the failure did not recur" in splitbrain("replay", "run").stdout


@pytest.mark.system
def test_a_replay_that_ends_in_an_error_says_nothing_about_the_failure(splitbrain: Splitbrain) -> None:
    copy_of(splitbrain, "095b729/runs/kv/*")  # without the server that its plan starts
    replayed = splitbrain.json("replay", "run")
    assert replayed["exit_code"] == 4
    assert "recurred" not in replayed


SWITCHED_OFF = {"extra_reads": False, "systematic-crashes": False, "track_primary": False}


def test_a_plan_or_a_claim_cannot_switch_back_to_an_old_rule(tmp_path: Path) -> None:
    def loaded(switches: dict[str, bool], options: dict[str, bool]) -> tuple[Any, ...]:
        fields, expect = {"target": "raft", "seed": 1, **switches}, {"lost-writes": {"max": 1, **options}}
        (tmp_path / "claims.yaml").write_text(yaml.safe_dump({"defaults": fields, "claims": [expect]}))
        (tmp_path / "plan.yaml").write_text(yaml.safe_dump(fields | {"expect": [expect]}))
        [case] = claims_file.load(tmp_path / "claims.yaml")
        return case.plan.to_yaml(), case.expect, case.stated, Plan.build({}, tmp_path / "plan.yaml").to_yaml()

    assert loaded(SWITCHED_OFF, {"discarded": True}) == loaded({}, {})


def test_a_stored_run_keeps_the_verdict_that_the_option_discarded_gave_it(splitbrain: Splitbrain) -> None:
    run = copy_of(splitbrain, "2d51a57/runs/quorum/*")
    expect = {"lost-writes": {"discarded": True}}
    (run / "plan.yaml").write_text(yaml.safe_dump(fields_of(run / "plan.yaml") | {"expect": [expect]}))
    verdict = json.loads((run / "verdict.json").read_text())
    verdict["claims"] = [
        verdict["claims"][0]
        | {"id": "lost-writes", "expect": {"lost_writes": {"discarded": True}}, "why": "as recorded"}
    ]
    (run / "verdict.json").write_text(json.dumps(verdict))
    for _ in range(2):
        [claim] = splitbrain.json("check", "run")["claims"]
        assert claim["verdict"] == "fail" and claim["why"].startswith("as recorded")


def test_fault_times_become_a_script_with_the_options_of_their_turns() -> None:
    kill = {"name": "kill", "interval": "1s", "turns": [{"targets": ["n1"]}, {"targets": ["n2"]}]}
    times = {f"kill-{number}": {"at": at, "lasts": 1} for number, at in ((3, 1), (2, 3), (4, 9))}
    plan = Plan.build({"target": "raft", "time": 5, "nemeses": [kill], "fault_times": times})
    assert plan.model_dump(include={"nemeses", "script", "fault_times"}) == {
        "nemeses": [{"name": "kill", "interval": "1s"}],
        "script": [
            {"at": "1s", "lasts": "1s", "kill": {"targets": ["n1"]}, "id": "kill-3"},
            {"at": "3s", "lasts": "1s", "kill": {"targets": ["n2"]}, "id": "kill-2"},
        ],
    }
