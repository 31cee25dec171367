"""What a release stored opens whole in every later one.

`tests/stored/format1` was written by the first release, and each other directory by the commit that names it.
"""

import html
import json
import re
import shutil
import sys
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.batch.evidence import Rate
from splitbrain.harness.batch.failure_identity import KnownFailure
from splitbrain.harness.campaign.results import document
from splitbrain.harness.compare import view
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.comparison import ComparisonDocument
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.failures.record import FailureRate
from splitbrain.harness.gate import baseline, claims_file
from splitbrain.harness.gate.memory import Checkout, Memory
from splitbrain.harness.gate.recheck import Recheck
from splitbrain.harness.interpreter import clients
from splitbrain.harness.search.record import Record
from splitbrain.harness.timeline import logs
from splitbrain.reports.serve import gates, pair
from splitbrain.reports.serve.campaigns import Campaigns
from splitbrain.reports.serve.index import Index
from splitbrain.reports.serve.store import Store
from tests.harness.cli.conftest import TIMEOUT_S
from tests.support import images
from tests.support.supervised import needs_namespaces

STORED = Path(__file__).parents[2] / "stored" / "format1"
SECOND = STORED.with_name("aecc8a2")
THIRD = STORED.with_name("a717559")
FOURTH = STORED.with_name("a377c7f")
FIFTH = STORED.with_name("bc1f9d4")
SIXTH = STORED.with_name("9cfaa24")
SEVENTH = STORED.with_name("095b729")
EIGHTH = STORED.with_name("2d51a57")
EVENTS = 1_322


@pytest.fixture
def folder(splitbrain: Any, request: pytest.FixtureRequest) -> Path:
    """A copy to work in."""
    return Path(shutil.copytree(getattr(request, "param", STORED), splitbrain.folder, dirs_exist_ok=True))


of_each_release = pytest.mark.parametrize(
    "folder", [STORED, SECOND, THIRD, FOURTH, FIFTH, SIXTH, SEVENTH], indirect=True, ids=lambda path: path.name
)


def run_of(folder: Path) -> str:
    (run,) = (folder / "runs" / "multi-leader").iterdir()
    return str(run.relative_to(folder))


def test_a_run_is_judged_again_as_it_was(splitbrain: Any, folder: Path) -> None:
    run = run_of(folder)
    before = json.loads((folder / run / "verdict.json").read_text())
    done = splitbrain("check", run, "--json")
    assert done.returncode == 1, done.stderr
    (claim,) = json.loads(done.stdout)["claims"]
    assert claim["verdict"] == before["claims"][0]["verdict"] == "fail"
    assert [one["ops"] for one in claim["anomalies"]] == [one["ops"] for one in before["claims"][0]["anomalies"]]


def test_its_history_is_whole_and_its_report_is_written(splitbrain: Any, folder: Path) -> None:
    run = run_of(folder)
    done = splitbrain("history", run, "--format", "jsonl")
    assert len(done.stdout.splitlines()) == EVENTS, done.stderr
    assert splitbrain("report", run).returncode == 0
    assert "multi-leader" in (folder / run / "report.html").read_text(encoding="utf-8")


@pytest.mark.system(but=["095b729"])
@of_each_release
def test_a_campaign_goes_on_from_its_record(splitbrain: Any, folder: Path) -> None:
    record = folder / "campaigns" / "raft" / "campaign.jsonl"
    before = record.read_text()
    done = splitbrain("campaign", "raft", "--runs", str(folder), "--seeds", "1", "--json")
    found = json.loads(done.stdout)
    assert (done.returncode, found["verdicts"]["pass"]) == (3, 1), done.stderr
    assert found["unchecked"], "a few runs cannot check all claims of raft"
    after = record.read_text()
    assert after.startswith(before)
    seeds = [line["run"]["seed"] for line in map(json.loads, after.splitlines()) if "run" in line]
    assert len(seeds) > sum("run" in json.loads(line) for line in before.splitlines()) > 0
    assert len(seeds) == len({*seeds}), "what was run before is not run again"


@pytest.mark.system(but=["095b729"])
@of_each_release
def test_a_gate_knows_its_baseline_and_its_record(splitbrain: Any, folder: Path) -> None:
    done = splitbrain("gate", "claims.yaml", "--baseline", "known.yaml", "--jobs", "1", "--json")
    assert "lww-linearizable" in done.stdout, done.stderr
    kept = gates.one(Store(folder), "claims")
    assert len(kept.document["cases"]) == 2


