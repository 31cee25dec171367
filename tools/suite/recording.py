"""A pytest plugin that stores the durations of the cases that pass in `tests/durations`: `make durations`."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator

import pytest

from tests.tiers import COLLECTED, DURATIONS, tier_of
from tools.suite.durations import TIERS

START_UP = "_fork_server"
"""The fixture of `tests/conftest.py` that imports splitbrain before the first case. No case is charged for that."""


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--unrecorded", action="store_true", help="measure only the cases that lack a duration")


def pytest_configure(config: pytest.Config) -> None:
    if config.getoption("numprocesses", None):
        raise pytest.UsageError("durations are measured one test at a time: omit -n")
    config.pluginmanager.register(Recorder())


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if config.getoption("unrecorded"):
        unrecorded = set(config.stash[DURATIONS].unrecorded({item.nodeid: tier_of(item) for item in items}))
        items[:] = [item for item in items if item.nodeid in unrecorded]


def cpu_seconds() -> float:
    times = os.times()
    return times.user + times.system + times.children_user + times.children_system


class Recorder:
    def __init__(self) -> None:
        self._seconds: dict[pytest.Item, float] = {}
        self._not_passed: set[str] = set()
        self._start_up_s = 0.0
        self._shared_fixtures_s: dict[tuple[str, str], float] = {}
        """The setup time of each fixture that outlasts a case, by its file or folder and its name."""

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(self, fixturedef: pytest.FixtureDef[object]) -> Iterator[None]:
        started = time.monotonic()
        result = yield
        seconds = time.monotonic() - started
        if fixturedef.argname == START_UP:
            self._start_up_s = seconds
        elif fixturedef.scope != "function":
            self._shared_fixtures_s[fixturedef.baseid, fixturedef.argname] = seconds
        return result

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item, nextitem: pytest.Item | None) -> Iterator[None]:
        """Measures a case with its fixtures. A case that uses several cores costs its CPU time.

        The CPU time of the last case is unknown: it reaps the fork server, and with it that of all forked processes.
        """
        self._start_up_s = 0.0
        wall, cpu = time.monotonic(), cpu_seconds()
        result = yield
        cpu_s = cpu_seconds() - cpu if nextitem else 0.0
        self._seconds[item] = max(time.monotonic() - wall, cpu_s) - self._start_up_s
        return result

    def _fixtures_s(self, item: pytest.Item) -> float:
        """Returns the setup time of the shared fixtures of a case, which it would pay if no other case had."""
        return sum(
            seconds
            for (place, name), seconds in self._shared_fixtures_s.items()
            if item.nodeid.startswith(place) and name in getattr(item, "fixturenames", ())
        )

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
            after = durations.record(item.nodeid, before, seconds, fixtures_s=self._fixtures_s(item))
            if after != before:
                terminalreporter.line(f"placed in the {after} tier ({seconds:.1f} s): {item.nodeid}")
        quick_cases = [case for case, tier in collected.items() if tier == "quick"]
        durations.record_rests(quick_cases, {item.nodeid: seconds for item, seconds in self._seconds.items()})
        durations.save(config.rootpath)
