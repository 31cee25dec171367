"""Derives the settings with which `splitbrain new target --from` begins. No image is fetched."""

import os
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.errors import PlanError, SplitbrainError
from splitbrain.harness.contracts.protocol import WireProtocol
from splitbrain.harness.contracts.service_settings import Command, Mounted, ServiceSettings
from splitbrain.harness.contracts.system import ALL_FAULTS
from splitbrain.harness.plans.targets import Database, Front, Starter
from splitbrain.targets.compose import description, planned_services
from splitbrain.targets.compose.fields import ComposeFile, Service
from splitbrain.targets.compose.planned_services import role_of
from splitbrain.targets.compose.planning import SPARING_LABELS
from splitbrain.targets.compose.project import (
    COMPOSE,
    INTERPOLATE,
    Project,
    Settings,
    nodes_of,
    read_settings,
    settings_as_written,
    validate_settings,
)
from splitbrain.targets.target_files.field_types import split_command
from splitbrain.targets.target_files.protocol import PROTOCOL_KIND, create_protocol, protocol_attributes
from splitbrain.targets.target_files.sections import expand_api_shorthand

_TESTS = re.compile(r"(?:.*[-_.])?(?:(?:load|smoke)?test(?:s|er)?|e2e|integration|acceptance|smoke|k6)(?:[-_.]runner)?")
_IDLE = re.compile(r"\bsleep\s+(?:inf|\d{3})|\btail\s.*-[fF]\b|^(?:/\S*/)?(?:ba)?sh$")
_ARCHIVE = re.compile(r"(oci-archive:|docker-archive:|oci:)(?!/)")


def starter_settings(file: Path, folder: Path, *, finds_tests: bool) -> Starter:
    """Returns settings for a file in `folder`. They include those that `file` has already. Raises `PlanError`.

    If `finds_tests` is true and the settings have no checks, the services that look like tests are named as such.
    """
    compose, overrides, own = settings_as_written(file)
    kept, added = _moved(dict(own.value), file.parent, folder), dict[str, Any]()
    if Path(compose.file) == file and "$" in str(kept):
        kept[INTERPOLATE] = True
    project, document = read_settings(file, {})
    if finds_tests and not (kept.get("test") or kept.get("client") or kept.get("api")):
        with suppress(PlanError):  # a profile may not work on this machine
            added = _test_services(file, project, document.value.get("profiles", []))
            project, document = read_settings(file, added)
    given = {name: one for name, one in document.value.items() if name in ("spare", "one_shot", "test") and one}
    chosen = validate_settings(Settings, given, document)
    files = [os.path.relpath(one, folder) for one in (Path(compose.file), *overrides)]
    ports = _fronts_last(project, description.declared_ports_by_role(file, added))
    is_usual = overrides == settings_as_written(Path(compose.file))[1]
    lasting = {name: one for name, one in project.content.services.items() if name not in _ended(project, chosen)}
    exposed = _exposed_to_partitions(project, chosen)
    return Starter(
        {COMPOSE: files[0] if is_usual else files, **kept, **added},
        ports,
        sum(exposed.values()) >= 2,
        [one.service for one in chosen.test if one.service and added],
        files,
        _front(project, ports),
        databases(lasting, project.content),
        may_partition=len(exposed) >= 2,
    )


def _front(project: Project, ports: Mapping[str, list[int]]) -> Front:
    """Returns the first node of the last role that has a port."""
    role = next((role for role in reversed(list(ports)) if ports[role]), list(ports)[-1])
    services = project.content.services
    nodes = ((node, service) for name, service in services.items() for node in nodes_of(name, service))
    node, service = next((node, service) for node, service in nodes if role_of(node) == role)
    return Front(node, next(iter(ports[role]), None), list(service.networks))


def _fronts_last(project: Project, ports: dict[str, list[int]]) -> dict[str, list[int]]:
    """Moves the roles on which no service depends to the end. Clients are more likely to connect to one of those."""
    services = project.content.services
    needed = {name for service in services.values() for name in service.depends_on} & services.keys()
    behind = {role_of(node) for name in needed for node in nodes_of(name, services[name])}
    return dict(sorted(ports.items(), key=lambda item: item[0] not in behind))


