"""`make check` prefers the tests of the current change, and keeps to its budget."""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path

import pytest

from tools.suite import check, checkout
from tools.suite.durations import Durations
from tools.suite.relevance import TESTS_OF_SUBJECTS, Relevance, ranked
from tools.suite.sampling import CLUSTERS_OF_SOURCES
from tools.suite.selection import selecting


@pytest.mark.usefixtures("repository")
def test_files_are_ranked_by_their_relation_to_the_change() -> None:
    files = {
        "tests/test_edited.py": ("", Relevance.CHANGED),
        "tests/test_name.py": ("from splitbrain.checkers._api.reads import Read", Relevance.IMPORTS_CHANGE),
        "tests/test_module.py": ("from splitbrain.checkers._api import (\n a,\n reads,\n)", Relevance.IMPORTS_CHANGE),
        "tests/checkers/test_near.py": ("", Relevance.SAME_SUBJECT),
        "tests/cli/test_near.py": ("", Relevance.SAME_SUBJECT),
        "tests/reports/test_far.py": ("from splitbrain.checkers import bank", Relevance.UNRELATED),
    }
    for name, (text, _) in files.items():
        Path(name).parent.mkdir(exist_ok=True)
        Path(name).write_text(text)
    changed = ["tests/test_edited.py", "tests/test_deleted.py", "checkers/_api/reads.py", "harness/cli/main.py"]
    assert ranked(changed) == {name: rank for name, (_, rank) in files.items()}


def test_the_budget_goes_to_related_tests_and_then_to_cheap_ones() -> None:
    ranks = {"near": Relevance.SAME_SUBJECT, "far": Relevance.UNRELATED}
    costs = {"far::b": 3, "far::a": 1, "near::huge": 100, "near::*": 8}
    assert check.affordable(costs, ranks, 10, workers=1) == ["near::*", "far::a"]
    assert check.affordable(costs, ranks, 10, workers=2) == ["near::*", "far::a", "far::b"]


@pytest.mark.usefixtures("repository")
def test_the_change_is_the_branch_or_else_the_last_commit() -> None:
    file = "tests/test_a.py"
    Path(file).write_text("def test_old(): pass\n")
    checkout.git("add", ".")
    checkout.git("commit", "--message=Add a test")
    assert checkout.changed_files(checkout.base_of_change()) == [file]

    checkout.git("switch", "--create", "topic")
    Path(file).write_text("def test_old(): pass\ndef test_new(): pass\n")
    checkout.git("commit", "--all", "--message=Add another")
    Path("untracked.py").touch()
    base = checkout.base_of_change()
    assert checkout.changed_files(base) == [file, "untracked.py"]
    assert check.new_tests(file, base) == [f"{file}::test_new"]


@pytest.mark.usefixtures("repository")
def test_a_stated_base_comes_first_and_the_last_pass_serves_the_main_branch() -> None:
    assert checkout.base_of_change() is None
    commits = [checkout.git("rev-parse", "HEAD")]
    for name in ("a", "b", "c"):
        Path(name).touch()
        checkout.git("add", ".")
        checkout.git("commit", "--message=Add a file")
        commits.append(checkout.git("rev-parse", "HEAD"))
    assert checkout.base_of_change(last_pass=commits[1]) == commits[1]
    assert checkout.base_of_change(last_pass=commits[3]) == commits[2]
    assert checkout.base_of_change(stated="0" * 40, last_pass="--all") == commits[2]

    checkout.git("update-ref", "refs/remotes/origin/main", commits[1])
    assert checkout.base_of_change(last_pass=commits[2]) == commits[1]
    assert checkout.base_of_change(stated=commits[0]) == commits[0]


def test_the_table_of_subjects_names_only_paths_that_exist(pytestconfig: pytest.Config) -> None:
    tests = [f"tests/{prefix}" for prefixes in TESTS_OF_SUBJECTS.values() for prefix in prefixes]
    prefixes = [*TESTS_OF_SUBJECTS, *CLUSTERS_OF_SOURCES, *tests]
    assert [prefix for prefix in prefixes if not any(pytestconfig.rootpath.glob(f"{prefix}*"))] == []


def test_only_its_own_id_selects_a_case_of_a_slower_tier(repository: Path) -> None:
    for file in ("a.py", "b.py"):
        Path(file).write_text("import pytest\n@pytest.mark.parametrize('n', [1, 2, 3])\ndef test(n): pass")
    quick, long = {"a.py::test[2]": 1, "b.py::test[2]": 1}, {"a.py::test[3]": 30, "b.py::test[3]": 30}
    Durations({"quick": quick, "long": long}).save(repository)
    with selecting(["a.py::*", "a.py::test[3]", "b.py::test", "gone.py::test"]) as selection:
        output = subprocess.check_output(
            [sys.executable, "-m", "pytest", "-q", "--collect-only", *selection], text=True
        )
    assert re.findall(r"\S+::\S+", output) == ["a.py::test[1]", "a.py::test[3]", "b.py::test[1]", "b.py::test[2]"]
