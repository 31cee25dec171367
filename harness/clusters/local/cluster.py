"""Runs Maelstrom nodes as child processes in real time, and emulates the links between them.

`harness.clusters.process.maelstrom` shares the startup of the nodes and the handling of their messages.
"""

import asyncio
import os
import random
import re
import shutil
import signal
import socket
import tempfile
import time
from collections import defaultdict
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from dataclasses import asdict
from functools import partial
from pathlib import Path
from typing import IO, TYPE_CHECKING, Any, ClassVar

from splitbrain.harness.basics.errors import NodeError, Unsupported, UsageError
from splitbrain.harness.clusters import maelstrom
from splitbrain.harness.clusters.linux import limits
from splitbrain.harness.clusters.linux.services import ending_with_this_process
from splitbrain.harness.clusters.maelstrom import (
    FOLDER,
    RECORD,
    Exchange,
    LineConnection,
    Output,
    all_services,
    evidence_if_heard,
    unfinished_lines,
)
from splitbrain.harness.clusters.sim.network import MS_NS, Deliver, Link, SimNetwork
from splitbrain.harness.contracts.cluster import CAPABILITIES, Cluster, Processes, Shape
from splitbrain.harness.contracts.system import Delays, LineService
from splitbrain.harness.contracts.target import Target
from splitbrain.harness.history.faults import Evidence, Status
from splitbrain.harness.node.wire import Malformed, Message, Numbering, decode

if TYPE_CHECKING:
    from splitbrain.harness.basics.randomness import Streams


# Startup of Maelstrom nodes in real time. A node must answer `init` before it can be killed or paused.

TAIL_BYTES = 2000


class Starts:
    """The coordinator of node startups. It sends a restarted node `init` and then the setup requests."""

    def __init__(self, exchange: Exchange, nodes: Sequence[str]) -> None:
        self._exchange = exchange
        self._nodes = tuple(nodes)
        self._locks: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)
        self.greetings: Sequence[Mapping[str, Any]] = ()

    @asynccontextmanager
    async def alone(self, nodes: Sequence[str]) -> AsyncIterator[None]:
        """Holds a lock on each of the nodes, so that only one task at a time starts, kills or pauses a node."""
        async with AsyncExitStack() as held:
            for node in sorted(set(nodes)):
                await held.enter_async_context(self._locks[node])
            yield

    async def introduce(self, node: str, ended: asyncio.Event, log: Path) -> None:
        """Sends `init` and the setup requests to a node. Raises `NodeError` if the node exits or does not respond. The
        error message quotes the end of the node's log."""
        introducing = asyncio.create_task(self._introduce(node))
        ending = asyncio.create_task(ended.wait())
        try:
            await asyncio.wait((introducing, ending), return_when=asyncio.FIRST_COMPLETED)
            if not introducing.done():
                raise NodeError(f"{node} crashed at start; {_log_tail(log)}")
            if problem := introducing.exception():
                raise NodeError(f"{problem}; {_log_tail(log)}") from problem
        finally:
            introducing.cancel()
            ending.cancel()

    async def _introduce(self, node: str) -> None:
        await self._exchange.introduce(node, self._nodes)
        await self._exchange.greet(node, self.greetings)


def _log_tail(log: Path) -> str:
    try:
        text = log.read_bytes()[-TAIL_BYTES:].decode("utf-8", "replace").strip()
    except OSError:
        text = ""
    shown = "".join(char if char.isprintable() or char in "\n\t" else "?" for char in text)
    return f"the last lines of its log:\n{shown}" if shown else "its log is empty"


# Maelstrom nodes as child processes of the harness.