@pytest.mark.parametrize("release", [SECOND, THIRD, FOURTH, FIFTH, SIXTH], ids=lambda path: path.name)
def test_an_export_replays_to_the_same_failure(splitbrain: Any, release: Path) -> None:
    """The earlier run has partitions, kills, pauses, clock steps and power losses."""
    replayed = splitbrain.json("replay", str(release / "store.zip"))
    assert (replayed["recurred"], replayed["exit_code"]) == (True, 1)


@pytest.mark.parametrize("folder", [THIRD, SIXTH, SEVENTH], indirect=True, ids=lambda path: path.name)
def test_a_regression_plan_passes_on_the_fixed_store_and_fails_on_the_broken_one(splitbrain: Any, folder: Path) -> None:
    assert splitbrain("gate", "regressions.yaml", "--jobs", "1").returncode == 0
    claims = folder / "regressions.yaml"
    claims.write_text(claims.read_text().replace("r: 2, w: 2", "r: 1, w: 1"))
    assert splitbrain("gate", "regressions.yaml", "--jobs", "1").returncode == 1


@pytest.mark.system(but=["095b729"])
@pytest.mark.parametrize("folder", [THIRD, SIXTH, SEVENTH], indirect=True, ids=lambda path: path.name)
def test_a_failure_with_a_stored_rate_is_verified(splitbrain: Any, folder: Path) -> None:
    [run] = folder.glob("runs/quorum/*")
    assert splitbrain("verify", str(run)).returncode == 1
    assert splitbrain("verify", str(run), "{name: quorum, r: 2, w: 2}").returncode == 0


def test_a_run_of_a_compose_file_is_judged_and_reported_again(splitbrain: Any) -> None:
    [stored] = SECOND.glob("runs/sample/*")
    run = shutil.copytree(stored, splitbrain.folder / "run")
    assert splitbrain.json("check", "run")["verdict"] == "pass"
    assert splitbrain("report", "run").returncode == 0
    assert "exit-codes" in (run / "report.html").read_text(encoding="utf-8")


@pytest.mark.system
@needs_namespaces
def test_the_plan_of_a_compose_file_still_runs(splitbrain: Any) -> None:
    """The plan refers to a password in the compose file. The image is built from this machine's programs."""
    folder = splitbrain.folder
    shutil.copy(SECOND / "compose.yaml", folder)
    layers = [images.programs("sh", "sleep")]
    images.oci_archive(folder / "tiny.tar", *layers)
    [stored] = SECOND.glob("runs/sample/*/plan.yaml")
    plan = re.sub(r"sha256:\w+", images.digest(images.configuration(layers)), stored.read_text())
    (folder / "plan.yaml").write_text(plan.replace("/srv/sample", str(folder)))
    done = splitbrain("run", "--plan", "plan.yaml")
    assert done.returncode == 0, done.stdout + done.stderr


of_the_fourth = pytest.mark.parametrize("folder", [FOURTH], indirect=True, ids=lambda path: path.name)


@of_the_fourth
@pytest.mark.parametrize("target", ["kv", "tracker", "raft"], ids=["scenario", "api", "compared"])
def test_a_run_of_each_load_keeps_its_verdicts(splitbrain: Any, folder: Path, target: str) -> None:
    [run] = folder.glob(f"runs/{target}/*")
    stored = (run / "verdict.json").read_text().replace(", decided by zones", "")  # no longer part of the message
    before = json.loads(stored)["claims"]
    after = splitbrain.json("check", str(run))["claims"]
    if target == "tracker":  # today's rules add a claim, and need an interrupted write for the last one
        assert [claim["verdict"] for claim in after[4:]] == ["inconclusive", "pass"]
        after[0]["why"] = re.sub(r"; the content of .* was not compared \(.*\)", "", after[0]["why"])
        before, after = before[:4], after[:4]
    for field in ("id", "verdict", "why"):
        assert [claim[field] for claim in after] == [claim[field] for claim in before]
    assert before[0]["id"] in (run / "report.html").read_text(encoding="utf-8")


@pytest.mark.parametrize("release", [FOURTH, FIFTH], ids=lambda path: path.name)
def test_a_comparison_is_still_listed(release: Path) -> None:
    assert [name for name, _ in pair.pages(Store(release / "runs"))] == ["compare-raft-multi-leader-1.html"]


