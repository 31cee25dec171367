"""The controller's side of an agent: its source files, its connection, and proxies for its capabilities."""

from __future__ import annotations

import asyncio
import io
import os
import socket
import zipfile
from abc import abstractmethod
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import count
from pathlib import Path
from typing import Any, Protocol

import splitbrain
from splitbrain.harness.basics.errors import ClusterError, HarnessError, Unsupported
from splitbrain.harness.clusters.agent.protocol import Channel, pack, unpack, unpack_error
from splitbrain.harness.clusters.agent.server import LEASE_S
from splitbrain.harness.clusters.linux.cluster import RealCluster
from splitbrain.harness.clusters.linux.forwarding import RemoteListener
from splitbrain.harness.contracts.abilities import Dependency, Disruption
from splitbrain.harness.contracts.cluster import Clocks, Corruption, Disks, Drops, Impairment, Network, Processes, Shape
from splitbrain.harness.contracts.system import Command, Daemon, Exit, Finished
from splitbrain.harness.history.faults import Evidence

# The controller's connection to an agent.

PINGS_PER_LEASE = 6

PATIENCE_S = 20.0
"""The time to wait for an agent to end a cancelled request.

Even a request that starts a service ends within this time. If an agent takes longer, it is hung or stopped and must be
terminated.
"""

_GONE = "lost the connection to the nodes' agent: it was killed, or the network failed"


class Agent:
    """A handle to a remote agent.

    Call `attach` from the event loop that will use the handle. A request raises `ClusterError` if it is made before
    `attach` or after the agent has exited.
    """

    def __init__(self, *, lease_s: float = LEASE_S) -> None:
        self._lease_s = lease_s
        self._channel: Channel | None = None
        self._ids = count(1)
        self._waiting: dict[int, asyncio.Future[Any]] = {}
        self._tasks: list[asyncio.Task[None]] = []

    def attach(self, channel: Channel) -> None:
        """Starts receiving the agent's replies on `channel`. Also starts the pings that renew the agent's lease."""
        self._channel = channel
        self._tasks = [asyncio.create_task(self._listen(channel)), asyncio.create_task(self._renew(channel))]

    async def call(self, do: str, *arguments: Any, **keywords: Any) -> Any:
        """Calls a method such as `network.cut` in the agent. Returns the method's result, or raises the method's
        exception.

        If the caller is cancelled, `CancelledError` is raised only after the agent has finished the call, so two
        changes never overlap. Local capability objects behave in the same way.
        """
        channel = self._channel
        if channel is None:
            raise ClusterError(_GONE)
        number = next(self._ids)
        waiting = self._waiting[number] = asyncio.get_running_loop().create_future()
        request = {"id": number, "do": do, "with": pack(arguments), "named": pack(keywords)}
        cancelled: asyncio.CancelledError | None = None
        try:
            with suppress(ConnectionError):  # `_listen` also sees the error, and fails all pending calls
                await channel.send(request)
            while not waiting.done():
                try:
                    _, pending = await asyncio.wait([waiting], timeout=None if cancelled is None else PATIENCE_S)
                    if pending:
                        break
                except asyncio.CancelledError as request_to_stop:
                    if cancelled is None:
                        with suppress(ConnectionError):
                            await channel.send({"cancel": number})
                    cancelled = request_to_stop
        finally:
            self._waiting.pop(number, None)
        if cancelled is not None:
            if waiting.done():
                _discard(waiting)
            raise cancelled
        return waiting.result()

    async def evidence(self, do: str, *arguments: Any, **keywords: Any) -> Mapping[str, Evidence]:
        """Calls a method in the agent, and returns the resulting evidence for each node."""
        found: Mapping[str, Evidence] = await self.call(do, *arguments, **keywords)
        return found

    async def ended(self) -> None:
        """Waits until the attached agent has disconnected."""
        if self._tasks:
            await asyncio.wait(self._tasks[:1])

    def close(self) -> None:
        """Closes the connection, which makes the agent exit. Idempotent."""
        channel, self._channel = self._channel, None
        for task in self._tasks:
            with suppress(RuntimeError):  # the task has already ended with its event loop
                task.cancel()
        if channel is not None:
            channel.close()
        self._fail_all()

    async def _listen(self, channel: Channel) -> None:
        try:
            while (received := await channel.receive()) is not None:
                self._take(*received)
        finally:
            self._channel = None
            channel.close()
            self._fail_all()

    def _take(self, message: Mapping[str, Any], descriptors: list[int]) -> None:
        waiting = self._waiting.get(message.get("id", 0))
        result = socket.socket(fileno=descriptors.pop()) if descriptors else None
        for stray in descriptors:
            os.close(stray)
        if waiting is None or waiting.done():
            if result is not None:
                result.close()
        elif "error" in message:
            waiting.set_exception(unpack_error(message["error"]))
        elif result is not None:
            waiting.set_result(result)
        else:
            try:
                waiting.set_result(unpack(message.get("ok")))
            except (ValueError, TypeError, KeyError) as problem:
                waiting.set_exception(ClusterError(f"invalid response from the nodes' agent: {problem}"))

    async def _renew(self, channel: Channel) -> None:
        with suppress(ConnectionError):
            while True:
                await asyncio.sleep(self._lease_s / PINGS_PER_LEASE)
                await channel.send({"do": "ping"})

    def _fail_all(self) -> None:
        for waiting in self._waiting.values():
            if not waiting.done() and not waiting.get_loop().is_closed():
                waiting.set_exception(ClusterError(_GONE))


