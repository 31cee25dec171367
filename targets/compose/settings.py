"""The settings of a test. They are in the compose file's `x-splitbrain` section, or in a separate file."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any, TypeVar

from pydantic import BaseModel, Field, ValidationError

from splitbrain.harness.contracts.scalars import Record, conform
from splitbrain.harness.running.planning import documents
from splitbrain.harness.running.planning.documents import Document
from splitbrain.targets.compose import project, syntax
from splitbrain.targets.compose.fields import SETTINGS
from splitbrain.targets.compose.project import Project
from splitbrain.targets.program.field_types import Names, Strict, Text
from splitbrain.targets.program.fields import TestFields

COMPOSE = "compose"
"""The field in a separate settings file that holds the path of the compose file."""

_Model = TypeVar("_Model", bound=BaseModel)


class Reading(Strict):
    """The settings that control how to read the compose file.

    - `variables`: values for `${NAME}`, which take precedence over the environment and over `.env`.
    - `ignore`: the fields, and the host paths of the bind mounts, to leave out.
    - `join_networks`: whether to accept services that have no network in common, and to connect them.
    - `images`: replacements for images, by the name of the image or of a service.
    """

    profiles: Names = Field([])
    variables: dict[str, Text] = Field({})
    ignore: Names = Field([])
    join_networks: bool = False
    images: dict[str, str] = Field({})


class Settings(Reading, TestFields):
    """All settings.

    The services in `one_shot` must complete before the load starts, even if no other service waits for them.
    """

    name: str | None = None
    one_shot: Names = Field([])


def read(file: Path, options: Mapping[str, Any]) -> tuple[Project, Document]:
    """Loads a compose file and its settings. Raises `PlanError`.

    `file` is either the compose file or a separate settings file. Returns the project, and the settings as a document
    whose value is a mapping. `options` override the settings.
    """
    document = syntax.read(file)
    top = document.value if isinstance(document.value, dict) else {}
    is_separate = COMPOSE in top and "services" not in top
    if is_separate:
        own = documents.read(file, Record({COMPOSE: str, **_types()}))
        if not isinstance(named := own.value.pop(COMPOSE), str) or not (file.parent / named).is_file():
            raise own.error(f"{COMPOSE}: expected the path of one compose file, got {named!r:.200}", (COMPOSE,))
        document = syntax.read(file.parent / named)
    else:
        own = _section(document)
    given = {name: value for name, value in {**own.value, **options}.items() if name in Reading.model_fields}
    reading = validated(Reading, project.interpolated(own, given, (), project.Environment().get), own)
    # A compose file that uses ${PWD} expects to be run from its own directory, not from that of the separate file.
    directory = {"PWD": str(Path(document.file).resolve().parent)} if is_separate else {}
    loaded = project.load(
        document,
        variables=directory | reading.variables,
        profiles=reading.profiles,
        ignored=reading.ignore,
        join_networks=reading.join_networks,
    )
    own = own if is_separate else _section(loaded.document)
    return loaded, Document(own.file, {**own.value, **options, **reading.model_dump(exclude_unset=True)}, own.lines)


def validated(model: type[_Model], value: Any, document: Document, **context: Any) -> _Model:
    """Validates a part of the settings. Raises `PlanError` with the line in `document`."""
    try:
        return model.model_validate(value, context=context)
    except ValidationError as problem:
        raise documents.explain(problem, document, model) from None


def _types() -> dict[str, Any]:
    return {name: field.rebuild_annotation() for name, field in Settings.model_fields.items()}


def _section(document: Document) -> Document:
    value = document.value.get(SETTINGS) or {} if isinstance(document.value, dict) else {}
    if not isinstance(value, dict):
        raise document.error(f"{SETTINGS}: expected a mapping of settings, got {value!r:.80}", (SETTINGS,))
    lines = {path[1:]: line for path, line in document.lines.items() if path[:1] == (SETTINGS,)}
    return Document(document.file, conform(value, Settings), lines)
