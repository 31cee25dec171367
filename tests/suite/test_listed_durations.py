"""Prerequisites and listed durations determine the tiers, the lists match the tests, and fit their budgets."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from tests.tiers import COLLECTED, DURATIONS
from tools.suite.check import ONE_RUN_OF_EACH_LOAD
from tools.suite.durations import BUDGETS_S, TIERS, UNMEASURED_S, Durations, file_of
from tools.suite.sampling import ONE_RUN_ON_EACH_CLUSTER

WHOLE_RUNS = {
    "run": "tests/cli/test_run.py::test_multi_leader_keeps_its_own_claims",
    "check": "tests/cli/test_check.py::test_transactions_are_judged_at_a_level",
    "campaign": "tests/cli/test_campaign.py::test_a_clean_store_passes_leaves_a_line_a_run_and_goes_on",
    "gate": "tests/cli/test_gate.py::test_the_answer_is_one_json_document_and_is_kept",
    "compare": "tests/cli/test_commands.py::test_compare_prints_a_table",
    "shrink": "tests/cli/test_shrink.py::test_a_few_tries_give_a_smaller_run_that_replays",
    "explain": "tests/cli/test_explain_and_verify.py::test_a_small_budget_goes_to_the_necessary_faults",
    "verify": "tests/cli/test_stored.py::test_a_failure_with_a_stored_rate_is_verified[095b729]",
    "export and replay": "tests/cli/test_handover.py::test_a_python_store_travels_with_its_modules",
    "a program in the simulator": "tests/targets/test_own_commands.py::test_an_exit_code_is_a_claim[sim]",
}
"""The costly cases that the quick tier keeps when its budget is short."""


@pytest.mark.parametrize("tier", TIERS)
def test_a_tier_is_within_its_budget(pytestconfig: pytest.Config, tier: str) -> None:
    total_s = pytestconfig.stash[DURATIONS].total_s(tier)
    assert total_s <= BUDGETS_S[tier], "see 'Durations and budgets' in tests/README.md"


def test_every_case_has_a_recorded_duration(pytestconfig: pytest.Config) -> None:
    """Like the next two tests, this one examines the files that its own session has collected: all, in `make test`."""
    unrecorded = pytestconfig.stash[DURATIONS].unrecorded(pytestconfig.stash[COLLECTED])
    assert not unrecorded, "run `make durations`, and commit the result"


@pytest.mark.parametrize("tier", TIERS)
def test_every_listed_case_exists(pytestconfig: pytest.Config, tier: str) -> None:
    stale = pytestconfig.stash[DURATIONS].stale(tier, pytestconfig.rootpath, pytestconfig.stash[COLLECTED])
    assert not stale, f"rename these in tests/durations/{tier}.json, or run `make durations`"


@pytest.mark.parametrize("case", [*ONE_RUN_OF_EACH_LOAD, *ONE_RUN_ON_EACH_CLUSTER], ids=file_of)
def test_the_runs_that_every_check_includes_exist(pytestconfig: pytest.Config, case: str) -> None:
    listed = Durations({"quick": {case: None}})
    assert not listed.stale("quick", pytestconfig.rootpath, pytestconfig.stash[COLLECTED])


@pytest.mark.parametrize("subject", WHOLE_RUNS)
def test_the_quick_tier_keeps_a_whole_run(pytestconfig: pytest.Config, subject: str) -> None:
    assert pytestconfig.stash[DURATIONS].listed_tier(WHOLE_RUNS[subject]) == "quick"


def test_only_a_long_case_of_a_measured_file_may_lack_its_duration() -> None:
    quick = {"a.py::*": 1, "b.py::listed": 2}
    system = {"a.py::measured": 5, "a.py::null": None}
    long = {"a.py::long_null": None, "c.py::long_null": None}
    recorded = {"a.py::cheap": "quick", "b.py::listed": "quick", "a.py::measured": "system", "a.py::long_null": "long"}
    unrecorded = {
        "new.py::cheap": "quick",
        "b.py::cheap": "quick",
        "a.py::null": "system",
        "a.py::unlisted": "system",
        "a.py::long_unlisted": "long",
        "c.py::long_null": "long",
    }
    durations = Durations({"quick": quick, "system": system, "long": long})
    assert durations.unrecorded(recorded | unrecorded) == list(unrecorded)
    assert [durations.total_s(tier) for tier in TIERS] == [3, 5 + UNMEASURED_S, 2 * UNMEASURED_S]


@pytest.mark.parametrize(
    ("allowed", "seconds", "placed"),
    [("quick", 0.3, "system"), ("quick", 21, "long"), ("system", 0.1, "system")],
)
def test_cost_places_a_new_case_and_never_moves_it_again(allowed: str, seconds: float, placed: str) -> None:
    durations = Durations({tier: {} for tier in TIERS})
    assert durations.record("a.py::test", allowed, seconds) == placed
    assert durations.record("a.py::test", placed, 1000) == placed
    assert durations.tiers[placed] == {"a.py::test": 1000}


def test_a_quick_case_is_listed_only_if_it_was_before() -> None:
    durations = Durations({"quick": {"a.py::kept": 3}, "system": {}, "long": {}})
    assert durations.record("a.py::cheap", "quick", 0.2) == "quick"
    assert durations.record("a.py::kept", "quick", 0.1) == "quick"
    assert durations.record("a.py::kept", "quick", 1000) == "quick"
    assert durations.tiers["quick"] == {"a.py::kept": 1000}


def test_cheap_cases_are_summed_only_if_all_were_measured() -> None:
    durations = Durations({"quick": {"a.py::costly": 3, "b.py::*": 9}, "system": {}, "long": {}})
    measured = {"a.py::costly": 3, "a.py::one": 0.1, "a.py::two": 0.2, "b.py::one": 0.1}
    durations.record_rests([*measured, "b.py::two"], measured)
    assert durations.tiers["quick"] == {"a.py::costly": 3, "a.py::*": 0.3, "b.py::*": 9}


TESTS = """
import pytest
def test_listed(): pass
def test_deselected(): pass
def test_failing(): assert False
@pytest.mark.programs("sh")
def test_program(): pass
@pytest.mark.modules("no_such_module")
def test_skipped(): pass
@pytest.mark.network
def test_download(): pass
"""


def test_recording_measures_what_passes_and_drops_what_is_gone(repository: Path) -> None:
    Path("tests/test_a.py").write_text(TESTS)
    listed = [f"tests/test_a.py::test_{name}" for name in ("listed", "deselected", "failing", "renamed")]
    Durations({"long": dict.fromkeys([*listed, "tests/test_deleted.py::test"])}).save(repository)
    command = [sys.executable, "-m", "pytest", "-p", "tools.suite.recording", "--tier=all", "-k", "not deselected"]
    assert "1 failed, 3 passed, 1 skipped" in subprocess.run(command, capture_output=True, text=True).stdout
    tiers = Durations.load(repository).tiers
    assert list(tiers["system"]) == ["tests/test_a.py::test_program"]
    is_measured = {case.rpartition("_")[2]: seconds is not None for case, seconds in tiers["long"].items()}
    assert is_measured == {"listed": True, "download": True, "deselected": False, "failing": False}


SHARING = """
import time, pytest
@pytest.fixture(scope="module")
def shared(): time.sleep(0.3)
def test_first(shared): pass
def test_second(shared): pass
"""


def test_recording_adds_what_is_missing_and_moves_all_users_of_a_costly_fixture(repository: Path) -> None:
    Path("tests/test_new.py").write_text(SHARING)
    Path("tests/test_old.py").write_text("def test(): pass")
    Durations({"quick": {"tests/test_old.py::*": 7}}).save(repository)
    command = [sys.executable, "-m", "pytest", "-p", "tools.suite.recording", "--tier=all", "--unrecorded"]
    assert "2 passed" in subprocess.check_output(command, text=True)
    tiers = Durations.load(repository).tiers
    assert tiers["quick"] == {"tests/test_old.py::*": 7}
    assert {*tiers["system"], *tiers["long"]} == {"tests/test_new.py::test_first", "tests/test_new.py::test_second"}


def test_a_slower_tier_imports_only_the_files_that_it_lists(repository: Path) -> None:
    Path("tests/test_listed.py").write_text("def test(): pass")
    Path("tests/test_other.py").write_text("raise RuntimeError")
    Durations({"system": {"tests/test_listed.py::test": 1}}).save(repository)
    assert "1 passed" in subprocess.check_output([sys.executable, "-m", "pytest", "--tier=system"], text=True)