class Child(asyncio.SubprocessProtocol):
    """The child process that runs one node's program.

    The program must receive `init` first, so messages from other nodes are buffered until the program writes output.
    """

    def __init__(self, name: str, argv: Sequence[str], folder: Path) -> None:
        self.name = name
        self.argv = argv
        self.folder = folder
        self.log = folder.with_name(f"{name}.log")
        self.transport: asyncio.SubprocessTransport | None = None
        self.ended = asyncio.Event()
        self._is_closed = asyncio.Event()
        self.is_paused = False
        self.output = Output(lambda line: None)
        self._early: list[bytes] | None = []
        self._numbered = Numbering()

    async def start(self, hear: Callable[[str, bytes], None]) -> None:
        """Starts the program and calls `hear(node, line)` for each line of its output. Raises `NodeError` if the
        program cannot be started."""
        self.output, self._early, self.is_paused = Output(partial(hear, self.name)), [], False
        self.ended.clear()
        self._is_closed.clear()
        self.folder.mkdir(parents=True, exist_ok=True)
        # Without setpriv, only the end of its input stops the program when the harness dies.
        argv = ending_with_this_process(self.argv) if shutil.which("setpriv") else self.argv
        with self.log.open("ab") as log:
            try:
                self.transport, _ = await asyncio.get_running_loop().subprocess_exec(
                    lambda: self,
                    *argv,
                    cwd=self.folder,
                    stderr=log,
                    start_new_session=True,
                )
            except OSError as problem:
                raise NodeError(f"{self.argv[0]} cannot be started: {problem.strerror}") from problem

    @property
    def lives(self) -> bool:
        return self.transport is not None and self.transport.get_returncode() is None

    def take(self, line: bytes) -> None:
        """Delivers a line from another node. Lines are buffered until the program writes its first output."""
        if self._early is None:
            self.write(line)
        else:
            self._early.append(line)

    def write(self, line: bytes) -> None:
        """Writes a line to the program's standard input, or drops the line if the program has exited."""
        if self.lives and self.transport is not None:
            pipe: Any = self.transport.get_pipe_transport(0)
            pipe.write(self._numbered(line))

    def signal(self, number: signal.Signals) -> None:
        """Sends a signal to the program's process group."""
        if self.lives and self.transport is not None:
            with suppress(ProcessLookupError, PermissionError):
                os.killpg(self.transport.get_pid(), number)

    async def kill(self) -> None:
        """Kills the program's process group and closes its pipes."""
        self.signal(signal.SIGKILL)
        if self.transport is not None:
            await self.ended.wait()
            self.transport.close()
            await self._is_closed.wait()

    # asyncio.SubprocessProtocol

    def pipe_data_received(self, fd: int, data: bytes) -> None:
        if self._early is not None:
            early, self._early = self._early, None
            for line in early:
                self.write(line)
        self.output.feed(data)

    def process_exited(self) -> None:
        self.ended.set()

    def connection_lost(self, exc: Exception | None) -> None:
        self._is_closed.set()