def _moved(fields: dict[str, Any], old: Path, new: Path) -> dict[str, Any]:
    """Rewrites the host paths in settings that move from the directory `old` to the directory `new`."""
    base = os.path.relpath(old, new)

    def moved(word: str) -> str:
        is_file = not word.startswith("/") and os.path.isfile(old / word)  # noqa: PTH113 - `Path` raises for long text
        return f"{base}/{word.removeprefix('./')}" if is_file else word.replace("{folder}", f"{{folder}}/{base}")

    for key in ("images", "upgrade"):
        if isinstance(images := fields.get(key), Mapping):
            anchored = (_ARCHIVE.sub(lambda kind: f"{kind[0]}{base}/", str(one), count=1) for one in images.values())
            fields[key] = dict(zip(images, anchored, strict=True))
    if api := expand_api_shorthand(fields.get("api")):
        paths = {name: path for name in ("openapi", "file") if isinstance(path := api.get(name), str)}
        fields["api"] = {**api, **{name: os.path.join(base, path) for name, path in paths.items()}}  # noqa: PTH118
    if isinstance(fields.get("client"), Mapping):
        client = fields["client"] = dict(fields["client"])
        if isinstance(named := client.get("python"), str):
            path, colon, name = named.rpartition(":")
            client["python"] = f"{moved(path)}{colon}{name}"
        if command := client.get("command"):
            with suppress(ValueError, TypeError):  # a run reports the invalid command
                client["command"] = [
                    moved(str(one)) for one in (split_command(command, old) if isinstance(command, str) else command)
                ]
    return fields


def _test_services(file: Path, project: Project, profiles: list[str]) -> dict[str, Any]:
    """Returns the settings that name the test services, and that activate a profile for them if necessary."""
    written = project.document.value["services"]
    for name in filter(_TESTS.fullmatch, written):
        own = [] if name in project.content.services else written[name].get("profiles", [])[:1]
        active = [*(profiles or _from_environment(project)), *map(str, own)]
        added: dict[str, Any] = {"profiles": active} if own else {}
        services = read_settings(file, added)[0].content.services if own else project.content.services
        is_needed = any(name in other.depends_on for other in services.values())
        if name in services and not is_needed and _runs_tests(services[name]):
            return added | {"test": [{"service": name}]}
    return {}


def _from_environment(project: Project) -> list[str]:
    return (project.environment.get("COMPOSE_PROFILES") or "").replace(",", " ").split()


def _runs_tests(service: Service) -> bool:
    """Returns whether a service with the name of a test is neither a server nor a container that only waits."""
    command = " ".join([*(service.entrypoint or ()), *(service.command or ())])
    is_server = service.ports or service.expose or service.healthcheck.test or service.restart not in ("no", None)
    return bool(command or service.build) and not is_server and not _IDLE.search(command)


def _ended(project: Project, chosen: Settings) -> set[str]:
    """Returns the services that exit before the load begins."""
    awaited = (pair for service in project.content.services.values() for pair in service.depends_on.items())
    return {*chosen.one_shot, *(name for name, one in awaited if one.condition == "service_completed_successfully")}


def _exposed_to_partitions(project: Project, chosen: Settings) -> dict[str, bool]:
    """Returns the nodes that partitions may affect, each with whether that is certain.

    It is not for a service that has no port, health check or dependent service, whose image may hold test templates.
    """
    services = project.content.services
    awaited = {name for service in services.values() for name in service.depends_on}
    ended = _ended(project, chosen)
    spared = {name for name, families in chosen.spare.items() if {ALL_FAULTS, "partition"}.intersection(families)}
    exposed = [
        (node, bool(service.ports or service.expose or service.healthcheck.test or name in awaited))
        for name, service in services.items()
        if name not in ended
        and not service.network_mode
        and not {*service.labels, *service.annotations} & {*SPARING_LABELS}
        for node in nodes_of(name, service)
        if not spared & {node, role_of(node)}
    ]
    tests = planned_services.suite_nodes(chosen, (node for node, _ in exposed))
    return {node: is_server for node, is_server in exposed if node not in tests}


