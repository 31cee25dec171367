"""Prerequisites and listed durations determine the tiers, and the lists match the tests."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from tests.tiers import COLLECTED, DURATIONS
from tools.suite.check import ONE_RUN_OF_EACH_LOAD
from tools.suite.durations import TIERS, Durations, file_of


@pytest.mark.parametrize("tier", ["system", "long"])
def test_every_listed_case_exists(pytestconfig: pytest.Config, tier: str) -> None:
    """Like the next two tests, this one examines the files that its own session has collected: all, in `make test`."""
    stale = pytestconfig.stash[DURATIONS].stale(tier, pytestconfig.rootpath, pytestconfig.stash[COLLECTED])
    assert not stale, f"rename these in tests/durations/{tier}.json, or run: make durations ARGS=FILE"


def test_every_long_case_is_in_a_shard(pytestconfig: pytest.Config) -> None:
    long = {case for case, tier in pytestconfig.stash[COLLECTED].items() if tier == "long"}
    assert not long - set(pytestconfig.stash[DURATIONS].tiers["long"]), "run: make durations ARGS=FILE"


@pytest.mark.parametrize("case", ONE_RUN_OF_EACH_LOAD, ids=file_of)
def test_the_runs_of_make_check_exist(pytestconfig: pytest.Config, case: str) -> None:
    listed = Durations({"quick": {case: None}})
    assert not listed.stale("quick", pytestconfig.rootpath, pytestconfig.stash[COLLECTED])


@pytest.mark.parametrize(
    ("allowed", "seconds", "placed"),
    [("quick", 2, "quick"), ("quick", 3, "system"), ("quick", 21, "long"), ("system", 0.1, "system")],
)
def test_cost_places_a_new_case_and_never_moves_it_again(allowed: str, seconds: float, placed: str) -> None:
    durations = Durations({tier: {} for tier in TIERS})
    assert durations.record("a.py::test", allowed, seconds) == placed
    assert durations.record("a.py::test", placed, 1000) == placed
    assert durations.tiers[placed] == {"a.py::test": 1000}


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
