"""Derives the types of a plugin's options from its signature, for parsing YAML (see `contracts.scalars`)."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from functools import partial
from typing import Annotated, Any

from splitbrain.harness.contracts import plugins
from splitbrain.harness.contracts.errors import SplitbrainError
from splitbrain.harness.contracts.option_signatures import Option, options_of
from splitbrain.harness.contracts.scalars import ReadAs, Record
from splitbrain.harness.running.planning._targets import target_files


def record_of(options: Iterable[Option]) -> Record:
    """Returns the type of a mapping with the given options."""
    return Record({option.name: option.annotation for option in options})


def _options(kind: str, name: str) -> Record:
    try:
        if kind == "targets" and target_files.is_file(name):
            return Record(target_files.field_types())
        return record_of(options_of(plugins.load(kind, plugins.spelled(kind, name.partition("@")[0]))))
    except SplitbrainError, TypeError, ValueError:  # reported when the plugin is created
        return Record({})


def _plugin(kind: str, raw: Any) -> Any:
    """Returns the type for parsing a plugin, written as `raft`, `{name: raft, ...}` or `{raft: {...}}`."""
    if not isinstance(raw, Mapping):
        return Any
    if "name" not in raw:
        return Record({name: _options(kind, name) for name in raw if isinstance(name, str)})
    if kind == "targets" and isinstance(raw.get(target_files.PROGRAM), Mapping):
        return Record({"name": str, target_files.PROGRAM: Record(target_files.field_types())})
    options = _options(kind, str(raw["name"]))
    return Record({**options.fields, "name": str, "options": options})


def _expectation(raw: Any) -> Any:
    """Returns the type for parsing an expectation, such as `{availability: {min: 0.99}}` or `{not: ...}`."""
    if not isinstance(raw, Mapping):
        return Any
    return Record(
        {
            name: EXPECTATION if name == "not" else _options("checkers", name) if isinstance(inner, Mapping) else float
            for name, inner in raw.items()
            if isinstance(name, str)
        }
    )


TARGET, CLUSTER, WORKLOAD, NEMESIS = (
    ReadAs(partial(_plugin, kind)) for kind in ("targets", "clusters", "workloads", "nemeses")
)
EXPECTATION = Annotated[Any, ReadAs(_expectation)]
