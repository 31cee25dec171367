"""Maelstrom nodes in separate network namespaces.

Each program runs behind a relay process, which sends the program's messages to other nodes over TCP. The kernel injects
network faults into that traffic.
"""

import asyncio
import json
import os
import socket
import sys
from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from splitbrain.harness.basics.errors import Unsupported
from splitbrain.harness.clusters.agent.remote import RemoteClocks, RemoteNetwork, RemoteProcesses
from splitbrain.harness.clusters.linux.node import PORT
from splitbrain.harness.clusters.local import cluster
from splitbrain.harness.clusters.local.cluster import Post, Starts
from splitbrain.harness.clusters.maelstrom import LineConnection, Output, evidence_if_heard, unfinished_lines
from splitbrain.harness.clusters.process.cluster import NamespaceCluster
from splitbrain.harness.clusters.process.nodes import logs_of
from splitbrain.harness.clusters.programs.configuration import environment
from splitbrain.harness.contracts.abilities import CLIENTS
from splitbrain.harness.contracts.cluster import Shape
from splitbrain.harness.contracts.system import CommandService, Daemon, LineService
from splitbrain.harness.contracts.target import Target
from splitbrain.harness.history.faults import Evidence, Status

if TYPE_CHECKING:
    from splitbrain.harness.basics.randomness import Streams

HARNESS_PORT = PORT + 1
"""The port on which a relay accepts the harness's connection."""

LATENCY = "latency"
"""The id of the network fault that adds the configured latency. This fault delays packets for the whole run."""

PROGRAM = "node"

FOR_JAVA = {"JAVA_TOOL_OPTIONS": "-XX:-UsePerfData"}
"""Environment variables that disable Java's performance counter file.

Java names the file after the process id and puts it in a directory that all nodes share. Two nodes can have the same
process id, and Java would report the name collision on standard output.
"""


class RelayedLines(NamespaceCluster):
    __doc__ = NamespaceCluster.__doc__

    clocks: RemoteClocks

    def __init__(self, nodes: Sequence[str], streams: Streams, run_id: str) -> None:
        super().__init__(nodes, streams, run_id)
        self._streams = streams
        self._lines: dict[str, Line] = {}
        self._post = Post(self.nodes, streams, self._write)
        self._starts = Starts(self._post.exchange, self.nodes)
        self.network = RelayedNetwork(self._agent, self._post)
        self.processes = RelayedProcesses(self._agent, self._starts, self._introduce, self._lines)

    @classmethod
    def probe(cls) -> Mapping[str, str | None]:
        """See `harness.contracts.cluster.Cluster`."""
        return {
            **NamespaceCluster.probe(),
            "signal": "a signal would reach the relay too; use --cluster sim",
            CLIENTS: "the clients of Maelstrom programs have no connections",
        }

    async def create(self, target: Target, needs: frozenset[str] = frozenset()) -> None:
        service = line_service(target)
        self._post.open(service, cluster.latency_sampler(service, self._streams.stream("net")))
        await super().create(target, needs)
        await self.processes.start(self.nodes)  # only running programs can be greeted
        if service.latency_ms:
            jitter_ms = service.latency_ms if service.distribution == "uniform" else 0
            await self.network.shape(LATENCY, self.nodes, Shape(service.latency_ms, jitter_ms))
        self._starts.greetings = await self._post.exchange.greet_all(service)
        self._post.watch(self.processes.pause)

    async def connect(self, node: str) -> LineConnection:  # type: ignore[override]  # not a TCP connection
        if node not in self._lines or self._lines[node].ended.is_set():
            raise ConnectionRefusedError(f"{node} is down")
        return self._post.exchange.connect(node)

    async def dial(self, node: str, port: int) -> socket.socket:
        raise Unsupported("nodes that speak the Maelstrom protocol have no ports")

    async def collect_logs(self, directory: Path) -> None:
        await super().collect_logs(directory)
        self._post.write_down(directory, unfinished_lines({node: line.output for node, line in self._lines.items()}))

    async def destroy(self) -> None:
        self._post.close()
        for line in self._lines.values():
            line.close()
        await super().destroy()

    def _service(self, target: Target) -> CommandService:
        return CommandService(partial(_relay, line_service(target)), (), ())

    def _write(self, node: str, line: bytes) -> None:
        self._lines[node].write(line)

    async def _introduce(self, node: str) -> None:
        """Connects to the relay of a started node and initializes the node. Raises `NodeError`."""
        connected = await super().dial(node, HARNESS_PORT)
        made = Line(Output(partial(self._post.hear, node)))
        if node in self._lines:
            self._lines[node].close()
        self._lines[node] = made
        await asyncio.get_running_loop().create_connection(lambda: made, sock=connected)
        await self._starts.introduce(node, made.ended, logs_of(self._record.scratch, node) / f"{PROGRAM}.log")


