"""Keeps secrets out of everything that a run stores.

A plan holds references in place of secrets (`secret_references`), and the values are substituted when a plugin is
created. Responses, errors and logs may repeat a value, so they are stored with reversible masks (`masks`). Checkers see
the original text (`unmasked`).
"""

from __future__ import annotations

import logging
import os
import re
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path
from typing import Any

from splitbrain.harness.contracts import _issued_token
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.running.planning._secrets import literal_secrets, secret_store, yaml_parts
from splitbrain.harness.running.planning._secrets import secret_references as references
from splitbrain.harness.running.planning._secrets.literal_secrets import CHARS_MIN as CHARS_MIN
from splitbrain.harness.running.planning._secrets.logins import Logins, logins_in
from splitbrain.harness.running.planning._secrets.masks import Masks, regular_files, rewrite

REFERENCE = re.compile(r"\$\{([A-Za-z_][A-Za-z0-9_]*)\}")
"""Matches a reference to an environment variable."""

LITERAL_BRACE = "\ufdd2"
"""The noncharacter that stands for a password's `{` in a template, until the template is filled in."""

_PLACEHOLDER_BRACE = re.compile(r"\{(?=[\w. |:-]*\})|(?<=[$\\])\{")

CHARS_MAX = 1 << 23
"""The limit on the total length of the values that replace the references of a plugin."""

_log = logging.getLogger("splitbrain")


@dataclass(frozen=True)
class Confidential:
    """The secrets of a plan, keyed by references such as `${NAME}`. Created by `Confidential.of`.

    `texts` is the JSON value that contains the references. `target` holds the options of the target among them.
    """

    values: Mapping[str, str] = field(default_factory=dict, repr=False)
    texts: Any = field(default=None, compare=False)
    target: Mapping[str, Any] = field(default_factory=dict, compare=False, repr=False)

    @classmethod
    def of(cls, texts: Any, environment: Mapping[str, str] | None = None) -> Confidential:
        """Looks up the secrets that a JSON value refers to.

        Unresolvable references are left unchanged, so that a stored run can be opened on another machine (see
        `require`).
        """
        given = os.environ if environment is None else environment
        pins = {found["source"]: found["pin"] for found, _ in references.found_in(texts) if found["pin"]}
        names = references.variable_names(texts)
        found = {source: _value(source, name, pins.get(source), given) for source, name in names.items()}
        return cls({f"${{{source}}}": value for source, value in found.items() if value is not None}, texts)

    @classmethod
    def of_target(cls, options: Mapping[str, Any]) -> Confidential:
        return cls.of(options).with_logins_of(options)

    def with_logins_of(self, target: Mapping[str, Any]) -> Confidential:
        """Adds the passwords that a target's protocol uses, which may be parts or decoded forms of the values."""
        return replace(self, target=target)

    @cached_property
    def logins(self) -> Logins:
        """The logins of the target, without the passwords that could not be resolved."""
        logins = logins_in(self.reveal(self.target, in_templates=True))
        absent = self.absent.keys()
        known = (password for password in logins.passwords if absent.isdisjoint(references.variable_names(password)))
        return replace(logins, passwords=tuple(known))

    @property
    def shows_password(self) -> bool:
        """Whether the password of a login cannot be masked."""
        return any(password.strip() not in self.masks.texts for password in self.logins.passwords)

    @cached_property
    def names(self) -> dict[str, str]:
        """The name of the variable for each source, including the sources that could not be resolved."""
        return references.variable_names([self.texts, list(self.values)])

    @property
    def variables(self) -> dict[str, str]:
        """The environment in which another process resolves the references to the same values."""
        sources = {reference[2:-1]: value for reference, value in self.values.items()}
        return {source: value for source, value in sources.items() if not _is_file(source)}

    @property
    def absent(self) -> dict[str, str]:
        """The entries of `names` that could not be resolved."""
        return {source: name for source, name in self.names.items() if f"${{{source}}}" not in self.values}

    @cached_property
    def masks(self) -> Masks:
        """The masks for the secrets, and for any passwords that remain in the plan, such as an image's defaults."""
        values = {
            name: self.values[key] for source, name in self.names.items() if (key := f"${{{source}}}") in self.values
        }
        taken = set(self.names.values())
        if token := _issued_token.current():
            values[references.unused_name(_issued_token.NAME, taken)] = token

        def note(secret: str, location: str) -> str:
            if secret not in values.values():
                taken.add(name := references.unused_name(references.name_in_field(_last_key(location)), taken))
                values[name] = secret
            return " "

        rest = literal_secrets.replaced(self.texts, note)
        for password in self.logins.passwords:
            note(password, "password")
        return Masks(values, shown_text(rest) if values else "")

    def missing(self, texts: Any) -> list[str]:
        """Returns the secret references in a JSON value that could not be resolved."""
        return sorted({f"${{{found['source']}}}" for found, _ in references.found_in(texts)} - set(self.values))

    def require(self) -> None:
        """Raises `UsageError` that names the variables to set, if any reference could not be resolved."""
        if not (absent := self.absent):
            return
        listed = ", ".join(f"${{{name}}}" for name in absent.values())
        subject = "variables are" if len(absent) > 1 else "variable is"
        lines = [f"cannot resolve {listed} in the plan: the {subject} not set in the environment"]
        for source, name in absent.items():
            file, label = references.location(source)
            if label in (references.FILE, references.TEXT) and file:
                lines.append(f"  {name} stands for the contents of the missing file {file}")
            elif label.startswith(yaml_parts.PREFIX):
                lines.append(f"  {name} stands for a password of the target in {file}")
            elif file:
                lines.append(
                    f"  {name} was read from {file}{'' if label.startswith(references.VARIABLE) else f'#{label}'}"
                )
        raise UsageError("\n".join(lines))

    def remember(self) -> dict[str, str]:
        """Saves the values in the `secret_store`. Returns the key of each value by the name of its variable."""
        try:
            return {self.names[source]: secret_store.put(value) for source, value in self.variables.items()}
        except OSError as problem:
            place = secret_store.directory()
            _log.warning("a replay will need the variables again: cannot write to %s: %s", place, problem.strerror)
            return {}

    def reveal(self, value: Any, *, in_templates: bool = False) -> Any:
        """Returns a JSON value with references replaced by their secrets. Raises `UsageError` past `CHARS_MAX`.

        With `in_templates`, a password gets `LITERAL_BRACE` wherever its own brace would look like a placeholder.
        """
        total = 0

        def secret(found: re.Match[str]) -> str:
            nonlocal total
            if (whole := self.values.get(f"${{{found['source']}}}")) is None:
                return found[0]
            part = whole[int(found["start"]) : int(found["stop"])] if found["slice"] else whole
            name = self.names[found["source"]]
            if in_templates and literal_secrets.is_secret_name(name) and not found["source"].endswith(references.TEXT):
                part = _PLACEHOLDER_BRACE.sub(LITERAL_BRACE, part)
            if (total := total + len(part)) > CHARS_MAX:
                raise UsageError(f"with ${{{name}}}, the plan's variables exceed the limit of {CHARS_MAX} characters")
            return part

        return references.replaced(value, secret)

    def hide(self, value: Any) -> Any:
        """Returns a JSON value with its secrets masked."""
        return self.masks.hide(value) if self.masks else value

    def hide_in_files(self, directory: Path) -> None:
        """Masks the secrets in all files under `directory`. Raises `OSError`."""
        for path in regular_files(directory) if self.masks else ():
            rewrite(path, path, self.masks.hide)


