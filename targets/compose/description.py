"""Converts a compose file and its settings into the description that a plan stores."""

import logging
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

from pydantic import ValidationError

from splitbrain.harness.basics import yaml_files
from splitbrain.harness.basics.text import name_list, no_such
from splitbrain.harness.basics.yaml_files import Document
from splitbrain.harness.images.sources import STAND_IN
from splitbrain.harness.plans import capacity, targets
from splitbrain.harness.plans.syntax import descriptions_of_targets
from splitbrain.harness.secrets import confidential
from splitbrain.harness.secrets.literals import with_references
from splitbrain.targets.compose import planned_services, planning, variables
from splitbrain.targets.compose.fields import SETTINGS
from splitbrain.targets.compose.planned_services import PlannedService, escaped, role_of
from splitbrain.targets.compose.project import (
    Project,
    Settings,
    address_pool,
    field_error,
    nodes_of,
    read_settings,
    validate_settings,
)
from splitbrain.targets.target_files import field_types
from splitbrain.targets.target_files.fields import TestFields

NOTHING_TO_CHECK = """\
there is nothing to check. Add the service's OpenAPI description, a test command, a database's protocol, or a client:

  x-splitbrain:
    api: {{openapi: /openapi.json}}

or

  x-splitbrain:
    test:
      - {{node: {service}, command: /path/in/the/image}}  # must exit with 0
      - {{service: {service}}}  # or a service whose own command runs the tests

or

  x-splitbrain:
    client: postgresql  # see `splitbrain list protocols`

or

  x-splitbrain:
    clients: [{service}]
    client: {{python: client.py:Client}}
    claims: [linearizable]

With `test: []`, only crashes, assertions and health checks are judged, as suits a system with its own load.
`splitbrain new target --from {file}` writes such settings to a separate file (see docs/compose.md).
With `--language`, it also writes a first fault test (see docs/scenarios.md)"""

_log = logging.getLogger(__name__)


def describe(file: Path, options: Mapping[str, Any]) -> dict[str, Any]:
    """Fetches the images, and returns the `target` field of a plan, without any secrets. Raises `PlanError`."""
    has_scenario = "scenario" in options  # a pytest function is the load
    options = {name: value for name, value in options.items() if name != "scenario"}
    project, document = read_settings(file, options, tokens=True)
    for note in project.notes:
        _log.warning("note: %s", note)
    folder = file.parent.resolve()
    # Only the client runs on this machine. The paths in all other commands are paths in an image.
    given: dict[str, Any] = dict(document.value)
    if "test" in given or has_scenario:
        given["test"] = given.get("test") or []
    chosen = validate_settings(
        Settings, {key: one for key, one in given.items() if key != "client"}, document, as_typed=True
    )
    on_host = {key: one for key, one in given.items() if key == "client"}
    client = validate_settings(TestFields, on_host, document, folder=folder, as_typed=True)
    planning.check_services(chosen, project, document)
    _check_names(chosen, project, document)
    images = planning.images_of(project, chosen.images, folder)
    services = planning.with_templates(project, planning.plan_nodes(project, images, chosen.one_shot))
    try:
        chosen.check_health((name, role_of(name)) for name, service in services.items() if not service.health)
    except ValidationError as problem:
        raise yaml_files.as_plan_error(problem, document, Settings) from None
    described = {
        "folder": str(folder),
        "files": list(dict.fromkeys(str(one.resolve()) for one in (project.files[0], file))),
        **chosen.model_dump(mode="json", exclude_unset=True, include=set(TestFields.model_fields)),
        **client.model_dump(mode="json", exclude_unset=True),
        "services": _stored(services),
    }
    if chosen.ports:
        described["ports"] = _ports_of_nodes(chosen.ports, services)
    if chosen.upgrade:
        images |= planning.replaced_images(project, chosen.upgrade, folder)
        upgraded = planning.with_templates(project, planning.plan_nodes(project, images, chosen.one_shot))
        described["upgraded"] = _stored({name: one for name, one in upgraded.items() if one != services[name]})
    if on_host or {"port", "ports", "clients", "api"} & chosen.model_fields_set:
        named = chosen.clients or list(described.get("ports", ()))
        described["clients"] = named or _serving(chosen, client.client.usual_port, services, document)
    elif "test" not in chosen.model_fields_set and not any(service.tests for service in services.values()):
        if all(service.image != STAND_IN for service in services.values()):
            raise document.error(NOTHING_TO_CHECK.format(service=list(services)[-1], file=project.document.file))
        described["test"] = []  # an image that is not at hand may hold test templates
    if pool := address_pool(project.content):
        described["subnet"] = str(pool.subnet)
    in_images = (time_s for image, _ in images.values() for time_s in image.certificates())
    if not chosen.start_date and (
        date := field_types.after_certificates(variables.with_values(described), project.files[0].parent, in_images)
    ):
        described["start_date"] = date
    described, origins = variables.with_references(described)
    copied = [folder / name for name in targets.copied_files(on_host)]
    kept = with_references(described, [*project.files, file, *copied])
    name = _name(chosen, project, file, document)
    capacity.origins_in_targets[name] = capacity.Origin.within(document)
    descriptions_of_targets[name] = document
    target = {"name": name, targets.COMPOSE: kept}
    return confidential.with_secrets(
        target, planning.mounted_secrets(services.values(), project.files[0].parent), origins
    )


