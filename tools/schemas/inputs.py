"""The schemas of the files that users write: plans, claims files, baselines and target files.

A schema must accept what `lint` accepts, so it leaves out the rules that relate several fields or files.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Annotated, Any

from pydantic import BeforeValidator, Field

from splitbrain.harness.batch._comparing.contenders import SEEDS_MAX
from splitbrain.harness.batch._gate import baseline, claim_fields, claims_file
from splitbrain.harness.contracts._load.command_suite import OUTPUT
from splitbrain.harness.contracts._synonyms import SYNONYMS
from splitbrain.harness.running.planning._reading.plugin_types import CLUSTER, EXPECTATION, NEMESIS, TARGET, WORKLOAD
from splitbrain.harness.running.planning._script import entries as script
from splitbrain.harness.running.planning.plan import NamedPart, Plan, PluginSpec
from splitbrain.targets.compose import settings as compose
from splitbrain.targets.program import fields, node_fields, suite_fields, trial_fields
from splitbrain.targets.program._api.settings import ApiFields
from tools.schemas import descriptions, plugin_forms, short_forms
from tools.schemas.short_forms import closed, with_synonyms
from tools.schemas.translation import NULL, STRING, Schema, Translator, any_of, choice, described


class PlanFile(Plan):
    """The settings of a run or a comparison. The command line may supply any of them."""

    contenders: list[Annotated[NamedPart, TARGET]]
    """The targets that `splitbrain compare` tests."""
    seeds: int | None = Field(ge=1, le=SEEDS_MAX)
    """The number of runs of each contender."""


class TargetFile(fields.Fields):
    """How to start a system, and how to test it."""

    name: str = ""


class ComposeSettings(compose.Settings):
    """How to test the system of a compose file."""

    compose: str | list[str] = ""


_PLUGIN_KINDS = {TARGET: "targets", CLUSTER: "clusters", WORKLOAD: "workloads", NEMESIS: "nemeses"}

_PAGES: Mapping[type, tuple[str, ...]] = {
    PlanFile: ("plan.md",),
    script.Entry: ("plan.md",),
    claim_fields.Settings: ("plan.md", "gate-rules.md"),
    claim_fields.Entry: ("plan.md", "gate-rules.md"),
    TargetFile: ("target-file.md",),
    ComposeSettings: ("target-file.md", "compose.md"),
    node_fields.Role: ("target-file.md",),
    node_fields.Override: ("target-file.md",),
    fields.Client: ("target-file.md",),
    fields.Request: ("target-file.md",),
    fields.Case: ("target-file.md",),
    ApiFields: ("openapi.md",),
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


class _InputTranslator(Translator):
    """A translator that accepts short forms, and refuses unknown fields."""

    def schema(self, annotation: Any) -> Schema:
        if annotation == trial_fields.TrialFields:
            return self.reference("Trial", self._trial)
        schema = super().schema(annotation)
        if annotation in (claim_fields.Entry, fields.Promise):
            names = {*annotation.model_fields, *SYNONYMS["expect"], *SYNONYMS["nemeses"]}
            is_no_field = {"propertyNames": {"not": {"enum": sorted(names)}}}
            only_expectation = {"allOf": [plugin_forms.expectation(self), is_no_field]}
            return choice({"type": "object", "minProperties": 2}, schema, any_of(schema, only_expectation))
        if annotation is suite_fields.SuiteEntry:
            return any_of(schema, short_forms.COMMAND)
        if annotation is fields.Client:
            return any_of(schema, STRING | {"examples": list(plugin_forms.options_by_name(self, "protocols"))})
        if "no" in schema.get("enum", ()):  # YAML 1.1 reads it as false
            return {"enum": [*schema["enum"], False]}
        return schema

    def scalar(self, kind: type) -> Schema:
        if kind is bool:
            return self.reference("flag", lambda: short_forms.FLAG)
        return short_forms.SCALARS.get(kind) or super().scalar(kind)

    def annotated(self, annotation: Any, notes: Iterable[Any]) -> Schema:
        if annotation is PluginSpec:
            [kind] = [kind for marker, kind in _PLUGIN_KINDS.items() if marker in notes]
            return self.reference(kind, lambda: self._plugin(kind))
        if EXPECTATION.__metadata__[0] in notes:
            return plugin_forms.expectation(self)
        schema = super().annotated(annotation, notes)
        for note in notes:
            if isinstance(note, BeforeValidator):
                schema = short_forms.accepted_by(note.func, schema)
        return schema

    def record(self, kind: type) -> Schema:
        schema = super().record(kind)
        properties = schema["properties"]
        if kind is script.Entry:
            del properties["family"], properties["options"]
            return schema | self._with_plugins(properties, "nemeses") | {"required": ["at", "lasts"]}
        if kind is fields.Client:
            return schema | self._with_plugins(properties, "protocols")
        if kind is suite_fields.SuiteEntry:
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
        hints = {name: Plan.model_fields[name].rebuild_annotation() for name in trial_fields._FIELDS}
        properties = {name: described(self.schema(hint), texts.get(name, "")) for name, hint in hints.items()}
        return with_synonyms(closed(properties))
