"""`test`, a change, and `test` again, on a store whose module is edited in place."""

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from tests.harness.cli.conftest import Splitbrain

pytestmark = pytest.mark.system

STORE = """\
from splitbrain.harness.basics import plugins

def make():
    return plugins.load("targets", "quorum")({options})
"""
SEARCH = ("test", "mine:make", "--workload", "read-write", "--nemesis", "clock", "--seeds", "3", "--jobs", "1")
BUG = "bug='timestamps-by-clock'"


@pytest.fixture(autouse=True)
def _budget(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SPLITBRAIN_CAUSE_BUDGET", "1h")


def build(splitbrain: Splitbrain, options: str, remark: str = "") -> None:
    (splitbrain.folder / "mine.py").write_text(STORE.format(options=options) + remark)


def record_of(splitbrain: Splitbrain, answer: Any) -> Any:
    file = Path(splitbrain.folder, "runs", answer["failures"][0]["run"], "failures.json")
    [record] = json.loads(file.read_text())["failures"]
    return record


def test_only_a_fix_is_called_fixed(splitbrain: Splitbrain) -> None:
    build(splitbrain, BUG)
    found = splitbrain.json(*SEARCH)
    record = record_of(splitbrain, found)
    assert (found["verdict"], record["rate"]["failed"]) == ("fail", 6) and "fixes" not in found

    unchanged = splitbrain.json(*SEARCH)
    assert (unchanged["verdict"], unchanged["fixes"][0]["conclusion"]) == ("fail", "still failing")
    assert record_of(splitbrain, unchanged) == record, "the failure is not reduced again"

    build(splitbrain, BUG, remark="# An unrelated edit.\n")
    edited = splitbrain.json(*SEARCH)
    assert (edited["verdict"], edited["fixes"][0]["conclusion"]) == ("fail", "still failing")
    assert record_of(splitbrain, found) == record, "the new build is not measured as the old one"
    rate = record_of(splitbrain, edited)["rate"]

    build(splitbrain, "")
    fixed = splitbrain(*SEARCH)
    assert fixed.returncode == 0 and "the earlier failure is fixed" in fixed.stdout.splitlines()[0]
    assert f"before   {rate['failed']} of {rate['failed'] + rate['passed']} runs" in fixed.stdout
    assert "now      0 of " in fixed.stdout and "mine.py has changed" in fixed.stdout
    assert "fixes" not in splitbrain.json(*SEARCH)


INTERRUPTED = """
from splitbrain.__main__ import main
from splitbrain.harness.failures.verify import FixTest

note = FixTest.note

def note_two(test, *arguments, **keywords):
    if test.tries == 2:
        raise KeyboardInterrupt
    return note(test, *arguments, **keywords)

FixTest.note = note_two
main()
"""


def test_an_interrupted_test_of_a_fix_prints_its_runs_and_does_not_pass(splitbrain: Splitbrain) -> None:
    build(splitbrain, BUG)
    assert splitbrain(*SEARCH).returncode == 1
    build(splitbrain, "")
    command, variables = [sys.executable, "-c", INTERRUPTED, *SEARCH], splitbrain.environment()
    stopped = subprocess.run(command, cwd=splitbrain.folder, env=variables, capture_output=True, text=True, check=False)
    assert stopped.returncode == 130, stopped.stdout + stopped.stderr
    assert "now      0 of 2 did" in stopped.stdout, stopped.stdout
    assert "the earlier failure is fixed" in splitbrain(*SEARCH).stdout


def test_without_a_rate_a_pass_is_not_called_a_fix(splitbrain: Splitbrain) -> None:
    build(splitbrain, BUG)
    found = splitbrain.json(*SEARCH)
    Path(splitbrain.folder, "runs", found["failures"][0]["run"], "failures.json").write_text("{")
    build(splitbrain, "")
    passed = splitbrain(*SEARCH)
    assert passed.returncode == 0 and "the earlier failure is not shown to be fixed" in passed.stdout.splitlines()[0]
    assert "now      0 of 6 did" in passed.stdout and "failures.json" in passed.stderr


LATE_STORE = """\
from splitbrain.harness.contracts.checker import Claim
from tests.harness.explaining import two_bug_store

def make():
    claim = Claim.of("set-final", "set-final", workload="set", nemeses=("kill",))
    return two_bug_store.make(["loads-late"], [claim])
"""


def test_a_delay_is_not_called_a_loss_and_fails_only_a_deadline(splitbrain: Splitbrain) -> None:
    (splitbrain.folder / "mine.py").write_text(LATE_STORE)
    search = ("test", "mine:make", "--nodes", "1", "--seeds", "1", "--jobs", "1")
    late = splitbrain(*search, "--recovery", "90s")
    assert late.returncode == 1 and "It is only late" in late.stdout and "lost" not in late.stdout, late.stdout
    accepted = splitbrain(*search, "--runs", "without-deadline", SPLITBRAIN_WAIT_BUDGET="1m")
    assert accepted.returncode == 0 and "were right only" in accepted.stderr, accepted.stdout
