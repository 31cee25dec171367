"""`splitbrain gate` as a CI job meets it: exit codes, what is printed, what is left behind."""

import json
import os
import shlex
import signal
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import pytest

from tests.harness.cli.conftest import wait_until
from tests.reports.markup import parse

DEFAULTS = "defaults: {time: 3s, settle: 1s, nodes: 3, seeds: 2, nemeses: [{name: partition, interval: 1s}]}\nclaims:\n"
HOLDS = "  - {id: holds, target: multi-leader, expect: {converges: {within: 5s}}}\n"
BROKEN = "  - {id: broken, target: multi-leader, expect: linearizable, seeds: 9}\n"
LIMIT = "  - {id: limit, target: multi-leader, expect: {not: linearizable}, seeds: 9}\n"
NEVER = "  - {id: never, target: raft, nemeses: [{name: kill, interval: 1h}], expect: linearizable, seeds: 1}\n"
"""No fault comes in time, so nothing is tested."""


@pytest.fixture
def folder(splitbrain: Any) -> Path:
    return splitbrain.folder


def claims(folder: Path, *each: str) -> str:
    (folder / "claims.yaml").write_text(DEFAULTS + "".join(each))
    return "claims.yaml"


@pytest.mark.long
def test_claims_that_hold_are_a_zero(splitbrain: Any, folder: Path) -> None:
    done = splitbrain("gate", claims(folder, HOLDS, LIMIT))
    assert done.returncode == 0, done.stdout + done.stderr
    assert "2 passing runs; tried " in done.stdout
    assert "the claim expects a violation, and a run showed one" in done.stdout


@pytest.mark.system
def test_the_page_links_each_claim_to_a_report_in_the_uploaded_folder(splitbrain: Any, folder: Path) -> None:
    passing = "  - {id: passing, target: quorum, expect: linearizable}\n"
    done = splitbrain("gate", claims(folder, passing, BROKEN, NEVER), "--jobs", "2")
    assert done.stdout.endswith(" runs/gate-claims.html\n")
    uploaded = (folder / "runs").rename(folder / "artifact")
    rows = parse((uploaded / "gate-claims.html").read_text()).one("section", id="claims").one("tbody").all("tr")
    reports = {row.one("th").text: uploaded / str(row.one("a").attributes["href"]).partition("#")[0] for row in rows}
    assert all(report.is_file() for report in reports.values())
    runs = {claim: json.loads(report.with_name("verdict.json").read_text()) for claim, report in reports.items()}
    assert [(claim, run["verdict"]) for claim, run in runs.items()] == [
        ("broken", "fail"),
        ("never", "inconclusive"),
        ("passing", "pass"),
    ]
    assert len(list(uploaded.glob("quorum/*"))) == 1
    [origin] = {report.with_name("origin.json").read_text() for report in reports.values()}
    assert json.loads(origin)["command"] == "splitbrain gate"


@pytest.mark.system
def test_a_broken_claim_is_a_one_with_its_line_its_proof_and_its_command(splitbrain: Any, folder: Path) -> None:
    done = splitbrain("gate", claims(folder, HOLDS, BROKEN), "--jobs", "1")
    assert done.returncode == 1
    assert "claims.yaml:4: broken was violated: stale-read" in done.stdout
    assert "replay: splitbrain run multi-leader" in done.stdout
    again = next(line for line in done.stdout.splitlines() if "replay:" in line).split("splitbrain ", 1)[1]
    assert splitbrain(*shlex.split(again)).returncode == 1


@pytest.mark.long
def test_a_failure_wins_over_what_has_no_answer_and_that_over_a_pass(splitbrain: Any, folder: Path) -> None:
    assert splitbrain("gate", claims(folder, HOLDS, NEVER)).returncode == 3
    assert splitbrain("gate", "claims.yaml", "--inconclusive", "warn").returncode == 0
    assert splitbrain("gate", "claims.yaml", "--inconclusive", "warn", "--only", "never").returncode == 3
    assert splitbrain("gate", claims(folder, NEVER, BROKEN)).returncode == 1


