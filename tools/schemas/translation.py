"""Translates type annotations into JSON Schema, draft 7, which editors support best."""

from __future__ import annotations

import json
from collections.abc import Callable, Collection, Iterable, Mapping
from types import NoneType, UnionType
from typing import (
    Annotated,
    Any,
    Literal,
    NotRequired,
    ReadOnly,
    Required,
    Union,
    get_args,
    get_origin,
    get_type_hints,
    is_typeddict,
)

from pydantic import BaseModel
from pydantic.fields import FieldInfo

from tools.schemas import descriptions

Schema = dict[str, Any]

NULL: Schema = {"type": "null"}
STRING: Schema = {"type": "string"}

_SCALARS = {str: "string", int: "integer", float: "number", bool: "boolean", NoneType: "null"}
_LIMITS = {"ge": "minimum", "gt": "exclusiveMinimum", "le": "maximum", "lt": "exclusiveMaximum"}


def any_of(*alternatives: Schema) -> Schema:
    return alternatives[0] if len(alternatives) == 1 else {"anyOf": list(alternatives)}


def choice(condition: Schema, then: Schema, otherwise: Schema) -> Schema:
    """With `any_of`, an editor has to guess which alternative was meant, and may report the errors of the wrong one."""
    return {"if": condition, "then": then, "else": otherwise}


def list_of(item: Schema) -> Schema:
    return {"type": "array", "items": item}


def described(schema: Schema, text: str) -> Schema:
    return {"description": text} | schema if text else schema


class Translator:
    """The translator for one file. It collects the definitions to which its schemas refer."""

    def __init__(self) -> None:
        self._definitions: dict[str, Schema] = {}
        self._names: dict[type, str] = {}

    @classmethod
    def file_of(cls, title: str, annotation: Any) -> Schema:
        translator = cls()
        return translator.file(title, translator.schema(annotation))

    def file(self, title: str, root: Schema) -> Schema:
        return {
            "$schema": "http://json-schema.org/draft-07/schema#",
            "$comment": "Generated. See `splitbrain docs json`.",
            "title": title,
            "allOf": [root],  # the siblings of a reference would be ignored
            "definitions": dict(sorted(self._definitions.items())),
        }

    def reference(self, name: str, define: Callable[[], Schema]) -> Schema:
        if name not in self._definitions:
            self._definitions[name] = {}  # a definition may refer to itself
            self._definitions[name] = define()
        return {"$ref": f"#/definitions/{name}"}

    def schema(self, annotation: Any) -> Schema:
        origin, arguments = get_origin(annotation), get_args(annotation)
        if annotation in (Any, object):
            return {}
        if origin in (Required, NotRequired, ReadOnly):
            return self.schema(arguments[0])
        if origin is Annotated:
            return self.annotated(arguments[0], arguments[1:])
        # Python caches equal annotations, so the order of alternatives depends on the order of imports.
        if origin in (Union, UnionType):
            return any_of(*sorted(map(self.schema, arguments), key=json.dumps))
        if origin is Literal:
            return {"enum": sorted(arguments, key=str)}
        if origin and issubclass(origin, Mapping):
            return {"type": "object", "additionalProperties": self.schema(arguments[1])}
        if origin is tuple and ... not in arguments:
            return {"type": "array", "items": [self.schema(item) for item in arguments]}
        if origin and issubclass(origin, Collection):
            return list_of(self.schema(arguments[0]))
        if is_typeddict(annotation) or issubclass(annotation, BaseModel):
            return self.reference(self._name(annotation), lambda: self.record(annotation))
        return self.scalar(annotation)

    def scalar(self, kind: type) -> Schema:
        return {"type": _SCALARS[kind]}

    def annotated(self, annotation: Any, notes: Iterable[Any]) -> Schema:
        schema = self.schema(annotation)
        for note in notes:
            for limit in note.metadata if isinstance(note, FieldInfo) else [note]:
                schema = schema | {word: getattr(limit, name) for name, word in _LIMITS.items() if hasattr(limit, name)}
        return schema

    def record(self, kind: type) -> Schema:
        """Describes a model or a `TypedDict`. Further fields are allowed, because a later release may add some."""
        fields = _fields(kind)
        texts = self.field_texts(kind, fields)
        properties = {name: described(self.schema(hint), texts.get(name, "")) for name, hint in fields.items()}
        required = [name for name, hint in fields.items() if _is_required(kind, name, hint)]
        schema = {"type": "object", "properties": properties, "required": required}
        return described(schema, self.summary(kind))

    def summary(self, kind: type) -> str:
        return descriptions.unwrapped(kind.__doc__ or "")

    def field_texts(self, kind: type, names: Collection[str]) -> dict[str, str]:
        return descriptions.from_docstrings(kind, names)

    def _name(self, kind: type) -> str:
        name = kind.__name__.strip("_")
        if name in self._definitions:
            name = f"{kind.__module__.rpartition('.')[2]}.{name}"
        return self._names.setdefault(kind, name)


def _fields(kind: type) -> dict[str, Any]:
    if issubclass(kind, BaseModel):
        return {name: field.rebuild_annotation() for name, field in kind.model_fields.items()}
    return get_type_hints(kind, include_extras=True)


def _is_required(kind: Any, name: str, hint: Any) -> bool:
    """A field with a default is optional. `__required_keys__` alone overlooks the markers in postponed annotations."""
    if issubclass(kind, BaseModel):
        return bool(kind.model_fields[name].is_required())
    is_required = name in kind.__required_keys__
    while (origin := get_origin(hint)) in (Required, NotRequired, ReadOnly, Annotated):
        hint, *notes = get_args(hint)
        if origin is NotRequired or any(isinstance(note, FieldInfo) and not note.is_required() for note in notes):
            return False
        is_required |= origin is Required
    return is_required
