"""The base class of clusters that are not simulated. It provides real time, connections to nodes, and final cleanup."""

from __future__ import annotations

import socket
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING, ClassVar, TypeVar

from splitbrain.harness.clusters.linux import loop, naming
from splitbrain.harness.clusters.linux.programs import PORT
from splitbrain.harness.contracts.errors import ClusterError, Unsupported, UsageError
from splitbrain.harness.contracts.service import CommandService, NodeService
from splitbrain.harness.node.connection import TcpConnection

if TYPE_CHECKING:
    from splitbrain.harness.contracts.service import Deployable

T = TypeVar("T")


class RealCluster(ABC):
    """The base class that implements the `Cluster` methods common to all real clusters."""

    name: ClassVar[str]
    threads_per_node: ClassVar[int] = 1
    """The number of threads that are available for blocking work, per node.

    If there were too few threads, services that start slowly could occupy all of them. A partition could then not be
    injected until those services had started.
    """

    def __init__(self, nodes: Sequence[str], run_id: str) -> None:
        naming.check_nodes(nodes, self.name)
        self.nodes = tuple(nodes)
        self.run_id = run_id
        self._epoch_ns = time.monotonic_ns()
        self._stop = threading.Event()
        self._working = threading.Lock()
        """The lock held while resources are created or removed, so that removal waits for creation to finish."""
        self._clients_made = 0

    def now(self) -> int:
        return time.monotonic_ns() - self._epoch_ns

    def run(self, main: Callable[[], Awaitable[T]]) -> T:
        return loop.run(main, self._remove, threads=self.threads_per_node * len(self.nodes) + 8)

    async def connect(self, node: str) -> TcpConnection:
        connect = partial(self.dial, node, PORT)
        connection = TcpConnection(node, PORT, source=f"c{self._clients_made}", dest=node, connect=connect)
        self._clients_made += 1
        await connection.dial()
        return connection

    @abstractmethod
    async def dial(self, node: str, port: int) -> socket.socket: ...

    @abstractmethod
    def _remove(self) -> None:
        """Removes everything that this cluster created. Blocks. Idempotent."""

    def _service(self, target: Deployable) -> NodeService | CommandService:
        """Returns the target's service. Raises `Unsupported` if the target has no service that can run on real
        nodes."""
        service = getattr(target, "service", None)
        if not isinstance(service, NodeService | CommandService):
            raise Unsupported(f"{target.name} defines no service that could run on {self.name} nodes")
        return service

    def _check_node(self, node: str) -> None:
        if node not in self.nodes:
            raise UsageError(f"there is no node {node!r} to connect to; nodes are {', '.join(self.nodes)}")

    def _check_not_stopped(self) -> None:
        """Raises `ClusterError` if removal of the cluster has been requested."""
        if self._stop.is_set():
            raise ClusterError("the run was stopped while its cluster was being created")
