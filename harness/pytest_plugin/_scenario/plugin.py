"""The hooks that find the tests which use the `system` fixture. Every pytest session imports this module."""

from __future__ import annotations

import argparse
from collections.abc import Generator
from types import ModuleType
from typing import TYPE_CHECKING

import pytest

from splitbrain.harness.pytest_plugin import _marker
from splitbrain.harness.pytest_plugin._scenario import fixture

if TYPE_CHECKING:
    from splitbrain.harness.pytest_plugin._scenario.system import System

RUNNING_SYSTEM: pytest.StashKey[System] = pytest.StashKey()
"""Only the session that executes a scenario within its run has a system."""

_COMMON_OPTIONS = pytest.StashKey[frozenset[str]]()

_OWN_FIXTURE = "_splitbrain_scenario"
"""The fixture on which `system` depends. It tells that fixture from a project's own with the same name."""


def pytest_addoption(parser: pytest.Parser, pluginmanager: pytest.PytestPluginManager) -> None:
    if not any(map(_defines_system, pluginmanager.get_plugins())):  # the later of two plugins would take precedence
        pluginmanager.register(fixture)
    group = parser.getgroup("splitbrain")
    group.addoption(
        "--splitbrain-keep",
        choices=("failures", "all"),
        default="failures",
        help="Which runs of scenarios to save (default: failures).",
    )
    group.addoption("--splitbrain-describe", metavar="FILE", help=argparse.SUPPRESS)


@pytest.hookimpl(tryfirst=True)
def pytest_load_initial_conftests(early_config: pytest.Config) -> None:
    early_config.stash[_COMMON_OPTIONS] = frozenset(vars(early_config.known_args_namespace))


@pytest.hookimpl(wrapper=True)
def pytest_generate_tests(metafunc: pytest.Metafunc) -> Generator[None]:
    """Makes the seed the last parameter of a scenario. Within its run, the test has no such parameter."""
    yield
    if is_scenario(metafunc) and RUNNING_SYSTEM not in metafunc.config.stash:
        _marker.repeat_for_seeds(metafunc)


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if config.getoption("splitbrain_describe"):  # a command wants to know about scenarios, and to run no test
        items[:] = filter(is_scenario, items)


def pytest_collection_finish(session: pytest.Session) -> None:
    config, items = session.config, list(filter(is_scenario, session.items))
    if not items or RUNNING_SYSTEM in config.stash:
        return
    from splitbrain.harness.pytest_plugin._scenario.outer import Scenarios

    scenarios = Scenarios(config, config.stash.get(_COMMON_OPTIONS, frozenset(vars(config.option))))
    config.pluginmanager.register(scenarios)
    for item in items:
        scenarios.adopt(item)


def is_scenario(test: pytest.Item | pytest.Metafunc) -> bool:
    return _OWN_FIXTURE in getattr(test, "fixturenames", ())


@pytest.fixture(scope="session", name=_OWN_FIXTURE)
def _running_system(request: pytest.FixtureRequest) -> System:
    if RUNNING_SYSTEM not in request.config.stash:
        pytest.fail(
            "a test that uses `system` runs in another process, so pytest must know of it before the test begins: "
            "make `system` a parameter of the test or of one of its fixtures",
            pytrace=False,
        )
    return request.config.stash[RUNNING_SYSTEM]


def _defines_system(plugin: object) -> bool:
    members = vars(plugin).values() if isinstance(plugin, ModuleType) else ()
    fixtures = (member for member in members if type(member) is type(_running_system))
    return any(getattr(fixture, "name", None) == "system" for fixture in fixtures)