def add_programs(folder: Path) -> None:
    """Adds the servers of the stored targets, and points their files to this machine."""
    root = STORED.parents[2]
    for file in [
        *root.glob("tests/quality/verdicts/files/*.py"),
        root / "examples/api/tracker.py",
        root / "examples/api/openapi.json",
    ]:
        shutil.copy(file, folder)
    for file in folder.glob("*.py.txt"):
        file.rename(file.with_suffix(""))
    (folder / "pytest.ini").write_text("[pytest]\n")
    for file in filter(Path.is_file, folder.rglob("*.yaml")):
        file.write_text(
            file.read_text().replace("/usr/bin/python3", sys.executable).replace("/srv/sample", str(folder))
        )


@pytest.mark.system
@needs_namespaces
@pytest.mark.parametrize("folder", [FOURTH, SIXTH], indirect=True, ids=lambda path: path.name)
def test_a_learned_file_is_used_as_it_is(splitbrain: Any, folder: Path) -> None:
    add_programs(folder)
    learned = (folder / "tracker.learned.yaml").read_text()
    answer = splitbrain.json("run", "tracker.yaml", "--time", "2s", "--settle", "0s", "--seed", "1")
    assert [claim["id"] for claim in answer["claims"] if claim["verdict"] == "fail"] == ["no-lost-update"]
    assert (folder / "tracker.learned.yaml").read_text() == learned


@pytest.mark.system
@needs_namespaces
@of_the_fourth
def test_a_scenario_that_was_stored_as_commands_runs_and_its_failure_stays_known(splitbrain: Any, folder: Path) -> None:
    add_programs(folder)
    [plan] = folder.glob("runs/kv/*/plan.yaml")
    shutil.copy(plan, folder)
    assert "assert None == 7" in splitbrain("run", "--plan", "plan.yaml").stdout
    words = ("--workload", "commands", "--nemesis", "none", "--seeds", "1", "--jobs", "1")
    found = splitbrain.json("campaign", "test_kv.py::test_crash", "--name", "scenario", "--runs", ".", *words)
    [failure] = found["failures"]
    assert failure["here"] > 0
    assert not failure["new"]


of_the_sixth = pytest.mark.parametrize("folder", [SIXTH], indirect=True, ids=lambda path: path.name)
since_the_fifth = pytest.mark.parametrize("folder", [FIFTH, SIXTH], indirect=True, ids=lambda path: path.name)


@pytest.mark.system
@since_the_fifth
def test_the_searched_plan_that_failed_a_gate_fails_the_next_one_in_the_same_way(splitbrain: Any, folder: Path) -> None:
    [before] = json.loads((folder / "gates" / "searched.json").read_text())["cases"]
    answer = splitbrain.json("gate", "searched.yaml", "--runs", ".", "--seed", "500", "--jobs", "1")
    assert [(failure["seed"], failure["state"]) for failure in answer["earlier_failures"]] == [(1, "recurred")]
    assert answer["cases"][0]["shown"]["anomaly"] == before["shown"]["anomaly"]


@pytest.mark.system
@since_the_fifth
def test_the_severities_of_a_baseline_still_apply(splitbrain: Any, folder: Path) -> None:
    words = ("gate", "claims.yaml", "--baseline", "known.yaml", "--only", "lww-linearizable", "--jobs", "1")
    known = re.sub(r", expires: [\d-]+", "", (folder / "known.yaml").read_text())
    (folder / "known.yaml").write_text(known)
    assert splitbrain(*words).returncode == 0
    (folder / "known.yaml").write_text(known.replace("stale_reads: 38.0", "stale_reads: 1.0"))
    assert "has become worse" in splitbrain(*words).stdout


@of_the_sixth
def test_a_run_of_a_database_keeps_the_claims_of_its_probe(splitbrain: Any, folder: Path) -> None:
    add_programs(folder)
    [run] = folder.glob("runs/db/*")
    claims = splitbrain.json("check", str(run))["claims"]
    assert [(claim["id"], claim["verdict"]) for claim in claims] == [("serializable", "pass"), ("lost_writes", "pass")]
    assert splitbrain("report", str(run)).returncode == 0
    assert "strict serializable" in (run / "report.html").read_text(encoding="utf-8")


def test_the_record_of_a_database_keeps_its_profile_and_its_isolation() -> None:
    file = SIXTH / "campaigns" / "db.yaml" / "campaign.jsonl"
    record = Record.read(file.read_bytes().splitlines(), str(file))
    assert "a restart takes 1.1s" in str(record.profiles)
    rows = document("db.yaml", record, 0, 1.0)["isolation"]
    assert [row["without_faults"]["model"] for row in rows[:2]] == ["strict-serializable", "snapshot-isolation"]


