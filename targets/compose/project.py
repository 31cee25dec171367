"""Loads a compose file as `docker compose config` does: resolves variables, profiles, environment files and paths."""

from __future__ import annotations

import os
import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache, partial
from pathlib import Path
from typing import Any

from pydantic import ValidationError

from splitbrain.harness.contracts.errors import PlanError
from splitbrain.harness.contracts.suggestions import did_you_mean
from splitbrain.harness.running.planning import documents
from splitbrain.harness.running.planning.documents import Document, Location
from splitbrain.targets.compose import env_files, extending, references, syntax
from splitbrain.targets.compose.fields import REMOTE, SETTINGS, ComposeFile, Service, host_path
from splitbrain.targets.compose.interpolation import Lookup, substitute


@dataclass(slots=True)
class Environment:
    """The variables that a compose file can refer to.

    `fixed` takes precedence over the environment of this process, which takes precedence over `defaults`. `used`
    collects the variables that were taken from this process.
    """

    fixed: Mapping[str, str] = field(default_factory=dict)
    defaults: dict[str, str] = field(default_factory=dict)
    used: dict[str, str] = field(default_factory=dict)

    def get(self, name: str) -> str | None:
        """Returns the value of a variable, or None if it is not set."""
        if name in self.fixed:
            return self.fixed[name]
        if name in os.environ:
            return self.used.setdefault(name, os.environ[name])
        return self.defaults.get(name)


@dataclass(frozen=True, slots=True)
class Project:
    """A compose file with its variables replaced.

    `content` has only the services of the active profiles, with complete environments and absolute host paths. `files`
    lists every file that was read. `name` is the name of the Compose project.
    """

    name: str
    document: Document
    content: ComposeFile
    environment: Environment
    files: Sequence[Path]


def load(
    document: Document,
    *,
    variables: Mapping[str, str] | None = None,
    profiles: Collection[str] = (),
    ignored: Collection[str] = (),
    join_networks: bool = False,
) -> Project:
    """Loads a parsed compose file. Raises `PlanError` with file and line.

    `ignored` lists what to leave out: the names of fields, and the host paths of bind mounts.
    """
    _check_services(document)
    file = Path(os.path.abspath(document.file))  # noqa: PTH100 - Compose does not resolve symbolic links
    environment, files = Environment(variables or {}), [file]
    if (dotenv := file.parent / ".env").is_file():
        environment.defaults |= env_files.read(dotenv, environment.get)
        files.append(dotenv)
    name = interpolated(document, document.value.get("name"), ("name",), environment.get) or file.parent.name
    environment.defaults.setdefault("COMPOSE_PROJECT_NAME", re.sub(r"[^a-z0-9_-]", "", str(name).lower()).lstrip("_-"))
    document = replace(document, value=interpolated(document, document.value, (), environment.get))
    document = extending.resolved(document, cache(partial(_extended_file, environment, files)))
    active = _active(document, profiles or (environment.get("COMPOSE_PROFILES") or "").replace(" ", "").split(","))
    active = {name: _without_fields(service, ignored) for name, service in active.items()}
    content = _validated(document, {**document.value, "services": active}, ignored)
    services = {
        name: _completed(document, name, _without_mounts(service, ignored), file.parent, environment, files)
        for name, service in content.services.items()
    }
    content = content.model_copy(update={"services": services})
    references.check(document, content, join_networks=join_networks)
    return Project(str(environment.get("COMPOSE_PROJECT_NAME")), document, content, environment, files)


def _check_services(document: Document) -> None:
    if not isinstance(document.value, dict) or not isinstance(document.value.get("services"), dict):
        raise document.error("a compose file needs `services`, a mapping from names to services", ("services",))


def _extended_file(environment: Environment, files: list[Path], file: Path) -> Document:
    """Reads a file that is named by `extends`, and replaces the variables in its services. Adds the path to `files`."""
    _check_services(document := syntax.read(file))
    files.append(file)
    services = interpolated(document, document.value["services"], ("services",), environment.get)
    return replace(document, value={"services": services})


def _without_mounts(service: Service, ignored: Collection[str]) -> Service:
    volumes = [one for one in service.volumes if one.type != "bind" or one.source not in ignored]
    return service.model_copy(update={"volumes": volumes})


