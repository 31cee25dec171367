"""The schemas of the files that users write: plans, claims files, baselines and target files.

A schema must accept what `lint` accepts, so it leaves out the rules that relate several fields or files.
"""

from collections.abc import Collection, Mapping
from inspect import ismethod
from typing import Annotated, Any

from pydantic import Field
from pydantic_core import core_schema

from splitbrain.harness.basics.text import SYNONYMS
from splitbrain.harness.compare.contenders import SEEDS_MAX
from splitbrain.harness.contracts.target import OUTPUT
from splitbrain.harness.gate import baseline, claims_file
from splitbrain.harness.plans import script
from splitbrain.harness.plans.plan import CLUSTER, EXPECTATION, NEMESIS, TARGET, WORKLOAD, NamedPart, Plan, PluginSpec
from splitbrain.targets.compose import project
from splitbrain.targets.target_files import fields, sections
from tools.schemas import descriptions, plugin_forms, short_forms
from tools.schemas.short_forms import closed, with_synonyms
from tools.schemas.translation import NULL, STRING, Schema, Translator, any_of, choice, described


class PlanFile(Plan):
    """The settings of a run or a comparison. The command line may supply any of them."""

    contenders: list[Annotated[NamedPart, TARGET]]
    """The targets that `splitbrain compare` tests."""
    seeds: int | None = Field(ge=1, le=SEEDS_MAX)
    """The number of runs of each contender."""
    extra_reads: bool = True
    """Ignored. The plans of earlier releases have it."""
    systematic_crashes: bool = True
    """Ignored. The plans of earlier releases have it."""
    track_primary: bool = True
    """Ignored. The plans of earlier releases have it."""


class TargetFile(fields.Fields):
    """How to start a system, and how to test it. The fields of a node are allowed too, as defaults for every node."""

    name: str = ""
    """The target's name in runs and reports; by default, that of the file."""


class ComposeSettings(project.Settings):
    """How to test the system of a compose file."""

    compose: str | list[str] = ""


_PLUGIN_KINDS = {TARGET: "targets", CLUSTER: "clusters", WORKLOAD: "workloads", NEMESIS: "nemeses"}

_PAGES: Mapping[type, tuple[str, ...]] = {
    PlanFile: ("plan.md",),
    script.Entry: ("plan.md",),
    claims_file.Settings: ("plan.md", "gate.md"),
    claims_file.Entry: ("plan.md", "gate.md"),
    ComposeSettings: ("compose.md",),
}
"""The pages with a table of a model's fields. A later page takes precedence."""


def schemas() -> dict[str, Schema]:
    return {
        "plan": _InputTranslator.file_of("splitbrain plan", PlanFile),
        "claims": _InputTranslator.file_of("splitbrain claims file", claims_file._File),
        "baseline": _InputTranslator.file_of("splitbrain baseline", baseline._File | None),
        "target": _target_file(),
    }


def _target_file() -> Schema:
    """Describes a compose file, separate settings for one, or a file of programs. Compose has its own schema."""
    translator = _InputTranslator()
    settings = translator.schema(ComposeSettings)
    root = {
        "type": "object",
        "if": any_of({"required": ["services"]}, {"required": ["x-splitbrain"]}),
        "then": {"properties": {"x-splitbrain": any_of(settings, NULL)}},
        "else": choice({"required": ["compose"]}, settings, translator.schema(TargetFile)),
    }
    return translator.file("splitbrain target file", root)


def _validator_of(schema: Any) -> Any:
    return schema.get("function", {}).get("function")


