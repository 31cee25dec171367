"""The plugin's options, its marker, and the collection of claims files."""

from __future__ import annotations

from pathlib import Path

import pytest

from splitbrain.harness.pytest_plugin import _marker, _offered, _terminal
from splitbrain.harness.pytest_plugin._marker import MARKER
from splitbrain.harness.pytest_plugin._scenario import plugin as _scenarios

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
    _offered.register(pluginmanager)
    pluginmanager.register(_scenarios)


def pytest_configure(config: pytest.Config) -> None:
    _terminal.measure(config)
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