@pytest.mark.system
def test_mistakes_are_a_two_and_nothing_is_run(splitbrain: Any, folder: Path) -> None:
    done = splitbrain("gate", claims(folder, "  - {id: a, target: rafft, expect: linearizable}\n"))
    assert (done.returncode, done.stdout) == (2, "")
    assert "claims.yaml:3: a: no target is called 'rafft': did you mean raft?" in done.stderr
    assert splitbrain("gate", "nowhere.yaml").returncode == 2
    assert splitbrain("gate", claims(folder, HOLDS), "--only", "hodls").returncode == 2
    assert not (folder / "runs").exists()


def test_the_answer_is_one_json_document_and_is_kept(splitbrain: Any, folder: Path) -> None:
    found = splitbrain.json("gate", claims(folder, HOLDS, BROKEN))
    assert (found["verdict"], found["exit_code"]) == ("fail", 1)
    holds, broken = found["cases"]
    assert (holds["verdict"], holds["clean"], holds["line"], holds["shown"]) == ("pass", 2, 3, None)
    assert broken["shown"]["anomaly"] == "stale-read"
    assert broken["shown"]["witness"]
    assert (folder / broken["shown"]["run"] / "report.html").exists()
    assert json.loads((folder / "runs/gates/claims.json").read_text()) == found
    again = splitbrain.json("gate", "claims.yaml", "--only", "broken", "--jobs", "1")
    assert again["cases"][0]["shown"]["fingerprint"] == broken["shown"]["fingerprint"]
    assert again["cases"][0]["runs"] == 1  # the seed that broke it came first


STORE = """
from splitbrain import Node, NodeService, Toy

IS_BROKEN = True

class Store(Node):
    async def start(self):
        self.values = {}

    async def on_read(self, source, body):
        if body["type"] == "write":
            self.values[body["key"]] = body["value"]
            return {"type": "write_ok"}
        return {"type": "read_ok", "value": None if IS_BROKEN else self.values.get(body["key"])}

    on_write = on_read

def make():
    return Toy("store", NodeService("store:Store"), claims=(), workloads=("read-write",))
"""


@pytest.mark.system
def test_a_failure_leads_to_a_regression_test_and_is_gone_after_its_fix(splitbrain: Any, folder: Path) -> None:
    (folder / "store.py").write_text(STORE)
    (folder / "claims.yaml").write_text(
        "defaults: {target: 'store:make', nodes: 1, time: 1s, settle: 0s, seeds: 1}\n"
        "claims:\n  - {id: holds, expect: linearizable, workload: {name: read-write, rate: 50, keys: 1}}\n"
    )
    commands = splitbrain.json("gate", "claims.yaml", "--jobs", "1")["cases"][0]["follow_up"]
    added = splitbrain(*shlex.split(commands["regression"])[1:], "--jobs", "1")
    assert "regression: regression-linearizable in claims.yaml" in added.stdout, added.stdout + added.stderr
    (folder / "store.py").write_text(STORE.replace("IS_BROKEN = True", "IS_BROKEN = False"))
    assert splitbrain(*shlex.split(commands["other_build"])[1:], "--jobs", "1").stdout.startswith("fixed")
    done = splitbrain("gate", "claims.yaml", "--jobs", "1")
    assert done.returncode == 0, done.stdout
    assert "is gone: its plan no longer fails, nor do 59 of its variations" in done.stdout


@pytest.mark.long
def test_a_baseline_accepts_what_is_known_and_tells_what_is_gone(splitbrain: Any, folder: Path) -> None:
    claims(folder, HOLDS, BROKEN.replace("seeds: 9", "seeds: 2"))
    assert splitbrain("gate", "claims.yaml", "--baseline", "known.yaml", "--update-baseline").returncode == 1
    done = splitbrain("gate", "claims.yaml", "--baseline", "known.yaml")
    assert done.returncode == 0, done.stdout
    assert "only known violations" in done.stdout
    assert "stale_reads: " in done.stdout
    (folder / "known.yaml").write_text(
        (folder / "known.yaml").read_text() + "  - {claim: holds, anomaly: diverged, reason: old}\n"
        "  - {claim: gone, anomaly: x, reason: y}\n"
    )
    done = splitbrain("gate", "claims.yaml", "--baseline", "known.yaml")
    assert done.returncode == 0
    assert "holds, diverged: the violation did not occur in 2 runs" in done.stdout
    assert "no case is named 'gone'" in done.stdout
    assert splitbrain("gate", "claims.yaml", "--baseline", "known.yaml", "--strict-baseline").returncode == 1


