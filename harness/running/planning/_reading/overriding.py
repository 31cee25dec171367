"""Combines the fields of a plan with the fields that override them, such as those of the command line.

An override that names the plugin which the plan already names keeps the plan's options, and sets only its own. An
override that names another plugin replaces the plan's, and `dropped` lists the options that then have no effect.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from splitbrain.harness.contracts._spelling import spelled
from splitbrain.harness.contracts._synonyms import without_synonyms
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.running.planning._reading import spellings
from splitbrain.harness.running.planning._reading.documents import Document
from splitbrain.harness.running.planning._targets import target_files

COMPARISON_FIELDS = ("contenders", "seeds")
"""The fields of a plan file that only `splitbrain compare` reads."""

_WITH_SYNONYMS = dict.fromkeys(("nemeses", "faults", "expect"), list[Any])
"""The fields of a plan whose synonyms a Python caller may use. Those of a file are replaced when it is read."""

_Plugin = tuple[str, dict[str, Any]]


def fields_of(document: Document | None, overrides: Mapping[str, Any]) -> dict[str, Any]:
    """Returns the combined fields, with the contents of a target file in place of its name. Raises `UsageError`."""
    planned = document.value if document else {}
    folder = document.folder if document else Path.cwd()
    fields = merged(planned, overrides, folder)
    if document and "contenders" in planned:
        if "target" not in fields:
            message = f"this plan lists contenders: name a target, or try splitbrain compare --plan {document.file}"
            raise document.error(message, ("contenders",))
        fields = {name: value for name, value in fields.items() if name not in COMPARISON_FIELDS}
    if "target" not in fields:
        return fields
    if "target" in overrides and not is_same_target(planned.get("target"), overrides["target"], folder):
        return fields | {"target": target_files.expanded(fields["target"], Path.cwd())}
    return fields | {"target": target_files.expanded(fields["target"], folder, document, ("target",))}


def merged(planned: Mapping[str, Any], overrides: Mapping[str, Any], folder: Path) -> dict[str, Any]:
    """Returns the planned fields with the overrides. `folder` is the base of the plan's relative paths."""
    planned, overrides = without_synonyms(planned, _WITH_SYNONYMS), without_synonyms(overrides, _WITH_SYNONYMS)
    fields = {**planned, **overrides}
    for field in planned.keys() & overrides.keys():
        old, new = planned[field], overrides[field]
        if field == "target" and is_same_target(old, new, folder):
            fields[field] = _merged_target(old, new)
        elif field in ("cluster", "workload"):
            fields[field] = _with_planned_options(new, [old])
        elif field == "nemeses" and isinstance(old, list) and isinstance(new, list):
            fields[field] = [_with_planned_options(nemesis, old) for nemesis in new]
        elif field == "expect" and isinstance(old, list) and isinstance(new, list):
            fields[field] = [claim for named in new for claim in _planned_claims(named, old)]
    return fields


def dropped(planned: Mapping[str, Any], overrides: Mapping[str, Any], folder: Path) -> Iterator[str]:
    """Describes each plugin of the plan that has options and that the overrides replace with another plugin."""
    for field in ("target", "cluster", "workload", "nemeses"):
        if field not in planned or field not in overrides:
            continue
        old, new = planned[field], overrides[field]
        if field == "target":
            replaced = [] if is_same_target(old, new, folder) else [_target(old)]
        else:
            named = {plugin[0] for plugin in plugins_in(new)}
            replaced = [plugin for plugin in plugins_in(old) if plugin[0] not in named]
        for name, options in filter(None, replaced):
            if options and not target_files.definition(options):
                yield f"{name} ({', '.join(options)})"


def is_same_target(planned: object, named: object, folder: Path) -> bool:
    """Returns whether `named` is the plan's own target, in any version and with any options."""
    old, new = _target(planned), _target(named)
    if old is None or new is None or target_files.definition(new[1]):
        return False
    if target_files.is_file(old[0]) or "/" in old[0]:
        return (folder / old[0]).resolve() == Path(new[0]).resolve()
    return old[0].partition("@")[0] == new[0].partition("@")[0]


def _merged_target(planned: object, named: object) -> Any:
    old_name, old_options = spellings.target_and_options(planned)
    new_name, new_options = spellings.target_and_options(_plain(named))
    if target_files.is_file(old_name) or "/" in old_name:
        name = old_name  # relative to the plan
    elif "@" in new_name or "version" in new_options:
        name = new_name
        old_options.pop("version", None)
    else:
        name = old_name
    return spellings.written(name, old_options | new_options)


def _with_planned_options(named: object, planned: list[Any]) -> Any:
    for name, options in plugins_in(named):
        for planned_name, planned_options in plugins_in(planned):
            if planned_name == name:
                return spellings.written(name, planned_options | options)
    return named


def _planned_claims(named: object, planned: list[Any]) -> list[Any]:
    """Returns the plan's claims of the checker `named`, which have its options, or else `named` itself."""
    same = [claim for claim in planned if isinstance(claim, Mapping) and list(claim) == [spelled(named, claim)]]
    return same or [named]


def plugins_in(raw: object) -> Iterator[_Plugin]:
    """Yields the plugins of a field. Invalid entries are left to the validation of the plan."""
    for entry in raw if isinstance(raw, list) else [raw]:
        try:
            yield spellings.name_and_options(_plain(entry))
        except ValueError:
            continue


def _target(raw: object) -> _Plugin | None:
    try:
        return spellings.target_and_options(_plain(raw))
    except ValueError, UsageError:  # reported when the target is expanded
        return None


def _plain(raw: Any) -> Any:
    """Converts a `PluginSpec` to the form in which a plan writes it."""
    return raw.plain() if hasattr(raw, "plain") else raw
