"""Decides which containers see the published ports, and tells their forwarders where each port leads."""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import asdict, replace

from splitbrain.harness.clusters.docker import wiring
from splitbrain.harness.clusters.linux._forwarding import TEST_VARIABLE, Route
from splitbrain.harness.contracts._load.command_suite import HasCommandSuite
from splitbrain.harness.contracts.errors import ClusterError
from splitbrain.harness.contracts.system import Command, System

Forward = Callable[[str, Sequence[Route], bool], Awaitable[None]]
"""Calls `Forwarder.forward` for a node."""

_log = logging.getLogger(__name__)


class Published:
    """The published ports of a system. Only nodes with test commands, and those on the host's network, see them."""

    def __init__(self, system: System, target: object, forward: Forward) -> None:
        self._system = system
        self._forward = forward
        self._servers = [node for node in system.nodes if node.published]
        self._viewers = _viewers(system, target) if self._servers else []
        self._addresses: Mapping[str, str] = {}
        self._stopped: set[str] = set()

    def unreachable(self, name: str, addresses: Mapping[str, str]) -> list[str]:
        """Returns the addresses that a node must not reach. A published port needs a route, whatever the networks."""
        viewers = {addresses[viewer] for viewer in self._viewers}
        servers = {addresses[server.name] for server in self._servers}
        own = addresses[name]
        needed = (servers if own in viewers else set()) | (viewers if own in servers else set())
        return [address for address in wiring.unreachable(self._system, name, addresses) if address not in needed]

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


def _viewers(system: System, target: object) -> list[str]:
    commands = target.command_suite(system.names).commands if isinstance(target, HasCommandSuite) else ()
    testers = {node for command in commands for node in command.nodes}
    return [node.name for node in system.nodes if node.name in testers or node.is_on_host]
