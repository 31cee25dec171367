"""What release 0.9.0 stored for the first time, or differently, opens in every later release.

No test needs an exact replay. The samples lack their pages and the larger records of messages.
"""

import html
import json
import re
import shutil
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.documents import reading
from splitbrain.harness.documents.comparison import ComparisonDocument
from splitbrain.harness.gate import baseline
from splitbrain.reports.compare import write_comparison
from splitbrain.reports.serve.campaigns import Campaigns
from splitbrain.reports.serve.store import Store
from tests.harness.cli.conftest import Splitbrain

pytestmark = pytest.mark.system

STORED = Path(__file__).parents[2] / "stored" / "a94b0638"
TOKEN = "Zq7vXk29LmPw4Rt8Yb3NcH6s"
"""The secret of the run of `kv`."""


@pytest.fixture(autouse=True)
def folder(splitbrain: Splitbrain) -> Path:
    """A copy to work in."""
    return Path(shutil.copytree(STORED, splitbrain.folder, dirs_exist_ok=True))


def run_of(folder: Path, target: str) -> Path:
    [run] = folder.glob(f"runs/{target}/*")
    return run


def finding_in(run: Path) -> Any:
    return json.loads((run / "verdict.json").read_text())["finding"]


@pytest.mark.parametrize(
    ("target", "standing"), [("quorum", "confirmed"), ("multi-leader", "confirmed"), ("crdt", "no-fault")]
)
def test_a_reduced_failure_keeps_its_cause(splitbrain: Splitbrain, folder: Path, target: str, standing: str) -> None:
    run = run_of(folder, target)
    before = finding_in(run)
    after = splitbrain.json("check", str(run))["finding"]
    assert (after["claim"], after["anomaly"], after["cause"]["standing"]) == (
        before["claim"],
        before["anomaly"],
        standing,
    )
    assert after["cause"]["trials"] == before["cause"]["trials"] != []
    assert after.get("smallest") == before.get("smallest")


def test_the_smallest_run_has_a_report(splitbrain: Splitbrain, folder: Path) -> None:
    smallest = run_of(folder, "quorum") / "smallest"
    assert splitbrain("report", str(smallest)).returncode == 0
    assert finding_in(smallest)["headline"] in html.unescape((smallest / "report.html").read_text(encoding="utf-8"))


def test_a_fix_is_verified_from_the_record_of_failures(splitbrain: Splitbrain, folder: Path) -> None:
    run = run_of(folder, "quorum")
    answer = splitbrain.json("verify", str(run), "quorum", "--jobs", "1")
    assert answer["conclusion"] == "fixed"
    assert answer["old"]["failed"] >= 6, "the record has this many failures, and the command may add some"


def test_an_export_is_imported_with_its_record_of_failures(splitbrain: Splitbrain, folder: Path) -> None:
    run = run_of(folder, "quorum")
    replayed = splitbrain.json("replay", "store.zip")
    assert [claim["id"] for claim in replayed["claims"]] == ["linearizable"]
    for name in ("history.arrow", "failures.json"):
        assert (run_of(folder, "imported") / name).read_bytes() == (run / name).read_bytes()


def test_the_record_of_a_test_lists_its_failures(splitbrain: Splitbrain) -> None:

    failures = Campaigns(Store(splitbrain.folder / "runs")).one("adds-again").document["failures"]
    assert {failure["anomaly"] for failure in failures} == {"above-bounds", "divergent"}
    assert {run for failure in failures for run in failure["runs"]} == {"crdt/20270108T222440-1"}


def test_a_gate_tries_the_failure_that_it_remembers(splitbrain: Splitbrain) -> None:
    """Every variation of its plan has failed."""
    answer = splitbrain.json("gate", "claims.yaml", "--only", "lww-linearizable", "--seed", "500", "--jobs", "1")
    assert [(failure["seed"], failure["state"]) for failure in answer["earlier_failures"]] == [(0, "recurred")]


def test_a_baseline_keeps_its_entry(folder: Path) -> None:

    [entry] = baseline.load(folder / "known.yaml")
    assert (entry.claim, entry.anomaly) == ("lww-linearizable", "stale-read")
    assert entry.severity == {"violations": 1.0, "stale_reads": 1.0}


def test_a_comparison_of_several_workloads_gets_its_page(folder: Path) -> None:
    document = reading.read(ComparisonDocument, folder / "comparison.json")
    page = write_comparison(document, folder).read_text(encoding="utf-8")
    assert [example["workload"] for example in document["examples"]] == ["bank", "timeline"]
    assert all(example["answer"] in html.unescape(page) for example in document["examples"])


def test_a_run_with_noise_keeps_it_as_a_condition(splitbrain: Splitbrain, folder: Path) -> None:
    finding = json.loads(splitbrain("check", str(run_of(folder, "kv")), "--json", TOKEN=TOKEN).stdout)["finding"]
    assert (finding["anomaly"], list(finding["cause"]["conditions"])) == ("thin-air-read", ["split_writes"])


def test_the_masks_in_a_log_are_restored_for_its_checker(splitbrain: Splitbrain, folder: Path) -> None:
    """The server has logged the token, its Base64 form, its start, and a text that only looks like a mask."""
    logged = f"token {TOKEN} WnE3dlhrMjlMbVB3NFJ0OFliM05jSDZz {TOKEN[:12]}... ${{TOKEN}}"
    words = ("--model", "log-files", "--option", f"patterns={json.dumps(re.escape(logged))}")
    done = splitbrain("check", str(run_of(folder, "kv")), *words, TOKEN=TOKEN)
    assert done.returncode == 1, done.stdout + done.stderr
