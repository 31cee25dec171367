"""How the search benchmark recognizes Jepsen's findings, and how findings share a campaign."""

import json
from collections.abc import Sequence
from concurrent.futures import Future
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
import yaml

from benchmarks import search
from benchmarks.searching import campaigns, jepsen, rows
from benchmarks.searching.case import Case, Subject, Workplace
from benchmarks.searching.installation import Installation
from benchmarks.searching.outcomes import by_bug
from benchmarks.searching.summary import summary
from benchmarks.searching.watching import NAME, Watched
from benchmarks.systems.jepsen.findings import FINDINGS
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.campaign.surprises import BRIEF_MAX
from splitbrain.harness.impact.figures import Impact
from splitbrain.harness.impact.isolation import Reading
from splitbrain.harness.search.record import Recorder
from splitbrain.harness.search.recorded_run import Failure, Run

CASES = {case.name: case for case in jepsen.cases()}
PASSED = Run(1, "db", "set", (), (), 3, Verdict.PASS, {}, {}, (), "", "run", "", 1, 1.0, 1.0)
ALL_NODES = ("n1", "n2", "n3")
MESSAGES = "jetstream/$G/streams/splitbrain/msgs/1.blk"
SNAPSHOT = "jetstream/$SYS/_js_/_meta_/snapshots/snap.1.4"


def fault(family: str, *nodes: str, file: str = "") -> dict[str, Any]:
    return {"family": family, "status": "applied", "nodes": {node: {"measured": {"file": file}} for node in nodes}}


def stored_run(runs: Path, *faults: dict[str, Any], violation: str = "") -> Run:
    """Writes the files of a run that has applied the faults, and has failed with the anomaly `violation`, if any."""
    folder = runs / PASSED.folder
    folder.mkdir()
    (folder / "faults.jsonl").write_text("".join(f"{json.dumps(entry)}\n" for entry in faults))
    claim = {"verdict": "fail", "expect": "claim", "anomalies": [{"type": violation}]}
    (folder / "verdict.json").write_text(json.dumps({"claims": [claim] if violation else []}))
    failures = (Failure("claim", violation, "", ""),) if violation else ()
    return replace(PASSED, applied=tuple(entry["family"] for entry in faults), failures=failures)


def in_both_groups(finding: str) -> list[str]:
    return [f"jepsen-test/{finding}", f"jepsen/{finding}"]


def shown(system: str, runs: Path, run: Run) -> list[str]:
    return [name for name, case in CASES.items() if case.system == system and case.is_shown(runs, run)]


@pytest.mark.parametrize(
    ("faults", "finding"),
    [
        ([fault("power", *ALL_NODES)], "nats-power-loss"),
        ([fault("power", "n1"), fault("pause", "n2")], "nats-power-loss-of-one"),
        ([fault("corruption", "n1", file=MESSAGES)], "nats-damaged-messages"),
        ([fault("corruption", "n1", file=SNAPSHOT)], "nats-damaged-snapshots"),
        ([fault("corruption", node, file=MESSAGES) for node in ("n1", "n2")], None),
        ([fault("power", "n1"), fault("power", "n2")], None),
        ([fault("kill", *ALL_NODES)], None),
    ],
)
def test_a_loss_counts_only_for_the_finding_with_its_faults(
    tmp_path: Path, faults: list[dict[str, Any]], finding: str | None
) -> None:
    expected = in_both_groups(finding) if finding else []
    assert shown("nats-2.12", tmp_path, stored_run(tmp_path, *faults, violation="lost")) == expected


def test_a_failure_of_another_kind_does_not_count(tmp_path: Path) -> None:
    run = stored_run(tmp_path, fault("power", *ALL_NODES), violation="no-service")
    assert shown("nats-2.12", tmp_path, run) == []


def recorded(runs: Path, *ended: Run) -> Run:
    """Appends runs to the record of the benchmark's campaign, and returns the last."""
    with Recorder(runs, NAME) as recorder:
        for run in ended:
            recorder.append({"measuring": run.to_json()})
    return ended[-1]


