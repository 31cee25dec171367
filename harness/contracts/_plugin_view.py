"""The base class through which the optional attributes of a plugin are read."""

from __future__ import annotations

from typing import TYPE_CHECKING


class PluginView:
    """Reads an attribute only when it is asked for, because a plugin's property may be costly or change in a run."""

    def __init__(self, plugin: object) -> None:
        self._plugin = plugin

    if not TYPE_CHECKING:  # a type checker would accept any name

        def __getattribute__(self, name):
            default = super().__getattribute__(name)
            return default if name.startswith("_") else getattr(self._plugin, name, default)