# Tells the servers of a protocol from its proxies and its tools. A command outranks the name of an image.

_BALANCERS = ("haproxy",)
"""The proxies for any protocol. Only a declared port shows which one they carry. nginx is usually an application."""

_TOOLS = (
    *("*cli", "zkCli.sh", "*admin", "*bench", "*benchmark", "*exporter", "*dump", "*restore", "*import"),
    *("psql", "pg_isready", "pg_basebackup", "patronictl", "mysql", "mysqlsh", "mariadb", "mongo", "mongosh"),
    *("etcdctl", "rabbitmqctl", "nats"),
    *("kafka-topics*", "kafka-console-*", "kafka-configs*", "kafka-acls*", "connect-*"),
)
"""The clients that the images of servers contain. Some have the name of the image."""


@dataclass(frozen=True, slots=True)
class Software:
    """What a protocol says about the programs and images that speak it."""

    factory: WireProtocol
    port: int

    @property
    def server_names(self) -> Sequence[str]:
        return self.factory.server_names

    @property
    def proxy_ports(self) -> Mapping[str, int]:
        return self.factory.proxy_ports

    @property
    def names(self) -> Sequence[str]:
        return (*self.server_names, *self.proxy_ports)


@dataclass(slots=True)
class Roles:
    """The services of one protocol. Each server and proxy has the ports on which it may serve clients.

    `helpers` have the image of a server, but run another program. `balancers` may be in front of the servers.
    `settings` are those of the servers and the proxies. The settings of those `without_port` suggest no port.
    """

    servers: dict[str, Sequence[int]] = field(default_factory=dict)
    proxies: dict[str, Sequence[int]] = field(default_factory=dict)
    helpers: list[str] = field(default_factory=list)
    balancers: list[str] = field(default_factory=list)
    settings: dict[str, ServiceSettings] = field(default_factory=dict)
    without_port: list[str] = field(default_factory=list)

    @property
    def members(self) -> set[str]:
        return {*self.servers, *self.proxies}


def roles_of(
    software: Software, services: Mapping[str, Service], written: Mapping[str, ServiceSettings], known: Sequence[str]
) -> Roles:
    """Assigns the services to the roles of one protocol. `known` has the programs of all protocols."""
    roles, unnamed = Roles(), []
    for name, service in services.items():
        node = replace(written[name], server_names=software.names)
        has_own_image = bool(service.image and _matching(software.names, [node.image_name]))
        programs = [command.program for command in node.commands if not _is_tool(command)]
        if _matching(software.names, programs):
            _add(roles, software, name, service, node, [node.main.program] if node.main else programs)
        elif _matching(_BALANCERS, [*programs, node.image_name]):
            roles.balancers.append(name)
        elif _matching(known, programs) or _only_runs_tools(node.commands):
            roles.helpers += [name] * has_own_image
        elif has_own_image:
            _add(roles, software, name, service, node, [node.image_name])
        elif _matching(software.names, [role_of(name)]) and _may_listen(software, service, node):
            _add(roles, software, name, service, node, [role_of(name)])
        elif software.port in declared_ports(service):
            unnamed.append(name)
    named = set(roles.servers)
    for name in unnamed:
        is_in_front = named & services[name].depends_on.keys() and not _has_login(software, written[name])
        (roles.proxies if is_in_front else roles.servers)[name] = [software.port]
    for name in [name for name in roles.balancers if software.port in declared_ports(services[name])]:
        roles.balancers.remove(name)
        roles.proxies[name] = [software.port]
    return roles


def declared_ports(service: Service) -> list[int]:
    return [first for first, _ in (*service.ports, *service.expose)]