class Line(asyncio.Protocol):
    """The harness's connection to a node's relay. The connection closes when the node's program exits."""

    def __init__(self, output: Output) -> None:
        self.output = output
        self.ended = asyncio.Event()
        self._transport: Any = None

    def write(self, line: bytes) -> None:
        """Writes a line to the program's standard input, or drops the line if the program has exited."""
        if not self.ended.is_set():
            self._transport.write(line)

    def close(self) -> None:
        """Aborts the connection. A graceful close could hang once the network has been removed."""
        self.ended.set()
        if self._transport is not None:
            self._transport.abort()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = transport

    def data_received(self, data: bytes) -> None:
        self.output.feed(data)

    def connection_lost(self, exc: Exception | None) -> None:
        self.ended.set()


class RelayedNetwork(RemoteNetwork):
    """The capability to inject network faults between Maelstrom nodes that run behind relays."""

    def __init__(self, agent: Any, post: Post) -> None:
        super().__init__(agent)
        self._post = post

    async def mend(self, fault: str) -> Mapping[str, Evidence]:
        return evidence_if_heard(await super().mend(fault), self._post.direct)


class RelayedProcesses(RemoteProcesses):
    """The capability to start, kill, pause and resume Maelstrom nodes that run behind relays. A start is complete when
    the node has answered `init`."""

    def __init__(self, agent: Any, starts: Starts, introduce: Any, lines: Mapping[str, Line]) -> None:
        super().__init__(agent)
        self._lines = lines
        self._starts = starts
        self._introduce = introduce

    async def start(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        async with self._starts.alone(nodes):
            ran = await self.alive()
            found = await super().start(nodes)
            runs = await self.alive()
            started = [node for node in found if runs[node] and not ran[node]]
            problems = await asyncio.gather(*map(self._introduce, started), return_exceptions=True)
        for problem in problems:
            if problem is not None:
                raise problem
        return found

    async def kill(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        async with self._starts.alone(nodes):
            found = await super().kill(nodes)
            for node, evidence in found.items():
                if evidence.status is Status.APPLIED and node in self._lines:
                    self._lines[node].ended.set()  # the connection may close later
            return found

    async def pause(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        async with self._starts.alone(nodes):
            return await super().pause(nodes)

    async def resume(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        async with self._starts.alone(nodes):
            return await super().resume(nodes)


def line_service(target: Target) -> LineService:
    """Returns the target's service. Raises `Unsupported` if the service asks for exponentially distributed latency,
    because the kernel cannot emulate that distribution."""
    service = target.service
    assert isinstance(service, LineService), "this cluster runs only Maelstrom nodes"
    if service.latency_ms and service.distribution == "exponential":
        raise Unsupported("cluster process does not support exponential latencies; use --cluster sim")
    return service


def _relay(service: LineService, node: str, addresses: Mapping[str, str], data: str) -> Sequence[Daemon]:
    order = {
        "address": addresses[node],
        "port": PORT,
        "harness_port": HARNESS_PORT,
        "peers": dict(addresses),
        "round_trip_s": 2 * service.latency_ms / 1000,
        "argv": service.argv,
    }
    argv = (sys.executable, "-m", "splitbrain.harness.node.relay", json.dumps(order))
    return [Daemon(PROGRAM, argv, PORT, {**environment(os.environ.get("PATH", os.defpath)), **FOR_JAVA})]