class Children(Processes):
    """The capability to start, kill, pause and resume the nodes of the `local` cluster."""

    def __init__(self, starts: Starts, hear: Callable[[str, bytes], None]) -> None:
        self._starts = starts
        self._on_line = hear
        self.children: Mapping[str, Child] = {}
        self.answering: set[str] = set()

    async def alive(self) -> Mapping[str, bool]:
        """See `harness.contracts.cluster.Processes`."""
        return {name: child.lives for name, child in self.children.items()}

    async def start(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        """See `harness.contracts.cluster.Processes`."""
        async with self._starts.alone(nodes):
            found = await asyncio.gather(*(self._start(child) for child in self._named(nodes)), return_exceptions=True)
        if problems := [one for one in found if isinstance(one, BaseException)]:
            raise problems[0]
        return {node: one for node, one in zip(nodes, found, strict=True) if isinstance(one, Evidence)}

    async def kill(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        """See `harness.contracts.cluster.Processes`."""
        async with self._starts.alone(nodes):
            return {child.name: await self._kill(child) for child in self._named(nodes)}

    async def pause(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        """See `harness.contracts.cluster.Processes`."""
        async with self._starts.alone(nodes):
            return {child.name: _set_paused(child, True) for child in self._named(nodes)}

    async def resume(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        """See `harness.contracts.cluster.Processes`."""
        async with self._starts.alone(nodes):
            return {child.name: _set_paused(child, False) for child in self._named(nodes)}

    async def _start(self, child: Child) -> Evidence:
        if child.lives:
            return Evidence(Status.SKIPPED, why="the node was running")
        await child.start(self._on_line)
        await self._starts.introduce(child.name, child.ended, child.log)
        self.answering.add(child.name)
        return Evidence(Status.APPLIED, {"alive": child.lives})

    async def _kill(self, child: Child) -> Evidence:
        if not child.lives:
            return Evidence(Status.SKIPPED, why="the node was not running")
        self.answering.discard(child.name)
        await child.kill()
        return Evidence(Status.APPLIED, {"alive": child.lives})

    def _named(self, nodes: Sequence[str]) -> list[Child]:
        if unknown := [node for node in nodes if self.children and node not in self.children]:
            raise UsageError(f"there is no node {unknown[0]!r}; nodes are {', '.join(self.children)}")
        return [self.children[node] for node in nodes if node in self.children]


def _set_paused(child: Child, paused: bool) -> Evidence:
    if not child.lives or child.is_paused == paused:
        state = "not running" if not child.lives else "paused" if paused else "running"
        return Evidence(Status.SKIPPED, why=f"the node was {state}")
    child.signal(signal.SIGSTOP if paused else signal.SIGCONT)
    child.is_paused = paused
    return Evidence(Status.APPLIED, {"state": "paused" if paused else "running"})


LOG = "node.log"

_SUPPORTED = ("partition", "delay", "loss", "duplicate", "reorder", "rate", "kill", "pause")


class LocalCluster(Cluster):
    """Child processes of splitbrain in real time, for programs that speak the Maelstrom protocol."""

    name: ClassVar[str] = "local"

    def __init__(self, *, nodes: Sequence[str], streams: Streams, run_id: str) -> None:
        self.nodes = tuple(nodes)
        self.run_id = run_id
        self._streams = streams
        self._epoch_ns = time.monotonic_ns()
        self._home: Path | None = None
        self._delays: Delays = {}
        self._post = Post(self.nodes, streams, self._write, self._pass_on)
        self._starts = Starts(self._post.exchange, self.nodes)
        self.network: SimNetwork | None = None
        self.processes: Children = Children(self._starts, self._post.hear)

    @classmethod
    def probe(cls) -> Mapping[str, str | None]:
        """See `harness.contracts.cluster.Cluster`."""
        missing = dict.fromkeys(CAPABILITIES, "not supported for child processes; use --cluster sim")
        return {**missing, **dict.fromkeys(("available", *_SUPPORTED))}

    @classmethod
    def sweep(cls) -> list[str]:
        """See `harness.contracts.cluster.Cluster`."""
        return sweep_folders()

    def run[T](self, main: Callable[[], Awaitable[T]]) -> T:
        """See `harness.contracts.cluster.Cluster`."""

        async def awaited() -> T:
            return await main()

        return asyncio.run(awaited())

    def now(self) -> int:
        """See `harness.contracts.cluster.Cluster`."""
        return time.monotonic_ns() - self._epoch_ns

    def delay_links(self, delays: Delays) -> None:
        self._delays = delays

    async def create(self, target: Target, needs: frozenset[str] = frozenset()) -> None:
        """See `harness.contracts.cluster.Cluster`."""
        service = target.service
        if not isinstance(service, LineService):
            raise Unsupported(f"cluster local runs only programs that speak the Maelstrom protocol, not {target.name}")
        self._home = create_folder()
        stream = self._streams.stream("net")
        self._post.open(service, latency_sampler(service, stream))
        deliver = {node: self._deliver_to(node) for node in self.nodes}
        self.network = line_network(service, deliver, stream, self._delays)
        self.processes.children = {node: Child(node, service.argv, self._home / node) for node in self.nodes}
        await self.processes.start(self.nodes)
        self._starts.greetings = await self._post.exchange.greet_all(service)
        self._post.watch(self.processes.pause)

    async def connect(self, node: str) -> LineConnection:
        """See `harness.contracts.cluster.Cluster`."""
        if node not in self.processes.answering:
            raise ConnectionRefusedError(f"{node} is down")
        return self._post.exchange.connect(node)

    async def dial(self, node: str, port: int) -> socket.socket:
        """See `harness.contracts.cluster.Cluster`."""
        raise Unsupported("nodes that speak the Maelstrom protocol have no ports")

    async def usage(self, files_max: int) -> Mapping[str, Mapping[str, Any]]:
        """Of a node's processes, only the first is counted."""

        def measure(child: Child) -> dict[str, Any]:
            pids = [child.transport.get_pid()] if child.transport and child.lives else []
            return asdict(limits.measure_usage([child.log], [child.folder], pids, files_max))

        return {node: await asyncio.to_thread(measure, child) for node, child in self.processes.children.items()}

    async def collect_logs(self, directory: Path) -> None:
        """See `harness.contracts.cluster.Cluster`."""
        children = self.processes.children
        for node, child in children.items():
            (directory / node).mkdir(parents=True, exist_ok=True)
            with suppress(OSError):
                shutil.copyfile(child.log, directory / node / LOG)
        self._post.write_down(directory, unfinished_lines({node: child.output for node, child in children.items()}))

    async def destroy(self) -> None:
        """See `harness.contracts.cluster.Cluster`."""
        self._post.close()
        await asyncio.gather(*(child.kill() for child in self.processes.children.values()))
        if self._home is not None:
            shutil.rmtree(self._home, ignore_errors=True)

    # Messages

    def _write(self, node: str, line: bytes) -> None:
        self.processes.children[node].write(line)

    def _pass_on(self, node: str, message: Message, line: bytes) -> None:
        assert self.network is not None, "the network is created before the nodes start"
        self.network.links(node)[message.dest].send({LINE_KEY: line.decode()})

    def _deliver_to(self, node: str) -> Callable[[str, dict[str, Any]], None]:
        return lambda source, body: self.processes.children[node].take(body[LINE_KEY].encode() + b"\n")


# Message handling for Maelstrom nodes in real time: routing to clients and services, counting and recording.


class Post:
    """A router for the messages of Maelstrom nodes that run in real time.

    `write` writes a line to a node's standard input. `pass_on` forwards a message from one node to another.
    """

    def __init__(
        self,
        nodes: Sequence[str],
        streams: Streams,
        write: Callable[[str, bytes], None],
        pass_on: Callable[[str, Message, bytes], None] = lambda node, message, line: None,
    ) -> None:
        self._nodes = tuple(nodes)
        self._services = all_services(streams.stream("services"))
        self._write = write
        self._pass_on = pass_on
        self._latency_ms: Callable[[], float] = lambda: 0.0
        self._record: IO[bytes] | None = None
        self._watching: asyncio.Task[None] | None = None
        self.exchange = Exchange(self._nodes, self._send, self._services)
        self.direct = 0
        """The number of messages between nodes."""
        self.sent = 0
        """The number of messages that were sent between two nodes, or between a node and a service."""

    def open(self, service: LineService, latency_ms: Callable[[], float]) -> None:
        """Sets the latency of messages to and from services, and starts recording if `service.records` is true. Call
        this method before the first message."""
        self._latency_ms = latency_ms
        if service.records:
            self._record = tempfile.TemporaryFile()  # noqa: SIM115 - closed by `close`

    def watch(self, stop: Callable[[Sequence[str]], Awaitable[object]]) -> None:
        """Starts a task that calls `stop` if the nodes send too many messages (see `watch_for_flood`)."""
        self._watching = asyncio.create_task(
            maelstrom.watch_for_flood(self.exchange, self._nodes, lambda: self.sent, stop)
        )

    def hear(self, node: str, line: bytes) -> None:
        """Records and routes a line that a node has written."""
        self._note(line + b"\n")
        try:
            message = decode(line)
        except Malformed:
            self.exchange.take(node, line)
            return
        is_known = self.exchange.is_known(message.source)
        if is_known and message.dest in self._nodes:
            self.direct += 1
            self.sent += message.source in self._nodes
            self._pass_on(node, message, line)
        elif is_known and message.dest in self._services:
            self.sent += 1
            self._later(lambda: self.exchange.take(node, line))
        else:
            self.exchange.take(node, line)

    def write_down(self, logs: Path, unfinished: Mapping[str, str]) -> None:
        """Writes the message summary and any recorded messages to the run's logs. `unfinished` maps node names to
        output that lacks a final newline. Raises OSError if writing fails."""
        self.exchange.write_summary(logs, self.sent, unfinished)
        if self._record is not None:
            self._record.seek(0)
            with (logs / FOLDER / RECORD).open("wb") as file:
                shutil.copyfileobj(self._record, file)

    def close(self) -> None:
        """Stops the task that `watch` started, and closes the recording. Idempotent."""
        if self._watching is not None:
            self._watching.cancel()
        if self._record is not None:
            self._record.close()
            self._record = None

    def _send(self, line: bytes) -> None:
        """Sends a line from a client or a service to a node."""
        self._note(line)
        message = decode(line)
        if message.source in self._services:
            self.sent += 1
            self._later(lambda: self._write(message.dest, line))
        else:
            self._write(message.dest, line)

    def _note(self, line: bytes) -> None:
        if self._record is not None:
            self._record.write(line)

    def _later(self, act: Callable[[], None]) -> None:
        asyncio.get_running_loop().call_later(self._latency_ms() / 1000, act)


# Emulated real-time links between Maelstrom nodes, with latency, partitions, loss and delay.

FAST_MS = (0.2, 2.0)
"""The range of message latencies to use if the configured latency is 0.

Simulated programs have the same default range.
"""

LINE_KEY = "line"
"""The dictionary key for a raw message line. A simulator link carries only dictionaries, so each line is sent as
`{LINE: line}`."""


class RealTime:
    """A real-time replacement for the simulator's event loop. It has only the methods that the class `Link` needs."""

    @property
    def now_ns(self) -> int:
        return time.monotonic_ns()

    def post(self, when_ns: int, call: Callable[..., object], *args: Any) -> None:
        asyncio.get_running_loop().call_later(max(0, when_ns - self.now_ns) / 1e9, call, *args)


class LineLink(Link):
    """A link that may deliver messages out of order."""

    __slots__ = ("_latency_ms",)

    def __init__(self, *args: Any, latency_ms: Callable[[], float], **more: Any) -> None:
        super().__init__(*args, **more)
        self._latency_ms = latency_ms

    def send(self, body: dict[str, Any]) -> None:
        self.sent += 1
        if self.cuts:
            self.dropped += 1
            return
        distance_ns = 0 if self._shaped else self._min_ns  # `_send_shaped` adds it
        when_ns = self._loop.now_ns + distance_ns + round(self._latency_ms() * MS_NS)
        self._loop.post(when_ns, self._send_shaped if self._shaped else self._arrive, body)


class LineNetwork(SimNetwork):
    """The capability to inject network faults into the `local` cluster."""

    async def mend(self, fault: str) -> Mapping[str, Evidence]:
        """See `harness.contracts.cluster.Network`."""
        return evidence_if_heard(await super().mend(fault), sum(link.sent for link in self._pairs()))


def line_network(
    service: LineService, deliver: Mapping[str, Deliver], stream: random.Random, delays: Delays | None = None
) -> LineNetwork:
    """Creates the links between all nodes. `deliver[node]` is called with each message that arrives at `node`."""
    loop: Any = RealTime()
    make = partial(LineLink, latency_ms=latency_sampler(service, stream))
    return LineNetwork(loop, deliver, latency_ns=(0, 0), base=Shape(), stream=stream, make=make, delays=delays)


def latency_sampler(service: LineService, stream: random.Random) -> Callable[[], float]:
    """Returns a function that samples the latency of a message, in milliseconds."""
    mean_ms = service.latency_ms
    if not mean_ms:
        return lambda: stream.uniform(*FAST_MS)
    if service.distribution == "uniform":
        return lambda: stream.uniform(0, 2 * mean_ms)
    if service.distribution == "exponential":
        return lambda: stream.expovariate(1 / mean_ms)
    return lambda: mean_ms


# The temporary directories of runs on the `local` cluster.
#
# These directories are in the system's temporary directory, where any program could create a similar name. Each run
# directory therefore has a marker file that contains the directory's name. A directory is removed only if it has a
# marker file with the right name inside, so renamed copies are safe.

FOLDER_PREFIX = "splitbrain-local-"
FOLDER_MARKER = ".splitbrain"

_NAME = re.compile(rf"{FOLDER_PREFIX}([0-9]{{1,9}})-\w+")


def create_folder() -> Path:
    """Creates a directory for a run of this process."""
    folder = Path(tempfile.mkdtemp(prefix=f"{FOLDER_PREFIX}{os.getpid()}-"))
    (folder / FOLDER_MARKER).write_text(folder.name, encoding="ascii")
    return folder


def sweep_folders() -> list[str]:
    """Removes the run directories whose creating process has exited. Returns a description of each removed
    directory."""
    removed = []
    for folder in Path(tempfile.gettempdir()).glob(f"{FOLDER_PREFIX}*"):
        name = _NAME.fullmatch(folder.name)
        if name and not _is_running(int(name[1])) and _is_marked(folder):
            shutil.rmtree(folder, ignore_errors=True)
            removed.append(f"files {folder}")
    return removed


def _is_marked(folder: Path) -> bool:
    marker = folder / FOLDER_MARKER
    try:
        ours = not folder.is_symlink() and folder.stat().st_uid == os.geteuid()
        return ours and marker.is_file() and marker.read_bytes() == os.fsencode(folder.name)
    except OSError:
        return False


def _is_running(pid: int) -> bool:
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    except OSError:
        return True
    return True
