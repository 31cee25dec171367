"""A pytest plugin that runs only chosen cases, and collects only their files.

A selector is the ID of a case, `FILE::FUNCTION` for the function's quick cases, or `FILE::*` for the file's unlisted
quick cases. Unlike an argument of pytest, a selector that matches nothing does not stop the other cases.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import NamedTemporaryFile

import pytest

from tests.tiers import DURATIONS, tier_of
from tools.suite.durations import file_of, rest_of


@contextmanager
def selecting(selectors: Collection[str]) -> Iterator[list[str]]:
    """Yields the arguments with which pytest runs these selectors."""
    files = sorted({file_of(selector) for selector in selectors})
    existing = [file for file in files if Path(file).exists()]
    with NamedTemporaryFile("w", suffix=".json") as stored:
        json.dump(list(selectors), stored)
        stored.flush()
        yield ["-p", __name__, f"--select={stored.name}", "--tier=all", *existing]


def is_selected(item: pytest.Item, selectors: Collection[str]) -> bool:
    if item.nodeid in selectors:
        return True
    if tier_of(item) != "quick":
        return False
    if item.nodeid.partition("[")[0] in selectors:
        return True
    is_listed = item.config.stash[DURATIONS].listed_tier(item.nodeid) is not None
    return not is_listed and rest_of(file_of(item.nodeid)) in selectors


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--select", type=Path, help="a JSON list of the cases to run")


@pytest.hookimpl(tryfirst=True)  # before xdist changes the IDs
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    selectors = set(json.loads(config.getoption("select").read_text()))
    items[:] = [item for item in items if is_selected(item, selectors)]
