"""Turns the marker of a scenario, and the settings of the user's pytest session, into the fields of a plan."""

from __future__ import annotations

import os
import sys
from collections.abc import Collection, Mapping
from itertools import count
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.pytest_plugin._scenario import exchange, option_words
from splitbrain.harness.running.planning._secrets import literal_secrets

_ALWAYS_LOADED = ("asyncio", "anyio", "pytest_mock")
"""The plugins that a scenario loads if the user's session has them. Others may not work beside a simulation."""

_OF_PYTEST = ("tbstyle", "showlocals", "fulltrace", "runxfail", "log_level", "asyncio_mode", "anyio_mode")
"""The options of pytest and of those plugins that affect how a test runs, or how its failure is described."""

_OF_OTHER_LOADS = ("workload", "arrivals", "value_size", "concurrency")

_CPU_QUOTA = "5m"
"""The default CPU quota. A test that polls without a pause would otherwise spend hours on reaching its time limit."""

_NODES = 3
"""The default size of a bundled database: the smallest cluster that survives the loss of a node."""


def plan_of(item: pytest.Item, name: str, marked: Mapping[str, Any], common_options: Collection[str]) -> dict[str, Any]:
    """Returns the fields of a scenario's plan. `marked` has those of its marker. Raises `UsageError`.

    `name` is the test's name in its file. `common_options` are the options that no `conftest.py` has added.
    """
    fields = dict(marked)
    if "target" not in fields:
        raise UsageError('`system` needs a target, as in @pytest.mark.splitbrain(target="compose.yaml")')
    if unused := [field for field in _OF_OTHER_LOADS if field in fields]:
        raise UsageError(f"the marker sets {unused[0]}, but a test that uses `system` is itself the load")
    config = item.config
    scenario = {
        "folder": str(config.rootpath),
        "file": str(item.path),
        "test": name,
        "config": config.inipath and str(config.inipath),
        "nodes": fields.get("nodes", _NODES),
        "limit": fields.get("time"),
        "prepare": _list(fields.pop("prepare", [])),
        "env": {variable: f"${{{variable}}}" for variable in _names(fields, "env") if variable in os.environ},
        "plugins": _plugins(config, _names(fields, "plugins")),
        "python_path": _python_path(config),
        "arguments": _arguments(config),
        "options": _options(config, common_options),
        "xfail": exchange.xfail_conditions(item),
    }
    target, options = _target(fields["target"], item)
    scenario = {key: value for key, value in scenario.items() if value not in (None, [], {})}
    fields["target"] = {"name": target, "options": {**options, "scenario": scenario}}
    quotas = fields.get("quotas", {})
    return fields | ({"quotas": {"cpu": _CPU_QUOTA, **quotas}} if isinstance(quotas, Mapping) else {})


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


def _plugins(config: pytest.Config, named: list[str]) -> list[str]:
    usual = [name for name in _ALWAYS_LOADED if config.pluginmanager.has_plugin(name)]
    given = [name for name in config.getoption("plugins") if not name.startswith(("no:", "splitbrain"))]
    return list(dict.fromkeys([*usual, *given, *named]))


def _python_path(config: pytest.Config) -> list[str]:
    """Returns the directories of the variable PYTHONPATH. pytest adds those of the configuration by itself."""
    entries = filter(None, os.environ.get("PYTHONPATH", "").split(os.pathsep))
    absolute = (os.path.normpath(config.invocation_params.dir / entry) for entry in entries)
    return [entry for entry in absolute if not Path(entry).is_relative_to(sys.base_prefix + "/lib")]


def _arguments(config: pytest.Config) -> list[str]:
    """Returns the arguments that take effect before pytest is configured, or that have no simple value."""
    option = config.option
    verbosity = ["-" + "v" * option.verbose] if option.verbose > 0 else []
    modes = [f"--import-mode={option.importmode}"] if option.importmode != "prepend" else []
    warnings = [f"-W{rule}" for rule in getattr(option, "pythonwarnings", None) or ()]
    return [*verbosity, *modes, *warnings, *(f"--override-ini={setting}" for setting in option.override_ini or ())]


def _options(config: pytest.Config, common: Collection[str]) -> dict[str, Any]:
    options = {}
    for name, value in vars(config.option).items():
        if name not in common or (name in _OF_PYTEST and value):
            try:
                options[name] = _withheld(name, exchange.encoded_option(value), config)
            except TypeError:
                if uses := _uses(name, config):  # otherwise the project's code made the value, and will do so again
                    options[name] = {exchange.USES: uses}
    return options


def _uses(name: str, config: pytest.Config) -> list[list[str]]:
    """Returns the words of an option without their secrets, each of which needs a variable of its own."""
    places = count(1)
    return [
        [flag, *(_withheld(name, word, config, next(places)) for word in words)]
        for flag, *words in option_words.uses_of(name, config)
    ]


def _withheld(name: str, value: Any, config: pytest.Config, place: int = 1) -> Any:
    """Returns a reference to a variable in place of a secret from the environment or the command line.

    For the latter, this sets a variable, which the worker process inherits. `place` counts an option's words.
    """
    if not isinstance(value, str) or len(value) < literal_secrets.CHARS_MIN:
        return value
    if not (literal_secrets.is_secret_name(name) or literal_secrets.spans(value)):
        return value
    if any(value in word for word in (*config.invocation_params.args, os.environ.get("PYTEST_ADDOPTS", ""))):
        variable = f"SPLITBRAIN_OPTION_{name.upper()}" + (f"_{place}" if place > 1 else "")
        os.environ[variable] = value
        return f"${{{variable}}}"
    return next((f"${{{variable}}}" for variable, text in os.environ.items() if text == value), value)