of_the_seventh = pytest.mark.parametrize("folder", [SEVENTH], indirect=True, ids=lambda path: path.name)


def only_run(folder: Path, pattern: str) -> RunFolder:
    [run] = folder.glob(pattern)
    return RunFolder(run)


def findings_of(name: str) -> Any:
    file = SEVENTH / "campaigns" / name / "campaign.jsonl"
    return document(name, Record.read(file.read_bytes().splitlines(), str(file)), 0, 1.0)


def memory_of(claims: Path) -> Memory:
    return Memory(claims.parent, claims, claims_file.load(claims))


def recheck_of(claims: Path) -> Recheck:
    """Returns the only remembered failure of a claims file, as the next gate would try it."""
    memory = memory_of(claims)
    [failure] = memory.failures
    [case] = [case for case in claims_file.load(claims) if case.name == failure.case]
    return Recheck(failure, case, file=memory.file_of(failure))


@of_the_seventh
@pytest.mark.parametrize(
    "pattern",
    ["runs/async-replica/*", "runs/db/*", "runs/kv/*", "scenarios/kv/*"],
    ids=["failover", "database", "client-program", "scenario"],
)
def test_a_run_keeps_its_verdicts_and_its_impact(splitbrain: Any, folder: Path, pattern: str) -> None:
    add_programs(folder)
    run = only_run(folder, pattern)
    before = json.loads(run.verdict.read_text())
    after = splitbrain.json("check", str(run.path))
    for field in ("id", "verdict"):
        assert [claim[field] for claim in after["claims"]] == [claim[field] for claim in before["claims"]]
    for figure in ("failovers", "outage_s", "acknowledged_writes", "lost_writes", "replicas_agree"):
        assert after.get("impact", {}).get(figure) == before.get("impact", {}).get(figure)


def test_a_run_keeps_its_statements_and_its_calls_on_files() -> None:
    statements = clients.read_statements(only_run(SEVENTH, "runs/db/*"))
    assert statements[2][1] == "SELECT val FROM splitbrain_lists1 WHERE id = 1"
    calls = logs.read_disk_calls(only_run(SEVENTH, "runs/kv/*")).calls
    places = {(call.action, call.file, mark.value, mark.offset) for call in calls for mark in call.values}
    assert ("write", "log", "0=7", 38) in places


def test_an_export_is_imported_and_fails_again(splitbrain: Any) -> None:
    """Every variation of its plan has failed, so the verdict does not depend on an exact replay."""
    replayed = splitbrain.json("replay", str(SEVENTH / "store.zip"))
    assert [(claim["id"], claim["verdict"]) for claim in replayed["claims"]] == [("linearizable", "fail")]
    imported = only_run(splitbrain.folder, "runs/imported/*")
    assert imported.history.read_bytes() == only_run(SEVENTH, "runs/quorum/*").history.read_bytes()


def test_a_failure_rate_keeps_its_counts() -> None:
    run = only_run(SEVENTH, "runs/quorum/*")
    rate = FailureRate.read(run, KnownFailure.of(run, None, "verify"))
    assert rate
    assert (rate.failed, rate.runs) == (12, 12)


def test_a_baseline_keeps_the_message_and_the_rate_of_a_test() -> None:
    [entry] = baseline.load(SEVENTH / "tested-known.yaml")
    failed_test = KnownFailure.named("orders", "command-failed", "suite", "charges once")
    assert entry.names(replace(failed_test, message="order # was charged twice"))
    assert not entry.names(replace(failed_test, message="no order was charged"))
    assert entry.rate == Rate(5, 9)


def test_a_remembered_test_keeps_its_name_and_its_message() -> None:
    known = recheck_of(SEVENTH / "tested.yaml").known
    assert (known.subject, known.cause, known.is_test) == ("suite", "charges once", True)
    assert known.message == "order # was charged twice"


def test_a_remembered_failure_stays_on_its_branch(monkeypatch: pytest.MonkeyPatch) -> None:
    claims = SEVENTH / "claims.yaml"
    monkeypatch.setattr(Checkout, "excludes", lambda _, revision: revision["branch"] != "main")
    assert memory_of(claims).failures
    monkeypatch.setattr(Checkout, "excludes", lambda _, revision: revision["branch"] == "main")
    assert not memory_of(claims).failures


