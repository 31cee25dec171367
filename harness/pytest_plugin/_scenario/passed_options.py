"""Passes the command-line options of the user's session on to the session of a scenario.

The options of a plugin are passed as their words, because it may read them before pytest is configured, and may have
changed their values since. Those of a `conftest.py` are passed as values, because the scenario may not load that file.
"""

from __future__ import annotations

import os
from collections.abc import Collection, Iterator
from itertools import count
from typing import Any

import pytest

from splitbrain.harness.pytest_plugin._scenario import exchange, option_words
from splitbrain.harness.running.planning._secrets import literal_secrets

_OF_PYTEST = (
    "tbstyle",
    "showlocals",
    "fulltrace",
    "runxfail",
    "log_level",
    "log_format",
    "log_date_format",
    "logger_disable",
)
"""The options of pytest that affect how a test runs, or how its failure is described."""


class PassedOptions:
    """`early` names the options that no `conftest.py` has added. The options of `inactive` plugins are left out."""

    def __init__(self, config: pytest.Config, early: Collection[str], inactive: Collection[object]) -> None:
        self._config = config
        self._defaults = option_words.defaults(config)
        left_out = {"file_or_dir", *option_words.of_pytest_and(inactive, config)}
        names = [name for name in vars(config.option) if name not in left_out and not name.startswith("splitbrain_")]
        self._of_plugins = [name for name in names if name in early]
        self._of_conftests = [name for name in names if name not in early]

    def arguments(self) -> list[str]:
        """Returns the words for the command line."""
        given = option_words.given(self._config)
        uses = (use for name in self._of_plugins for use in _without_secrets(name, given.get(name, []), self._config))
        return [*self._early_arguments(), *option_words.words_of(uses)]

    def values(self) -> dict[str, Any]:
        """Returns the values to set. They include the defaults of plugins, which may come from the environment."""
        config, values = self._config, vars(self._config.option)
        of_pytest = [name for name in _OF_PYTEST if values.get(name)]
        defaults = [name for name in self._of_plugins if values[name] and values[name] is self._defaults.get(name)]
        options = {}
        for name in (*of_pytest, *defaults, *self._of_conftests):
            try:
                options[name] = _withheld(name, exchange.encoded_option(values[name]), config)
            except TypeError:
                # Without a use, the project's code made the value, and will do so again.
                if uses := option_words.uses_of(name, config):
                    options[name] = {exchange.USES: _without_secrets(name, uses, config)}
        return options

    def _early_arguments(self) -> Iterator[str]:
        """Yields the arguments of pytest that take effect before it is configured, or that have no simple value."""
        config, option = self._config, self._config.option
        if option.verbose > 0:
            yield "-" + "v" * option.verbose
        if option.importmode != "prepend":
            yield f"--import-mode={option.importmode}"
        if option.noconftest:
            yield "--noconftest"
        top = config.invocation_params.dir / (config.known_args_namespace.confcutdir or config.rootpath)
        if top != config.rootpath:
            yield f"--confcutdir={top}"
        yield from (f"-W{rule}" for rule in getattr(option, "pythonwarnings", None) or ())
        yield from (f"--override-ini={setting}" for setting in option.override_ini or ())


def _without_secrets(name: str, uses: list[list[str]], config: pytest.Config) -> list[list[str]]:
    """Returns the words of an option without their secrets, each of which needs a variable of its own."""
    places = count(1)
    return [[flag, *(_withheld(name, word, config, next(places)) for word in words)] for flag, *words in uses]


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
