"""Checks what the services of a compose file refer to: other services, volumes, networks and addresses."""

from __future__ import annotations

import graphlib
from ipaddress import IPv4Address
from pathlib import Path

from splitbrain.harness.clusters.supervised.nodes import HARNESS
from splitbrain.harness.contracts.errors import PlanError
from splitbrain.harness.contracts.suggestions import no_such
from splitbrain.harness.running.planning.documents import Document, Location
from splitbrain.targets.compose.fields import DEFAULT_NETWORK, NAME, ComposeFile, Pool, Service

_OF_THE_KERNEL = ("/proc", "/sys", "/dev")


def error(document: Document, location: Location, message: str) -> PlanError:
    """Returns an error that names the file, the line and the field at `location`."""
    return document.error(f"{'.'.join(map(str, location))}: {message}", location)


def check(document: Document, content: ComposeFile) -> None:
    """Raises `PlanError` if a service refers to something that does not exist or is not supported."""
    for name, service in content.services.items():
        if not NAME.fullmatch(name):
            raise error(document, ("services", name), "expected a name of at most 63 letters, digits, `.`, `_` and `-`")
        if name == HARNESS:
            raise error(document, ("services", name), "the simulator uses this name for itself: rename the service")
        _check_volumes(document, content, name, service)
    _check_dependencies(document, content)
    _check_networks(document, content)
    _check_addresses(document, content)


def pool(content: ComposeFile) -> Pool | None:
    """Returns the address pool of the services' network, if the file defines one."""
    network = content.networks.get(_networks(next(iter(content.services.values())))[0])
    return network.ipam.config[0] if network and network.ipam.config else None


def _networks(service: Service) -> list[str]:
    return list(service.networks) or [DEFAULT_NETWORK]


def _check_volumes(document: Document, content: ComposeFile, name: str, service: Service) -> None:
    for place, volume in enumerate(service.volumes):
        location = ("services", name, "volumes", place)
        if volume.type == "volume" and volume.source and volume.source not in content.volumes:
            message = f"the volume {volume.source} is not listed under the top-level `volumes`"
            raise error(document, location, f"{message}; a host path begins with ./ or /")
        if volume.type == "bind" and _is_special(Path(str(volume.source))):
            message = (
                f"mounting {volume.source} is not supported: a run mounts copies of ordinary files and directories"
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
                raise error(document, location, f"no profile of {other} is active")
    try:
        graphlib.TopologicalSorter({name: one.depends_on for name, one in content.services.items()}).prepare()
    except graphlib.CycleError as problem:
        cycle = problem.args[1][::-1]
        message = f"the services wait for each other: {' -> '.join(cycle)}"
        raise error(document, ("services", cycle[0], "depends_on"), message) from None


def _check_networks(document: Document, content: ComposeFile) -> None:
    used: dict[str, None] = {}
    for name, service in content.services.items():
        location = ("services", name, "networks")
        for network in _networks(service):
            if network != DEFAULT_NETWORK and network not in content.networks:
                raise error(document, location, f"the network {network} is not listed under the top-level `networks`")
            used[network] = None
        if len(used) > 1:
            message = f"several networks ({', '.join(used)}) are not supported: all services must be on the same one"
            raise error(document, location, message)


def _check_addresses(document: Document, content: ComposeFile) -> None:
    found = pool(content)
    taken: dict[IPv4Address, str] = {}
    for name, service in content.services.items():
        if (address := service.attachment.ipv4_address) is None:
            continue
        location = ("services", name, "networks", _networks(service)[0], "ipv4_address")
        if found is None:
            raise error(document, location, "a static address needs a subnet in the network's `ipam.config`")
        subnet = found.subnet
        if address not in subnet or address in (subnet.network_address, subnet.broadcast_address):
            raise error(document, location, f"{address} is not a host address of the subnet {subnet}")
        if address.is_loopback or address.is_multicast or address.is_link_local:
            raise error(document, location, f"{address} is reserved; expected a private address such as 172.28.0.2")
        if taken.setdefault(address, name) != name:
            raise error(document, location, f"{address} is also the address of {taken[address]}")