def test_a_failure_of_a_measuring_run_keeps_its_plan() -> None:
    replay = recheck_of(SEVENTH / "searched.yaml").replay
    assert replay
    assert replay.has_measuring_plan
    assert (replay.plan.time, replay.plan.failover_waits) == (14, 1)


@of_the_seventh
def test_a_remembered_failure_fails_the_next_gate(splitbrain: Any, folder: Path) -> None:
    """Every variation of its plan has failed, so the result does not depend on an exact replay."""
    words = ("--only", "lww-linearizable", "--runs", ".", "--seed", "500", "--jobs", "1")
    answer = splitbrain.json("gate", "claims.yaml", *words)
    assert [(failure["seed"], failure["state"]) for failure in answer["earlier_failures"]] == [(0, "recurred")]


def test_the_record_of_a_campaign_keeps_what_each_fault_costs() -> None:
    rows = {row["situation"]: row for row in findings_of("async-replica")["situations"]}
    cut_off = rows["primary-cut-off"]
    assert (cut_off["failovers"]["count"], cut_off["outage"]["seconds"]) == (13, 1.9532)
    assert (cut_off["lost_writes"]["count"], cut_off["lost_writes"]["acknowledged"]) == (73, 321)
    assert (cut_off["model"]["model"], cut_off["replicas"]["agreed"]) == ("eventual", True)
    assert rows["primary-paused"]["obstacle"] == "--nemesis excludes it"


def test_the_claims_that_a_campaign_wrote_pass_a_gate(splitbrain: Any) -> None:
    """The bounds leave room for other histories."""
    claims = SEVENTH / "campaigns" / "async-replica" / "claims.yaml"
    cases = claims_file.load(claims)
    assert [case.expect.options["max"] for case in cases] == ["6s", 156, "6s", 156]
    assert [case.plan.failover_waits for case in cases] == [1, 1, 1, 1]
    done = splitbrain("gate", str(claims), "--only", "primary-killed-outage", "--jobs", "1")
    assert done.returncode == 0, done.stdout + done.stderr


def test_the_record_of_a_database_keeps_its_phenomena_and_its_lack_of_faults() -> None:
    findings = findings_of("db.yaml")
    phenomena = findings["isolation"][0]["phenomena"]
    assert [cell["seen"] for cell in phenomena.values()] == ["no"] * 10
    assert findings["undisturbed"] == ["db"]


def test_a_comparison_keeps_its_failovers_and_its_outages() -> None:
    targets = reading.read(ComparisonDocument, SEVENTH / "comparison.json")["targets"]
    shown = [view.figures_of(column) for column in targets.values()]
    assert [(one.get("failovers"), one["longest outage of writes"]) for one in shown] == [
        ("1", "at least 1.4 s"),
        (None, "at least 570 ms"),
    ]


of_the_eighth = pytest.mark.parametrize("folder", [EIGHTH], indirect=True, ids=lambda path: path.name)


def stored_finding(target: str) -> Any:
    return json.loads(only_run(EIGHTH, f"runs/{target}/*").verdict.read_text())["finding"]


@of_the_eighth
@pytest.mark.parametrize(
    ("target", "standing", "faults", "trials"),
    [
        ("multi-leader", "confirmed", ["partition-1"], 10),
        ("quorum", "confirmed", ["clock-1"], 24),
        ("async-replica", "unknown", [], 0),
        ("crdt", "no-fault", [], 0),
    ],
    ids=["confirmed", "explained", "suspected", "no-fault"],
)
def test_a_run_that_is_judged_again_keeps_what_replays_have_shown(
    splitbrain: Any, folder: Path, *, target: str, standing: str, faults: list[str], trials: int
) -> None:
    before = stored_finding(target)
    after = splitbrain.json("check", str(only_run(folder, f"runs/{target}/*").path))["finding"]
    assert (after["claim"], after["anomaly"]) == (before["claim"], before["anomaly"])
    cause = after["cause"]
    assert (cause["standing"], cause["faults"], len(cause["trials"])) == (standing, faults, trials)
    assert cause["trials"] == before["cause"]["trials"]


