"""Turns the marker of a scenario, and the settings of the user's pytest session, into the fields of a plan."""

from __future__ import annotations

import os
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.pytest_plugin._scenario import exchange, passed_options, plugin_choice
from splitbrain.harness.pytest_plugin._scenario.sameness import differences, parameters, variables
from splitbrain.harness.pytest_plugin._scenario.startup import Startup

_PYTEST_MIN = (7, 4)

_OF_OTHER_LOADS = ("workload", "arrivals", "value_size", "concurrency")

_CPU_QUOTA = "5m"
"""The default CPU quota. A test that polls without a pause would otherwise spend hours on reaching its time limit."""

_NODES = 3
"""The default size of a bundled database: the smallest cluster that survives the loss of a node."""


def plan_of(item: pytest.Item, name: str, marked: Mapping[str, Any], startup: Startup) -> dict[str, Any]:
    """Returns the fields of a scenario's plan. `marked` has those of its marker. Raises `UsageError`.

    `name` is the test's name in its file.
    """
    if pytest.version_tuple[:2] < _PYTEST_MIN:
        raise UsageError(f"a scenario needs pytest 7.4 or newer, but this is pytest {pytest.__version__}")
    fields = dict(marked)
    if "target" not in fields:
        raise UsageError('`system` needs a target, as in @pytest.mark.splitbrain(target="compose.yaml")')
    if unused := [field for field in _OF_OTHER_LOADS if field in fields]:
        raise UsageError(f"the marker sets {unused[0]}, but a test that uses `system` is itself the load")
    config = item.config
    _names(fields, "unset")  # only the user's session needs them
    plugins = plugin_choice.named(config, _names(fields, "plugins"))
    passed = passed_options.PassedOptions(config, startup.options, plugin_choice.inactive(config, plugins))
    scenario = {
        "folder": str(config.rootpath),
        "file": str(item.path),
        "test": name,
        "config": config.inipath and str(config.inipath),
        "nodes": fields.get("nodes", _NODES),
        "limit": fields.get("time"),
        "prepare": _list(fields.pop("prepare", [])),
        "env": _environment(_names(fields, "env"), startup),
        "plugins": plugins,
        "installed": plugin_choice.installed(config),
        "warnings": sys.warnoptions,
        "parameters": _parameters(item, startup),
        "python_path": _python_path(config),
        "arguments": passed.arguments(),
        "options": passed.values(),
        "xfail": exchange.xfail_conditions(item),
    }
    target, options = _target(fields["target"], item)
    scenario = {key: value for key, value in scenario.items() if value not in (None, [], {})}
    fields["target"] = {"name": target, "options": {**options, "scenario": scenario}}
    quotas = fields.get("quotas", {})
    return fields | ({"quotas": {"cpu": _CPU_QUOTA, **quotas}} if isinstance(quotas, Mapping) else {})


def _parameters(item: pytest.Item, startup: Startup) -> dict[str, int]:
    """Returns the digests that the run must insist on. Unless a variable is withheld, other values are just random."""
    return item.stash[parameters.AS_COLLECTED] if differences.withheld(item, startup.reads, startup) else {}


def _list(value: object) -> list[Any]:
    return list(value) if isinstance(value, list | tuple) else [value]


def _names(fields: dict[str, Any], field: str) -> list[str]:
    """Removes a list of names from the fields, and returns it."""
    names = _list(fields.pop(field, []))
    if not all(isinstance(name, str) for name in names):
        raise UsageError(f"{field} in the marker must be a list of names, not {names!r:.80}")
    return names


def _target(raw: object, item: pytest.Item) -> tuple[str, dict[str, Any]]:
    """Returns the name and options of the target. A file is looked for from the test's directory upwards."""
    from splitbrain.harness.running.planning._reading import spellings

    try:
        name, options = spellings.target_and_options(os.fspath(raw) if isinstance(raw, os.PathLike) else raw)
    except ValueError as problem:
        raise UsageError(f"invalid target {raw!r:.80}: {problem}") from None
    if not name.lower().endswith(spellings.FILE_SUFFIXES):
        return name, options
    root, started_in = item.config.rootpath, item.config.invocation_params.dir
    folders = dict.fromkeys([*(folder for folder in item.path.parents if folder.is_relative_to(root)), started_in])
    if file := next((folder / name for folder in folders if (folder / name).is_file()), None):
        return os.path.normpath(file), options
    raise UsageError(f"there is no file {name} in {', '.join(map(str, folders))}")


def _environment(names: list[str], startup: Startup) -> dict[str, str]:
    usual = {
        name: os.environ[name]
        for name in variables.PLUGIN_VARIABLES
        if name in startup.variables and name in os.environ
    }
    return usual | {name: f"${{{name}}}" for name in names if name in os.environ}


def _python_path(config: pytest.Config) -> list[str]:
    """Returns the directories of the variable PYTHONPATH. pytest adds those of the configuration by itself."""
    entries = filter(None, os.environ.get("PYTHONPATH", "").split(os.pathsep))
    absolute = (os.path.normpath(config.invocation_params.dir / entry) for entry in entries)
    return [entry for entry in absolute if not Path(entry).is_relative_to(sys.base_prefix + "/lib")]