class _InputTranslator(Translator):
    """A translator that accepts short forms, and refuses unknown fields."""

    def generate_inner(self, schema: Any) -> Schema:
        marker = schema.get("metadata", {}).get("read_as")
        if (kind := _PLUGIN_KINDS.get(marker)) and _validator_of(schema) == PluginSpec.of:
            return self.reference(kind, lambda: self._plugin(kind))
        if marker in EXPECTATION.__metadata__:
            return plugin_forms.expectation(self)
        if _validator_of(schema) is sections._checked:
            return self.reference("Trial", self._trial)
        return super().generate_inner(schema)

    # A scalar is read as the type of its field, whatever YAML makes of it (`harness.basics.options`).

    def str_schema(self, schema: core_schema.StringSchema) -> Schema:
        """Omits the limits, which apply only after variables have been replaced."""
        return short_forms.TEXT

    def int_schema(self, schema: core_schema.IntSchema) -> Schema:
        return super().int_schema(schema) | short_forms.INTEGER

    def float_schema(self, schema: core_schema.FloatSchema) -> Schema:
        return super().float_schema(schema) | short_forms.NUMBER

    def bool_schema(self, schema: core_schema.BoolSchema) -> Schema:
        return self.reference("flag", lambda: short_forms.FLAG)

    def date_schema(self, schema: core_schema.DateSchema) -> Schema:
        return short_forms.DATE

    def function_before_schema(self, schema: core_schema.BeforeValidatorFunctionSchema) -> Schema:
        validator, inner = _validator_of(schema), self.generate_inner(schema["schema"])
        return inner if ismethod(validator) else short_forms.accepted_by(validator, inner)

    def literal_schema(self, schema: core_schema.LiteralSchema) -> Schema:
        words = super().literal_schema(schema)["enum"]
        return {"enum": [*words, False] if "no" in words else words}  # YAML 1.1 reads `no` as false

    def model_schema(self, schema: core_schema.ModelSchema) -> Schema:
        kind, mapping = schema["cls"], super().model_schema(schema)
        if kind in (claims_file.Entry, fields.Promise):
            names = {*kind.model_fields, *SYNONYMS["expect"], *SYNONYMS["nemeses"]}
            is_no_field = {"propertyNames": {"not": {"enum": sorted(names)}}}
            only_expectation = {"allOf": [plugin_forms.expectation(self), is_no_field]}
            return choice({"type": "object", "minProperties": 2}, mapping, any_of(mapping, only_expectation))
        if kind is sections.SuiteEntry:
            return any_of(mapping, short_forms.COMMAND)
        if kind is fields.Client:
            return any_of(mapping, STRING | {"examples": list(plugin_forms.options_by_name(self, "protocols"))})
        return mapping

    def record(self, kind: type, generated: Schema) -> Schema:
        schema = super().record(kind, generated)
        properties = schema["properties"]
        if kind is script.Entry:
            del properties["family"], properties["options"]
            return schema | self._with_plugins(properties, "nemeses") | {"required": ["at", "lasts"]}
        if kind is fields.Client:
            return schema | self._with_plugins(properties, "protocols")
        if kind is sections.SuiteEntry:
            properties["report"]["examples"] = [OUTPUT]
        if kind is PlanFile:
            schema["required"] = []
        if kind is ComposeSettings:
            properties["test"]["else"] = any_of(properties["test"]["else"], NULL)  # a list of only comments
        return with_synonyms(schema | closed(properties))

    def summary(self, kind: type) -> str:
        return descriptions.unwrapped((kind.__doc__ or "").partition("\n\n")[0])

    def field_texts(self, kind: type, names: Collection[str]) -> dict[str, str]:
        """A field that is described nowhere gets the docstring of its model."""
        texts = dict.fromkeys(names, super().summary(kind)) | super().field_texts(kind, names)
        for page in _PAGES.get(kind, ()):
            texts |= descriptions.from_manual(page, names)
        return texts

    def _plugin(self, kind: str) -> Schema:
        installed = plugin_forms.plugin(self, kind)
        if kind != "targets":
            return installed
        program = {"properties": {"program": self.schema(TargetFile)}}
        is_inline = {"type": "object", **any_of({"required": ["program"]}, {"required": ["compose"]})}
        return choice(is_inline, program, installed)

    def _with_plugins(self, properties: dict[str, Schema], kind: str) -> Schema:
        """Describes a mapping in which any other key is the name of a plugin."""
        known = closed(properties | plugin_forms.options_by_name(self, kind))
        return known | {"additionalProperties": plugin_forms.ANY_OPTIONS}

    def _trial(self) -> Schema:
        texts = self.field_texts(PlanFile, Plan.model_fields)
        hints = {name: Plan.model_fields[name].rebuild_annotation() for name in sections._FIELDS}
        properties = {name: described(self.schema(hint), texts.get(name, "")) for name, hint in hints.items()}
        return with_synonyms(closed(properties))