def _add(
    roles: Roles, software: Software, name: str, service: Service, node: ServiceSettings, names: Sequence[str]
) -> None:
    """Adds a server or a proxy, whichever of them `names` means. A proxy often takes over the port of its servers."""
    stated = software.factory.client_ports(node)
    if stated is None or stated:  # only a run needs the login, but reading it completes `node.unread`
        software.factory.login_in_files(node)
    roles.settings[name] = node
    roles.without_port += [name] * (stated is None)
    if proxy := _matching(software.proxy_ports, names):
        usual = [software.proxy_ports[proxy], *[software.port] * (software.port in declared_ports(service))]
        roles.proxies[name] = usual if stated is None else stated
    else:
        roles.servers[name] = [software.port] if stated is None else stated


def _is_tool(command: Command) -> bool:
    return command.runs(*_TOOLS)


def _only_runs_tools(commands: Sequence[Command]) -> bool:
    """Returns whether the commands end with a client, or only wait. One in the background may be a server."""
    working = [command for command in commands if not command.is_idle]
    if not commands or any(command.is_in_background for command in working):
        return False
    return not working or _is_tool(working[-1])


def _may_listen(software: Software, service: Service, node: ServiceSettings) -> bool:
    """Returns whether a service declares no port, or one of the protocol's."""
    declared = declared_ports(service)
    stated = software.factory.client_ports(node) or ()
    return not declared or not {software.port, *software.proxy_ports.values(), *stated}.isdisjoint(declared)


def _has_login(software: Software, node: ServiceSettings) -> bool:
    return bool(software.factory.login_of(node.environment, node.command))


def _matching(patterns: Iterable[str], names: Sequence[str]) -> str | None:
    return next((pattern for pattern in patterns if any(fnmatchcase(name, pattern) for name in names)), None)


# Recognizes the databases of a compose file from what the protocols say about their servers. No image is fetched.


def databases(services: Mapping[str, Service], file: ComposeFile) -> list[Database]:
    """Returns one entry for each protocol that some of the lasting services `services` of a file may speak."""
    software = dict(_software())
    written = {name: _settings_of(name, file) for name in services}
    known = [name for programs in software.values() for name in programs.names]
    of_protocols = {protocol: roles_of(software[protocol], services, written, known) for protocol in software}
    present = {protocol: roles for protocol, roles in of_protocols.items() if roles.members}
    parts = {name for roles in present.values() for name in (*roles.members, *roles.helpers, *roles.balancers)}
    fronts = [protocol for protocol in present if not _is_backend(protocol, present, services)]
    whole = fronts[0] if len(fronts) == 1 and parts == set(services) else None
    candidates = (_database(protocol, roles, services, protocol == whole) for protocol, roles in present.items())
    return [database for database in candidates if database.clients]


def _software() -> Iterator[tuple[str, Software]]:
    for protocol in plugins.names(PROTOCOL_KIND):
        try:
            yield protocol, Software(protocol_attributes(protocol), create_protocol(protocol, {}).port)
        except SplitbrainError:  # a third party's protocol may be broken, or have required options
            continue


def _settings_of(name: str, file: ComposeFile) -> ServiceSettings:
    """The name of a service that is built stands for that of its image."""
    service = file.services[name]
    mounts: dict[str, Path | str] = {}
    for volume in service.volumes:
        named = file.volumes.get(volume.source or "") if volume.type == "volume" else None
        if source := volume.source if volume.type == "bind" else named and named.bound:
            mounts[volume.target] = Path(source)
    for grants, contents in ((service.configs, file.configs), (service.secrets, file.secrets)):
        for grant in grants:
            if content := contents.get(grant.source):
                mounts[grant.target] = Path(content.file) if content.file else content.content or ""
    aliases = (alias for attachment in service.networks.values() for alias in attachment.aliases)
    return ServiceSettings(
        {variable: value for variable, value in service.environment.items() if value is not None},
        [*(service.entrypoint or ()), *(service.command or ())],
        service.image or role_of(name),
        Mounted(mounts),
        [name, *filter(None, (service.hostname, service.container_name)), *aliases],
    )


