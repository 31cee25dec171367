"""Passes an option whose value JSON cannot hold, such as an enum, as the words from which pytest made that value.

A *use* of an option is its flag, followed by its arguments. pytest has no public way to reach its parser.
"""

from __future__ import annotations

import argparse
import os
import shlex
from collections.abc import Sequence
from typing import Any

import pytest


def uses_of(name: str, config: pytest.Config) -> list[list[str]]:
    """Returns the uses of the option that is stored under `name`. A default that is a text counts as a use."""
    uses: list[list[str]] = []

    class Record(argparse.Action):
        def __call__(self, parser: object, namespace: object, values: Any, option_string: str | None = None) -> None:
            if self.dest == name and option_string:
                uses.append([option_string, *([values] if isinstance(values, str) else values or ())])

    actions = [action for action in _parser_of(config)._actions if action.option_strings]
    recorder = argparse.ArgumentParser(add_help=False, allow_abbrev=False, fromfile_prefix_chars="@")
    for action in actions:
        recorder._add_action(Record(action.option_strings, action.dest, action.nargs))
    from_environment = shlex.split(os.environ.get("PYTEST_ADDOPTS", ""))
    recorder.parse_known_args([*config.getini("addopts"), *from_environment, *map(str, config.invocation_params.args)])
    converted = (action for action in actions if action.dest == name and action.nargs in (None, argparse.OPTIONAL))
    return uses or [[action.option_strings[0], action.default] for action in converted if type(action.default) is str]


def apply(name: str, uses: Sequence[Sequence[str]], config: pytest.Config) -> None:
    """Gives an option the value of its uses, if this session has the option. Raises what its conversion raises."""
    words = [word for use in uses for word in (["=".join(use)] if len(use) == 2 else use)]
    parsed, unknown = _parser_of(config).parse_known_args(words)
    if not unknown:
        setattr(config.option, name, getattr(parsed, name))


def _parser_of(config: pytest.Config) -> argparse.ArgumentParser:
    own: Any = config._parser
    parser: argparse.ArgumentParser = own._getparser() if hasattr(own, "_getparser") else own.optparser
    return parser