@pytest.mark.system
def test_only_leaves_the_baseline_entries_of_other_claims_alone(splitbrain: Any, folder: Path) -> None:
    known = "accepted:\n  - {claim: broken, anomaly: stale-read, reason: last write wins, expires: 2020-01-01}\n"
    (folder / "known.yaml").write_text(known)
    flags = ("--baseline", "known.yaml", "--only", "holds", "--strict-baseline", "--update-baseline", "--jobs", "1")
    done = splitbrain("gate", claims(folder, HOLDS, BROKEN), *flags)
    assert done.returncode == 0, done.stdout
    assert (folder / "known.yaml").read_text() == known


@pytest.mark.system
@pytest.mark.parametrize(
    ("entries", "flags", "verdict", "code", "named"),
    [
        ([HOLDS], ("--baseline", "known.yaml", "--strict-baseline"), "fail", 1, "holds, diverged"),
        ([HOLDS, NEVER], ("--inconclusive", "warn"), "pass", 0, "inconclusive"),
        ([HOLDS], ("--sarif", "claims.yaml/out.sarif"), "error", 4, "output"),
    ],
    ids=["strict baseline", "warning", "lost output"],
)
def test_every_output_gives_the_verdict_of_the_exit_code(
    splitbrain: Any, folder: Path, entries: list[str], flags: tuple[str, ...], verdict: str, code: int, named: str
) -> None:
    (folder / "known.yaml").write_text("accepted: [{claim: holds, anomaly: diverged, reason: repaired since}]")
    outputs = ("--junit", "junit.xml", "--markdown", "summary.md", "--jobs", "1")
    done = splitbrain("gate", claims(folder, *entries), *flags, *outputs)
    record = json.loads((folder / "runs/gates/claims.json").read_text())
    assert (done.returncode, record["exit_code"], record["verdict"]) == (code, code, verdict)
    first_line = done.stdout.splitlines()[0]
    assert first_line.split()[1] == verdict
    summary = (folder / "summary.md").read_text()
    assert summary.split()[2] == f"{verdict}:"
    junit = (folder / "junit.xml").read_text()
    totals = ElementTree.fromstring(junit).attrib
    assert (totals["failures"], totals["errors"]) == (str(int(verdict == "fail")), str(int(verdict == "error")))
    assert all(named in text for text in (first_line, summary, junit))


@pytest.mark.system
def test_a_placeholder_is_no_reason(splitbrain: Any, folder: Path) -> None:
    claims(folder, "  - {id: broken, target: multi-leader, workload: read-write, expect: linearizable, seeds: 1}\n")
    entry = "{claim: broken, anomaly: stale-read, reason: accepted on 2026-01-01; add a reason}"
    (folder / "known.yaml").write_text(f"accepted: [{entry}]")
    found = splitbrain.json("gate", "claims.yaml", "--baseline", "known.yaml", "--strict-baseline", "--jobs", "1")
    assert (found["exit_code"], found["baseline"][0]["state"]) == (1, "unexplained")
    assert "without a reason" in found["objections"][0]["why"]


@pytest.mark.long
@pytest.mark.parametrize("how", [signal.SIGINT, signal.SIGTERM])
def test_an_interrupted_gate_leaves_nothing_running(splitbrain: Any, folder: Path, how: signal.Signals) -> None:
    claims(folder, "  - {id: long, target: raft, expect: linearizable, time: 600s, seeds: 50}\n")
    with splitbrain.started("gate", "claims.yaml", "--jobs", "2") as gate:
        wait_until(lambda: any(folder.glob("runs/raft/*/history.arrow")))
        gate.send_signal(how)
        table, told = gate.communicate(timeout=120)
    assert gate.returncode == 130
    assert "the gate was interrupted" in table
    assert "Traceback" not in told
    assert list((folder / "runs").glob("raft/*")) == []
    assert os.path.realpath(folder) not in running_in()


def running_in() -> set[str]:
    """The working directories of this machine's processes."""
    found = set()
    for process in Path("/proc").glob("[0-9]*"):
        try:
            found.add(str((process / "cwd").readlink()))
        except OSError:
            continue
    return found
