"""Checks the references from the services of a compose file to other services, volumes, secrets and networks."""

from __future__ import annotations

import graphlib
from collections.abc import Sequence
from ipaddress import IPv4Address, IPv4Network

from splitbrain.harness.clusters.supervised.nodes import RESERVED_NAMES
from splitbrain.harness.contracts.errors import PlanError
from splitbrain.harness.contracts.suggestions import no_such
from splitbrain.harness.running.planning._reading.documents import Document, Location
from splitbrain.harness.running.planning.plan import NODES_MAX
from splitbrain.targets.compose.fields import (
    DEFAULT_NETWORK,
    NAME,
    SETTINGS,
    BuildSecret,
    ComposeFile,
    Grant,
    Pool,
    Service,
)

_MODES = ("none", "host", "bridge", "default")


def error(document: Document, location: Location, message: str) -> PlanError:
    """Returns an error that names the file, the line and the field at `location`."""
    return document.error(f"{'.'.join(map(str, location))}: {message}", location)


def check(document: Document, content: ComposeFile, *, join_networks: bool = False) -> None:
    """Raises `PlanError` if a service refers to something that does not exist. `join_networks` has no effect."""
    for name, service in content.services.items():
        if not NAME.fullmatch(name):
            raise error(document, ("services", name), "expected a name of at most 63 letters, digits, `.`, `_` and `-`")
        _check_files(document, content, name, service)
        _check_networks(document, content, name, service)
        _check_replicas(document, content, name, service)
    if not 0 < sum(service.replicas for service in content.services.values()) <= NODES_MAX:
        raise error(document, ("services",), f"expected between 1 and {NODES_MAX} containers in total")
    _check_dependencies(document, content)
    _check_addresses(document, content)


def pool(content: ComposeFile) -> Pool | None:
    """Returns the address pool that the services' static addresses belong to, or None if there is no such pool."""
    network = content.networks.get(next((name for one in content.services.values() for name in one.addresses), ""))
    pools = [one for one in (network.ipam.config if network else ()) if isinstance(one.subnet, IPv4Network)]
    static = [address for one in content.services.values() for address in one.addresses.values()]
    return next((one for one in pools if one.subnet and static[0] in one.subnet), pools[0] if pools else None)


def named(content: ComposeFile, reference: str) -> str:
    """Returns the service that `NAME`, `service:NAME` or `container:NAME` refers to. The service may not exist."""
    kind, _, name = reference.rpartition(":")
    found = (other for other, one in content.services.items() if kind == "container" and one.container_name == name)
    return next(found, name)


def network_host(content: ComposeFile, service: Service) -> str | None:
    """Returns the service that the `network_mode` of a service names, if any."""
    return named(content, mode) if (mode := service.network_mode or "").startswith(("service:", "container:")) else None


def volume_sources(content: ComposeFile, service: Service) -> list[tuple[str, bool]]:
    """Returns the services in a service's `volumes_from`, and whether their volumes are mounted read-only."""
    return [
        (named(content, one.removesuffix(":ro").removesuffix(":rw")), one.endswith(":ro"))
        for one in service.volumes_from
    ]


def implied_dependencies(content: ComposeFile, service: Service) -> dict[str, str]:
    """Returns the services that must start first although `depends_on` may omit them, with the field that says so."""
    host = network_host(content, service)
    return {
        **{link.partition(":")[0]: "links" for link in service.links},
        **{other: "volumes_from" for other, _ in volume_sources(content, service)},
        **({host: "network_mode"} if host else {}),
    }


def nodes_of(name: str, service: Service) -> list[str]:
    """Returns the names of a service's nodes, such as `web` for one replica, or `web-1` and `web-2` for two.

    A name that the simulator reserves is numbered even for one replica."""
    if service.replicas == 1 and name not in RESERVED_NAMES:
        return [name]
    return [f"{name}-{number + 1}" for number in range(service.replicas)]


def _check_replicas(document: Document, content: ComposeFile, name: str, service: Service) -> None:
    for field, what, value in (
        ("container_name", "container_name", service.container_name),
        ("networks", "ipv4_address", service.addresses),
    ):
        if value and service.replicas > 1:
            raise error(document, ("services", name, field), f"{service.replicas} replicas cannot share one {what}")
    for node in nodes_of(name, service):
        if node != name and (node in content.services or not NAME.fullmatch(node)):
            message = f"the name of the replica {node} is too long, or is also the name of a service"
            raise error(document, ("services", name), message)


