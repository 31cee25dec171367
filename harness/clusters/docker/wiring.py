"""The network settings of a run's containers.

All containers are on one bridge, so that a node has one address, to which network faults refer. The networks of a
system are imitated on that bridge. A node has no route to the nodes with which it shares no network, and the engine's
name server gives each node its own view of the names.
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from splitbrain.harness.clusters.docker import names
from splitbrain.harness.contracts.system import System, SystemNode

_NOWHERE = "splitbrain-nowhere"
"""A name that no container has. A link to it hides another name."""

_IPV6 = {"net.ipv6.conf.default.disable_ipv6": "1", "net.ipv6.conf.lo.disable_ipv6": "0"}
"""Leaves a node only `::1`. The rules match IPv4 addresses, so nodes must not reach each other over link-local IPv6.

The engine applies these in any order, so `all` cannot be used. It disables IPv6 on a device that it has added earlier.
"""


def is_attached(node: SystemNode) -> bool:
    """Returns whether a node has its own device on the bridge."""
    return bool(node.networks) and not node.network_of


def unreachable(system: System, name: str, addresses: Mapping[str, str]) -> list[str]:
    """Returns the addresses on the bridge that a node must not reach."""
    reachable = system.reachable_from(name)
    others = [node.name for node in system.nodes if is_attached(node) and node.name not in reachable]
    return [addresses[other] for other in others] if is_attached(system.node(name)) else []


def settings(system: System, run: str, addresses: Mapping[str, str]) -> dict[str, dict[str, Any]]:
    """Returns the network fields of each container's configuration, in the format of the Docker API."""
    views = {node.name: system.names_seen_by(node.name) for node in system.nodes if is_attached(node)}
    aliases, links = _names(views)
    found: dict[str, dict[str, Any]] = {}
    for node in system.nodes:
        if node.network_of:
            found[node.name] = {"HostConfig": {"NetworkMode": f"container:{names.container(run, node.network_of)}"}}
            continue
        # As in Compose, a node with its own image finds the other nodes only through the name server.
        listed = {} if node.container else views.get(node.name, {})
        hosts = [*node.extra_hosts, *((host, addresses[other]) for host in listed for other in listed[host])]
        host_config = {
            "NetworkMode": names.network(run) if node.networks else "none",
            "ExtraHosts": [f"{host}:{address}" for host, address in hosts],
            "Sysctls": dict(_IPV6) if Path("/proc/sys/net/ipv6").exists() else {},
        }
        found[node.name] = {"Hostname": node.names[0], "HostConfig": host_config}
        if node.networks:
            address = {"IPv4Address": addresses[node.name]}
            endpoint = {"IPAMConfig": address, "Aliases": aliases[node.name], "Links": links[node.name]}
            found[node.name]["NetworkingConfig"] = {"EndpointsConfig": {names.network(run): endpoint}}
    return found


def _names(views: Mapping[str, Mapping[str, list[str]]]) -> tuple[dict[str, list[str]], dict[str, list[str]]]:
    """Returns the aliases and the links of each container. `views` has the names that each node must resolve.

    Every container on the bridge resolves an alias. A link changes the meaning of a name for one container. It points
    to one more alias, which exactly the intended nodes have.
    """
    owners: dict[str, set[str]] = {}
    for view in views.values():
        for host, nodes in view.items():
            owners.setdefault(host, set()).update(nodes)
    groups: dict[frozenset[str], str] = {frozenset(): _NOWHERE}
    links: dict[str, list[str]] = {node: [] for node in views}
    for node, view in views.items():
        for host, everyone in owners.items():
            if (meant := frozenset(view.get(host, ()))) != everyone:
                group = groups.setdefault(meant, f"splitbrain-group-{len(groups)}")
                links[node] += [f"{group}:{spelling}" for spelling in dict.fromkeys((host, host.lower()))]
    owners |= {group: set(nodes) for nodes, group in groups.items()}
    return {node: [host for host, nodes in owners.items() if node in nodes] for node in views}, links
