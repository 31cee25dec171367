"""The pytest plugin: claims files as tests, and fixtures for tests that are written in Python.

    pytest raft.claims.yaml -n 2            every case of the file is a test, located at its claim's line

    @pytest.mark.splitbrain(target="raft", nemeses=["partition"], time="12s", seeds=5)
    def test_raft_is_linearizable(run_test):
        run_test(expect=["linearizable"])   # five tests, one for each seed

    @pytest.mark.splitbrain(target="raft", nodes=3)
    def test_a_majority_serves(cluster):
        async def scenario(nodes):
            await nodes.network.cut("my-fault", {"n1": ["n2", "n3"], "n2": ["n1"], "n3": ["n1"]})
            ...
        cluster(scenario)

    @pytest.mark.splitbrain(target="compose.yaml", seeds=5)
    def test_the_web_service_outlives_its_database(system):
        system["db"].kill()                 # a scenario: the test itself is the load of a run
        ...

The marker takes the fields of a plan, plus `seeds`. At startup pytest imports only the hooks; the harness is imported
when a test needs it.
"""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from splitbrain.harness.pytest_plugin import _marker
from splitbrain.harness.pytest_plugin._scenario import plugin as _scenarios

if TYPE_CHECKING:
    from splitbrain.harness.pytest_plugin.fixtures import RunTest, StartCluster

MARKER = _marker.MARKER
SUFFIXES = (".claims.yaml", ".claims.yml")


def pytest_addoption(parser: pytest.Parser, pluginmanager: pytest.PytestPluginManager) -> None:
    group = parser.getgroup("splitbrain", "claims of distributed systems under faults")
    group.addoption(
        "--splitbrain-runs", metavar="DIR", default="runs", help="Directory for failed runs (default: runs)."
    )
    group.addoption("--splitbrain-budget", metavar="TIME", default=None, help="Time limit per claim, such as 60s.")
    group.addoption("--splitbrain-baseline", metavar="FILE", default=None, help="File of accepted violations.")
    group.addoption(
        "--splitbrain-cluster", metavar="NAME", help="Cluster of the fixtures, such as docker. Overrides the marker."
    )
    group.addoption("--splitbrain-seed", metavar="N", type=int, help="The only seed to run. Overrides the marker.")
    pluginmanager.register(_scenarios)


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line(
        "markers",
        f"{MARKER}(target, **plan, seeds=1): the plan fields for the `system`, `run_test` and `cluster` fixtures",
    )


def pytest_collect_file(file_path: Path, parent: pytest.Collector) -> pytest.Collector | None:
    if not file_path.name.lower().endswith(SUFFIXES):
        return None
    from splitbrain.harness.pytest_plugin.collect import ClaimsFile

    return ClaimsFile.from_parent(parent, path=file_path)


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    if "seed" in metafunc.fixturenames and not _scenarios.is_scenario(metafunc):
        _marker.repeat_for_seeds(metafunc)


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
