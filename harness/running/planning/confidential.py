"""Keeps passwords and tokens out of plans, histories, logs and reports.

An option may refer to an environment variable, as `${NAME}`. An option may also refer to a secret in a file
(`harness.running.planning.literal_secrets`). The plan, the run directory, the report and the replay command contain
only the reference. The secret value is substituted when the plugin is created. Responses, errors and logs may contain
the value, so everything that is stored passes through `hide`. That method replaces the value with the reference. A
value that the target has transformed, for example hashed or split, is not recognized.
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.running.planning.literal_secrets import CHARS_MIN as CHARS_MIN
from splitbrain.harness.running.planning.literal_secrets import REFERENCE_NAME, look_up

REFERENCE = re.compile(r"\$\{([A-Za-z_][A-Za-z0-9_]*)\}")
"""Matches a reference to an environment variable."""

_ANY_REFERENCE = re.compile(rf"\$\{{([A-Za-z_][A-Za-z0-9_]*|{REFERENCE_NAME})\}}")

_KEY_LINE = re.compile(r"^[ \t]*([A-Za-z0-9+/=]{16,})\r?$", re.MULTILINE)
"""Matches one line of an encoded private key.

Each line is matched separately, because a log may print the lines one by one, or with escaped newlines.
"""


@dataclass(frozen=True, slots=True)
class Confidential:
    """The secrets of a plan, keyed by references such as `${NAME}`. Created by `Confidential.of`."""

    values: Mapping[str, str] = field(default_factory=dict)
    _hidden: list[tuple[str, str]] = field(init=False, repr=False, compare=False)
    """The (reference, secret text) pairs that redaction uses.

    Whole values come first, followed by the individual lines of multi-line keys.
    """

    def __post_init__(self) -> None:
        lines = [(name, line) for name, value in self.values.items() for line in _KEY_LINE.findall(value)]
        object.__setattr__(self, "_hidden", [*self.values.items(), *lines])

    @classmethod
    def of(cls, texts: Any, environment: Mapping[str, str] | None = None) -> Confidential:
        """Looks up the secrets that a JSON value refers to.

        Unresolvable references are left unchanged, so that a stored run can be judged on another machine (see
        `missing`). Raises `UsageError` if a value is too short to be redacted.
        """
        given = os.environ if environment is None else environment
        found: dict[str, str] = {}
        for name in set(_names(texts)):
            if (value := given[name] if name in given else look_up(name)) is None:
                continue
            if len(value) < CHARS_MIN:
                raise UsageError(
                    f"${{{name}}} has fewer than {CHARS_MIN} characters, so it is too short to redact from a history"
                )
            found[f"${{{name}}}"] = value
        # Longest first: if one secret contains another, the longer one must be replaced completely.
        return cls(dict(sorted(found.items(), key=lambda entry: (-len(entry[1]), entry[0]))))

    @property
    def variables(self) -> dict[str, str]:
        """The referenced environment variables and their values."""
        return {name.removeprefix("${").removesuffix("}"): value for name, value in self.values.items()}

    def missing(self, texts: Any) -> list[str]:
        """Returns the secret references in a JSON value that could not be resolved."""
        return sorted({f"${{{name}}}" for name in _names(texts)} - set(self.values))

    def reveal(self, value: Any) -> Any:
        """Returns a JSON value with references replaced by their secrets."""
        return _map(value, lambda text: _ANY_REFERENCE.sub(lambda found: self.values.get(found[0], found[0]), text))

    def hide(self, value: Any) -> Any:
        """Returns a JSON value with secrets replaced by their references."""
        return _map(value, self._hide) if self.values else value

    def hide_in_files(self, directory: Path) -> None:
        """Replaces secrets by their references in all files under `directory`. Raises `OSError`."""
        pairs = [(os.fsencode(secret), name.encode()) for name, secret in self._hidden]
        for path in directory.rglob("*") if pairs else ():
            if path.is_file() and not path.is_symlink():
                content = path.read_bytes()
                for secret, name in pairs:
                    content = content.replace(secret, name)
                path.write_bytes(content)

    def _hide(self, text: str) -> str:
        for name, secret in self._hidden:
            text = text.replace(secret, name)
        return text


class RedactingRecorder:
    """A history recorder that replaces secrets by their references."""

    def __init__(self, recorder: Any, confidential: Confidential) -> None:
        self._recorder = recorder
        self._hide = confidential.hide

    def invoke(self, time: int, process: int, f: str, key: str | int | None, value: Any, node: str | None, /) -> int:
        index: int = self._recorder.invoke(time, process, f, self._hide(key), self._hide(value), node)
        return index

    def complete(self, invocation: int, time: int, type: int, value: Any, error: Any, /) -> int:
        index: int = self._recorder.complete(invocation, time, type, self._hide(value), self._hide(error))
        return index


def _names(value: Any) -> Iterator[str]:
    if isinstance(value, str):
        yield from _ANY_REFERENCE.findall(value)
    elif isinstance(value, Mapping | list | tuple):
        for inner in value.values() if isinstance(value, Mapping) else value:
            yield from _names(inner)


def _map(value: Any, change: Callable[[str], str]) -> Any:
    if isinstance(value, str):
        return change(value)
    if isinstance(value, Mapping):
        return {_map(key, change): _map(inner, change) for key, inner in value.items()}
    if isinstance(value, list | tuple):
        return [_map(inner, change) for inner in value]
    return value
