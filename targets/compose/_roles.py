"""Tells the servers of a protocol from its proxies and its tools. A command outranks the name of an image."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase

from splitbrain.harness.contracts._service_settings import Command, ServiceSettings
from splitbrain.harness.contracts._wire_protocol import FindsLogin, KnowsImages, OfProtocol
from splitbrain.targets.compose.fields import Service
from splitbrain.targets.compose.planned import role_of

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

    factory: object
    port: int

    @property
    def server_names(self) -> Sequence[str]:
        return self.factory.server_names if isinstance(self.factory, KnowsImages) else ()

    @property
    def proxy_ports(self) -> Mapping[str, int]:
        return self.factory.proxy_ports if isinstance(self.factory, KnowsImages) else {}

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
    stated = OfProtocol(software.factory).client_ports(node)
    if stated is None or stated:  # only a run needs the login, but reading it completes `node.unread`
        OfProtocol(software.factory).login_in_files(node)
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
    stated = OfProtocol(software.factory).client_ports(node) or ()
    return not declared or not {software.port, *software.proxy_ports.values(), *stated}.isdisjoint(declared)


def _has_login(software: Software, node: ServiceSettings) -> bool:
    factory = software.factory
    return isinstance(factory, FindsLogin) and bool(factory.login_of(node.environment, node.command))


def _matching(patterns: Iterable[str], names: Sequence[str]) -> str | None:
    return next((pattern for pattern in patterns if any(fnmatchcase(name, pattern) for name in names)), None)
