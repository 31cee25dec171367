"""Finds private keys, passwords and tokens that appear literally in a user's file.

Plans are saved and shown in reports, so a plan must not contain secrets. Each secret is replaced by a reference to the
place where the secret was found, such as `${secret:/home/me/kv.yaml#environment.PASSWORD.1}`.
`harness.running.planning.confidential` resolves these references like references to environment variables.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any
from urllib.parse import quote, unquote

from splitbrain.harness.contracts.errors import PlanError
from splitbrain.harness.running.planning import documents

REFERENCE_NAME = r"secret:[\w%/.~-]+#[\w%/.~-]+"
"""The pattern of the text between the braces of a secret reference."""

CHARS_MIN = 6
"""The minimum length of a secret. Shorter values are not treated as secrets, because they occur in text by chance."""

_NAME = (
    r"(?:pass(?:word|wd|phrase)|(?<![a-z])pass|(?:store|key|require)pass|[_-]pwd|masterauth|secret|(?<!cluster.)token"
    r"|(?:api|access|secret|private|signing|encryption|master)[_.-]?key|authorization|cookie|credentials?)"
)
_SECRET_NAME = re.compile(rf"{_NAME}\Z", re.IGNORECASE)
_SECRET_OPTION = re.compile(rf"-[\w.-]*{_NAME}", re.IGNORECASE)
_VALUE = r"""(?:"([^"\n]*)"|'([^'\n]*)'|((?:(?:Bearer|Basic) )?[^\s"']+))"""
_SECRET = re.compile(
    "|".join(
        (
            r"(\$\{[^\s{}]*\})",  # a reference, which may itself look like `secret:value`
            r"(-----BEGIN [A-Z0-9 ]{0,20}PRIVATE KEY(?: BLOCK)?-----(?s:(?!-----BEGIN).)+?-----END [A-Z0-9 ]+-----)",
            r"(PuTTY-User-Key-File-\d(?s:.+))",
            r"\b((?:gh[oprsu]_|github_pat_|glpat-|xox[abprs]-|AGE-SECRET-KEY-)[\w-]{16,}|eyJ[\w-]+\.eyJ[\w-]+\.[\w-]+)",
            r"://[^\s:/@]*:([^\s/@]+)@",
            rf"""(?i:{_NAME})["']?[ \t]*[:=][ \t]*{_VALUE}""",
            rf"(?:(?<!\S)-[\w.-]{{0,60}}|(?m:^)[ \t]*[\w.-]{{0,60}})(?i:{_NAME})[ \t]+{_VALUE}",
        )
    )
)
"""Matches PEM and PuTTY keys, tokens with a known prefix, passwords in URLs, `password = x` and `--password x`.

Exactly one group takes part in each match. That group captures the secret.
"""

_NOT_LITERAL = re.compile(
    r"\$\{|\{\w+(?: *\| *\w+)?\}|\A(?:\$[A-Z_(]|\.{0,2}/[\w./-]*\Z|(?i:disabled|enabled|required|optional)\Z)"
)
"""Matches a value that is not a secret: a reference, a placeholder, a shell variable, a path or an on/off keyword."""

_Replace = Callable[[str, str], str]
"""A function that takes a secret and its dotted location, and returns the text that replaces the secret."""


def withheld(value: Any, files: Iterable[Path], variables: Mapping[str, str] | None = None) -> Any:
    """Replaces secrets in a JSON value with references. Only secrets found in `files` or `variables` are replaced."""
    if _replaced(value, "", lambda _secret, _location: "") == value:  # avoids reading the files again
        return value
    references = {
        secret: f"${{secret:{quote(bytes(file.resolve()))}#{quote(label)}}}"
        for file in files
        for label, secret in _secrets_in(file).items()
    } | {secret: f"${{{name}}}" for name, secret in (variables or {}).items()}
    return _replaced(value, "", lambda secret, _: references.get(secret, secret))


def look_up(name: str) -> str | None:
    """Returns the secret that the reference `name` refers to.

    Returns None if the reference is invalid or the file no longer contains the secret.
    """
    if not re.fullmatch(REFERENCE_NAME, name):
        return None
    file, _, label = name.removeprefix("secret:").partition("#")
    return _secrets_in(Path(unquote(file, errors="surrogateescape"))).get(unquote(label))


def _secrets_in(file: Path) -> dict[str, str]:
    """Returns the secrets in a file, keyed by label.

    The secrets in the text are labelled 1, 2 and so on. A secret in a YAML file also has a second label, such as
    `environment.PASSWORD.1`. That label is the path of the YAML value, followed by the secret's position within the
    value.
    """
    found: dict[str, str] = {}
    counts: Counter[str] = Counter()

    def note(secret: str, location: str) -> str:
        counts[location] += 1
        found[f"{location}{counts[location]}"] = secret
        return secret

    with suppress(OSError, ValueError):
        if file.is_file():
            with suppress(UnicodeError):
                _replaced(file.read_text(encoding="utf-8"), "", note)
            with suppress(PlanError):
                parsed = documents.read(file, str).value
                _replaced(parsed if isinstance(parsed, Mapping) else None, "", note)
    return found


def _replaced(value: Any, location: str, replace: _Replace, *, is_secret: bool = False) -> Any:
    """Applies `replace` to each secret in a value.

    `is_secret` is true if the value follows a key or a command-line option whose name suggests a secret.
    """
    if isinstance(value, Mapping):
        return {
            key: _replaced(inner, f"{location}{key}.", replace, is_secret=bool(_SECRET_NAME.search(str(key))))
            for key, inner in value.items()
        }
    if isinstance(value, list):
        return [
            _replaced(inner, f"{location}{place}.", replace, is_secret=_follows_option(value, place))
            for place, inner in enumerate(value)
        ]
    if not isinstance(value, str):
        return value
    if is_secret and _is_literal(value) and not value.startswith("--"):
        return replace(value, location)
    return _SECRET.sub(lambda found: _in_match(found, location, replace), value)


def _follows_option(words: list[Any], place: int) -> bool:
    return place > 0 and isinstance(before := words[place - 1], str) and bool(_SECRET_OPTION.fullmatch(before))


def _in_match(found: re.Match[str], location: str, replace: _Replace) -> str:
    group = found.lastindex or 0
    if not _is_literal(found[group]):
        return found[0]
    before, after = found.string[found.start() : found.start(group)], found.string[found.end(group) : found.end()]
    return before + replace(found[group], location) + after


def _is_literal(text: str) -> bool:
    return len(text) >= CHARS_MIN and not _NOT_LITERAL.search(text)
