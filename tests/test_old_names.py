"""The modules, names and arguments of each release, listed in tests/released/COMMIT/, can still be used."""

from __future__ import annotations

import inspect
import subprocess
import sys
from importlib import import_module
from pathlib import Path

import pytest

from splitbrain._compat.imports import today

RELEASED = Path(__file__).parent / "released"
COMMITS = ("c25e20b", "6371a7f", "aecc8a2", "a717559", "a377c7f", "bc1f9d4", "9cfaa24", "095b729", "2d51a57")
RUNS_WHEN_IMPORTED = {"harness.cli.__main__"}
PROGRAMS = {"splitbrain.harness.clusters.process.agent.Nodes.__init__"}
"""Made only by the program that its module is, never by one that imports it."""


def python(code: str, *, cwd: Path, flags: tuple[str, ...] = ()) -> str:
    """What a Python of its own prints, started in that folder."""
    command = [sys.executable, *flags, "-c", code]
    done = subprocess.run(command, cwd=cwd, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout.strip()


@pytest.mark.parametrize("commit", COMMITS)
def test_every_released_module_has_its_names_and_is_no_copy(commit: str) -> None:
    """names.txt has a line for each module: `module: name name`."""
    gone = []
    for line in (RELEASED / commit / "names.txt").read_text().splitlines():
        module, _, names = line.partition(":")
        if module in RUNS_WHEN_IMPORTED:
            continue
        imported = import_module(module)
        assert imported.__name__ == today(module)
        assert imported is sys.modules[imported.__name__], module
        gone += [f"{module}.{name}" for name in names.split() if not hasattr(imported, name)]
    assert gone == []


def test_an_old_attribute_is_found_by_every_form_of_import(tmp_path: Path) -> None:
    code = (
        "from splitbrain.harness.judging.answers import NOBODY as first, NO_NODE\n"
        "from harness.answers import *\n"
        "print(first is NOBODY is NO_NODE)"
    )
    assert python(code, cwd=tmp_path) == "True"


@pytest.mark.parametrize("commit", COMMITS)
def test_released_classes_and_functions_have_their_members_and_arguments(commit: str) -> None:
    """members.txt has `function(arguments)` and `Class: attribute, method(arguments)` below each `[module]`."""
    gone = []
    for line in (RELEASED / commit / "members.txt").read_text().splitlines():
        if line.startswith("["):
            module = import_module(line.strip("[]"))
            continue
        name, _, members = line.partition(": ")
        if not members:
            gone += [f"{module.__name__}.{name}: {lost}" for lost in lost_arguments(module, name)]
            continue
        cls = getattr(module, name)
        for member in members.split(", "):
            if f"{module.__name__}.{name}.{member.partition('(')[0]}" in PROGRAMS:
                continue
            gone += [f"{module.__name__}.{name}.{member}: {lost}" for lost in lost_arguments(cls, member)]
    assert gone == []


def lost_arguments(owner: object, member: str) -> list[str]:
    """What is missing of `name` or `name(argument argument)`."""
    name, _, arguments = member.rstrip(")").partition("(")
    if name not in fields(owner) and not hasattr(owner, name):
        return [name]
    found = getattr(owner, name, None)
    if not callable(found) or not arguments:
        return []
    parameters = inspect.signature(inspect.unwrap(found)).parameters
    if any(each.kind is each.VAR_KEYWORD for each in parameters.values()):
        return []
    taken = set(parameters) | set(getattr(found, "renamed", ()))
    return [argument for argument in arguments.split() if argument not in taken]


def fields(owner: object) -> set[str]:
    """The annotated attributes of a class, which only its instances have."""
    return {name for cls in getattr(owner, "__mro__", ()) for name in getattr(cls, "__annotations__", {})}


def test_a_renamed_argument_or_attribute_is_taken_by_both_names() -> None:
    misfit = import_module("harness.options").misfit
    schedule = import_module("harness.schedule")
    assert misfit(name="fields", factory=fields, given=("owner",), options={"x": 1}).startswith("fields ")
    healing = schedule.Healing(workers=())
    assert healing.workers == healing.injectors == ()


def test_every_form_of_import_gives_the_same_objects(tmp_path: Path) -> None:
    code = (
        "import harness.checker, harness.node as node\n"
        "from harness import checker, operation\n"
        "from checkers import check\n"
        "from targets.toy import Toy\n"
        "import splitbrain.checkers, splitbrain.targets.toy, splitbrain.harness.node\n"
        "assert checker is harness.checker and checker.Result is splitbrain.checkers.Result\n"
        "assert check is splitbrain.checkers.check and Toy is splitbrain.targets.toy.Toy\n"
        "assert node.Node is splitbrain.harness.node.Node\n"
        "assert harness.checker.__spec__.name == harness.checker.__name__\n"
        "print('same')"
    )
    assert python(code, cwd=tmp_path) == "same"
    assert python(code, cwd=RELEASED.parents[1]) == "same", "also where the folders lie in the current directory"


def test_a_project_with_packages_of_these_names_has_its_own_and_ours_beside(tmp_path: Path) -> None:
    for name in ("harness", "targets"):
        (tmp_path / name).mkdir()
        (tmp_path / name / "own.py").write_text("value = 7\n")
    (tmp_path / "harness" / "__init__.py").write_text("value = 5\n")
    (tmp_path / "reports").mkdir()
    code = (
        "import harness, harness.own, targets.own\n"
        "from harness import own\n"
        "assert (harness.value, own.value, targets.own.value) == (5, 7, 7)\n"
        "assert not hasattr(harness, 'Node') and not hasattr(targets, 'nothing')\n"
        "from harness.node import Node\n"
        "from targets.toys.raft import Raft\n"
        "from reports.html import write_report\n"
        "import splitbrain.targets.toys.raft\n"
        "assert Raft is splitbrain.targets.toys.raft.Raft and issubclass(Raft, Node)\n"
        "print('both')"
    )
    assert python(code, cwd=tmp_path) == "both"


def test_modules_run_by_their_old_names(tmp_path: Path) -> None:
    for module in ("harness.node", "harness.cli"):
        command = [sys.executable, "-m", module, "--help"]
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode == 0, done.stderr
        assert "usage" in done.stdout.lower()


def test_what_does_not_exist_is_named_as_it_was_asked_for(tmp_path: Path) -> None:
    code = "try:\n import harness.nothing\nexcept ModuleNotFoundError as problem:\n print(problem)"
    assert python(code, cwd=tmp_path) == "No module named 'harness.nothing'"
