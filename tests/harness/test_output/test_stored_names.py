"""A name that an earlier release has stored still refers to its test, and to no other."""

from datetime import date
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from splitbrain.harness.batch.evidence import Shown, missing_test
from splitbrain.harness.batch.failure_identity import KnownFailure
from splitbrain.harness.batch.judged_run import _violation
from splitbrain.harness.contracts.system import Finished
from splitbrain.harness.gate import recheck
from splitbrain.harness.gate.baseline import Accepted
from tests.harness.test_output.baselines import Gate, checked


@pytest.mark.parametrize(
    ("stored", "today", "is_same"),
    [
        ("keeps it in 41ms", "keeps it", True),
        ("keeps it in 41ms # timeout after 1s", "keeps it", True),
        ("keeps it # in 41 ms", "keeps it", True),
        ("keeps it\x1b(B", "keeps it", True),
        ("#x1B[31mkeeps it#x1B[0m", "keeps it", True),
        ("test_shop > test_order (1 of 2)", "test_shop > test_order", True),
        ("shop > TestOrder/x (3 of 3)", "shop > TestOrder/x", True),
        ("a.ShopTest > pays() (1 of 2)", "a.ShopTest > pays()", True),
        ("test_a (u.T.test_a) (2 of 2)", "test_a (u.T.test_a)", True),
        ("a.py::test_a (setup or teardown)", "a.py::test_a", True),
        ("answers in 5ms", "answers in 5ms", True),
        ("answers in 5ms", "answers in 50ms", False),
        ("answers", "answers in 5ms", False),
        ("shop > refund (2 of 2)", "shop > refund", False),
        ("shop > tests a refund (2 of 2)", "shop > tests a refund", False),
        ("pay() works (2 of 2)", "pay() works", False),
        ("Shop::Cart adds (2 of 2)", "Shop::Cart adds", False),
    ],
)
def test_every_stored_form_refers_to_the_same_test(tmp_path: Path, stored: str, today: str, is_same: bool) -> None:
    gate = Gate(tmp_path)
    run = checked(Finished(1, f"1..2\nok 1 other in 3ms\nnot ok 2 {today} in 7ms\n"), report="output")
    [anomaly] = run.result.anomalies
    outcome: Any = SimpleNamespace(history=run.history, unconnected=None)
    failure = recheck.failure_of(gate.case, 1, date.today())
    failure = failure.model_copy(update={"anomaly": "command-failed", "subject": "suite", "causes": [stored]})
    old_entry, new_entry = (Accepted("suite", "command-failed", "known", cause=name) for name in (stored, today))
    answers = {
        "baseline": gate.accepts([old_entry], run),
        "regression test": not missing_test({today: {"passed": 1}}, stored),
        "stored run": KnownFailure("suite", "exit-codes", "suite", cause=stored).matches(anomaly),
        "recurrence": failure.known.is_shown_by(_violation(anomaly, outcome)),
        "skip": missing_test({today: {"skipped": 1}}, stored).shown is not Shown.ABSENT,
    }
    assert answers == dict.fromkeys(answers, is_same)
    if is_same:
        assert new_entry.names(failure.known)


@pytest.mark.parametrize("report", ["output", None])
@pytest.mark.parametrize("title", ["reconnects in 500ms", "reconnects (30s)"])
def test_a_title_with_a_duration_accepts_no_other_test(tmp_path: Path, title: str, report: str | None) -> None:
    gate = Gate(tmp_path)
    known = gate.baseline_of(checked(Finished(1, f"1..2\nok 1 reconnects\nnot ok 2 {title}\n"), report=report))
    broken = checked(Finished(1, f"1..2\nnot ok 1 reconnects\nnot ok 2 {title}\n"), report=report)
    assert not gate.accepts(known, broken)
    assert gate.accepts(gate.baseline_of(broken, known), broken)


def test_a_fixed_hook_is_seen_to_run_by_its_test() -> None:
    hook = 'shop > "after each" hook for "pays"'
    assert not missing_test({"shop > pays": {"passed": 1}}, hook)
    assert missing_test({"shop > refunds": {"passed": 1}, "bank > pays": {"passed": 1}}, hook)