@pytest.mark.system
@of_the_eighth
def test_a_report_has_the_stored_finding_and_the_doubts_about_its_replays(splitbrain: Any, folder: Path) -> None:
    """The module of the run's target is absent, which a report must not need."""
    finding = stored_finding("two_bug_store_make")
    [doubt] = {trial["doubt"] for trial in finding["cause"]["trials"] if "doubt" in trial}
    run = only_run(folder, "runs/two_bug_store_make/*").path
    assert splitbrain("report", str(run)).returncode == 0
    page = html.unescape((run / "report.html").read_text(encoding="utf-8"))
    assert finding["headline"] in page
    assert doubt in page


def test_the_index_has_the_finding_and_the_command_of_each_run() -> None:
    with closing(Index(Store(EIGHTH / "runs"))) as index:
        runs = {run.name.target: run for run in index.look(TIMEOUT_S).runs}
    assert {target: run.command.removeprefix("splitbrain ") for target, run in runs.items()} == {
        "async-replica": "run",
        "crdt": "test",
        "multi-leader": "gate",
        "quorum": "run",
        "raft": "gate",
        "two_bug_store_make": "run",
    }
    assert runs.pop("raft").verdict == "pass"
    for target, run in runs.items():
        assert run.finding[:60] == stored_finding(target)["headline"][:60], "the index shortens a long headline"


@pytest.mark.system
@of_the_eighth
def test_a_small_budget_does_not_undo_a_stored_explanation(splitbrain: Any, folder: Path) -> None:
    run = only_run(folder, "runs/quorum/*")
    splitbrain.json("explain", str(run.path), "--cpu-budget", "1ms", "--jobs", "1")
    cause = json.loads(run.verdict.read_text())["finding"]["cause"]
    assert (cause["standing"], cause["faults"]) == ("confirmed", ["clock-1"])


@pytest.mark.system
@of_the_eighth
def test_a_fix_is_verified_against_the_stored_rate(splitbrain: Any, folder: Path) -> None:
    answer = splitbrain.json("verify", str(only_run(folder, "runs/quorum/*").path), "quorum", "--jobs", "1")
    assert (answer["conclusion"], answer["exit_code"]) == ("fixed", 0)
    assert (answer["old"]["failed"], answer["old"]["runs"]) == (12, 15)


@pytest.mark.system
@of_the_eighth
def test_a_shrunk_plan_runs_with_its_only_fault(splitbrain: Any, folder: Path) -> None:
    plan = only_run(folder, "runs/quorum/*").path / "shrunk.yaml"
    answer = splitbrain.json("run", "--plan", str(plan))
    assert [fault["id"] for fault in answer["faults"]] == ["clock-1"]
    assert [claim["id"] for claim in answer["claims"]] == ["linearizable"]


def test_the_record_of_a_test_leads_to_the_run_of_its_failures() -> None:
    failures = Campaigns(Store(EIGHTH / "runs")).one("adds-again").document["failures"]
    assert {failure["anomaly"] for failure in failures} == {"above-bounds", "divergent"}
    assert {run for failure in failures for run in failure["runs"]} == {"crdt/20270104T154052-1"}


@pytest.mark.system
@of_the_eighth
def test_a_test_goes_on_from_its_record_and_knows_its_failure(splitbrain: Any, folder: Path) -> None:
    """The bug needs no fault, so the result does not depend on an exact replay."""
    record = folder / "runs" / "campaigns" / "adds-again" / "campaign.jsonl"
    before = record.read_text()
    words = ("--bug", "adds-again", "--nemesis", "partition", "--nodes", "3", "--seeds", "1", "--jobs", "1")
    answer = splitbrain.json("test", "crdt", "--name", "adds-again", *words)
    [failure] = [failure for failure in answer["failures"] if failure["anomaly"] == "above-bounds"]
    assert (answer["verdict"], failure["new"]) == ("fail", False)
    assert failure["here"] > 0
    assert record.read_text().startswith(before)


def test_the_record_of_a_gate_keeps_its_finding() -> None:
    gate = gates.one(Store(EIGHTH / "runs"), "claims")
    assert gate.document, gate.problem
    assert [case["verdict"] for case in gate.document["cases"]] == ["pass", "fail"]
    assert gate.document["cases"][1]["shown"]["finding"] == stored_finding("multi-leader")


@pytest.mark.system
@of_the_eighth
def test_a_gate_tries_the_failure_that_it_remembers(splitbrain: Any, folder: Path) -> None:
    answer = splitbrain.json("gate", "claims.yaml", "--only", "lww-linearizable", "--seed", "500", "--jobs", "1")
    assert [(failure["seed"], failure["state"]) for failure in answer["earlier_failures"]] == [(0, "recurred")]
