"""Loads the installed plugins that the user's session had, whatever else has been installed since."""

from __future__ import annotations

import os
from collections.abc import Sequence
from importlib.metadata import entry_points
from types import ModuleType

import pytest

from splitbrain.harness import pytest_plugin
from splitbrain.harness.pytest_plugin._scenario import plugin_choice

_NO_AUTOLOAD = "PYTEST_DISABLE_PLUGIN_AUTOLOAD"

_DECLARING_HOOKS = ("pytest_addoption", "pytest_addhooks")


class PluginLoader:
    """A pytest plugin. It searches the environment once, whereas `-p` would do so for each plugin."""

    def __init__(self, names: Sequence[str]) -> None:
        self._names = names
        os.environ[_NO_AUTOLOAD] = "1"

    def pytest_plugin_registered(self, plugin: object, manager: pytest.PytestPluginManager) -> None:
        """Loads the plugins where pytest would: after the last `-p`, which names splitbrain's own."""
        if plugin is not pytest_plugin:
            return
        entries = entry_points(group="pytest11")
        for name in self._names:
            if manager.has_plugin(name) or manager.is_blocked(name):
                continue
            if name not in entries.names:
                raise pytest.UsageError(f"the test was run with the pytest plugin {name}, which is not installed")
            loaded = entries[name].load()
            manager.register(_declarations_of(loaded) if plugin_choice.is_outer(entries[name].module) else loaded, name)

    def pytest_sessionstart(self) -> None:
        os.environ.pop(_NO_AUTOLOAD, None)  # the test may start pytest itself


def _declarations_of(plugin: ModuleType) -> ModuleType:
    """Returns a plugin that does nothing, but has the options, fixtures and hook specifications of `plugin`."""
    inactive = ModuleType(plugin.__name__)
    for name, member in vars(plugin).items():
        if name in _DECLARING_HOOKS or not name.startswith("pytest_"):
            setattr(inactive, name, member)
    return inactive
