"""Words, sizes and timing that merely resemble an excuse earn no pass, and a pass names what it has assumed."""

import json
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from splitbrain.checkers.exit_codes import ExitCodes
from splitbrain.checkers.log_files import LogFiles
from splitbrain.checkers.total_queue import TotalQueue
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Budget
from splitbrain.harness.contracts.system import Finished
from splitbrain.harness.history.events import is_silence
from splitbrain.harness.history.operation import Type
from splitbrain.harness.test_output.logs import excerpt
from tests.checkers.lines import judged
from tests.checkers.test_no_crash import check
from tests.checkers.test_total_queue import PUT
from tests.harness.test_output.baselines import Checked, Gate, checked
from tests.quality.verdicts.test_few_successes import USUAL, load, verdict_on
from tests.support import observations
from tests.support.histories import ns
from tests.support.observations import Script


@pytest.mark.parametrize(
    "error",
    [
        "Write conflict",
        "rate limit exceeded",
        {"type": "redis", "code": 112},
        {"status": 500, "text": '{"error":"bug","conflicts":[]}'},
        {"type": "os", "code": 30, "text": "Read-only file system"},
    ],
)
def test_an_error_that_resembles_contention_excuses_nothing(error: Any) -> None:
    assert verdict_on(load(error), USUAL).verdict is Verdict.INCONCLUSIVE


@pytest.mark.parametrize(
    ("error", "took_s", "expected"),
    [
        ({"type": "timeout"}, 0.1, True),
        ({"type": "exception", "class": "DeadlineExceeded"}, 2, True),
        ({"type": "exception", "class": "LockTimeout"}, 0.01, False),
        ({"status": 503, "text": "timeout"}, 2, False),
    ],
)
def test_a_timeout_is_known_by_its_length_and_not_by_its_name(error: Any, took_s: float, expected: bool) -> None:
    assert is_silence(Type.INFO, error, ns(took_s)) is expected


def exits(*endings: tuple[int, str]) -> Script:
    script = Script()
    for at_s, (status, output) in enumerate(endings, 3):
        log, cause = excerpt(output)
        script.exit(at_s, status=status, log=log, cause=cause)
    return script


@pytest.mark.parametrize(
    ("status", "output", "verdict"),
    [
        (2, "lost its lease\npanic: nil map", "inconclusive"),
        (139, "lost its lease\nrenewed it", "inconclusive"),
        (1, "lost its lease\nshutting down", "pass"),
        (2, "panic: lost its lease\ngoroutine 1", "pass"),
        (1, "  ^\nError: lost its lease\nNode.js v22.1.0", "pass"),
    ],
)
def test_an_expected_message_does_not_excuse_a_later_panic(status: int, output: str, verdict: str) -> None:
    assert check(exits((status, output)), expected=["lost its lease"]).verdict == verdict


@pytest.mark.parametrize(("count", "verdict"), [(0, "inconclusive"), (1, "pass")])
@pytest.mark.parametrize(
    ("family", "kind", "counter"), [("disk", "full", "affected_accesses"), ("limits", "memory", "limit_hits")]
)
def test_only_a_fault_that_a_node_has_met_excuses_it(monkeypatch, family, kind, counter, count, verdict) -> None:
    monkeypatch.setitem(observations.APPLIED, "measured", {counter: count})
    assert check(Script().fault(family, 1, 5, kind=kind).exit(3)).verdict == verdict
    script = Script().fault(family, 1, 5, kind=kind).command(0, 1, "suite")
    script.command(2, 3, "suite", Type.FAIL, {"status": 1})
    result = ExitCodes().check(script.history(), budget=Budget())
    assert result.verdict == verdict
    assert f"suite failed after {family}-1" in result.why


