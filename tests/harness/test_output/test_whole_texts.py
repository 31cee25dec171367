"""A gate compares all that a failure says: every problem of a test, in every execution, and a crash's whole error."""

from dataclasses import replace
from datetime import date
from pathlib import Path

import pytest

from splitbrain.harness.batch.evidence import evidence
from splitbrain.harness.batch.failure_identity import Judged, JudgedRun, KnownFailure, Violation
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.system import Finished
from splitbrain.harness.gate import case_runs
from splitbrain.harness.gate import recheck as gate_recheck
from splitbrain.harness.gate.baseline import Acceptance, Accepted
from splitbrain.harness.gate.memory import _new_failures
from splitbrain.harness.gate.recheck import Recheck, State
from splitbrain.harness.test_output import results
from tests.harness.test_output import suites
from tests.harness.test_output.baselines import Checked, Gate, checked
from tests.harness.test_output.test_accepted_messages import failing

NAMES = ("ann", "bob", "carol", "dave", "erika", "fred")


def reported(problems: str) -> Checked:
    xml = f'<testsuite name="shop"><testcase name="TestPays">{problems}</testcase></testsuite>'
    return checked(Finished(1, "", report=suites.encoded({"a.xml": xml})), report="a.xml")


def of_go(message: str) -> Checked:
    text = f"=== RUN   TestPays\n    a_test.go:31: {message}\n--- FAIL: TestPays (0.20s)"
    return reported(f'<failure message="Failed">{text}</failure>')


def test_an_entry_with_only_a_headline_accepts_nothing_until_it_is_renewed(tmp_path: Path) -> None:
    gate, run = Gate(tmp_path), of_go("the receipt came late")
    old = [
        replace(entry, reason="late receipts") for entry in gate.baseline_of(reported('<failure message="Failed"/>'))
    ]
    why = gate.status(run, old).why
    assert "the receipt came late" in why.partition(";")[0] and why.endswith("--update-baseline")
    [renewed] = gate.baseline_of(run, old)
    assert (renewed.message, renewed.lacks_reason) == ("the receipt came late", True)
    assert not gate.accepts([renewed], of_go("the customer was charged twice"))


def test_a_message_that_says_nothing_gets_a_warning(tmp_path: Path) -> None:
    gate, run = Gate(tmp_path), of_go("got 2, want 1")
    [entry] = gate.answer(gate.status(run, gate.baseline_of(run)))["baseline"]
    assert entry["warning"].startswith("the `message` 'got #, want #' says nothing")


@pytest.mark.parametrize(
    ("known", "today"),
    [
        ('<failure message="late"/>', '<failure message="late"/><error message="cannot close"/>'),
        ('<error type="Timeout" message="pay"/>', '<error type="Refused" message="pay"/>'),
        ('<failure message="pay">late</failure>', '<failure message="refund">late</failure>'),
    ],
    ids=["second problem", "type", "headline"],
)
def test_each_part_of_a_report_counts(tmp_path: Path, known: str, today: str) -> None:
    gate = Gate(tmp_path)
    accepted = gate.baseline_of(reported(known))
    assert gate.accepts(accepted, reported(known))
    assert not gate.accepts(accepted, reported(today))