def _discard(waiting: asyncio.Future[Any]) -> None:
    """Discards the result of a cancelled call. A result that is a socket is closed."""
    if waiting.exception() is None and isinstance(waiting.result(), socket.socket):
        waiting.result().close()


# Controller-side proxies that forward each call of a capability to an agent.


class RemoteNetwork(Network):
    """A `harness.contracts.cluster.Network` that forwards calls to an agent."""

    def __init__(self, agent: Agent) -> None:
        self._agent = agent

    async def cut(self, fault: str, drops: Drops) -> Mapping[str, Evidence]:
        return await self._agent.evidence("network.cut", fault, drops)

    async def reject(self, fault: str, drops: Drops) -> Mapping[str, Evidence]:
        return await self._agent.evidence("network.reject", fault, drops)

    async def shape(self, fault: str, nodes: Sequence[str], shape: Shape) -> Mapping[str, Evidence]:
        return await self._agent.evidence("network.shape", fault, nodes, shape)

    async def set_distances(self, delays_ms: Mapping[str, Mapping[str, float]]) -> None:
        await self._agent.call("network.set_distances", delays_ms)

    async def dependencies(self) -> Sequence[Dependency]:
        return [(caller, callee) for caller, callee in await self._agent.call("network.dependencies")]

    async def contacts(self) -> Sequence[tuple[str, str]] | None:
        pairs = await self._agent.call("network.contacts")
        return None if pairs is None else [(sender, receiver) for sender, receiver in pairs]

    async def disrupt(self, fault: str, links: Sequence[Dependency], disruption: Disruption) -> Mapping[str, Evidence]:
        return await self._agent.evidence("network.disrupt", fault, links, disruption)

    async def mend(self, fault: str) -> Mapping[str, Evidence]:
        return await self._agent.evidence("network.mend", fault)


