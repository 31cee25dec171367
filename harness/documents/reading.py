"""Reads and validates documents.

A document is declared once: as a model or a dataclass if it has behaviour, and otherwise as a `TypedDict`. For the
last, the result is the parsed JSON itself, in today's form (`migrations`). Pydantic's copy is not returned, because it
drops unknown fields, reorders the others, and turns integers into floats.

A missing or damaged document raises `UnreadableDocument`, which names the first defect.

`instance` reads a part of a document whose damage is to be ignored, and `fields_of` writes a model or a dataclass.
"""

import json
from collections.abc import Iterator
from dataclasses import is_dataclass
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, cast

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.json_types import Json, JsonObject

if TYPE_CHECKING:
    from pydantic import TypeAdapter
    from pydantic_core import ErrorDetails


_SHOWN_CHARS_MAX = 40
_EXPECTED = {
    "bool_type": "true or false",
    "dataclass_type": "an object",
    "dict_type": "an object",
    "float_type": "a number",
    "int_parsing": "an integer",
    "int_type": "an integer",
    "is_instance_of": "an object",
    "list_type": "a list",
    "model_type": "an object",
    "none_required": "null",
    "string_type": "a string",
}


class UnreadableDocument(UsageError, ValueError):
    """A missing or damaged document. It is also a ValueError, which released parsers promise to raise."""


def read[Document](kind: type[Document], file: Path) -> Document:
    """Reads a file that holds one document."""
    return parse(kind, _contents(file), str(file))


def read_if_present[Document](kind: type[Document], file: Path) -> Document | None:
    """Reads a file that holds one document, or returns None if there is no such file."""
    return read(kind, file) if file.exists() else None


def read_lines[Document](kind: type[Document], file: Path) -> Iterator[Document]:
    """Reads a file that holds one document on each line. Blank lines are skipped."""
    for number, text in enumerate(_contents(file).splitlines(), 1):
        if text.strip():
            yield parse(kind, text, str(file), line=number)


def parse[Document](kind: type[Document], text: str | bytes, source: str, *, line: int | None = None) -> Document:
    """Parses one document. `source` names its file in messages, and `line` is its position among JSON lines."""
    place = f"{source}:{line}" if line else source
    try:
        value = json.loads(text if isinstance(text, bytes) else text.removeprefix("\N{BYTE ORDER MARK}"))
    except UnicodeDecodeError as problem:
        raise UnreadableDocument(f"{place}: invalid {problem.encoding.upper()} at byte {problem.start + 1}") from None
    except json.JSONDecodeError as problem:
        rest = problem.doc[problem.pos :]
        shown = _shown(rest) if rest else "the end of the text"
        reason = problem.msg.removesuffix(" at").removesuffix(" starting").lower()
        raise UnreadableDocument(f"{source}:{line or problem.lineno}: invalid JSON at {shown}: {reason}") from None
    except ValueError, RecursionError:
        raise UnreadableDocument(f"{place}: invalid JSON: a number is too long, or the nesting is too deep") from None
    return validate(kind, value, place)


def validate[Document](kind: type[Document], value: Json, source: str) -> Document:
    """Validates parsed JSON, brings it into today's form, and returns it."""
    from pydantic import BaseModel, ValidationError

    from splitbrain.harness.documents import migrations

    hashable_kind: type = kind
    try:
        # Strict validation would accept only an instance for a dataclass, and no list for a tuple.
        completed = _adapter(hashable_kind).validate_python(value, strict=not is_dataclass(kind))
    except ValidationError as problem:
        raise UnreadableDocument(f"{source}: {_defect(problem.errors()[0], value)}") from None
    if isinstance(completed, BaseModel) or is_dataclass(completed):
        return cast("Document", completed)
    _add_defaults(value, completed)
    migrations.migrate(kind, value)
    return cast("Document", value)


def instance[Stored](kind: type[Stored], value: Json) -> Stored | None:
    """Returns the model or dataclass that parsed JSON describes, or None if the JSON is invalid."""
    hashable_kind: type = kind
    try:
        return cast("Stored", _adapter(hashable_kind).validate_python(value))
    except ValueError:
        return None


def fields_of(stored: object, *, exclude_defaults: bool = False) -> JsonObject:
    """Reverses `instance`."""
    kind: type = type(stored)
    return cast("JsonObject", _adapter(kind).dump_python(stored, exclude_defaults=exclude_defaults))


def printed(result: object, exit_code: int) -> str:
    """Returns what a command prints with `--json` for a dataclass."""
    return json.dumps({**fields_of(result), "exit_code": exit_code}, default=str)


@cache
def _adapter(kind: type) -> TypeAdapter[Json]:
    from pydantic import TypeAdapter

    return TypeAdapter(kind)


def _contents(file: Path) -> bytes:
    try:
        return file.read_bytes()
    except OSError as problem:
        raise UnreadableDocument(f"{file} cannot be read: {problem.strerror}") from problem


def _add_defaults(value: Json, completed: Json) -> None:
    if value is completed or value == completed:
        return
    if isinstance(value, dict) and isinstance(completed, dict):
        for name, field in completed.items():
            _add_defaults(value.setdefault(name, field), field)
    elif isinstance(value, list) and isinstance(completed, list):
        for item, completed_item in zip(value, completed, strict=True):
            _add_defaults(item, completed_item)


def _defect(error: ErrorDetails, document: Json) -> str:
    field = _path(error["loc"], document) or "the document"
    if error["type"] == "missing":
        return f"{field} lacks the field {error['loc'][-1]}"
    if error["type"] == "value_error":
        return f"{field} is {_shown(error['input'])}; {error['ctx']['error']}"
    expected = _EXPECTED.get(error["type"]) or error["msg"].removeprefix("Input should be ")
    return f"{field} is {_shown(error['input'])}; expected {expected}"


def _path(location: tuple[int | str, ...], value: Json) -> str:
    """Returns a path such as `claims[0].id`. Steps that the document lacks, such as a union's member, are omitted."""
    path = ""
    for step in location:
        if isinstance(value, list) and isinstance(step, int) and step < len(value):
            path += f"[{step}]"
            value = value[step]
        elif isinstance(value, dict) and step in value:
            path += "." + _shown(step).strip('"')
            value = value[step]
    return path.removeprefix(".")


def _shown(value: Json) -> str:
    if isinstance(value, dict | list):
        return "an object" if isinstance(value, dict) else "a list"
    text = json.dumps(value, default=repr)
    return text if len(text) <= _SHOWN_CHARS_MAX else f"{text[:_SHOWN_CHARS_MAX]}..."
