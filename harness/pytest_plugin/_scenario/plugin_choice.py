"""Chooses the plugins of a scenario's session. It gets all those of the user's session, because any may fail a test."""

from __future__ import annotations

from collections.abc import Sequence
from types import ModuleType

import pytest

from splitbrain.harness.contracts.errors import UsageError

_OUTER_PACKAGES = (
    # These distribute, select, repeat or time whole tests.
    "xdist",
    "pytest_forked",
    "pytest_split",
    "testmon",
    "pytest_rerunfailures",
    "pytest_retry",
    "flaky",
    "pytest_timeout",
    # These report on the whole session, and would overwrite their own files.
    "pytest_cov",
    "pytest_html",
    "pytest_jsonreport",
    "pytest_reportlog",
    "allure_pytest",
    "pytest_sugar",
    "vscode_pytest",
    "teamcity",
)


def is_outer(module: str) -> bool:
    """Returns whether a plugin does its work in the user's session, and must not do it again within the scenario."""
    return module.partition(".")[0] in _OUTER_PACKAGES


def installed(config: pytest.Config) -> list[str]:
    """Returns the names of the entry points that the session has loaded."""
    manager = config.pluginmanager
    names = (manager.get_name(plugin) for plugin, _ in manager.list_plugin_distinfo())
    return [name for name in names if name and name != "splitbrain"]


def named(config: pytest.Config, marked: Sequence[str]) -> list[str]:
    """Returns the values for `-p`, including those from the marker. Raises `UsageError`."""
    given = list(config.getoption("plugins"))
    for plugin in config.invocation_params.plugins or ():
        if isinstance(plugin, str):
            given.append(plugin)
        elif any(hasattr(plugin, hook) for hook in ("pytest_pyfunc_call", "pytest_runtest_call")):
            raise UsageError(
                f"the plugin {plugin!r:.80} takes part in calling the test, but an object cannot be passed to the "
                "process of a scenario: give pytest.main() the name of a module"
            )
    manager = config.pluginmanager
    # A worker of pytest-xdist turns the terminal off, but the scenario's log needs it.
    own = ("splitbrain", "no:splitbrain", "no:terminal")
    kept = [name for name in given if not name.startswith(own) and not _is_outer_plugin(manager.get_plugin(name))]
    return list(dict.fromkeys([*kept, *marked]))


def inactive(config: pytest.Config, names: Sequence[str]) -> list[object]:
    """Returns the plugins whose options stay in the user's session. `names` is the result of `named`."""
    plugins = config.pluginmanager.list_name_plugin()
    return [plugin for name, plugin in plugins if _is_outer_plugin(plugin) or f"no:{name}" in names]


def _is_outer_plugin(plugin: object) -> bool:
    return isinstance(plugin, ModuleType) and is_outer(plugin.__name__)