def test_a_loss_that_no_claim_forbids_is_a_surprise(tmp_path: Path) -> None:
    run = stored_run(tmp_path, fault("power", *ALL_NODES))
    assert shown("nats-2.12", tmp_path, recorded(tmp_path, replace(run, impact=Impact(lost_writes=0)))) == []
    lossy = replace(run, impact=Impact(lost_writes=2))
    assert shown("nats-2.12", tmp_path, recorded(tmp_path, replace(lossy, folder=""))) == []
    assert shown("nats-2.12", tmp_path, recorded(tmp_path, lossy)) == in_both_groups("nats-power-loss")


@pytest.mark.parametrize(
    ("level", "expected"), [("repeatable-read", in_both_groups("postgresql-repeatable-read")), ("read-committed", [])]
)
def test_an_anomaly_counts_only_at_the_level_of_the_finding(tmp_path: Path, level: str, expected: list[str]) -> None:
    in_table = replace(stored_run(tmp_path), isolation=Reading(requested=level, refuted=2, anomalies={"G2-item": 1}))
    assert shown("postgresql", tmp_path, recorded(tmp_path, in_table)) == []
    surprising = replace(in_table, surprises=(Failure(level, "G2-item", "a cycle", ""),))
    assert shown("postgresql", tmp_path, recorded(tmp_path, surprising)) == expected


def test_a_finding_is_recognized_by_its_anomaly_and_not_by_its_checker(tmp_path: Path) -> None:
    run = replace(stored_run(tmp_path), surprises=(Failure("fencing", "old-token", "a stale holder", ""),))
    assert shown("etcd", tmp_path, recorded(tmp_path, run)) == in_both_groups("etcd-locks")


def test_a_surprise_below_the_first_screen_does_not_count(tmp_path: Path) -> None:
    others = [replace(PASSED, surprises=(Failure("claim", f"type-{n}", "", ""),)) for n in range(BRIEF_MAX)]
    lossy = replace(stored_run(tmp_path, fault("power", *ALL_NODES)), impact=Impact(lost_writes=2))
    assert shown("nats-2.12", tmp_path, recorded(tmp_path, *others, lossy)) == []


def test_the_findings_of_a_deployment_share_one_campaign(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    early, missed, elsewhere = "jepsen/nats-power-loss", "jepsen/nats-damaged-messages", "jepsen/etcd-locks"
    tested = "jepsen-test/nats-power-loss"
    started = []

    def watch(words: Any, _runs: Path, _variables: Any, cases: Sequence[Case], is_enough: Any) -> Any:
        started.append([words[0], *(case.name for case in cases)])
        examination: Future[set[str]] = Future()
        examination.set_result({early})
        watched = [Watched(PASSED, 20.0, examination)]
        assert not is_enough(watched, 20.0)
        return watched, float(jepsen.BUDGET_S)

    monkeypatch.setattr(campaigns, "watch", watch)
    cases = [replace(CASES[name], install=lambda _: Subject("db.yaml")) for name in (early, missed, elsewhere, tested)]
    results = tmp_path / "rows.csv"
    for case in cases * 2:
        search.measure_campaign(case, Installation("new", ()), 1, Workplace(tmp_path, ""), results, cases)
    assert started == [["campaign", early, missed], ["campaign", elsewhere], ["test", tested]]
    outcomes = {name: (seeds[1].is_found, seeds[1].cpu_s) for name, seeds in by_bug(rows.read(results)).items()}
    assert outcomes == {early: (True, 20), **dict.fromkeys((missed, elsewhere, tested), (False, jepsen.BUDGET_S))}
    assert "jepsen: 1 of 3 bugs found (0 as failures, 1 as surprises);" in "".join(summary(cases, rows.read(results)))


def test_no_target_file_tells_the_campaign_what_to_look_for() -> None:
    for finding in FINDINGS:
        fields = yaml.safe_load(finding.deployment.files[0].read_text())
        assert fields.keys().isdisjoint({"claims", "trials", "variants"}), finding.name
