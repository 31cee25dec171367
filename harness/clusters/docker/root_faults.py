"""Fault injection into containers from the host, for a controller that runs as root on the Docker engine's machine."""

from __future__ import annotations

import threading
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from splitbrain.harness.clusters.docker.launch import DATA, isolate
from splitbrain.harness.clusters.docker.node import DockerNode, Placement
from splitbrain.harness.clusters.linux import cgroups, nft
from splitbrain.harness.clusters.linux._forwarding import Forwarder, Route
from splitbrain.harness.clusters.linux.capabilities import NodeCapabilities
from splitbrain.harness.clusters.linux.cgroups import Group
from splitbrain.harness.clusters.linux.disks.volume import Volume
from splitbrain.harness.clusters.linux.host_network import HostNetwork
from splitbrain.harness.clusters.linux.network import BridgeNetwork
from splitbrain.harness.clusters.linux.node import ServiceNode
from splitbrain.harness.clusters.linux.node_commands import NodeCommands
from splitbrain.harness.contracts.errors import ClusterError

if TYPE_CHECKING:
    from docker import APIClient


class RootFaults:
    """The capabilities with which a root controller injects faults into containers.

    `members` maps node names to containers and may be filled in later. `closing()` is true during cluster removal.
    """

    def __init__(
        self, members: Mapping[str, DockerNode], nodes: Sequence[str], table: nft.Table, closing: Callable[[], bool]
    ) -> None:
        made = NodeCapabilities(members, _group_of, names=nodes, closing=closing)
        self.processes, self.clocks, self.limits = made.processes, made.clocks, made.limits
        self.disks, self.files = made.disks, made.files
        self.agents = dict.fromkeys(nodes, _InProcess(NodeCommands(members)))
        self._members = members
        self._forwarders: dict[str, Forwarder] = {}
        self._volumes = made.volumes
        self._images: Path | None = None
        self._table = table
        self._attached: dict[str, DockerNode] = {}
        self._inside = HostNetwork(self._attached, table.name, table.owner)
        self.network: BridgeNetwork | HostNetwork = self._inside
        """The network capability.

        It filters packets at the bridge if the kernel supports that, or else in the nodes.
        """

    def give_volumes(self, images: Path) -> None:
        """Requests a dedicated file system for each container, backed by a file in the directory `images`. The method
        `take` creates the file systems later."""
        self._images = images

    def prepare(self, client: APIClient, placement: Placement, stop: threading.Event) -> None:
        """Installs a packet filter at the bridge, if the kernel supports filtering at bridges. Called before any
        container is created."""
        if nft.problem(self._table.family) is None:
            self.network = BridgeNetwork(self._table, self._inside)
            self.network.open(placement.addresses)

    def take(self, client: APIClient, node: DockerNode, placement: Placement) -> None:
        """Finds the processes of a started container. If `give_volumes` was called, also creates the container's
        dedicated file system. Raises `ClusterError`."""
        node.settle()
        if node.name in placement.addresses:
            self._attached[node.name] = node
        isolate(node, placement.unreachable.get(node.name, ()))
        if self._images is not None:
            made = Volume(node.name, node.data, DATA, node.init, self._images / f"{node.name}.ext4")
            self._volumes[node.name] = made
            made.make()

    async def begin(self, orders: Mapping[str, Mapping[str, Any]]) -> None:
        """Does nothing. The cluster calls this hook once all containers are running."""

    async def forward(self, node: str, routes: Sequence[Route], is_for_all: bool) -> None:
        """Sets the published ports that a container sees. Raises `ClusterError`."""
        if node not in self._forwarders:
            member = self._members[node]
            namespace = Path(f"/proc/{member.init}/ns/net")
            self._forwarders[node] = Forwarder(f"{self._table.name}-ports-{node}", member.pids, namespace)
        await self._forwarders[node].forward(routes, is_for_all)

    def close(self) -> None:
        """Releases all resources. Idempotent."""
        for forwarder in self._forwarders.values():
            forwarder.close()
        self.disks.close()
        self.clocks.close()
        self._inside.close()


class _InProcess:
    """Runs commands and reports process exits in this process, through the same interface as a remote agent."""

    def __init__(self, commands: NodeCommands) -> None:
        self._commands = commands

    async def call(self, do: str, /, *arguments: Any) -> Any:
        return await getattr(self._commands, do.removeprefix("nodes."))(*arguments)


def _group_of(node: ServiceNode) -> Group:
    """Returns the control group that Docker created for a container. The container's services start in this group."""
    assert isinstance(node, DockerNode), "a docker cluster's nodes are containers"
    try:
        return cgroups.of(min(node.keepers))
    except (ValueError, ProcessLookupError) as gone:
        raise ClusterError(f"the container of {node.name} does not exist") from gone
