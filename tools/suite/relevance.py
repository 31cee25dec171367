"""Ranks test files by how closely they are related to changed files. It reads their text, and imports nothing."""

from __future__ import annotations

import re
from collections.abc import Collection
from enum import IntEnum
from pathlib import Path

FROM_IMPORT = re.compile(r"^ *from ([\w.]+) import (\([^)]*\)|.*)", re.MULTILINE)

TEST_FOLDERS = {
    "harness/cli": "tests/cli",
    "harness/pytest_plugin": "tests/plugins",
    "harness/judging": "tests/verdicts",
    "harness/reference": "tests/docs",
    "core/checkers": "tests/checkers",
    "core/history": "tests/harness/contracts",
    "core/supervisor": "tests/harness/clusters",
    "tools/suite": "tests/suite",
    "tests/durations": "tests/suite",
}
"""The tests of a folder that are not at the same path below `tests`."""


class Relevance(IntEnum):
    CHANGED = 0
    IMPORTS_CHANGE = 1
    SAME_FOLDER = 2
    UNRELATED = 3


def ranked(changed: Collection[str]) -> dict[str, Relevance]:
    """Returns the relevance of every test file."""
    modules = {_module(Path(name)) for name in changed if name.endswith(".py")}
    folders = {folder for name in changed for folder in _test_folders(Path(name))}
    ranks = {}
    for file in sorted(Path("tests").rglob("test_*.py")):
        if str(file) in changed:
            ranks[str(file)] = Relevance.CHANGED
        elif modules & _imported(file):
            ranks[str(file)] = Relevance.IMPORTS_CHANGE
        elif folders.intersection(file.parents):
            ranks[str(file)] = Relevance.SAME_FOLDER
        else:
            ranks[str(file)] = Relevance.UNRELATED
    return ranks


def _module(file: Path) -> str:
    name = ".".join(file.with_suffix("").parts).removesuffix(".__init__")
    return name.removeprefix("src.").removeprefix("splitbrain.")


def _imported(file: Path) -> set[str]:
    imported = set()
    for source, names in FROM_IMPORT.findall(file.read_text(encoding="utf-8")):
        imported.add(source)
        imported.update(f"{source}.{name}" for name in re.findall(r"\w+", names))
    return {name.removeprefix("splitbrain.") for name in imported}


def _test_folders(file: Path) -> list[Path]:
    if file.suffix == ".md":
        return [Path("tests/docs")]
    folders = [Path(tests) for source, tests in TEST_FOLDERS.items() if file.is_relative_to(source)]
    if file.is_relative_to("tests"):
        file = file.relative_to("tests")
    for parent in file.parents[:-1]:
        mirror = Path("tests", parent)
        if any(mirror.glob("test_*.py")):
            return [*folders, mirror]
    return folders
