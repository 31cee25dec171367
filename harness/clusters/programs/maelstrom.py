"""Maelstrom nodes on virtual time. The simulator's supervisor process routes the messages between the nodes."""

import asyncio
import json
import socket
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from splitbrain.harness.basics.errors import Unsupported
from splitbrain.harness.clusters import maelstrom
from splitbrain.harness.clusters.linux import node
from splitbrain.harness.clusters.maelstrom import (
    FOLDER,
    RECORD,
    Exchange,
    LineConnection,
    all_services,
    evidence_if_heard,
)
from splitbrain.harness.clusters.programs.cluster import ProgramsCluster
from splitbrain.harness.clusters.programs.configuration import Node
from splitbrain.harness.clusters.programs.network import Network
from splitbrain.harness.clusters.programs.processes import Processes
from splitbrain.harness.clusters.programs.supervisor import CONTROL_ADDRESS, Control
from splitbrain.harness.contracts.abilities import CLIENTS, DISRUPTION_CAPABILITIES, EXCHANGES
from splitbrain.harness.contracts.system import Daemon, LineService
from splitbrain.harness.contracts.target import Target
from splitbrain.harness.history.faults import Evidence
from splitbrain.harness.node.wire import Lines

if TYPE_CHECKING:
    from splitbrain.harness.basics.randomness import Streams

POLL_S = 0.05

FOR_GO = {"GOMAXPROCS": "2"}
"""Environment variables that set GOMAXPROCS to 2 for Go programs.

Reading standard input blocks one Go processor. With no second one, message handlers would wait until the Go runtime
noticed the blocked read.
"""


class SimulatedLines(ProgramsCluster):
    __doc__ = ProgramsCluster.__doc__

    processes: LineProcesses
    _line: asyncio.Transport | None = None
    _watching: asyncio.Task[None] | None = None

    @classmethod
    def probe(cls) -> Mapping[str, str | None]:
        why = "Maelstrom programs have no connections; use the nemeses `partition` and `packet`"
        return {**super().probe(), **dict.fromkeys((*DISRUPTION_CAPABILITIES, EXCHANGES, CLIENTS), why)}

    def _make_processes(self, control: Control, streams: Streams) -> LineProcesses:
        self._exchange = Exchange(self.nodes, self._write, all_services(streams.stream("services")))
        self.network = LineNetwork(control, self.nodes)
        return LineProcesses(control, self._exchange)

    def configuration(self, home: Path, target: Target, harness: Sequence[str], **how: Any) -> Mapping[str, Any]:
        service = _service(target)
        made = {**super().configuration(home, target, harness, **how), **_latency(service)}
        if service.records:
            folder = home / "logs" / FOLDER
            folder.mkdir(parents=True, exist_ok=True)
            made["messages"] = str(folder / RECORD)
        return made

    async def create(self, target: Target, needs: frozenset[str] = frozenset()) -> None:
        service = _service(target)
        await self._subscribe()
        await super().create(target, needs)
        await self.processes.start(self.nodes)  # only running programs can be greeted
        self.processes.greetings = await self._exchange.greet_all(service)
        sent = partial(self._control.ask, "lines")
        self._watching = asyncio.create_task(
            maelstrom.watch_for_flood(self._exchange, self.nodes, lambda: sent()["sent"], self.processes.pause)
        )

    async def connect(self, node: str) -> LineConnection:
        if node not in self.processes.answering:
            raise ConnectionRefusedError(f"{node} is down")
        return self._exchange.connect(node)

    def likely_leader(self) -> str | None:
        leader: str | None = self._control.ask("lines")["leader"]
        return leader

    async def dial(self, node: str, port: int) -> socket.socket:
        raise Unsupported("nodes that speak the Maelstrom protocol have no ports")

    async def collect_logs(self, directory: Path) -> None:
        await super().collect_logs(directory)
        reported = self._control.ask("lines")
        self._exchange.write_summary(directory, reported["sent"], reported["unfinished"])

    async def destroy(self) -> None:
        if self._watching is not None:
            self._watching.cancel()
        await super().destroy()
        if self._line is not None:
            self._line.close()

    def _daemons(self, target: Target, node: Node, path: str) -> list[Daemon]:
        return [Daemon("node", _service(target).argv, 0, FOR_GO)]

    async def _subscribe(self) -> None:
        """Opens the connection on which the supervisor forwards the nodes' messages to the harness."""
        connected = await node.dial(*CONTROL_ADDRESS)
        loop = asyncio.get_running_loop()
        await loop.sock_sendall(connected, b'{"do": "take part"}\n')
        await loop.sock_recv(connected, 1024)
        self._line, _ = await loop.create_connection(lambda: _NodeOutput(self._exchange.take), sock=connected)

    def _write(self, line: bytes) -> None:
        assert self._line is not None, "the cluster is created first"
        self._line.write(line)


