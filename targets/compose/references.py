"""Checks the references from the services of a compose file to other services, volumes, networks and addresses."""

from __future__ import annotations

import graphlib
import itertools
from ipaddress import IPv4Address
from pathlib import Path

from splitbrain.harness.clusters.supervised.nodes import RESERVED_NAMES
from splitbrain.harness.contracts.errors import PlanError
from splitbrain.harness.contracts.suggestions import no_such
from splitbrain.harness.running.planning.documents import Document, Location
from splitbrain.harness.running.planning.plan import NODES_MAX
from splitbrain.targets.compose.fields import DEFAULT_NETWORK, NAME, SETTINGS, ComposeFile, Pool, Service

_OF_THE_KERNEL = ("/proc", "/sys", "/dev")


def error(document: Document, location: Location, message: str) -> PlanError:
    """Returns an error that names the file, the line and the field at `location`."""
    return document.error(f"{'.'.join(map(str, location))}: {message}", location)


def check(document: Document, content: ComposeFile, *, join_networks: bool = False) -> None:
    """Raises `PlanError` if a service refers to something that does not exist or is not supported.

    Services that have no network in common are an error too, unless `join_networks` is true.
    """
    for name, service in content.services.items():
        if not NAME.fullmatch(name):
            raise error(document, ("services", name), "expected a name of at most 63 letters, digits, `.`, `_` and `-`")
        _check_volumes(document, content, name, service)
        _check_replicas(document, content, name, service)
    if not 0 < sum(service.replicas for service in content.services.values()) <= NODES_MAX:
        raise error(document, ("services",), f"expected between 1 and {NODES_MAX} containers in total")
    _check_dependencies(document, content)
    _check_networks(document, content)
    if not join_networks:
        _check_connected(document, content)
    _check_addresses(document, content)


def pool(content: ComposeFile) -> Pool | None:
    """Returns the address pool that the services' static addresses belong to, or None if there is no such pool."""
    network = content.networks.get(next((name for one in content.services.values() for name in one.addresses), ""))
    return network.ipam.config[0] if network and network.ipam.config else None


def nodes_of(name: str, service: Service) -> list[str]:
    """Returns the names of a service's nodes, such as `web` for one replica, or `web-1` and `web-2` for two.

    A name that the simulator reserves is numbered even for one replica."""
    if service.replicas == 1 and name not in RESERVED_NAMES:
        return [name]
    return [f"{name}-{number + 1}" for number in range(service.replicas)]


def _check_replicas(document: Document, content: ComposeFile, name: str, service: Service) -> None:
    for field, what, value in (
        ("container_name", "container_name", service.container_name),
        ("hostname", "hostname", service.hostname),
        ("networks", "ipv4_address", service.addresses),
    ):
        if value and service.replicas > 1:
            raise error(document, ("services", name, field), f"{service.replicas} replicas cannot share one {what}")
    for node in nodes_of(name, service):
        if node != name and (node in content.services or not NAME.fullmatch(node)):
            message = f"the name of the replica {node} is too long, or is also the name of a service"
            raise error(document, ("services", name), message)


def _check_volumes(document: Document, content: ComposeFile, name: str, service: Service) -> None:
    for place, volume in enumerate(service.volumes):
        location = ("services", name, "volumes", place)
        if volume.type == "volume" and volume.source and volume.source not in content.volumes:
            message = f"the volume {volume.source} is not listed under the top-level `volumes`"
            raise error(document, location, f"{message}; a host path begins with ./ or /")
        if volume.type == "bind" and _is_special(Path(str(volume.source))):
            message = (
                f"mounting {volume.source} is not supported: a run mounts copies of ordinary files and directories. "
                f"To test without this mount, add `ignore: [{volume.source}]` to {SETTINGS}"
            )
            raise error(document, location, message)


def _is_special(path: Path) -> bool:
    if path == Path("/") or path.name == "docker.sock" or any(map(path.is_relative_to, _OF_THE_KERNEL)):
        return True
    try:
        return path.exists() and not path.is_file() and not path.is_dir()
    except OSError:  # reported when the path is copied
        return False


def _check_dependencies(document: Document, content: ComposeFile) -> None:
    for name, service in content.services.items():
        for other, dependency in service.depends_on.items():
            location = ("services", name, "depends_on", other)
            if other not in document.value["services"]:
                raise error(document, location, no_such("service", other, content.services))
            if other not in content.services and dependency.required:
                raise error(document, location, f"{other} will not run, because none of its profiles is active")
    try:
        graphlib.TopologicalSorter({name: one.depends_on for name, one in content.services.items()}).prepare()
    except graphlib.CycleError as problem:
        cycle = problem.args[1][::-1]
        message = f"the services wait for each other: {' -> '.join(cycle)}"
        raise error(document, ("services", cycle[0], "depends_on"), message) from None


def _check_networks(document: Document, content: ComposeFile) -> None:
    """Checks that the networks of the services exist.

    Also checks that the aliases and addresses of the services still work when all networks are joined into one.
    """
    static: dict[str, None] = {}
    aliased: dict[str, tuple[str, str]] = {}
    for name, service in content.services.items():
        location = ("services", name, "networks")
        for network, attachment in service.networks.items():
            if network != DEFAULT_NETWORK and network not in content.networks:
                raise error(document, location, f"the network {network} is not listed under the top-level `networks`")
            for alias in attachment.aliases:
                other, its_network = aliased.setdefault(alias, (name, network))
                if alias not in _aliases(content.services[other], network) and other != name:
                    message = f"the alias {alias} also names {other} on {its_network}, which is not supported"
                    raise error(document, location, f"{message}: a run joins all networks into one")
        static |= dict.fromkeys(service.addresses)
        if len(static) > 1:
            raise error(
                document, location, f"static addresses on several networks ({', '.join(static)}) are not supported"
            )


def _check_connected(document: Document, content: ComposeFile) -> None:
    networks = {name: list(one.networks) or [DEFAULT_NETWORK] for name, one in content.services.items() if one.replicas}
    for first, second in itertools.combinations(networks, 2):
        if set(networks[first]).isdisjoint(networks[second]):
            message = (
                f"isolated networks are not supported: {first} is on {', '.join(networks[first])}, and {second} is on "
                f"{', '.join(networks[second])}. To let all services reach each other, add `join_networks: true` to "
                f"{SETTINGS}"
            )
            raise error(document, ("services", second, "networks"), message)


def _aliases(service: Service, network: str) -> list[str]:
    return service.networks[network].aliases if network in service.networks else []


def _check_addresses(document: Document, content: ComposeFile) -> None:
    found = pool(content)
    taken: dict[IPv4Address, str] = {}
    static = [(name, *item) for name, service in content.services.items() for item in service.addresses.items()]
    for name, network, address in static:
        location = ("services", name, "networks", network, "ipv4_address")
        if found is None:
            raise error(document, location, "a static address needs a subnet in the network's `ipam.config`")
        subnet = found.subnet
        if address not in subnet or address in (subnet.network_address, subnet.broadcast_address):
            raise error(document, location, f"{address} is not a host address of the subnet {subnet}")
        if address.is_loopback or address.is_multicast or address.is_link_local:
            raise error(document, location, f"{address} is reserved; expected a private address such as 172.28.0.2")
        if taken.setdefault(address, name) != name:
            raise error(document, location, f"{address} is also the address of {taken[address]}")
