"""After any changes to a project's files, a warm cache gives the history of a cold one.

A change that the cache notices makes it simulate again, which is trivially right. Each round therefore keeps only the
random changes that the cache does not notice, and then compares the cached run with a new simulation.
"""

import json
import os
import py_compile
import shutil
import sys
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from random import Random
from typing import Any, NamedTuple

import pytest

from splitbrain import Verdict
from splitbrain.harness.batch.failure_identity import JudgedRun
from splitbrain.harness.batch.judged_run import Job, Keep, execute
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running import cache, host_files
from splitbrain.harness.running.host_files import Dependencies, digest_of
from tests.harness.running.cache import observer
from tests.support.supervised import needs_namespaces

pytestmark = needs_namespaces

NOT_UTF_8 = os.fsdecode(b"caf\xe9")
NAMES = ("a", "m.py", NOT_UTF_8, "caf\ufffd", "caf%E9")
"""The last two are what a lossy and an ambiguous encoding make of the third."""

PATHS = (*NAMES, *(f"{directory}/{name}" for directory in ("a", NOT_UTF_8) for name in NAMES))

LOOKS_PER_ROUND = 5
"""With many more, nearly every file is a dependency for some reason, which would hide a reason that is missing."""

CHANGES_PER_ROUND = 150


class Change(NamedTuple):
    kind: str
    path: str
    other: str
    number: int


def _write(path: Path, text: str) -> None:
    path.write_bytes(os.fsencode(text))
    path.chmod(0o755)


def _remove(path: Path) -> None:
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    path.unlink(missing_ok=True)


def _compile(source: Path) -> None:
    with suppress(py_compile.PyCompileError):
        py_compile.compile(str(source), doraise=True, invalidation_mode=py_compile.PycInvalidationMode.TIMESTAMP)


CREATIONS: dict[str, Callable[[Path, Path, int], object]] = {
    "script": lambda path, _, number: _write(path, f"#!/bin/sh\n'echo' '{number}'\n"),
    "script of another interpreter": lambda path, other, _: _write(path, f"#!{other}\n"),
    "directory": lambda path, *_: path.mkdir(),
    "absolute link": lambda path, other, _: path.symlink_to(other),
    "relative link": lambda path, other, _: path.symlink_to(os.path.relpath(other, path.parent)),
    "hard link": lambda path, other, _: os.link(other, path, follow_symlinks=False),
    "nothing": lambda *_: None,
}
"""What can replace a file. A script is valid for the shell and for Python."""

EDITS: dict[str, Callable[[Path, Path, int], object]] = {
    "rename": lambda path, other, _: path.replace(other),
    "mode": lambda path, *_: path.chmod(path.stat().st_mode ^ (0o011 if path.is_dir() else 0o111)),
    "time": lambda path, _, number: os.utime(path, (number, 1_600_000_000 + number)),
    "attribute": lambda path, _, number: os.setxattr(path, f"user.{number}", b""),
    "compile": lambda path, *_: _compile(path.with_name("m.py")),
}


def random_change(random: Random) -> Change:
    return Change(random.choice([*CREATIONS, *EDITS]), *random.sample(PATHS, 2), random.randrange(10))


def first_changes(random: Random) -> list[Change]:
    """Returns the changes that make a tree in which about half of the paths exist."""
    directories = [Change("directory", path, "", 0) for path in ("a", NOT_UTF_8)]
    files = [random_change(random)._replace(kind="script", path=path) for path in PATHS if path not in ("a", NOT_UTF_8)]
    compiled = [Change("compile", path, "", 0) for path in PATHS if path.endswith(".py")]
    return [*directories, *random.sample(files, 9), *compiled, *(random_change(random) for _ in range(4))]


def check_out(tree: Path, changes: Sequence[Change]) -> None:
    """Makes the tree anew, with other inode numbers and times."""
    _remove(tree)
    tree.mkdir()
    for change in changes:
        apply(tree, change)


def apply(tree: Path, change: Change) -> None:
    with suppress(OSError):
        if change.kind in CREATIONS:
            _remove(tree / change.path)
        (CREATIONS | EDITS)[change.kind](tree / change.path, tree / change.other, change.number)


def with_unnoticed_changes(tree: Path, changes: list[Change], watched: Dependencies, random: Random) -> list[Change]:
    before = digest_of(watched)
    for _ in range(CHANGES_PER_ROUND):
        apply(tree, change := random_change(random))
        if digest_of(watched) == before:
            changes = [*changes, change]
        else:
            check_out(tree, changes)
    return changes


def history_of(run: JudgedRun) -> list[object]:
    """Returns what the node has seen, the history, and the hash of all system calls."""
    assert run.result.verdict is Verdict.PASS, run.result.why
    folder = RunFolder(Path(run.folder))
    seen = (folder.logs / "n1/command-look.log").read_bytes()  # the shell prints names that are not UTF-8
    assert seen.count(b"saw [") == LOOKS_PER_ROUND
    return [seen, folder.history.read_bytes(), json.loads(folder.simulation.read_text())["hash"]]


@pytest.fixture
def watched(project: Path, monkeypatch: pytest.MonkeyPatch) -> dict[str, Any]:
    """The dependencies of the latest simulation within the project."""
    latest: dict[str, Any] = {}

    def spy(*arguments: Any, dependencies_of: Callable[..., Dependencies] = host_files.dependencies_of) -> Dependencies:
        dependencies = dependencies_of(*arguments)
        latest.clear()
        latest.update((path, listing) for path, listing in dependencies.items() if path.startswith(f"{project}/tree"))
        return dependencies

    monkeypatch.setattr(cache, "dependencies_of", spy)
    monkeypatch.setattr("splitbrain.harness.running.host_files._preloaded_code", tuple)
    return latest


def assert_warm_equals_cold(project: Path, seed: int, watched: Dependencies, simulated: list[object]) -> None:
    random, tree = Random(seed), project / "tree"
    choices = (list(observer.LOOKS), list(observer.ROUTES), PATHS)
    looks = [list(map(random.choice, choices)) for _ in range(LOOKS_PER_ROUND)]
    (project / "looks.json").write_text(json.dumps(looks))
    shutil.copy(observer.__file__, project)
    look = {"name": "look", "command": [os.path.realpath(sys.executable), "-S", "{folder}/observer.py"], "when": "once"}
    (project / "db.yaml").write_text(json.dumps({"count": 1, "command": "sleep 600", "port": None, "test": [look]}))
    plan = Plan.build({"target": str(project / "db.yaml"), "time": 1, "settle": 0, "seed": seed})
    job, runs = Job(plan, [], Keep.ALL, is_measuring=True), project.with_name("runs")

    check_out(tree, first := first_changes(random))
    execute(job, runs)
    changes = with_unnoticed_changes(tree, first, watched, random)
    assert 10 < len(changes) - len(first) < CHANGES_PER_ROUND, "the cache notices some changes, but not all"
    simulated.clear()
    warm = execute(job, runs)
    assert not simulated, "the cache is warm"
    assert history_of(warm) == history_of(execute(Job(plan, [], Keep.ALL), runs)), changes


@pytest.mark.system
@pytest.mark.parametrize("seed", range(4))
def test_a_warm_cache_gives_the_history_of_a_cold_one(project, watched, simulated, seed):
    assert_warm_equals_cold(project, seed, watched, simulated)


@pytest.mark.long
@pytest.mark.timeout(1200)
def test_a_warm_cache_gives_the_history_of_a_cold_one_with_more_seeds(project, watched, simulated):
    for seed in range(4, 44):
        assert_warm_equals_cold(project, seed, watched, simulated)