def _check_files(document: Document, content: ComposeFile, name: str, service: Service) -> None:
    for place, volume in enumerate(service.volumes):
        if volume.type == "volume" and volume.source and volume.source not in content.volumes:
            message = f"the volume {volume.source} is not listed under the top-level `volumes`"
            raise error(document, ("services", name, "volumes", place), f"{message}; a host path begins with ./ or /")
    uses: tuple[tuple[Location, str, Sequence[Grant | BuildSecret]], ...] = (
        (("secrets",), "secrets", service.secrets),
        (("configs",), "configs", service.configs),
        (("build", "secrets"), "secrets", service.build.secrets if service.build else []),
    )
    for field, kind, grants in uses:
        for place, grant in enumerate(grants):
            if (defined := getattr(content, kind).get(grant.source)) is None:
                message = f"{grant.source} is not listed under the top-level `{kind}`"
                raise error(document, ("services", name, *field, place), message)
            if not defined.file and defined.content is None:
                message = "expected a `file`, an `environment` variable or `content`"
                if defined.environment:
                    message = f"the variable {defined.environment} is not set"
                elif defined.external:
                    message = "a run cannot read the engine's store: give it a `file` in an override file"
                raise error(document, (kind, grant.source), message)


def _check_dependencies(document: Document, content: ComposeFile) -> None:
    for name, service in content.services.items():
        implied = implied_dependencies(content, service)
        for other, dependency in service.depends_on.items():
            location = (
                ("services", name, implied[other]) if other in implied else ("services", name, "depends_on", other)
            )
            if other not in document.value["services"]:
                raise error(document, location, no_such("service", other, content.services))
            if other not in content.services and (dependency.required or other in implied):
                message = f"{other} will not run, because none of its profiles is active: see `profiles` in {SETTINGS}"
                raise error(document, location, message)
            if implied.get(other, "links") != "links" and not content.services[other].replicas and service.replicas:
                raise error(document, location, f"{other} will not run, because it has no replicas")
    try:
        graphlib.TopologicalSorter({name: one.depends_on for name, one in content.services.items()}).prepare()
    except graphlib.CycleError as problem:
        cycle = problem.args[1][::-1]
        message = f"the services wait for each other: {' -> '.join(cycle)}"
        raise error(document, ("services", cycle[0], "depends_on"), message) from None


def _check_networks(document: Document, content: ComposeFile, name: str, service: Service) -> None:
    for network in service.networks:
        if network != DEFAULT_NETWORK and network not in content.networks:
            message = f"the network {network} is not listed under the top-level `networks`"
            raise error(document, ("services", name, "networks"), message)
    if service.network_mode not in (None, *_MODES) and not network_host(content, service):
        message = f"expected service:NAME, none, bridge or host, got {service.network_mode!r:.80}"
        raise error(document, ("services", name, "network_mode"), message)


def _check_addresses(document: Document, content: ComposeFile) -> None:
    found = pool(content)
    taken: dict[IPv4Address, str] = {}
    static = [(name, *item) for name, service in content.services.items() for item in service.addresses.items()]
    for name, network, _ in static:
        location = ("services", name, "networks", network, "ipv4_address")
        if network != static[0][1]:
            message = (
                f"static addresses on several networks ({static[0][1]}, {network}) are not supported, because a node "
                "has one address: keep those of one network, and refer to the other services by name"
            )
            raise error(document, location, message)
    for name, network, address in static:
        location = ("services", name, "networks", network, "ipv4_address")
        if found is None or found.subnet is None:
            raise error(document, location, "a static address needs a subnet in the network's `ipam.config`")
        subnet = found.subnet
        if address not in subnet or address in (subnet.network_address, subnet.broadcast_address):
            raise error(document, location, f"{address} is not a host address of the subnet {subnet}")
        if address.is_loopback or address.is_multicast or address.is_link_local:
            raise error(document, location, f"{address} is reserved; expected a private address such as 172.28.0.2")
        if taken.setdefault(address, name) != name:
            raise error(document, location, f"{address} is also the address of {taken[address]}")