STACKS = {
    "go": "panic: runtime error: nil pointer dereference\ngoroutine 1 [running]:\nmain.(*Db).{}(0x0)\n\t/a.go:7 +0x1",
    "python": "Traceback (most recent call last):\n  File \"a.py\", line 7, in {}\n    rows[key]\nKeyError: 'a'",
    "java": 'Exception in thread "main" java.io.IOException\n\tat shop.Db.{}(Db.java:7)',
    "node": "TypeError: Cannot read properties of undefined\n    at Db.{} (/a.js:7:1)",
}
CRASHES = {name: ((2, stack.format("put")), (2, stack.format("get"))) for name, stack in STACKS.items()} | {
    "no cause": ((1, "giving up after 7 s"), (139, "serving")),
    "no panic": ((1, "FATAL: lease 7 has expired"), (1, "FATAL: the log is corrupt")),
}


@pytest.mark.parametrize("name", CRASHES)
def test_the_baseline_of_one_crash_does_not_accept_another(tmp_path: Path, name: str) -> None:
    def run(*endings: tuple[int, str]) -> Checked:
        return Checked(exits(*endings).history(), check(exits(*endings)))

    (status, output), other = CRASHES[name]
    gate = Gate(tmp_path)
    accepted = gate.baseline_of(run((status, output)))
    assert gate.accepts(accepted, run((status, output.replace("7", "19"))))
    assert gate.accepts([replace(entry, subject="") for entry in accepted], run((status, output)))
    assert not gate.accepts(accepted, run((status, output), other))


def searched(folder: Path, log: str) -> Checked:
    (folder / "logs").mkdir(exist_ok=True)
    (folder / "logs" / "n1.log").write_text(log)
    return Checked(Script().history(), judged(LogFiles(patterns=["slow", "corrupt"], logs=folder / "logs"), ""))


def test_the_baseline_of_one_log_pattern_does_not_accept_another(tmp_path: Path) -> None:
    gate = Gate(tmp_path)
    accepted = gate.baseline_of(searched(tmp_path, "slow\n"))
    assert gate.accepts(accepted, searched(tmp_path, "slow\n" * 50))
    assert not gate.accepts(accepted, searched(tmp_path, "slow\n" * 50 + "corrupt\n"))


@pytest.mark.parametrize(("length", "verdict"), [(100_000, "fail"), (5_000_000, "inconclusive")])
def test_the_end_of_a_long_log_line_is_not_taken_to_be_harmless(tmp_path: Path, length: int, verdict: str) -> None:
    assert searched(tmp_path, "x" * length + "corrupt\n").result.verdict == verdict


@pytest.mark.parametrize(
    ("error", "verdict"),
    [
        ("connection pool exhausted", "inconclusive"),
        ("Empty reply from server", "inconclusive"),
        ({"empty": False}, "inconclusive"),
        ({"empty": True}, "fail"),
        ({"text": "The queue is empty."}, "fail"),
    ],
)
def test_only_an_error_about_the_queue_shows_that_it_is_empty(error: Any, verdict: str) -> None:
    assert judged(TotalQueue(), f"{PUT}9 invoke dequeue\n9 fail dequeue !{json.dumps(error)}\n").verdict == verdict


OUTPUTS = {
    "pytest": ("FAILED t.py::test_a - assert 0\n=== 1 failed, 1 passed in 0.01s ===\n", "inconclusive"),
    "go": ("--- FAIL: TestA (0.00s)\nFAIL\nFAIL\tshop\t0.01s\n", "inconclusive"),
    "retried": (
        "[ERROR] a.B.c -- Time elapsed: 0 s <<< FAILURE!\n"
        "[WARNING] Tests run: 1, Failures: 0, Errors: 0, Skipped: 0, Flakes: 1\n",
        "pass",
    ),
    "load script": ("200 requests, 3 errors in 1.2s\n", "pass"),
    "no runner": ("FAILED to connect, trying again\n", "pass"),
}


@pytest.mark.parametrize("name", OUTPUTS)
def test_an_exit_with_0_does_not_hide_a_failed_test(name: str) -> None:
    output, verdict = OUTPUTS[name]
    assert checked(Finished(0, "fine"), Finished(0, output)).result.verdict == verdict