def _without_fields(service: Any, ignored: Collection[str]) -> Any:
    return {key: one for key, one in service.items() if key not in ignored} if isinstance(service, dict) else service


def interpolated(document: Document, value: Any, location: Location, lookup: Lookup) -> Any:
    """Replaces the variables in every string of `value`, which was read at `location`. Raises `PlanError`."""
    if isinstance(value, dict):
        return {name: interpolated(document, inner, (*location, name), lookup) for name, inner in value.items()}
    if isinstance(value, list):
        return [interpolated(document, inner, (*location, place), lookup) for place, inner in enumerate(value)]
    if not isinstance(value, str):
        return value
    try:
        if "\0" in (text := substitute(value, lookup)):
            raise ValueError("a value cannot contain a zero byte")
    except ValueError as problem:
        raise references.error(document, location, str(problem)) from None
    return text


def _active(document: Document, profiles: Collection[str]) -> dict[str, Any]:
    """Returns the services that have an active profile, and those without profiles."""
    active, known = {}, set()
    for name, service in document.value["services"].items():
        own = service.get("profiles") if isinstance(service, dict) else None
        own = set(map(str, own)) if isinstance(own, list) else set()
        known |= own
        if not own or "*" in profiles or not own.isdisjoint(profiles):
            active[name] = service
    if not active:
        hint = f": add `profiles: [{min(known)}]` to {SETTINGS}" if known else ""
        raise document.error(f"there is no service to start{hint}", ("services",))
    return active


def _validated(document: Document, value: dict[str, Any], ignored: Collection[str]) -> ComposeFile:
    """Validates the file. An unsupported field is reported by name, unless it is listed in `ignored`."""
    try:
        return ComposeFile.model_validate(value)
    except ValidationError as problem:
        unknown = [tuple(one["loc"]) for one in problem.errors() if one["type"] == "extra_forbidden"]
        if not unknown:
            raise documents.explain(problem, document, ComposeFile) from None
    if refused := [location for location in unknown if location[-1] not in ignored]:
        raise _unsupported(document, refused)
    for location in unknown:
        del _at(value, location[:-1])[location[-1]]
    return _validated(document, value, ())


def _at(value: Any, location: Location) -> Any:
    for step in location:
        value = value[step]
    return value


def _unsupported(document: Document, locations: Sequence[Location]) -> PlanError:
    errors = []
    for location in sorted(locations, key=document.line):
        name = ".".join(map(str, location))
        known = ComposeFile.model_fields if len(location) == 1 else Service.model_fields
        hint = did_you_mean(location[-1], known, likeness=0.8).strip()
        errors.append(document.error(f"{name} is not supported" + (f": {hint}" if hint else ""), location))
    names = ", ".join(dict.fromkeys(str(location[-1]) for location in locations))
    joined = PlanError(
        "\n".join([*map(str, errors), f"to test without these fields, add `ignore: [{names}]` to {SETTINGS}"])
    )
    joined.file, joined.line = errors[0].file, errors[0].line
    return joined


def _completed(
    document: Document, name: str, service: Service, folder: Path, environment: Environment, files: list[Path]
) -> Service:
    """Reads a service's environment files, sets its inherited variables, and makes its host paths absolute."""

    def inherited(variables: Mapping[str, str | None]) -> dict[str, str | None]:
        return {key: environment.get(key) if value is None else value for key, value in variables.items()}

    on_host = partial(host_path, folder)
    own = inherited(service.environment)
    read: dict[str, str | None] = {}

    def lookup(key: str) -> str | None:
        return next((value for value in (environment.get(key), own.get(key), read.get(key)) if value is not None), None)

    for place, entry in enumerate(service.env_file):
        if (file := Path(on_host(entry.path))).is_file():
            read |= env_files.read(file, lookup)
            files.append(file)
        elif entry.required:
            raise references.error(document, ("services", name, "env_file", place), f"there is no file {file}")
    build = service.build
    if build:
        context = build.context if REMOTE.match(build.context) else on_host(build.context)
        build = build.model_copy(update={"context": context, "args": inherited(build.args)})
    volumes = {
        one.target: one.model_copy(update={"source": on_host(str(one.source))}) if one.type == "bind" else one
        for one in service.volumes
    }
    return service.model_copy(update={"environment": read | own, "build": build, "volumes": list(volumes.values())})