class LineNetwork(Network):
    """The capability to inject network faults between simulated Maelstrom nodes."""

    async def mend(self, fault: str) -> Mapping[str, Evidence]:
        """See `harness.contracts.cluster.Network`."""
        return evidence_if_heard(await super().mend(fault), self._control.ask("lines")["direct"])


class LineProcesses(Processes):
    """The capability to start, kill, pause and resume simulated Maelstrom nodes.

    `answering` holds the nodes that have answered `init`. `greetings` holds the setup requests that are sent again to a
    restarted node.
    """

    def __init__(self, control: Control, exchange: Exchange) -> None:
        super().__init__(control)
        self._exchange = exchange
        self.answering: set[str] = set()
        self.greetings: Sequence[Mapping[str, Any]] = ()

    def killed(self, node: str) -> None:
        """See `Processes`."""
        super().killed(node)
        self.answering.discard(node)

    def description(self, node: Node, daemon: Daemon) -> dict[str, Any]:
        """See `Processes`."""
        return {**super().description(node, daemon), "talks": True}

    async def _failure(self, node: Node, until_s: float, disturbed: Callable[[], bool]) -> str:
        """See `Processes`."""
        introducing = asyncio.create_task(self._introduce(node.name))
        while not introducing.done():
            await asyncio.wait([introducing], timeout=POLL_S)
            if disturbed() or (not introducing.done() and self._ended(node)):
                introducing.cancel()
                return "" if disturbed() else f"crashed at start: {self._ended(node)}"
        if problem := introducing.exception():
            return str(problem).removeprefix(f"{node.name} ") + self._unfinished(node.name)
        self.answering.add(node.name)
        return ""

    async def _introduce(self, node: str) -> None:
        await self._exchange.introduce(node, list(self.nodes))
        await self._exchange.greet(node, self.greetings)

    def _unfinished(self, node: str) -> str:
        text = self._control.ask("lines")["unfinished"].get(node)
        return f". It wrote {json.dumps(text)} without a final newline" if text else ""


class _NodeOutput(asyncio.Protocol):
    """A reader for the node output that the supervisor forwards. Each line starts with the name of the node that wrote
    the line."""

    def __init__(self, take: Callable[[str, bytes], None]) -> None:
        self._take = take
        self._lines = Lines()

    def data_received(self, data: bytes) -> None:
        for line in self._lines.feed(data):
            node, _, reported = line.partition(b" ")
            self._take(node.decode(), reported)


def _service(target: Target) -> LineService:
    service = target.service
    assert isinstance(service, LineService), "this cluster runs only Maelstrom nodes"
    return service


def _latency(service: LineService) -> dict[str, Any]:
    """Returns the latency settings for the supervisor. The result is empty if the cluster's default latency applies."""
    mean_us = service.latency_ms * 1000
    if not mean_us:
        return {}
    ends = [0, 2 * mean_us] if service.distribution == "uniform" else [mean_us, mean_us]
    return {"latency_us": ends, "latency": service.distribution}
