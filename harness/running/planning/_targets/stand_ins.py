"""Puts variables in place of the passwords of a target that splitbrain writes down for the user.

A generated file and a suggested command name the target as the user did, and are meant to be copied. They therefore
cannot use the references of a plan, which point to the files and the store of this machine.
"""

from __future__ import annotations

import os
import re
import shlex
from collections.abc import Iterable, Mapping, Sequence
from contextlib import AbstractContextManager
from typing import Any, NamedTuple

from splitbrain.harness.contracts import plugins
from splitbrain.harness.running.planning._reading import spellings
from splitbrain.harness.running.planning._secrets import masks, used_passwords
from splitbrain.harness.running.planning._secrets import secret_references as references
from splitbrain.harness.running.planning._secrets.confidential import Confidential
from splitbrain.harness.running.planning._targets import given_options, given_variables, target_files

_PLAIN = "${%s}"

_IN_SCRIPT = "${%s[0:99999]}"
"""A script leaves `${NAME}` to its shell, which lacks the variable. splitbrain fills in a slice itself."""

_INTERPOLATED = "${%s?it stands for a password of the target}"
"""Compose replaces a variable that is not set by nothing, unless it is marked as required."""

_VARIABLES = "variables"
"""The setting of a compose file that is always interpolated."""


class _Password(NamedTuple):
    value: str
    wanted_name: str


class StandIns:
    """The variables that stand for the passwords in one file or command. Different passwords get different ones.

    `described` has the options of each target in that file, as a plan holds them. Their own variables are not used.
    """

    def __init__(self, described: Iterable[Mapping[str, Any]] = ()) -> None:
        names = references.variable_names(list(described))
        self._taken = {name for source, name in names.items() if not references.is_written(source)}
        self._by_password: dict[str, str] = {}

    @property
    def variables(self) -> list[str]:
        """The variables that stand for a password so far, and that the user must set."""
        return list(self._by_password.values())

    @property
    def advice(self) -> str:
        """What the user must do before using the file or the command."""
        return advice(self.variables)

    def being_set(self) -> AbstractContextManager[None]:
        """Sets the variables, so that this process can read what it has written."""
        return given_variables.in_environment({name: password for password, name in self._by_password.items()})

    def in_target(self, written: Any, described: Mapping[str, Any]) -> Any:
        """Returns a target as it was `written`, without the passwords that a plan withholds from its description."""
        name, options = spellings.target_and_options(written)
        withheld = self.in_options(described, only=options)
        return spellings.written(self.in_name(name, described), options | withheld)

    def in_name(self, name: str, described: Mapping[str, Any]) -> str:
        """Returns the name of a target, which is a command with its arguments if the target is a program."""
        if target_files.PROGRAM not in described or target_files.is_file(name):
            return name
        confidential = Confidential.of(described)
        program, blank, arguments = name.partition(" ")
        withheld = _withheld_in(described[target_files.PROGRAM].get("command"), confidential).values()
        return program + blank + str(self._replaced(arguments, {one.value: one for one in withheld}))

    def in_options(self, described: Mapping[str, Any], only: Iterable[str] | None = None) -> dict[str, Any]:
        """Returns the options from which a description was made, or `only` those with the given names."""
        confidential = Confidential.of(described)
        given = given_options.restored(described) if target_files.definition(described) else described
        options = {}
        for option in given if only is None else [option for option in only if option in given]:
            form = _INTERPOLATED if target_files.COMPOSE in described and option == _VARIABLES else _PLAIN
            options[option] = self._replaced(given[option], _withheld_in(given[option], confidential), form)
        return options

    def in_settings(self, settings: Mapping[str, Any], *, is_interpolated: bool = False) -> dict[str, Any]:
        """Returns the fields of a new target file without the passwords that a name or a syntax marks."""
        passwords = {value: _Password(value, "PASSWORD") for value in used_passwords.written_in(settings)}
        return {
            field: self._replaced(value, passwords, _INTERPOLATED if is_interpolated or field == _VARIABLES else _PLAIN)
            for field, value in settings.items()
        }

    def _replaced(self, value: Any, passwords: Mapping[str, _Password], form: str = _PLAIN) -> Any:
        """Replaces the keys of `passwords` in a JSON value with variables, which are written in the given `form`."""
        if not passwords:
            return value
        if isinstance(value, Mapping):
            return {key: self._replaced(inner, passwords, form) for key, inner in value.items()}
        if isinstance(value, list):
            scripts = _scripts(list(map(str, value)))
            return [self._replaced(word, passwords, _for_script(form) if word in scripts else form) for word in value]
        if not isinstance(value, str):
            return value
        is_in_script = any(text in script for script in _scripts(_words(value)) for text in passwords)
        return self._in_text(value, passwords, _for_script(form) if is_in_script else form)

    def _in_text(self, text: str, passwords: Mapping[str, _Password], form: str) -> str:
        """Defaults cannot be nested, so `${NAME:-password}` becomes the one variable that provides its value."""
        any_password = "|".join(map(masks.occurrence, sorted(passwords, key=len, reverse=True)))

        def variable(match: re.Match[str]) -> str:
            is_overridden = match["own"] and os.environ.get(match["own"])
            return form % (match["own"] if is_overridden else self._variable(passwords[match["default"] or match[0]]))

        return re.sub(rf"\$\{{(?P<own>\w+):-(?P<default>{any_password})\}}|{any_password}", variable, text)

    def _variable(self, password: _Password) -> str:
        name = references.unused_name(password.wanted_name, {*self._taken, *self.variables})
        return self._by_password.setdefault(password.value, name)


def advice(variables: Sequence[str]) -> str:
    """Tells the user to set the variables that stand for passwords."""
    if len(variables) == 1:
        return f"set the variable {variables[0]} to the target's password"
    return f"set the variables {', '.join(variables)} to the passwords for which they stand"


def _withheld_in(value: Any, confidential: Confidential) -> dict[str, _Password]:
    """Returns the written passwords by their references. The source stands for a value that this machine lacks."""
    sources = {match[0]: match["source"] for match, _ in references.found_in(value)}
    return {
        reference: _Password(confidential.values.get(f"${{{source}}}", source), confidential.names[source])
        for reference, source in sources.items()
        if references.is_written(source)
    }


def _for_script(form: str) -> str:
    """Compose interpolates a script like any other text."""
    return _IN_SCRIPT if form == _PLAIN else form


def _scripts(words: Sequence[str]) -> list[str]:
    is_script = plugins.load("definitions", target_files.PROGRAM)._is_script
    return [word for place, word in enumerate(words) if is_script(words[:place])]


def _words(command: str) -> list[str]:
    try:
        return shlex.split(command)
    except ValueError:  # it is no command
        return []