def test_a_late_execution_cannot_hide_another_failure(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    gate, known = Gate(tmp_path), [f"order {number} is late" for number in range(9)]
    accepted = gate.baseline_of(failing(*known))
    assert failing(*known).result.anomalies[0].details["texts"] == known[:1]
    assert not gate.accepts(accepted, failing(*known, "order 9 is lost"))
    monkeypatch.setattr(results, "_TEXT_CHARS_MAX", len(known[0]))
    assert "too many different texts" in failing(*known, "order 9 is lost").doubt


def test_a_later_execution_that_differs_only_in_a_standard_name_is_recorded(tmp_path: Path) -> None:
    gate = Gate(tmp_path)
    assert not gate.accepts(gate.baseline_of(failing("not utf8")), failing("not utf8", "not utf16"))


@pytest.mark.parametrize(("line", "has_warning"), [("Ошибка: диск полон", True), ("FATAL: диск полон", False)])
def test_a_crash_without_an_error_gets_a_warning(tmp_path: Path, line: str, has_warning: bool) -> None:
    gate, run = Gate(tmp_path), failing("late")
    crash = Anomaly("crash", "n1 crashed", details={"node": "n1", "status": 2, "log": [line]})
    run = replace(run, result=replace(run.result, anomalies=(crash,)))
    [entry] = gate.answer(gate.status(run, gate.baseline_of(run)))["baseline"]
    assert ("may accept other crashes" in entry.get("warning", "")) == has_warning


def test_an_update_makes_more_runs_to_see_a_word_vary(tmp_path: Path) -> None:
    gate, runs = Gate(tmp_path), [failing(f"user {name} is lost") for name in NAMES]
    wanted = [
        case_runs.runs_wanted_for_claim(gate.in_progress(runs[:count], [], collects=True)) for count in (1, 2, 4, 5)
    ]
    assert wanted == [1, 1, 1, 0]
    assert case_runs.runs_wanted_for_claim(gate.in_progress(runs[:2] * 2, [], collects=True)) == 0, (
        "these values repeat"
    )
    [entry] = gate.baseline_of(runs[:5])
    assert (entry.message, entry.rate) == ("user #{word} is lost", (5, 5))
    assert [failure.message for failure in _new_failures(gate.status(runs, [], collects=True))] == [entry.message]
    assert gate.accepts([entry], runs[5])
    assert not gate.accepts([entry], failing("user fred is late"))


@pytest.mark.parametrize(
    ("message", "state"), [("order 4 is late", State.RECURRED), ("order 4 is lost", State.CHANGED)]
)
def test_a_remembered_failure_has_changed_if_its_text_has(tmp_path: Path, message: str, state: State) -> None:
    case, run = Gate(tmp_path).case, failing(message).result
    failure = gate_recheck.failure_of(case, 1, date.today())
    failure.anomaly, failure.subject, failure.causes = "command-failed", "suite", ["pays"]
    failure.message = "order # is late"
    recheck = Recheck(failure, case)
    judged = Judged("suite", False, run.verdict, run.why, tuple(map(Violation.of, run.anomalies)))
    trial = JudgedRun(1, (judged,), "", "", 1, 1.0, 1.0)
    recheck.note(recheck.run(0), trial, evidence(recheck.known, trial, judged), is_accepted=False)
    assert (recheck.state, failure.message) == (state, message.replace("4", "#"))
    assert ("not 'order # is late'" in recheck.why) == (state is State.CHANGED)


@pytest.mark.parametrize(
    ("known", "today", "is_accepted"),
    [
        ('FATAL: could not open file "wal/17": No space', 'FATAL: could not open file "wal/4": No space', True),
        ('FATAL: could not open file "wal/17": No space', 'FATAL: could not open file "wal/4": Bad message', False),
        ("panic: wrong sha256 of a page", "panic: wrong crc32c of a page", False),
        ("panic: 索引17が範囲外です", "panic: 索引4が範囲外です", True),
        ("panic: 索引17が範囲外です", "panic: 注文17が重複しています", False),
    ],
)
def test_an_entry_for_a_crash_accepts_only_its_error(known: str, today: str, is_accepted: bool) -> None:
    first, second = (
        Violation.of(Anomaly("crash", "", details={"node": "n1", "status": 2, "log": [line]}))
        for line in (known, today)
    )
    [failure] = KnownFailure.all_in("a", first)
    entry = Accepted("a", "crash", "known", subject=failure.subject, cause=failure.cause, message=failure.message)
    assert Acceptance("a", [entry], {}).accepts(second) == is_accepted
    assert not failure.is_test
