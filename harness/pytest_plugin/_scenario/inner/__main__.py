"""Executes the scenario that the harness names, in a pytest session of its own."""

from __future__ import annotations

import json
import os
import sys
import sysconfig
from collections.abc import Mapping
from pathlib import Path
from typing import Any, NoReturn

import pytest

from splitbrain.harness import pytest_plugin
from splitbrain.harness.contracts._load.endpoints import Endpoint
from splitbrain.harness.contracts.errors import Unsupported
from splitbrain.harness.pytest_plugin._marker import SEED_OF_RUN
from splitbrain.harness.pytest_plugin._scenario.inner.confinement import confine
from splitbrain.harness.pytest_plugin._scenario.inner.connection import Connection
from splitbrain.harness.pytest_plugin._scenario.inner.hangs import Hangs
from splitbrain.harness.pytest_plugin._scenario.inner.lost_checks import LostChecks
from splitbrain.harness.pytest_plugin._scenario.inner.plugin_loader import PluginLoader
from splitbrain.harness.pytest_plugin._scenario.inner.session import Session
from splitbrain.harness.pytest_plugin._scenario.plugin import RUNNING_SYSTEM
from splitbrain.harness.pytest_plugin._scenario.sameness import variables
from splitbrain.harness.pytest_plugin._scenario.system import System
from splitbrain.harness.pytest_plugin._scenario.unapplied import Unapplied
from splitbrain.harness.running.execution._loads.scenario.protocol import STACK_FILE

_KEPT_VARIABLES = ("PATH", "LANG", "TZ", "LD_LIBRARY_PATH", "PYTHONHASHSEED", "PYTHONDONTWRITEBYTECODE")

_LENIENT = (
    "--override-ini=addopts=",
    "--override-ini=required_plugins=",
    "--override-ini=strict_config=false",
    "--override-ini=strict_markers=false",
    "-Wignore::pytest.PytestConfigWarning",
    "-Wignore::pytest.PytestUnknownMarkWarning",
    "-Wignore::pytest.PytestAssertRewriteWarning",
)
"""The arguments that let this session use a configuration which refers to plugins that are not active in it."""


class _Provider:
    """A pytest plugin that hands the running system to the fixtures."""

    def __init__(self, system: System, seed: int) -> None:
        self._system = system
        self._seed = seed

    @pytest.hookimpl(tryfirst=True)
    def pytest_configure(self, config: pytest.Config) -> None:
        config.stash[RUNNING_SYSTEM] = self._system
        config.stash[SEED_OF_RUN] = self._seed

    def pytest_sessionstart(self) -> None:
        sys.breakpointhook = _refuse_debugger


def main() -> NoReturn:
    connection = Connection()
    hangs = Hangs(Path.cwd() / STACK_FILE)
    connection.listen(hangs.interrupt)
    greeting = connection.greeting
    scenario, seed = greeting["scenario"], greeting["seed"]
    temporary = Path.cwd() / "tmp"
    _enter(scenario, temporary)
    if not greeting["is_simulated"]:
        confine(greeting["names"])
    unapplied = Unapplied()
    session = Session(scenario, seed, connection.call, temporary, variables.watch(scenario["folder"]))
    endpoints = {name: Endpoint(**fields) for name, fields in greeting["endpoints"].items()}
    provider = _Provider(System(greeting["hosts"], connection.call, unapplied, endpoints), seed)
    plugins = [PluginLoader(scenario["installed"]), provider, LostChecks(unapplied, scenario["folder"]), session]
    session.exited(pytest.main(_arguments(scenario, temporary), plugins))
    hangs.end()
    sys.stdout.flush()
    connection.call("finish", **session.result)
    connection.close()
    os._exit(0)  # threads of the test must not delay the end


def _enter(scenario: Mapping[str, Any], temporary: Path) -> None:
    """Gives the process the same directory, environment and module path, wherever the run was started."""
    temporary.mkdir(exist_ok=True)
    kept = {name: os.environ[name] for name in _KEPT_VARIABLES if name in os.environ}
    kept["PATH"] = os.pathsep.join([sysconfig.get_path("scripts"), *os.get_exec_path()])
    os.environ.clear()
    os.environ.update({**kept, "HOME": str(temporary), "TMPDIR": str(temporary), **scenario["env"]})
    if scenario["env_file"]:
        os.environ.update(json.loads(Path(scenario["env_file"]).read_bytes()))
    os.chdir(scenario["folder"])
    sys.path[:0] = scenario["python_path"]
    sys.path.append(scenario["folder"])


def _arguments(scenario: Mapping[str, Any], temporary: Path) -> list[str]:
    plugins = [word for name in (*scenario["plugins"], pytest_plugin.__name__) for word in ("-p", name)]
    return [
        scenario["file"],
        f"--rootdir={scenario['folder']}",
        f"--config-file={scenario['config'] or os.devnull}",
        f"--confcutdir={scenario['folder']}",
        f"--basetemp={temporary / 'pytest'}",
        "--no-header",
        "-rP",
        *plugins,
        *scenario["arguments"],
        f"--override-ini=cache_dir={temporary / 'cache'}",
        *_LENIENT,
    ]


def _refuse_debugger(*_arguments: object, **_options: object) -> NoReturn:
    __tracebackhide__ = True
    raise Unsupported("a scenario runs in another process, without a terminal, so it cannot start a debugger")


if __name__ == "__main__":
    main()
