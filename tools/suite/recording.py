"""A pytest plugin that stores the durations of the cases that pass in `tests/durations`: `make durations`."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator

import pytest

from tests.tiers import COLLECTED, DURATIONS, tier_of
from tools.suite.durations import TIERS


def pytest_configure(config: pytest.Config) -> None:
    if config.getoption("numprocesses", None):
        raise pytest.UsageError("durations are measured one test at a time: omit -n")
    config.pluginmanager.register(Recorder())


def cpu_seconds() -> float:
    times = os.times()
    return times.user + times.system + times.children_user + times.children_system


class Recorder:
    def __init__(self) -> None:
        self._seconds: dict[pytest.Item, float] = {}
        self._not_passed: set[str] = set()

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Iterator[None]:
        """Measures a case with its fixtures. A case that uses several cores costs its CPU time."""
        wall, cpu = time.monotonic(), cpu_seconds()
        result = yield
        self._seconds[item] = max(time.monotonic() - wall, cpu_seconds() - cpu)
        return result

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if not report.passed:
            self._not_passed.add(report.nodeid)

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
        durations, collected = config.stash[DURATIONS], config.stash[COLLECTED]
        for tier in TIERS:
            for case in durations.stale(tier, config.rootpath, collected):
                durations.remove(case)
                terminalreporter.line(f"no longer exists: {case}")
        for item, seconds in self._seconds.items():
            if item.nodeid in self._not_passed:
                continue
            before = tier_of(item)
            after = durations.record(item.nodeid, before, seconds)
            if after != before:
                terminalreporter.line(f"placed in the {after} tier ({seconds:.1f} s): {item.nodeid}")
        quick_cases = [case for case, tier in collected.items() if tier == "quick"]
        durations.record_rests(quick_cases, {item.nodeid: seconds for item, seconds in self._seconds.items()})
        durations.save(config.rootpath)