class RedactingRecorder:
    """A history recorder that masks secrets."""

    def __init__(self, recorder: Any, confidential: Confidential) -> None:
        self._recorder = recorder
        self._masks = confidential.masks
        self._of_harness: set[int] = set()

    def invoke(self, time: int, process: int, f: str, key: str | int | None, value: Any, node: str | None, /) -> int:
        encode = self._masks.encode_record if process < 0 else self._masks.encode
        index: int = self._recorder.invoke(time, process, f, encode(key), encode(value), node)
        if process < 0:
            self._of_harness.add(index)
        return index

    def complete(
        self, invocation: int, time: int, type: int, value: Any, error: Any, server: str | None = None, /
    ) -> int:
        encode = self._masks.encode_record if invocation in self._of_harness else self._masks.encode
        error = self._masks.encode_record(error, "error")
        index: int = self._recorder.complete(invocation, time, type, encode(value), error, server)
        return index


def _value(source: str, name: str, pin: str | None, environment: Mapping[str, str]) -> str | None:
    """Returns the recorded value of a source, or else its present value, or else the value of its variable."""
    if _is_file(source):
        return references.read(source)
    if pin and (recorded := secret_store.get(pin)) is not None:
        return recorded
    present = environment[source] if source in environment else references.read(source)
    return environment.get(name) if present is None else present


def _is_file(source: str) -> bool:
    return source.endswith(f"#{references.FILE}")


def _last_key(location: str) -> str:
    return next((key for key in reversed(location.split(".")) if key and not key.isdigit()), "plan")


def shown_text(value: Any) -> str:
    """Returns the text that a JSON value shows apart from its references."""
    return "\n".join(references.words(references.replaced(value, lambda _: " ")))
