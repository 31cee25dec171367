"""The fixtures that the plugin offers. Their names are common, so each gives way to a fixture of another plugin."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from types import ModuleType
from typing import TYPE_CHECKING

import pytest

from splitbrain.harness.pytest_plugin import _marker

if TYPE_CHECKING:
    from splitbrain.harness.pytest_plugin._scenario.system import System
    from splitbrain.harness.pytest_plugin.fixtures import RunTest, StartCluster


def register(manager: pytest.PytestPluginManager) -> None:
    """Registers the fixtures that no earlier plugin defines. A later plugin takes precedence by itself."""
    taken = {name for plugin in manager.get_plugins() for name in _fixtures_of(plugin)}
    fixtures = {"system": system, "seed": seed, "run_test": run_test, "cluster": cluster}
    plugin = ModuleType(__name__)
    vars(plugin).update({name: fixture for name, fixture in fixtures.items() if name not in taken})
    manager.register(plugin)


def _fixtures_of(plugin: object) -> Iterator[str]:
    for name, member in vars(plugin if isinstance(plugin, ModuleType | type) else type(plugin)).items():
        if type(member) is not type(seed):  # any other object may compute its attributes
            continue
        definition = getattr(member, "_pytestfixturefunction", member)  # before pytest 8.4, it marks a function
        if hasattr(definition, "name"):
            yield definition.name or name


@pytest.fixture(scope="session")
def system(_splitbrain_scenario: System) -> System:
    """Returns the running system of the marker's target. The test becomes the load of a run (docs/scenarios.md).

    Each test has a system and a pytest session of its own, so fixtures of any scope may use this one.
    """
    return _splitbrain_scenario


@pytest.fixture
def seed(request: pytest.FixtureRequest) -> int:
    """Returns the seed of this test. A test runs once for each seed that the marker's `seeds` argument selects.

    If the marker has no `seeds` argument, returns the marker's `seed` argument, or 0 by default.
    """
    return _marker.seed_of(request.node)


@pytest.fixture
def run_test(request: pytest.FixtureRequest, seed: int) -> RunTest:
    """Returns a function that executes a run. The test fails unless the run passes.

    See `harness.pytest_plugin.fixtures.RunTest`.
    """
    from splitbrain.harness.pytest_plugin.fixtures import RunTest

    return RunTest(
        _marker.fields_of(request.node, seed), Path(request.config.getoption("--splitbrain-runs")), request.node
    )


@pytest.fixture
def cluster(request: pytest.FixtureRequest, seed: int) -> StartCluster:
    """Returns a function that starts a cluster and runs a scenario on it (see `fixtures.StartCluster`)."""
    from splitbrain.harness.pytest_plugin.fixtures import StartCluster

    return StartCluster(_marker.fields_of(request.node, seed))
