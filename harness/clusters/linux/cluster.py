"""The base class of real clusters: their names, their event loop, their connections and their cleanup."""

from __future__ import annotations

import asyncio
import re
import secrets
import socket
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import TYPE_CHECKING, ClassVar, TypeVar

from splitbrain.harness.basics.errors import ClusterError, Unsupported, UsageError
from splitbrain.harness.basics.process import termination_as_interrupt, uninterrupted
from splitbrain.harness.clusters.linux import addresses
from splitbrain.harness.clusters.linux.node import PORT
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.system import CommandService, NodeService
from splitbrain.harness.node.wire import TcpConnection

if TYPE_CHECKING:
    from splitbrain.harness.contracts.target import Target

# The base class of clusters that are not simulated. It provides real time, connections to nodes, and final cleanup.

T = TypeVar("T")


class RealCluster(Cluster, ABC):
    """The base class that implements the `Cluster` methods common to all real clusters."""

    threads_per_node: ClassVar[int] = 1
    """The number of threads that are available for blocking work, per node.

    If there were too few threads, services that start slowly could occupy all of them. A partition could then not be
    injected until those services had started.
    """

    def __init__(self, nodes: Sequence[str], run_id: str) -> None:
        check_nodes(nodes, self.name)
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
        return run_with_cleanup(main, self._remove, threads=self.threads_per_node * len(self.nodes) + 8)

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

    def _service(self, target: Target) -> NodeService | CommandService:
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


# Generates short run names, and validates node names.

_NODE_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,62}")


def new_run() -> str:
    """Returns a new short name for a run: ten random hexadecimal digits.

    The run id is unsuitable as a name, because it is longer and is unique only within one directory.
    """
    return secrets.token_hex(5)


def check_nodes(nodes: Sequence[str], cluster: str) -> None:
    """Raises `UsageError` if there are too many nodes, if two have the same name, or if a name is not a valid host
    name."""
    for name in nodes:
        if not _NODE_NAME.fullmatch(name):
            raise UsageError(
                f"invalid {cluster} node name {name!r}: use at most 63 letters, digits, '.', '_' and '-', beginning "
                "with a letter or a digit"
            )
    if len(nodes) > addresses.MAX_NODES or len(set(nodes)) != len(nodes):
        raise UsageError(f"a {cluster} cluster has at most {addresses.MAX_NODES} nodes, each with a unique name")


# The real-time event loop of a cluster, with guaranteed cleanup.


def run_with_cleanup(main: Callable[[], Awaitable[T]], remove: Callable[[], None], *, threads: int) -> T:
    """Runs `main` on uvloop with `threads` threads for blocking work, and always calls `remove` afterwards. Ctrl-C or
    SIGTERM cancels `main` and then raises KeyboardInterrupt. After a second signal, this function no longer waits for
    `main` to finish."""
    from splitbrain.harness.clusters.linux.guarded_loop import Loop

    async def with_threads() -> T:
        asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(max_workers=threads))
        return await main()

    with termination_as_interrupt():
        try:
            with asyncio.Runner(loop_factory=Loop) as runner:
                return runner.run(with_threads())
        finally:
            with uninterrupted():
                remove()
