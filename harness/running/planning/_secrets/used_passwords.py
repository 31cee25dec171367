"""Replaces every occurrence of a target's passwords with a reference, whatever the field that holds it is called.

One occurrence that stays in a plan discloses a password, and turns its mask off. A password that is also a name, such
as `postgres`, has to stay: references in place of a program or a user would give it away all the same.
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from pathlib import Path
from typing import Any

from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.running.planning._secrets import (
    literal_secrets,
    masks,
    password_patterns,
    secret_store,
    yaml_parts,
)
from splitbrain.harness.running.planning._secrets import secret_references as references
from splitbrain.harness.running.planning._secrets.confidential import REFERENCE, Confidential, shown_text
from splitbrain.harness.running.planning._secrets.escapes import FORMS

_FREE_TEXT = re.compile(
    r"/given/.*"
    r"|.*/(command|argv|members|leave|join)/[1-9]\d*"
    r"|.*/(environment|env|headers)/[^/]+"
    r"|/program/(.*/)?files/[^/]+"
    r"|.*/(contents|password|request|each|ready/path)"
    r"|.*/client/.+/(body|begin|session|after_create)(/.*)?"
)
"""Matches the paths of the fields that may hold a reference. The others define the structure of the system."""

_OUTSIDE_NAME = r"(?:(?<![_./${-])|(?<=:-))", r"(?![_/-]|\.\w|://)"
"""The boundaries of a plain word that is not a part of a name, a path, an option or a placeholder."""

_WITH_DEFAULT = re.compile(r"\$\\?\{\w+:-([^{}]*)\}")
"""Matches `${NAME:-default}`, also as the given options of a plan store it."""


def withheld(target: Mapping[str, Any], files: Sequence[Path], typed: Any = None) -> dict[str, Any]:
    """Returns a target's description without its passwords. Raises `UsageError`.

    The description comes from `files`, of which the first may be a directory, and from the JSON value `typed`.
    """
    confidential = Confidential.of_target(target)
    sources = _Sources(confidential, files, typed)
    passwords = {*confidential.logins.passwords, *_recognised(target, confidential, sources)}
    passwords = {password for password in passwords - confidential.logins.names if not masks.is_common(password)}
    spellings = _spellings(passwords, target, sources)
    if not spellings:
        return dict(target)
    remaining = shown_text(_replaced(target, spellings, lambda _value: " "))
    concealable = [password for password in passwords if not masks.shows(remaining, password)]
    return dict(_replaced(target, _spellings(concealable, target, sources), sources.reference))


def withheld_from_options(options: Mapping[str, Any], files: Sequence[Path]) -> dict[str, Any]:
    """Like `withheld`, for the options of a target that is a plugin. Any of them may hold a reference."""
    return dict(withheld({"given": options}, files, typed=options)["given"])


def written_in(settings: Mapping[str, Any]) -> list[str]:
    """Returns the passwords that a name or a syntax marks in the settings of a target, as the user wrote them."""
    return list(filter(_is_literal, [*_marked_by_name(settings), *_marked_by_use(settings)]))


class _Sources:
    """The places to which a plan can refer for a value. `written` has the reference of each value that has one."""

    def __init__(self, confidential: Confidential, files: Sequence[Path], typed: Any) -> None:
        self._files = files
        self._typed = typed
        self._count = len(confidential.names)
        self.written = {
            confidential.values[match[0]]: match[0]
            for match, _ in references.found_in(confidential.texts)
            if match[0] in confidential.values and references.is_written(match["source"])
        }

    @cached_property
    def _texts(self) -> dict[Path, dict[str, str]]:
        return {file: yaml_parts.texts_in(file) for file in self._files if file.is_file()}

    @cached_property
    def _all_text(self) -> str:
        return "\n".join(references.words([self._typed, *self._texts.values()]))

    def has(self, value: str) -> bool:
        """Returns whether the user wrote a value, which may otherwise be the default of a public image."""
        return value in self._all_text or value.replace("$", "$$") in self._all_text

    def reference(self, value: str) -> str:
        if value not in self.written:
            self.written[value] = f"${{{self._in_file(value) or self._in_store(value)}}}"
        return self.written[value]

    def _in_file(self, value: str) -> str | None:
        for file, texts in self._texts.items():
            if label := yaml_parts.label_of(value, texts):
                return references.in_file(file, label)
        return None

    def _in_store(self, value: str) -> str:
        """Returns a pinned source for a value that no file has in this form, such as one from the command line."""
        self._count += 1
        source = references.in_file(self._files[0], f"{yaml_parts.PREFIX}{self._count}")
        try:
            return f"{source}@{secret_store.put(value)}"
        except OSError as problem:
            raise UsageError(
                f"cannot keep a password in {secret_store.directory()}: {problem.strerror}: set XDG_STATE_HOME, or put "
                "the password in an environment variable and write ${NAME}"
            ) from None


def _recognised(target: Mapping[str, Any], confidential: Confidential, sources: _Sources) -> list[str]:
    """Returns the passwords that a name or a syntax marks, such as those with which services log in to each other."""
    passwords = [*sources.written, *filter(sources.has, _marked_by_name(target)), *_marked_by_use(target)]
    for source, value in confidential.variables.items():
        if literal_secrets.is_secret_name(confidential.names[source]):
            passwords.append(value.strip())
    return list(filter(_is_literal, passwords))


def _marked_by_name(settings: Mapping[str, Any]) -> list[str]:
    """Returns the passwords in the fields and the options that are named like one, also as defaults of variables."""
    passwords = []

    def note(secret: str, _location: str) -> str:
        passwords.append(secret)
        return secret

    literal_secrets.replaced(references.map_texts(settings, lambda text: _WITH_DEFAULT.sub(r"\1", text)), note)
    return passwords


def _marked_by_use(settings: Mapping[str, Any]) -> list[str]:
    return [password for setting in _settings(settings) for password in password_patterns.used_in(setting)]


def _is_literal(password: str) -> bool:
    return literal_secrets.is_literal(password) and "$\\{" not in password


def _settings(value: Any, key: str = "") -> Iterator[str]:
    """Yields each text as `KEY=TEXT`, and each command as one line."""
    if isinstance(value, str):
        yield f"{key}={value}"
    elif isinstance(value, Mapping):
        for name, inner in value.items():
            yield from _settings(inner, name)
    elif isinstance(value, list) and all(isinstance(word, str) for word in value):
        yield " ".join(value)
    elif isinstance(value, list):
        for inner in value:
            yield from _settings(inner)


def _spellings(passwords: Iterable[str], target: Mapping[str, Any], sources: _Sources) -> dict[str, str]:
    """Maps each text with which the target spells a password, or an escaped form of it, to the value that it means."""
    everything = "\n".join(references.words(target))
    spellings: dict[str, str] = {}
    for password in sorted(passwords):
        forms = {form(password) for form in FORMS.values()}
        # A pattern has replaced only the start of a password that contains a blank or a quote.
        parts = [part for part in sources.written if part != password and part in password]
        for value in sorted({password} | {form for form in forms if len(form) >= literal_secrets.CHARS_MIN}):
            texts = {value.replace("${", "$\\{"), REFERENCE.sub(r"${{\1}}", value)}
            texts |= {text.replace(part, sources.written[part]) for text in texts for part in parts}
            spellings |= {text: value for text in texts if text in everything}
    return spellings


def _replaced(target: Mapping[str, Any], spellings: Mapping[str, str], replace: Callable[[str], str]) -> Any:
    """Applies `replace` to the value of each spelling in the free text of a target, outside its references."""
    longest_first = sorted(spellings, key=len, reverse=True)
    pattern = re.compile("|".join([*map(_occurrence, longest_first), references.PATTERN.pattern]))

    def walk(value: Any, path: str) -> Any:
        if isinstance(value, Mapping):
            return {key: walk(inner, f"{path}/{str(key).replace('/', '_')}") for key, inner in value.items()}
        if isinstance(value, list):
            return [walk(inner, f"{path}/{place}") for place, inner in enumerate(value)]
        text = str(value)  # an option on the command line may be a number
        if not _FREE_TEXT.fullmatch(path) or (text.startswith("/") and os.path.exists(text)):  # noqa: PTH110 - never raises
            return value
        changed = pattern.sub(lambda match: replace(spellings[match[0]]) if match[0] in spellings else match[0], text)
        return changed if changed != text and (isinstance(value, str) or path.startswith("/given/")) else value

    return walk(target, "")


def _occurrence(text: str) -> str:
    before, after = _OUTSIDE_NAME if masks.is_word(text) else ("", "")
    return before + masks.occurrence(text) + after
