"""What a log sees of a selftest that goes on."""

import pytest

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.cli.selftest import Progress
from splitbrain.harness.contracts.target import Bug
from splitbrain.harness.selftest.selftest import BugRow, Task, TrialRow
from tests.harness.selftest.test_scorecard import hunt, run_with


def test_a_line_comes_when_all_of_a_bug_or_a_trial_is_in_and_at_once_for_what_is_wrong(
    capsys: pytest.CaptureFixture[str],
) -> None:
    bug = BugRow("t", Bug("b", "is wrong", ("stale-read",)))
    first, second, third = (TrialRow("t", number, "set", ()) for number in (1, 2, 3))
    results = [
        (bug, hunt(3)),
        (first, run_with(Verdict.PASS, seed=1)),
        (second, run_with(Verdict.PASS, seed=1)),
        (bug, hunt(4)),
        (first, run_with(Verdict.FAIL, why="it was\x1b[31m late")),
    ]
    with Progress([Task("a task", row, iter(())) for row in (bug, bug, first, first, second, third)]) as progress:
        for row, result in results:
            row.results.append(result)
            progress.take(row)
        progress.take(third, {"name": "clean t", "why": "died", "traceback": "a\nb"})
    assert capsys.readouterr().err.splitlines() == [
        "[3/6] t trial 2 (set): 1 of 1 passed (0.2 s)",
        "[4/6] t b: found 2 of 2 in 3 4 seeds, as shown-by-0 (1.0 s)",
        "FALSE ALARM t trial 1 (set) seed 0: promise: it was\\x1b[31m late",
        "[5/6] t trial 1 (set): 1 of 2 passed (0.5 s)",
        "CRASHED clean t: died",
        "  a",
        "  b",
    ]
