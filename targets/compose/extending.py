"""Resolves `extends`, the field with which a service inherits from another service. Follows Compose's merge rules."""

from __future__ import annotations

import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

from splitbrain.harness.contracts.suggestions import no_such
from splitbrain.harness.running.planning.documents import DEPTH_MAX, Document, Location
from splitbrain.targets.compose import fields, references

EXTENDS = "extends"

_REPLACED = {("command",), ("entrypoint",), ("healthcheck", "test")}
"""The fields in which a service's own list replaces the inherited list. Other fields concatenate the two lists."""


def resolved(document: Document, read: Callable[[Path], Document]) -> Document:
    """Returns a compose file whose services include the fields that they inherit. Raises `PlanError`.

    `read` returns another compose file with its variables replaced. Errors in an inherited field are reported at the
    line of `extends`.
    """
    services, lines = dict(document.value["services"]), dict(document.lines)
    changed: set[Location] = set()
    for name, service in services.items():
        if isinstance(service, dict) and EXTENDS in service:
            services[name] = _service(document, name, read, ())
            for field, value in services[name].items():
                lines.setdefault(("services", name, field), document.line(("services", name, EXTENDS)))
                if isinstance(value, list) and value != service.get(field):  # the entries have other positions now
                    changed.add(("services", name, field))
    lines = {location: line for location, line in lines.items() if len(location) <= 3 or location[:3] not in changed}
    return Document(document.file, {**document.value, "services": services}, lines)


def _service(document: Document, name: str, read: Callable[[Path], Document], chain: tuple[Any, ...]) -> Any:
    """Returns a service with its inherited fields. `chain` lists the services being resolved, to detect cycles."""
    service, location = document.value["services"][name], ("services", name, EXTENDS)
    if not isinstance(service, dict) or EXTENDS not in service:
        return service
    if (link := (os.path.realpath(document.file), name)) in chain:
        raise references.error(document, location, f"{name} extends itself, directly or through other services")
    if len(chain) > DEPTH_MAX:
        raise references.error(document, location, f"more than {DEPTH_MAX} services extend each other in a chain")
    other, base = _base(document, service[EXTENDS], location, read)
    inherited = _service(other, base, read, (*chain, link)) or {}
    try:
        if other is not document:
            inherited = _anchored(inherited, Path(other.file).absolute().parent)
        return _merged(inherited, {field: value for field, value in service.items() if field != EXTENDS}, ())
    except ValueError as problem:
        raise references.error(document, location, str(problem)) from None


def _base(
    document: Document, extends: Any, location: Location, read: Callable[[Path], Document]
) -> tuple[Document, str]:
    """Returns the file and the name of the service that the value of `extends` refers to."""
    given = extends if isinstance(extends, dict) else {"service": extends}
    if not {"service"} <= given.keys() <= {"service", "file"} or not all(isinstance(v, str) for v in given.values()):
        expected = "expected the name of a service, or {file: common.yaml, service: NAME}"
        raise references.error(document, location, f"{expected}, got {extends!r:.80}")
    other = document
    if "file" in given:
        if not (file := Path(fields.host_path(Path(document.file).absolute().parent, given["file"]))).is_file():
            raise references.error(document, location, f"there is no file {file}")
        other = read(file)
    if not isinstance(other.value["services"].get(given["service"], ""), dict | None):
        raise references.error(document, location, no_such("service", given["service"], other.value["services"]))
    return other, given["service"]


def _merged(inherited: Any, own: Any, field: tuple[str, ...]) -> Any:
    inherited, own = _long_form(inherited, field), _long_form(own, field)
    if isinstance(inherited, dict) and isinstance(own, dict):
        both = {key: _merged(inherited[key], own[key], (*field, key)) for key in own if key in inherited}
        return inherited | own | both
    if isinstance(inherited, list) and isinstance(own, list) and field not in _REPLACED:
        return [*inherited, *(item for item in own if item not in inherited)]
    is_variable = field[:-1] in (("environment",), ("build", "args"))
    return inherited if own is None and not is_variable else own


def _long_form(value: Any, field: tuple[str, ...]) -> Any:
    """Converts a field's short form, such as a list of `NAME=VALUE`, to a form that can be merged. Raises
    ValueError."""
    match field, value:
        case (("environment" | "labels" | "annotations",) | ("build", "args" | "labels"), list()):
            return fields.pairs(value)
        case ("depends_on",), list():
            return {str(name): {"condition": "service_started"} for name in value}
        case ("networks",), list():
            return dict.fromkeys(map(str, value))
        case ("build",), str():
            return {"context": value}
        case ("env_file" | "tmpfs",), str():
            return [value]
    return value


def _anchored(service: dict[str, Any], folder: Path) -> dict[str, Any]:
    """Makes the host paths of a service absolute. `folder` is the directory of the file that defines the service."""

    def anchored(entry: dict[str, Any], key: str) -> dict[str, Any]:
        return entry | {key: fields.host_path(folder, entry[key])} if isinstance(entry.get(key), str) else entry

    def env_file(entry: Any) -> Any:
        entry = {"path": entry} if isinstance(entry, str) else entry
        return anchored(entry, "path") if isinstance(entry, dict) else entry

    def volume(entry: Any) -> Any:
        entry = fields.mount(entry) if isinstance(entry, str) else entry
        return anchored(entry, "source") if isinstance(entry, dict) and entry.get("type") == "bind" else entry

    service = {field: _long_form(value, (field,)) for field, value in service.items()}
    for field, convert in (("env_file", env_file), ("volumes", volume)):
        if isinstance(service.get(field), list):
            service[field] = list(map(convert, service[field]))
    if isinstance(build := service.get("build"), dict) and not fields.REMOTE.match(str(build.get("context"))):
        service["build"] = anchored(build, "context")
    return service
