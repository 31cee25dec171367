"""Each recipe's command finds its bug, and its fix passes under the faults that exposed the bug, and is called fixed.

The searches end after a number of runs instead of a minute, so that a slow machine makes the same ones.
"""

import json
import re
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

import pages
import pytest
import shell

from tests.support.supervised import needs_namespaces
from tests.support.tiers import needs

RECIPES = Path(__file__).parents[3] / "docs" / "recipes"
NAMES = sorted(page.stem for page in RECIPES.glob("*.md") if page.stem != "README")

PLAIN_RACES = ("stale-cache",)
"""These bugs need no fault, so the run that finds one may have none."""

SEEDS_MAX = 10
"""Every recipe needs at most one seed. The others allow for a build of Python with another history."""

CONSTANT = re.compile(r"✗ fail|✓ pass [^:]+|claim: [\w-]+|held .+")
"""Matches the parts of an output that do not depend on the history, which differs between builds of Python."""

CAUSE = re.compile(r"Cause: an? \w+|No fault is needed")
"""Matches the constant part of a cause. To check it costs the replays that reduce the failure."""

FIXED = re.compile(r"✓ pass .+ the earlier failure is fixed|now 0 of \d+ did")

pytestmark = [needs_namespaces, pytest.mark.timeout(1800)]


class Recipe(NamedTuple):
    search: pages.Command
    fix: pages.Command
    search_again: pages.Command


def saved(name: str, folder: Path) -> Recipe:
    """Writes the files of a recipe, as its reader does."""
    page = pages.read(RECIPES / f"{name}.md")
    for file, text in (pages.read(RECIPES / "README.md").files | page.files).items():
        (folder / file).write_text(text)
    return Recipe(*(command for command in page.commands if command.run))


def searched(command: pages.Command, folder: Path, *checked: re.Pattern[str], options: str = "") -> str:
    """Runs a search, checks that it prints what the patterns match on its page, and returns its output."""
    told = []
    for pattern in checked:
        quoted = [found[0] for found in map(pattern.match, command.told) if found]
        assert quoted, f"{command.file.name}:{command.line} has no line like {pattern.pattern}"
        told += quoted
    return shell.holds(replace(command, script=f"{command.script.strip()} --jobs 1 {options}", told=told), folder)


def failed_run(search: pages.Command, folder: Path, *checked: re.Pattern[str]) -> Path:
    return folder / shell.first_run(searched(search, folder, CONSTANT, *checked, options=f"--seeds {SEEDS_MAX}"))


def applied_faults(verdict: str) -> set[str]:
    return {fault["family"] for fault in json.loads(verdict)["faults"] if fault["status"] == "applied"}


@needs("python3", "patch")
@pytest.mark.parametrize("name", NAMES)
def test_the_bug_is_found_and_the_fix_passes_the_same_plan(name: str, tmp_path: Path) -> None:
    recipe = saved(name, tmp_path)
    run = failed_run(recipe.search, tmp_path)
    shell.holds(recipe.fix, tmp_path)
    again = shell.run('splitbrain run --plan "$RUN/plan.yaml" --json', tmp_path, RUN=str(run))
    assert again.returncode == 0, again.stdout + again.stderr
    if name not in PLAIN_RACES:
        assert applied_faults(again.stdout) == applied_faults((run / "verdict.json").read_text()) != set()


@pytest.mark.long
@needs("python3", "patch")
@pytest.mark.parametrize("name", ["double-charge", "failover"])  # each takes minutes; `benchmarks.fixes` has twelve
def test_the_cause_is_named_and_the_search_after_the_fix_says_fixed(name: str, tmp_path: Path) -> None:
    recipe = saved(name, tmp_path)
    failed_run(recipe.search, tmp_path, CAUSE)
    shell.holds(recipe.fix, tmp_path)
    searched(recipe.search_again, tmp_path, CONSTANT, FIXED)
