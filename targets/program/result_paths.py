"""Paths to the result in an HTTP response, such as `body.kvs.0.value|base64`."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping, Sequence
from typing import Any

from splitbrain.targets.program import encodings
from splitbrain.targets.program.http import Answer
from splitbrain.targets.request_errors import Malformed

_STEP = re.compile(r"\.(?:(?:\w|\{key\})(?:[\w-]|\{key\})*|\*)|\| *\w+")
_PATH = re.compile(rf"body(?: *(?:{_STEP.pattern}))*")
_INTEGER = re.compile(r"(-?[0-9]{1,18})(?:\.0+)?")
_HTML = re.compile(r"(?:<\?xml[^>]*>\s*)?<(?:!doctype html|!--|html|head|body|title|h1)", re.IGNORECASE)


class Absent(Malformed):
    """The error raised when a JSON response has no value at the result path."""


def check(path: str) -> None:
    """Raises ValueError for an invalid path."""
    if not _PATH.fullmatch(path):
        raise ValueError(
            f"invalid result path {path!r}; expected one like body, body.items.0.value or body.value|base64"
        )
    for step in _STEP.findall(path):
        if step[0] == "|":
            encodings.check(step[1:].strip())


def reject_html(answer: Answer) -> None:
    """Raises `Malformed` if the body is an HTML page.

    Proxies and web frameworks can send an HTML error page with any status, including 200.
    """
    if isinstance(answer.body, str) and _HTML.match(answer.body):
        raise Malformed(f"the response is an HTML page: {answer.excerpt!r}")


def result(answer: Answer, path: Any, key: Any = None) -> Any:
    """Returns the value at `path` in the response, with strings of digits converted to integers. Raises `Malformed`.

    A `path` that is not a string is a constant result, and is returned unchanged. `key` replaces `{key}` in the
    path.
    """
    if not isinstance(path, str):
        return path
    if answer.unreadable:
        raise Malformed(f"the body {answer.excerpt} is unreadable: {answer.unreadable}")
    reject_html(answer)
    try:
        return _integers(_follow(answer.body, [step.replace("{key}", str(key)) for step in _STEP.findall(path)]))
    except LookupError:
        kind = Absent if isinstance(answer.body, Mapping | list) else Malformed
        raise kind(f"the response has no {path}: {answer.excerpt!r}") from None
    except ValueError, RecursionError:
        raise Malformed(f"{path} cannot be decoded: {answer.excerpt!r}") from None


def text_at(answer: Answer, path: str, key: Any = None) -> str | None:
    """Returns the value at `path` as text, or None if the response has no such value. A value that is not a string is
    returned as JSON. An empty body gives an empty string."""
    if path == "body" and (answer.body is None or isinstance(answer.body, str)):
        return answer.body or ""
    try:
        found = result(answer, path, key)
    except Malformed:
        return None
    return found if isinstance(found, str) else json.dumps(found, ensure_ascii=False)


def _follow(found: Any, steps: Sequence[str]) -> Any:
    for place, step in enumerate(steps):
        name = step[1:].strip()
        if step[0] == "|":
            found = encodings.decode(found, name)
        elif isinstance(found, list) and name == "*":
            return [_follow(one, steps[place + 1 :]) for one in found]
        elif isinstance(found, list) and name.isdecimal():
            found = found[int(name)]
        elif isinstance(found, Mapping):
            found = found[name]
        else:
            raise LookupError(name)
    return found


def _integers(found: Any) -> Any:
    if isinstance(found, str | float) and (integer := _INTEGER.fullmatch(str(found))):
        return int(integer[1])
    if isinstance(found, Mapping):  # the context of `siblings` is opaque, and goes back to the server unchanged
        return {name: one if name == "context" else _integers(one) for name, one in found.items()}
    return [_integers(one) for one in found] if isinstance(found, list) else found
