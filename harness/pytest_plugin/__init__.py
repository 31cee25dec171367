# mypy: disallow-any-explicit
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

The marker takes the fields of a plan, plus `seeds`. Every pytest session imports this module, `fixtures` and
`scenario_hooks`, so they import the rest of the harness only when a test needs it. For scenarios, read
`scenario_hooks` first.
"""

import shutil
import sys
from pathlib import Path

import pytest

from splitbrain.harness.pytest_plugin import fixtures, scenario_hooks
from splitbrain.harness.pytest_plugin.fixtures import MARKER

SUFFIXES = (".claims.yaml", ".claims.yml")


def pytest_addoption(parser: pytest.Parser, pluginmanager: pytest.PytestPluginManager) -> None:
    group = parser.getgroup("splitbrain", "claims of distributed systems under faults")
    group.addoption(
        "--splitbrain-runs", metavar="DIR", default="runs", help="Directory for failed runs (default: runs)."
    )
    group.addoption("--splitbrain-budget", metavar="TIME", default=None, help="Time limit per plan, such as 60s.")
    group.addoption("--splitbrain-baseline", metavar="FILE", default=None, help="File of accepted violations.")
    group.addoption(
        "--splitbrain-cluster", metavar="NAME", help="Cluster of the fixtures, such as docker. Overrides the marker."
    )
    group.addoption("--splitbrain-seed", metavar="N", type=int, help="The only seed to run. Overrides the marker.")
    fixtures.register(pluginmanager)
    pluginmanager.register(scenario_hooks)


def pytest_configure(config: pytest.Config) -> None:
    measure_terminal(config)
    config.addinivalue_line(
        "markers",
        f"{MARKER}(target, **plan, seeds=1): the plan fields for the `system`, `run_test` and `cluster` fixtures",
    )


def pytest_collect_file(file_path: Path, parent: pytest.Collector) -> pytest.Collector | None:
    if not file_path.name.lower().endswith(SUFFIXES):
        return None
    from splitbrain.harness.pytest_plugin.claim_items import ClaimsFile

    return ClaimsFile.from_parent(parent, path=file_path)


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    if "seed" in metafunc.fixturenames and not scenario_hooks.is_scenario(metafunc):
        fixtures.repeat_for_seeds(metafunc)


# Fits the plugin's own messages to pytest's terminal.

_WIDTH = pytest.StashKey[int]()


def measure_terminal(config: pytest.Config) -> None:
    """Notes the width of the terminal, if there is one. While a test runs, pytest has redirected the output."""
    if sys.stdout.isatty():
        config.stash[_WIDTH] = shutil.get_terminal_size().columns


def fitted_to_terminal(config: pytest.Config, text: str) -> str:
    """Returns the text with its lines broken between words, or unchanged for a log."""
    if _WIDTH not in config.stash:
        return text
    from splitbrain.harness.basics.wrapping import wrapped

    return wrapped(text, config.stash[_WIDTH])
