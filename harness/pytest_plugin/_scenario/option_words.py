"""Finds out who defined an option, and from which words pytest made its value.

A *use* of an option is its flag, followed by its arguments. pytest has no public way to reach its parser.
"""

from __future__ import annotations

import argparse
import os
import shlex
from collections.abc import Collection, Iterable, Sequence
from typing import Any

import pytest


def uses_of(name: str, config: pytest.Config) -> list[list[str]]:
    """Returns the uses of the option that is stored under `name`. A default that is a text counts as a use."""
    actions = (action for action in _actions_of(config._parser) if action.dest == name)
    converted = (action for action in actions if action.nargs in (None, argparse.OPTIONAL))
    by_default = [[action.option_strings[0], action.default] for action in converted if type(action.default) is str]
    return given(config).get(name, by_default)


def given(config: pytest.Config) -> dict[str, list[list[str]]]:
    """Returns the uses of each option on the command line, in `addopts` and in `PYTEST_ADDOPTS`."""
    uses: dict[str, list[list[str]]] = {}

    class Record(argparse.Action):
        def __call__(self, parser: object, namespace: object, values: Any, option_string: str | None = None) -> None:
            arguments = [values] if isinstance(values, str) else values or ()
            uses.setdefault(self.dest, []).append([str(option_string), *arguments])

    recorder = argparse.ArgumentParser(add_help=False, allow_abbrev=False, fromfile_prefix_chars="@")
    for action in _actions_of(config._parser):
        recorder._add_action(Record(action.option_strings, action.dest, action.nargs))
    from_environment = shlex.split(os.environ.get("PYTEST_ADDOPTS", ""))
    recorder.parse_known_args([*config.getini("addopts"), *from_environment, *map(str, config.invocation_params.args)])
    return uses


def defaults(config: pytest.Config) -> dict[str, Any]:
    return {action.dest: action.default for action in _actions_of(config._parser)}


def of_pytest_and(plugins: Collection[object], config: pytest.Config) -> set[str]:
    """Returns the names of the options that pytest itself or one of `plugins` defines."""
    parser = pytest.Parser(_ispytest=True)
    arguments = {"parser": parser, "pluginmanager": pytest.PytestPluginManager()}
    for hook in config.hook.pytest_addoption.get_hookimpls():
        if hook.plugin in plugins or hook.function.__module__.startswith("_pytest."):
            hook.function(*(arguments[name] for name in hook.argnames))
    return {action.dest for action in _actions_of(parser)}


def words_of(uses: Iterable[Sequence[str]]) -> list[str]:
    return [word for use in uses for word in (["=".join(use)] if len(use) == 2 else use)]


def apply(name: str, uses: Sequence[Sequence[str]], config: pytest.Config) -> None:
    """Gives an option the value of its uses, if this session has the option. Raises what its conversion raises."""
    parsed, unknown = _parser_of(config._parser).parse_known_args(words_of(uses))
    if not unknown:
        setattr(config.option, name, getattr(parsed, name))


def _actions_of(parser: pytest.Parser) -> list[argparse.Action]:
    return [action for action in _parser_of(parser)._actions if action.option_strings]


def _parser_of(own: Any) -> argparse.ArgumentParser:
    parser: argparse.ArgumentParser = own._getparser() if hasattr(own, "_getparser") else own.optparser
    return parser
