"""The settings of a test. They are in the compose file's `x-splitbrain` section, or in a separate file."""

from __future__ import annotations

import os
from collections.abc import Mapping
from dataclasses import replace
from functools import reduce
from pathlib import Path
from typing import Any

from pydantic import BaseModel, Field, ValidationError

from splitbrain.harness.contracts.scalars import Record, conform
from splitbrain.harness.running.planning._reading import documents
from splitbrain.harness.running.planning._reading.documents import Document
from splitbrain.targets.compose import loading, merging, project, syntax
from splitbrain.targets.compose.environment import Environment, interpolated
from splitbrain.targets.compose.fields import SETTINGS
from splitbrain.targets.compose.project import Project
from splitbrain.targets.compose.tree import Sourced, tree_of
from splitbrain.targets.program.field_types import Names, Port, Strict, Text
from splitbrain.targets.program.fields import TestFields

COMPOSE = "compose"
"""The field in a separate settings file that holds the path of the compose file, or a list of files to merge."""

INTERPOLATE = "interpolate"


class Reading(Strict):
    """The settings that control how to read the compose file.

    - `variables`: values for `${NAME}`, which take precedence over the environment and over `.env`.
    - `ignore`: the fields, the services and the host paths of the bind mounts to leave out.
    - `join_networks`: whether to put all services on one network.
    - `images`: replacements for images, by the name of the image or of a service.
    - `interpolate`: whether to replace the variables in a separate file as in the compose file.
    - `upgrade`: the images of the next version, in the same form.
    """

    profiles: Names = Field([])
    variables: dict[str, Text] = Field({})
    ignore: Names = Field([])
    join_networks: bool = False
    images: dict[str, str] = Field({})
    interpolate: bool = False
    upgrade: dict[str, str] = Field({})


class Settings(Reading, TestFields):
    """All settings.

    The services in `one_shot` must complete before the load starts, even if no other service waits for them.
    `ports` has the port for clients of each service or role, if they differ.
    """

    name: str | None = None
    one_shot: Names = Field([])
    ports: dict[str, Port] = Field({})


def read(file: Path, options: Mapping[str, Any], *, tokens: bool = False) -> tuple[Project, Document]:
    """Loads a compose file and its settings. Raises `PlanError`.

    `file` is either the compose file or a separate settings file. Returns the project, and the settings as a document
    whose value is a mapping. `options` override the settings. For `tokens`, see `Environment`.
    """
    document, overrides, own = as_written(file)
    is_separate = Path(document.file) != file
    given = {name: value for name, value in {**own.value, **options}.items() if name in Reading.model_fields}
    reading = validated(Reading, interpolated(own, given, (SETTINGS,), Environment(tokens=tokens).get), own)
    # A compose file that uses ${PWD} expects to be run from its own directory, not from that of the separate file.
    directory = {"PWD": str(Path(document.file).resolve().parent)} if is_separate else {}
    try:
        loaded = project.load(
            document,
            variables=directory | reading.variables,
            profiles=reading.profiles,
            ignored=reading.ignore,
            join_networks=reading.join_networks,
            overrides=overrides,
            tokens=tokens,
        )
    except project.UnknownProfile as problem:
        raise own.error(str(problem), ("profiles",)) from None
    if not is_separate:
        own = _section(loaded.document)
    elif reading.interpolate:
        own = replace(own, value=conform(interpolated(own, own.value, (SETTINGS,), loaded.environment.get), Settings))
    return loaded, replace(own, value={**own.value, **options, **reading.model_dump(exclude_unset=True)})


def as_written(file: Path) -> tuple[Document, list[Path], Document]:
    """Returns the compose file, the files that override it, and the settings, all with their variables in place."""
    document = syntax.read(file)
    top = document.value if isinstance(document.value, dict) else {}
    if COMPOSE in top and "services" not in top:
        own = documents.read(file, Record({COMPOSE: str | list[str], **_types()}))
        first, *overrides = _files(own, file.parent)
        document = syntax.read(first)
    else:
        overrides = loading.automatic_overrides(file)
        trees = [tree_of(one) for one in (document, *map(syntax.read, overrides))]
        sections = [tree.holding({SETTINGS: tree.value[SETTINGS]}) for tree in trees if SETTINGS in tree.entries]
        own = _section(Sourced.of(reduce(merging.merged, sections, trees[0].holding({})), document.file))
    return document, overrides, own


def _files(settings: Document, folder: Path) -> list[Path]:
    """Removes the field `compose` from separate settings, and returns the compose file and its overrides."""
    named = settings.value.pop(COMPOSE)
    names = named if isinstance(named, list) else [named]
    for place, name in enumerate(names or [named]):
        if not isinstance(name, str) or not os.path.isfile(folder / name):  # noqa: PTH113 - `Path` raises for a long name
            message = f"{COMPOSE}: expected the path of a compose file, or a list of such paths, got {name!r:.200}"
            raise settings.error(message, (COMPOSE, place))
    files = [folder / name for name in names]
    return files if isinstance(named, list) else [*files, *loading.automatic_overrides(files[0])]


def validated[Model: BaseModel](model: type[Model], value: Any, document: Document, **context: Any) -> Model:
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
    nodes = document.nodes if isinstance(document, Sourced) else {}
    nodes = {path[1:]: node for path, node in nodes.items() if path[:1] == (SETTINGS,)}
    return Sourced(document.file, documents.conformed(Document(document.file, value, lines), Settings), lines, nodes)