class RemoteProcesses(Processes):
    """A `harness.contracts.cluster.Processes` that forwards calls to an agent."""

    def __init__(self, agent: Agent) -> None:
        self._agent = agent

    async def kill(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        return await self._agent.evidence("processes.kill", nodes)

    async def signal(self, node: str, number: int, wait_s: float, *, main_only: bool = False) -> Evidence:
        evidence: Evidence = await self._agent.call("processes.signal", node, number, wait_s, main_only=main_only)
        return evidence

    async def replace(self, node: str, daemons: Sequence[Daemon]) -> Sequence[Daemon]:
        previous: Sequence[Daemon] = await self._agent.call("processes.replace", node, daemons)
        return previous

    async def start(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        return await self._agent.evidence("processes.start", nodes)

    async def pause(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        return await self._agent.evidence("processes.pause", nodes)

    async def resume(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        return await self._agent.evidence("processes.resume", nodes)

    async def alive(self) -> Mapping[str, bool]:
        alive: Mapping[str, bool] = await self._agent.call("processes.alive")
        return alive


class RemoteClocks(Clocks):
    """A `harness.contracts.cluster.Clocks` that forwards calls to an agent."""

    def __init__(self, agent: Agent) -> None:
        self._agent = agent

    async def skew(self, node: str, offset_ms: float) -> Evidence:
        evidence: Evidence = await self._agent.call("clocks.skew", node, offset_ms)
        return evidence

    async def drift(self, node: str, ppm: int) -> Evidence:
        evidence: Evidence = await self._agent.call("clocks.drift", node, ppm)
        return evidence

    async def offsets(self) -> Mapping[str, float]:
        offsets: Mapping[str, float] = await self._agent.call("clocks.offsets")
        return offsets

    async def prepare(self, node: str) -> None:
        await self._agent.call("clocks.prepare", node)

    async def flaws(self) -> Mapping[str, Mapping[str, float]]:
        flaws: Mapping[str, Mapping[str, float]] = await self._agent.call("clocks.flaws")
        return flaws


class RemoteLimits:
    """A `harness.contracts.cluster.Limits` that forwards calls to an agent."""

    def __init__(self, agent: Agent) -> None:
        self._agent = agent

    async def limit(
        self, fault: str, nodes: Sequence[str], *, memory_bytes: int | None = None, cpus: float | None = None
    ) -> Mapping[str, Evidence]:
        return await self._agent.evidence("limits.limit", fault, nodes, memory_bytes=memory_bytes, cpus=cpus)

    async def lift(self, fault: str) -> Mapping[str, Evidence]:
        return await self._agent.evidence("limits.lift", fault)


class RemoteDisks(Disks):
    """A `harness.contracts.cluster.Disks` that forwards calls to an agent."""

    def __init__(self, agent: Agent) -> None:
        self._agent = agent

    async def impair(self, fault: str, nodes: Sequence[str], impairment: Impairment) -> Mapping[str, Evidence]:
        return await self._agent.evidence("disks.impair", fault, nodes, impairment)

    async def repair(self, fault: str) -> Mapping[str, Evidence]:
        return await self._agent.evidence("disks.repair", fault)

    async def lose_power(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        return await self._agent.evidence("disks.lose_power", nodes)

    async def wipe(self, node: str, volumes: Mapping[str, Sequence[str]] | None = None) -> Evidence:
        evidence: Evidence = await self._agent.call("disks.wipe", node, volumes)
        return evidence

    async def corrupt(self, nodes: Sequence[str], corruption: Corruption) -> Mapping[str, Evidence]:
        return await self._agent.evidence("disks.corrupt", nodes, corruption)


class RemoteFiles:
    """A `harness.contracts.cluster.Files` that forwards calls to an agent."""

    def __init__(self, agent: Agent) -> None:
        self._agent = agent

    async def get(self, node: str, path: str) -> str:
        text: str = await self._agent.call("files.get", node, path)
        return text

    async def put(self, node: str, path: str, text: str) -> None:
        await self._agent.call("files.put", node, path, text)


# The base class for clusters that control their nodes through agents.


class Callee(Protocol):
    """An agent, or an in-process object with the same request interface."""

    async def call(self, do: str, /, *arguments: Any) -> Any: ...


class AgentCluster(RealCluster):
    """A real cluster in which the nodes' agents run commands and report which processes have exited."""

    runs_programs = True
    reports_exits = True

    def __init__(self, nodes: Sequence[str], run_id: str) -> None:
        super().__init__(nodes, run_id)
        self._exits: list[Exit] = []

    @abstractmethod
    def _agents(self) -> Mapping[str, Callee]:
        """Returns the agent of each node. Nodes may share an agent."""

    async def execute(self, node: str, command: Command) -> Finished:
        self._check_node(node)
        finished: Finished = await self._agents()[node].call("nodes.execute", node, command)
        return finished

    async def listen_for_commands(self, node: str) -> RemoteListener:
        if self.has_real_network:
            raise Unsupported(f"the nodes of the cluster {self.name} share their loopback interface with other users")
        call = self._agents()[node].call
        return RemoteListener(call, *await call("nodes.listen", node))

    async def exits(self, since: int = 0) -> Sequence[Exit]:
        """Agents that cannot be reached are left out."""
        await asyncio.gather(*map(self._collect_exits, dict.fromkeys(self._agents().values())))
        return self._exits[since:]

    async def reports(self, last: bool = False) -> Mapping[str, Sequence[Mapping[str, Any]]]:
        agents = dict.fromkeys(self._agents().values())
        found = await asyncio.gather(*(agent.call("nodes.reports", last) for agent in agents))
        return {node: messages for one in found for node, messages in one.items()}

    async def usage(self, files_max: int) -> Mapping[str, Mapping[str, Any]]:

        async def ask(agent: Callee) -> Mapping[str, Any]:
            try:
                found: Mapping[str, Any] = await agent.call("nodes.usage", files_max)
            except (HarnessError, OSError):
                return {}
            return found

        answers = await asyncio.gather(*map(ask, dict.fromkeys(self._agents().values())))
        return {node: used for answer in answers for node, used in answer.items()}

    async def _collect_exits(self, agent: Callee) -> None:
        try:
            found = await agent.call("nodes.exits")
        except (HarnessError, OSError):
            return
        self._exits += [replace(one, at_ns=self.now()) for one in found]


# The source files that an agent needs on a machine without splitbrain. An agent requires only Python 3.11.

_PACKAGE = Path(splitbrain.__file__).parent
_HARNESS = _PACKAGE / "harness"

BUNDLED_MODULES = (
    *(f"basics/{name}" for name in ("arch", "errors", "json_types", "plugins", "process", "procfs", "text")),
    *(f"history/{name}" for name in ("faults", "migrations", "operation")),
    *(f"contracts/{name}" for name in ("abilities", "cluster", "system")),
)
BUNDLED_PACKAGES = ("node", "clusters/agent", "clusters/clock_tracer", "clusters/linux")
"""With `BUNDLED_MODULES`, what every agent imports. These files need only the standard library of Python 3.11."""

_EPOCH = (1980, 1, 1, 0, 0, 0)


def agent_sources(*extra: str) -> dict[str, bytes]:
    """Returns the agent's source files, keyed by their path relative to a directory on `sys.path`.

    `extra` names further modules, by their paths below `harness` without a suffix.
    """
    modules = [_HARNESS / f"{name}.py" for name in (*BUNDLED_MODULES, *extra)]
    modules += [file for package in BUNDLED_PACKAGES for file in (_HARNESS / package).glob("*.py")]
    packages = {folder for file in modules for folder in file.parents if folder.is_relative_to(_PACKAGE)}
    files = {_PACKAGE / "__init__.pyi", *modules, *(package / "__init__.py" for package in packages)}
    return {str(file.relative_to(_PACKAGE.parent)): file.read_bytes() for file in sorted(files)}


def zip_archive(contents: dict[str, bytes]) -> bytes:
    """Returns a reproducible zip archive of the files. Python can import modules directly from this archive."""
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w", zipfile.ZIP_DEFLATED) as made:
        for name in sorted(contents):
            made.writestr(zipfile.ZipInfo(name, _EPOCH), contents[name], zipfile.ZIP_DEFLATED)
    return buffer.getvalue()
