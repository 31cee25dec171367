"""How results add up, and what they are worth."""

from typing import Any

import pytest

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.failure_identity import Judged, JudgedRun
from splitbrain.harness.contracts.target import Bug
from splitbrain.harness.selftest.selftest import BugRow, BugSearch, Scorecard, Shown, TrialRow

LOST = {"name": "a task", "why": "died", "traceback": ""}


def hunt(seeds: int | None = 1, first: int = 0, virtual_s: float = 12) -> BugSearch:
    found = seeds and Shown("c", f"shown-by-{first}", "m").detection(seeds, first + seeds - 1, "register", ["kill"])
    return BugSearch(found or None, seeds or 50, virtual_s, 0.5)


def run_with(verdict: Verdict, expect: str = "linearizable", *, seed: int = 0, why: str = "why") -> JudgedRun:
    return JudgedRun(seed, (Judged("promise", False, verdict, why, expect=expect),), "", "", 1, 1.0, 0.25)


def card(*results: Any) -> Scorecard:
    searches, runs, lost = ([one for one in results if isinstance(one, kind)] for kind in (BugSearch, JudgedRun, dict))
    rows = [BugRow("t", Bug("b", "is wrong", ()), searches), TrialRow("t", 1, "register", ("kill",), runs)]
    return Scorecard(rows, lost)


def test_a_bug_has_the_median_of_its_hunts_and_the_find_of_the_lowest_seed() -> None:
    [row] = card(hunt(seeds=9, first=2000), hunt(seeds=2, first=1000), hunt(seeds=4, first=0)).bugs
    assert (row["hunts"], row["found"], row["median_seeds"]) == (3, 3, 4)
    assert row["example"] is not None
    assert row["example"]["anomaly"] == "shown-by-0"


def test_the_median_is_over_the_hunts_that_found_it_and_the_miss_is_told() -> None:
    result = card(hunt(seeds=2), hunt(seeds=None, virtual_s=600), hunt(seeds=4))
    [row] = result.bugs
    assert (row["hunts"], row["found"], row["median_seeds"], row["virtual_s"]) == (3, 2, 3, 12)
    assert "2 of 3 searches for 1 bugs succeeded" in result.summary()


def test_rows_and_reasons_are_sorted_whatever_the_order_of_the_runs() -> None:
    runs = [run_with(Verdict.INCONCLUSIVE, seed=2), run_with(Verdict.PASS), run_with(Verdict.FAIL, seed=1)]
    rows = [TrialRow("t", 2, "set", (), [run_with(Verdict.PASS)]), TrialRow("t", 1, "set", (), runs)]
    first, second = Scorecard(rows).to_json()["stores"]
    assert [(row["trial"], row["runs"], row["pass"]) for row in (first, second)] == [(1, 3, 1), (2, 1, 1)]
    assert first["whys"] == ["seed 1: promise: why", "seed 2: promise: why"]


PASSES = [run_with(Verdict.PASS, seed=seed) for seed in range(49)]
UNSURE, BROKEN, BLAMED = map(run_with, (Verdict.INCONCLUSIVE, Verdict.ERROR, Verdict.FAIL))


@pytest.mark.parametrize(
    ("results", "code"),
    [
        ([hunt(), *PASSES], 0),
        ([*PASSES, UNSURE], 0),  # one of fifty
        ([*PASSES, UNSURE, UNSURE], 3),
        ([*PASSES, UNSURE, UNSURE, BROKEN], 4),
        ([hunt(), *PASSES, LOST], 4),
        ([hunt(), *PASSES, BLAMED], 1),
        ([BROKEN, LOST, BLAMED], 1),
        ([hunt(), hunt(seeds=None), *PASSES], 1),
        ([hunt(seeds=None), BROKEN], 1),
        ([], 3),
    ],
)
def test_the_exit_code_is_that_of_the_worst(results: list[Any], code: int) -> None:
    assert card(*results).verdict.exit_code == code
    assert card(*results).to_json()["exit_code"] == code


def test_what_broke_is_in_the_sentence_and_in_the_object() -> None:
    result = card(hunt(), BROKEN, LOST)
    assert result.summary().endswith("; 2 crashed")
    assert result.to_json()["lost"] == [LOST]
