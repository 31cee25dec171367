"""The network of a run's containers: their routes, names and published ports, also while they are down."""

import asyncio
import logging
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any

from splitbrain.harness.basics.errors import ClusterError, check_nodes
from splitbrain.harness.clusters.docker import engine
from splitbrain.harness.clusters.linux.forwarding import TEST_VARIABLE, Route
from splitbrain.harness.contracts.abilities import Disruption
from splitbrain.harness.contracts.cluster import Network, Processes
from splitbrain.harness.contracts.system import Command, Daemon, System, SystemNode
from splitbrain.harness.contracts.target import SuiteCommand
from splitbrain.harness.history.faults import Evidence, Status

# Takes a killed service off the network, as Docker does with a container that has stopped.
#
# The container of a node outlives its service, so that other faults on it stay in effect. Packet filters therefore
# imitate the missing container.

_Group = tuple[str, ...]
"""The nodes to which a host name refers. The name resolves until all of them have stopped."""


class ContainerProcesses(Processes):
    """The `Processes` of a system with containers.

    From a container's kill to its next start, the other nodes cannot resolve its names, and their packets to it are
    dropped. The controller's connections are refused, as at a published port. `on_change` is told when a node
    stops (true) and when it starts (false).
    """

    def __init__(
        self,
        processes: Processes,
        network: Network,
        system: System,
        on_change: Callable[[str, bool], Awaitable[None]] | None = None,
    ) -> None:
        self._on_change = on_change
        self._processes = processes
        self._network = network
        self._containers = [node.name for node in system.nodes if node.container and is_attached(node)]
        self._names: dict[_Group, dict[str, list[str]]] = {}  # the names of each group, by the caller that knows them
        for caller in self._containers:
            for name, nodes in system.names_seen_by(caller).items():
                if caller not in nodes:
                    self._names.setdefault(tuple(sorted(nodes)), {}).setdefault(caller, []).append(name)
        self._stopped: set[str] = set()
        self._hidden: set[_Group] = set()
        self._filter_problem = ""  # why a filter could not be installed; no further one is tried
        self._node_locks = {name: asyncio.Lock() for name in system.names}
        self._network_lock = asyncio.Lock()

    async def kill(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        async with self._locked(nodes):
            evidence = dict(await self._processes.kill(nodes))
            for node, killed in evidence.items():
                if node in self._containers and killed.status is not Status.INDETERMINATE:
                    evidence[node] = replace(killed, measured={**killed.measured, **await self._disconnect(node)})
        return evidence

    async def start(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        async with self._locked(nodes):
            for node in nodes:
                await self._connect(node)
                if self._on_change:
                    async with self._network_lock:
                        await self._on_change(node, False)
            return await self._processes.start(nodes)

    async def pause(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        return await self._processes.pause(nodes)

    async def resume(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        return await self._processes.resume(nodes)

    async def alive(self) -> Mapping[str, bool]:
        return await self._processes.alive()

    async def signal(self, node: str, number: int, wait_s: float, *, main_only: bool = False) -> Evidence:
        return await self._processes.signal(node, number, wait_s, main_only=main_only)

    async def replace(self, node: str, daemons: Sequence[Daemon]) -> Sequence[Daemon]:
        return await self._processes.replace(node, daemons)

    @asynccontextmanager
    async def _locked(self, nodes: Sequence[str]) -> AsyncIterator[None]:
        async with AsyncExitStack() as held:
            for node in sorted(set(check_nodes(self._node_locks, nodes))):
                await held.enter_async_context(self._node_locks[node])
            yield

    async def _disconnect(self, node: str) -> dict[str, str]:
        """Takes a node off the network. Returns a field for the evidence if this machine cannot filter packets."""
        others = [other for other in self._containers if other != node]
        async with self._network_lock:
            if self._on_change:
                await self._on_change(node, True)
            if others and node not in self._stopped and not self._filter_problem:
                self._stopped.add(node)
                try:
                    results = [*(await self._network.cut(f"stopped {node}", {node: others})).values()]
                    for group in self._names:
                        if node in group and self._stopped.issuperset(group):
                            results += await self._hide(group)
                    self._filter_problem = _problem(results)
                except ClusterError as problem:
                    self._filter_problem = str(problem)
        return {"still_reachable": self._filter_problem} if self._filter_problem else {}

    async def _hide(self, group: _Group) -> list[Evidence]:
        self._hidden.add(group)
        links = [(caller, node) for caller in self._names[group] for node in group]
        lookups = Disruption("dns", names=self._names[group])
        return [*(await self._network.disrupt(_fault_on_names(group), links, lookups)).values()]

    async def _connect(self, node: str) -> None:
        """Puts a node back on the network. Raises `ClusterError` if a filter stays in place."""
        async with self._network_lock:
            if node not in self._stopped:
                return
            results = [*(await self._network.mend(f"stopped {node}")).values()]
            groups = {group for group in self._hidden if node in group}
            for group in sorted(groups):
                results += (await self._network.mend(_fault_on_names(group))).values()
            if (problem := _problem(results)) and not self._filter_problem:
                raise ClusterError(f"cannot put {node} back on the network: {problem}")
            self._hidden -= groups
            self._stopped.remove(node)


def _problem(results: Sequence[Evidence]) -> str:
    return next((result.why for result in results if result.status is Status.INDETERMINATE), "")


def _fault_on_names(group: _Group) -> str:
    return f"names of {', '.join(group)}"


# The network settings of a run's containers.
#
# All containers are on one bridge, so that a node has one address, to which network faults refer. The networks of a
# system are imitated on that bridge. A node has no route to the nodes with which it shares no network, and the engine's
# name server gives each node its own view of the names.

_NOWHERE = "splitbrain-nowhere"
"""A name that no container has. A link to it hides another name."""

_IPV6 = {"net.ipv6.conf.default.disable_ipv6": "1", "net.ipv6.conf.lo.disable_ipv6": "0"}
"""Leaves a node only `::1`. The rules match IPv4 addresses, so nodes must not reach each other over link-local IPv6.

The engine applies these in any order, so `all` cannot be used. It disables IPv6 on a device that it has added earlier.
"""


def is_attached(node: SystemNode) -> bool:
    """Returns whether a node has its own device on the bridge."""
    return bool(node.networks) and not node.network_of


def unreachable_addresses(system: System, name: str, addresses: Mapping[str, str]) -> list[str]:
    """Returns the addresses on the bridge that a node must not reach."""
    reachable = system.reachable_from(name)
    others = [node.name for node in system.nodes if is_attached(node) and node.name not in reachable]
    return [addresses[other] for other in others] if is_attached(system.node(name)) else []


def network_settings(system: System, run: str, addresses: Mapping[str, str]) -> dict[str, dict[str, Any]]:
    """Returns the network fields of each container's configuration, in the format of the Docker API."""
    views = {node.name: system.names_seen_by(node.name) for node in system.nodes if is_attached(node)}
    aliases, links = _names(views)
    found: dict[str, dict[str, Any]] = {}
    for node in system.nodes:
        if node.network_of:
            found[node.name] = {
                "HostConfig": {"NetworkMode": f"container:{engine.container_name(run, node.network_of)}"}
            }
            continue
        # As in Compose, a node with its own image finds the other nodes only through the name server.
        listed = {} if node.container else views.get(node.name, {})
        hosts = [*node.extra_hosts, *((host, addresses[other]) for host in listed for other in listed[host])]
        host_config = {
            "NetworkMode": engine.network_name(run) if node.networks else "none",
            "ExtraHosts": [f"{host}:{address}" for host, address in hosts],
            "Sysctls": dict(_IPV6) if Path("/proc/sys/net/ipv6").exists() else {},
        }
        found[node.name] = {"Hostname": node.names[0], "HostConfig": host_config}
        if node.networks:
            address = {"IPv4Address": addresses[node.name]}
            endpoint = {"IPAMConfig": address, "Aliases": aliases[node.name], "Links": links[node.name]}
            found[node.name]["NetworkingConfig"] = {"EndpointsConfig": {engine.network_name(run): endpoint}}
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


# Decides which containers see the published ports, and tells their forwarders where each port leads.

Forward = Callable[[str, Sequence[Route], bool], Awaitable[None]]
"""Calls `Forwarder.forward` for a node."""

_log = logging.getLogger(__name__)


class Published:
    """The published ports of a system. Only nodes with test commands, and those on the host's network, see them."""

    def __init__(self, system: System, commands: Sequence[SuiteCommand], forward: Forward) -> None:
        self._system = system
        self._forward = forward
        self._servers = [node for node in system.nodes if node.published]
        self._viewers = _viewers(system, commands) if self._servers else []
        self._addresses: Mapping[str, str] = {}
        self._stopped: set[str] = set()

    def unreachable(self, name: str, addresses: Mapping[str, str]) -> list[str]:
        """Returns the addresses that a node must not reach. A published port needs a route, whatever the networks."""
        viewers = {addresses[viewer] for viewer in self._viewers}
        servers = {addresses[server.name] for server in self._servers}
        own = addresses[name]
        needed = (servers if own in viewers else set()) | (viewers if own in servers else set())
        return [address for address in unreachable_addresses(self._system, name, addresses) if address not in needed]

    def marked(self, node: str, command: Command) -> Command:
        """Returns a command by whose environment the node's forwarder knows that it is a test command."""
        if not (command.is_test and node in self._viewers):
            return command
        return replace(command, env={**command.env, TEST_VARIABLE: "1"})

    async def open(self, addresses: Mapping[str, str]) -> None:
        """Starts the forwarders. Most suites use the names of services, so a run goes on without them."""
        self._addresses = addresses
        try:
            await self._update()
        except ClusterError as problem:
            self._viewers = []
            _log.warning("note: test commands cannot reach published ports on localhost, because %s", problem)

    async def set_stopped(self, node: str, is_stopped: bool) -> None:
        """Makes the ports of a stopped container refuse connections, although packets to the container are dropped."""
        if (node in self._stopped) != is_stopped and self._system.node(node).published:
            self._stopped ^= {node}
            await self._update()

    async def _update(self) -> None:
        routes = [
            {**asdict(ports), "server": None if server.name in self._stopped else self._addresses[server.name]}
            for server in self._servers
            for ports in server.published
        ]
        for viewer in self._viewers:
            await self._forward(viewer, routes, self._system.node(viewer).is_on_host)


def _viewers(system: System, commands: Sequence[SuiteCommand]) -> list[str]:
    testers = {node for command in commands for node in command.nodes}
    return [node.name for node in system.nodes if node.name in testers or node.is_on_host]
