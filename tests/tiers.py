"""A pytest plugin that assigns every test to one of three tiers by its markers, and runs the tiers in `--tier`.

- `long`: tests marked `slow` or `network`.
- `system`: other tests that need more than the checkout, or several seconds: a marker in `SYSTEM`.
- `quick`: all the rest. This is the default.
"""

from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Iterable
from functools import cache
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path
from typing import Any, NoReturn

import pytest

TIERS = ("quick", "system", "long")
LONG = frozenset({"slow", "network"})
SYSTEM = frozenset({"system", "process", "docker", "ssh", "browser", "ray"})

STRICT = bool(os.environ.get("SPLITBRAIN_TEST_STRICT"))
"""Whether a missing prerequisite fails a test instead of skipping it. `.ci/run` sets this, having installed them."""


def needs(*programs: str) -> pytest.MarkDecorator:
    """Marks a system test that needs these programs on `PATH`, or these files if they are absolute paths."""
    return pytest.mark.system(*programs)


def sampled(values: Iterable[Any], *quick: Any) -> list[Any]:
    """Returns `values` as test parameters, all marked `slow` except those in `quick`, or except the first."""
    values = list(values)
    assert all(value in values for value in quick), f"not all of {quick} are among the values"
    marks = [() if value in (quick or values[:1]) else pytest.mark.slow for value in values]
    rows = [value if isinstance(value, tuple) else (value,) for value in values]
    return [pytest.param(*row, marks=mark) for row, mark in zip(rows, marks, strict=True)]


def examples(quick: int, long: int) -> int:
    """Returns the number of examples for a property test. `make test-long` repeats these tests with the larger one."""
    return long if os.environ.get("SPLITBRAIN_TEST_LONG") else quick


def unavailable(reason: str) -> NoReturn:
    """Skips the current test because a prerequisite is missing, or fails it in strict mode."""
    if STRICT:
        pytest.fail(reason, pytrace=False)
    pytest.skip(reason)


def tier_of(item: pytest.Item) -> str:
    markers = {marker.name for marker in item.iter_markers()}
    return "long" if markers & LONG else "system" if markers & SYSTEM else "quick"


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--tier", choices=(*TIERS, "all"), default="quick", help="the tier of tests to run (quick)")


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    tier = config.getoption("tier")
    if tier != "all":
        config.hook.pytest_deselected(items=[item for item in items if tier_of(item) != tier])
        items[:] = [item for item in items if tier_of(item) == tier]


def pytest_runtest_setup(item: pytest.Item) -> None:
    needed = [name for marker in item.iter_markers("system") for name in marker.args]
    if missing := [name for name in needed if not (shutil.which(name) or Path("/", name).is_file())]:
        unavailable(f"not installed: {', '.join(missing)}")
    for marker in item.iter_markers():
        if reason := _obstacle(marker.name):
            unavailable(reason)


@cache
def _obstacle(marker: str) -> str | None:
    """Returns why this machine cannot run tests with this marker, or None if it can."""
    match marker:
        case "browser" if not shutil.which("chromium"):
            return "not installed: chromium"
        case "ray" if not find_spec("ray"):
            return "not installed: ray"
        case "docker" if os.geteuid() != 0:
            return "needs root, to set nftables rules and patch clocks"
        case "docker" if (
            not shutil.which("docker") or subprocess.run(["docker", "info"], capture_output=True).returncode
        ):
            return "no Docker engine is running"
        case "process":
            return import_module("splitbrain.harness.clusters.process").ProcessCluster.probe()["available"]
        case "ssh":
            return import_module("ssh_rig").problem()
    return None
