"""Recognizes the databases of a compose file from what the protocols say about their servers. No image is fetched."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from splitbrain.harness.contracts import plugins
from splitbrain.harness.contracts._service_settings import Mounted, ServiceSettings
from splitbrain.harness.contracts.errors import SplitbrainError
from splitbrain.harness.running.planning._targets.compose_starter import Database
from splitbrain.targets.compose import references
from splitbrain.targets.compose._roles import Roles, Software, declared_ports, roles_of
from splitbrain.targets.compose.fields import ComposeFile, Service
from splitbrain.targets.compose.planned import role_of
from splitbrain.targets.program._protocol import PROTOCOL_KIND, create_protocol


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
            yield protocol, Software(plugins.load(PROTOCOL_KIND, protocol), create_protocol(protocol, {}).port)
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
    ports = {node: chosen[name] for name in reached for node in references.nodes_of(name, services[name])}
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