def _database(protocol: str, roles: Roles, services: Mapping[str, Service], is_whole_system: bool) -> Database:
    reached = {name: ports for name, ports in (roles.proxies or roles.servers).items() if ports}
    chosen = {name: _port(services[name], ports) for name, ports in reached.items()}
    ports = {node: chosen[name] for name in reached for node in nodes_of(name, services[name])}
    clients = list(dict.fromkeys(map(role_of, ports)))
    # A role is too wide if it includes other services, as `db` does with the proxy `db` and the server `db1`.
    if any(role_of(name) in clients for name in services.keys() - reached.keys()):
        clients = list(ports)
    questions = [*_about_ports(roles, services, reached, chosen), *_about_roles(roles, list(reached))]
    return Database(protocol, clients, ports, is_whole_system, questions, list(_unread(roles, services)))


def _port(service: Service, candidates: Sequence[int]) -> int:
    """Returns the first candidate that the service declares, or else the first. Other ports may be a web console's."""
    return next((port for port in candidates if port in declared_ports(service)), candidates[0])


def _about_ports(
    roles: Roles, services: Mapping[str, Service], candidates: Mapping[str, Sequence[int]], chosen: Mapping[str, int]
) -> Iterator[str]:
    """Yields a question for each port that is a guess."""
    field = "port" if len(set(chosen.values())) == 1 else "ports"
    for name, port in chosen.items():
        declared = declared_ports(services[name])
        if port in declared:
            continue
        node = roles.settings.get(name)
        is_stated = node is not None and name not in roles.without_port and node.mentions(str(port))
        others = ", ".join(str(other) for other in dict.fromkeys((*candidates[name], *declared)) if other != port)
        if others and not (is_stated and len(candidates[name]) == 1):
            yield f"does {name} serve clients on port {port}, and not on {others}? If not, correct `{field}`"
        elif not is_stated and node and (files := ", ".join(path for path in node.paths if path not in node.unread)):
            yield f"no port was found in {files}: does {name} serve clients on port {port}? If not, correct `{field}`"


def _about_roles(roles: Roles, reached: Sequence[str]) -> Iterator[str]:
    """Yields a question for each service whose program is unknown and unlike the others', and for each balancer."""
    mains = {name: roles.settings[name].main for name in reached if name in roles.settings}
    programs = {name: main.program if main else "" for name, main in mains.items()}
    for name, main in mains.items():
        is_unknown = main and main.program and not main.runs(*roles.settings[name].server_names)
        if is_unknown and len(set(programs.values())) > 1:
            yield f"is {name}, which runs {programs[name]}, a server? If not, remove it from `clients`"
    for name in roles.balancers if not roles.proxies else ():
        yield f"should the clients connect through {name}? If so, name it and its port in `clients` and `port`"


def _unread(roles: Roles, services: Mapping[str, Service]) -> Iterator[str]:
    """Yields a line for each source of settings that could not be read, with the services that have it."""
    affected: dict[tuple[str, str], list[str]] = {}
    for name, node in roles.settings.items():
        built = {"the settings in the image": "it is built from a Dockerfile"} if services[name].build else {}
        for what, why in {**built, **node.unread}.items():
            affected.setdefault((what, why), []).append(name)
    for (what, why), names in affected.items():
        yield f"{what} of {', '.join(names)}: {why}"


def _is_backend(protocol: str, present: Mapping[str, Roles], services: Mapping[str, Service]) -> bool:
    """Returns whether the servers of another protocol use these, as Kafka does ZooKeeper, and Patroni etcd."""
    own = present[protocol].members
    addresses = [f"{name}:{port}" for name, ports in present[protocol].servers.items() for port in ports]
    for roles in (roles for other, roles in present.items() if other != protocol):
        is_awaited = any(own & services[name].depends_on.keys() for name in roles.members - own)
        is_named = any(node.mentions(address) for node in roles.settings.values() for address in addresses)
        if is_awaited or is_named or not own.isdisjoint(roles.helpers):
            return True
    return False