def declared_ports_by_role(file: Path, options: Mapping[str, Any]) -> dict[str, list[int]]:
    """Returns the declared ports of each role. A port range is represented by its first port. Raises `PlanError`."""
    roles: dict[str, list[int]] = {}
    for name, service in read_settings(file, options)[0].content.services.items():
        for node in nodes_of(name, service):
            roles.setdefault(role_of(node), []).extend(first for first, _ in (*service.ports, *service.expose))
    return roles


def _ports_of_nodes(ports: Mapping[str, int], nodes: Iterable[str]) -> dict[str, int]:
    """The entry of a node takes precedence over that of its role."""
    return {node: port for node in nodes if (port := ports.get(node) or ports.get(role_of(node)))}


def _stored(services: Mapping[str, PlannedService]) -> dict[str, Any]:
    return {name: escaped(one.model_dump(mode="json", exclude_defaults=True)) for name, one in services.items()}


def _name(chosen: Settings, project: Project, file: Path, document: Document) -> str:
    is_separate = Path(project.document.file) != file
    name = chosen.name or (file.stem if is_separate else project.content.name or project.files[0].parent.name)
    if chosen.name and name != Path(name).name:
        raise document.error(f"invalid name {name!r}; expected one like `kv`", ("name",))
    return name or "compose"


def _check_names(chosen: Settings, project: Project, document: Document) -> None:
    services = project.content.services
    nodes = [node for name, service in services.items() for node in nodes_of(name, service)]
    try:
        chosen.check_names(list(dict.fromkeys([*map(role_of, nodes), *nodes])))
    except ValidationError as problem:
        raise yaml_files.as_plan_error(problem, document, Settings) from None
    leader = [chosen.leader] if isinstance(chosen.leader, str) else []
    known = [*services, *(one.image for one in services.values() if one.image)]
    for field, names, kind, among in (
        ("one_shot", chosen.one_shot, "service", services),
        ("leader", leader, "service", nodes),
        ("ports", chosen.ports, "service or role", [*nodes, *map(role_of, nodes)]),
        ("images", chosen.images, "service or image", known),
        ("upgrade", chosen.upgrade, "service or image", known),
    ):
        if unknown := [name for name in names if name not in among]:
            raise field_error(document, (field,), no_such(kind, unknown[0], among))
    if chosen.logs:
        raise field_error(
            document, ("logs",), "not supported in compose files: only standard output and standard error are saved"
        )


def _serving(
    chosen: Settings, usual_port: int | None, services: Mapping[str, PlannedService], document: Document
) -> list[str]:
    """Returns the services that serve clients, as the default for the setting `clients`.

    `usual_port` is that of the client's protocol. Raises `PlanError` if those services have different roles.
    """
    tests = planned_services.suite_nodes(chosen, services)
    lasting = {name: one for name, one in services.items() if not (one.one_shot or one.tests or name in tests)}
    lasting = lasting or dict(services)
    port = chosen.port if "port" in chosen.model_fields_set else None
    if port is None and usual_port and any(service.has_port(usual_port) for service in lasting.values()):
        port = usual_port
    found = [name for name, one in lasting.items() if (one.has_port(port) if port else one.ports)] or list(lasting)
    if len(roles := dict.fromkeys(map(role_of, found))) > 1:
        message = (
            f"the client could connect to several roles: add `clients` to {SETTINGS}, with any of {name_list(roles)}"
        )
        raise document.error(message, ("client",))
    return found
