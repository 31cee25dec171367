"""Makes Pydantic generate JSON Schemas with descriptions, in draft 7, which editors support best."""

import inspect
import json
import pkgutil
from collections.abc import Callable, Collection
from typing import Any

from pydantic import TypeAdapter
from pydantic.json_schema import CoreModeRef, DefsRef, GenerateJsonSchema, JsonRef
from pydantic_core import core_schema

from tools.schemas import descriptions

Schema = dict[str, Any]

NULL: Schema = {"type": "null"}
STRING: Schema = {"type": "string"}


def any_of(*alternatives: Schema) -> Schema:
    return alternatives[0] if len(alternatives) == 1 else {"anyOf": list(alternatives)}


def choice(condition: Schema, then: Schema, otherwise: Schema) -> Schema:
    """With `any_of`, an editor has to guess which alternative was meant, and may report the errors of the wrong one."""
    return {"if": condition, "then": then, "else": otherwise}


def list_of(item: Schema) -> Schema:
    return {"type": "array", "items": item}


def described(schema: Schema, text: str) -> Schema:
    return {"description": text} | schema if text else schema


def _in_draft_7(of_tuple: Schema) -> Schema:
    return {"items" if word == "prefixItems" else word: rule for word, rule in of_tuple.items()}


class Translator(GenerateJsonSchema):
    """The translator for one file. It collects the definitions to which its schemas refer."""

    def __init__(self) -> None:
        super().__init__(ref_template="#/definitions/{model}")

    @classmethod
    def file_of(cls, title: str, annotation: Any) -> Schema:
        translator = cls()
        return translator.file(title, translator.schema(annotation))

    def file(self, title: str, root: Schema) -> Schema:
        everything = json.dumps([root, self.definitions])
        used = {name: schema for name, schema in self.definitions.items() if f'/{name}"' in everything}
        return {
            "$schema": "http://json-schema.org/draft-07/schema#",
            "$comment": "Generated. See `splitbrain docs formats`.",
            "title": title,
            "allOf": [root],  # the siblings of a reference would be ignored
            "definitions": dict(sorted(used.items())),
        }

    def schema(self, annotation: Any) -> Schema:
        return self.generate_inner(TypeAdapter(annotation).core_schema)

    def reference(self, name: str, define: Callable[[], Schema]) -> Schema:
        key, pointer = DefsRef(name), JsonRef(self.ref_template.format(model=name))
        if key not in self.definitions:
            self.json_to_defs_refs[pointer] = key
            self.definitions[key] = {}  # a definition may refer to itself
            self.definitions[key] = define()
        return {"$ref": pointer}

    def record(self, kind: type, generated: Schema) -> Schema:
        """Describes a class with fields. Further fields are allowed, because a later release may add some."""
        texts = self.field_texts(kind, generated["properties"])
        properties = {name: described(field, texts.get(name, "")) for name, field in generated["properties"].items()}
        schema = {"type": "object", "properties": properties, "required": generated.get("required", [])}
        return described(schema, self.summary(kind))

    def summary(self, kind: type) -> str:
        return descriptions.unwrapped(inspect.cleandoc(kind.__doc__ or "").partition(descriptions.ATTRIBUTES)[0])

    def field_texts(self, kind: type, names: Collection[str]) -> dict[str, str]:
        return descriptions.from_docstrings(kind, names)

    # The hooks of Pydantic's generator.

    def generate_inner(self, schema: Any) -> Schema:
        """Pydantic leaves a limit that follows a validator under its own name, such as `ge`."""
        words = self.ValidationsMapping.numeric
        generated = super().generate_inner(schema)
        if kind := generated.get("$declared_by"):
            return self.schema(pkgutil.resolve_name(f"splitbrain.harness.{kind}"))
        return {words.get(word, word): rule for word, rule in generated.items()}

    def model_schema(self, schema: core_schema.ModelSchema) -> Schema:
        return self.record(schema["cls"], super().model_schema(schema))

    def dataclass_schema(self, schema: core_schema.DataclassSchema) -> Schema:
        return self.record(schema["cls"], super().dataclass_schema(schema))

    def typed_dict_schema(self, schema: core_schema.TypedDictSchema) -> Schema:
        return self.record(schema["cls"], super().typed_dict_schema(schema))

    def field_title_should_be_set(self, schema: object) -> bool:
        return False

    def default_schema(self, schema: core_schema.WithDefaultSchema) -> Schema:
        """Omits the default, which is often only a placeholder for a value that is computed later."""
        return self.generate_inner(schema["schema"])

    def tuple_schema(self, schema: core_schema.TupleSchema) -> Schema:
        return _in_draft_7(super().tuple_schema(schema))

    def named_tuple_schema(self, schema: core_schema.NamedTupleSchema) -> Schema:
        return _in_draft_7(super().named_tuple_schema(schema))

    def literal_schema(self, schema: core_schema.LiteralSchema) -> Schema:
        """Python caches equal annotations, so the order of alternatives depends on the order of imports."""
        return {"enum": sorted(schema["expected"], key=str)}

    def get_union_of_schemas(self, schemas: list[Schema]) -> Schema:
        return super().get_union_of_schemas(sorted(schemas, key=json.dumps))

    def get_defs_ref(self, core_mode_ref: CoreModeRef) -> DefsRef:
        """Names a definition after its class, and also after its module if that name is taken."""
        *_, module, name = core_mode_ref[0].partition(":")[0].split(".")
        name = name.strip("_")
        return DefsRef(f"{module}.{name}" if name in self.defs_to_core_refs else name)
