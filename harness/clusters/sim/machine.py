"""A simulated machine that runs one node, with its wall clock and its virtual CPU."""

import asyncio
import json
import random
import re
import traceback
from collections import Counter, defaultdict, deque
from collections.abc import Callable, Coroutine, Mapping
from typing import TYPE_CHECKING, Any, Protocol

from splitbrain.harness.basics.errors import check_nodes
from splitbrain.harness.basics.randomness import Streams
from splitbrain.harness.clusters.sim.disk import MountedDisk, SimDisk
from splitbrain.harness.clusters.sim.loop import SECOND_NS, MonotonicClock, NodeLoop, SimLoop, Timer
from splitbrain.harness.contracts.abilities import CLIENTS, Dependency
from splitbrain.harness.contracts.cluster import Clocks
from splitbrain.harness.contracts.system import Exit
from splitbrain.harness.history.faults import Evidence, Status
from splitbrain.harness.native import plain_copy
from splitbrain.harness.node import Body, Node
from splitbrain.harness.node.errors import TEMPORARILY_UNAVAILABLE

if TYPE_CHECKING:
    from splitbrain.harness.clusters.sim.network import Link


# A simulated machine that runs one node. The machine keeps its address, disk, clock and log when the node's process is
# killed and restarted.


LOG_LINES_MAX = 10_000
"""The maximum number of lines in a node's log. The oldest lines are dropped first."""

LOG_BYTES_MAX = 64 << 20
"""The maximum total size of a node's log. In addition, only the last `LOG_LINE_MAX` characters of each line are
kept."""

LOG_LINE_MAX = 1 << 20

HELD_MAX = 10_000
"""The maximum number of messages that are queued for a paused node. Further messages are lost, as with full socket
buffers."""

RUNNING, PAUSED, STOPPED = "running", "paused", "killed"

KILLED, LOST_POWER = "it was killed", "it lost power"
"""The exit reasons that are recorded when a fault ends a process."""

EXIT_LINES = 20

_TIMERS_MAX = 256
"""The number of distinct timer durations that a machine counts."""

_INSTALLATION = re.compile(r'(?<=File ")[^"\n]*/|^ +[~^]+ *\n', re.MULTILINE)
"""Matches the machine-specific parts of a traceback, which must stay out of a history."""


class ClientConnection(Protocol):
    """The node's end of a client connection."""

    def answer(self, body: Body) -> None: ...

    def reset(self) -> None: ...


class _Cpu(Protocol):
    """The queue in which messages wait if a machine has a capacity."""

    def receive(self, process: Process, source: str, body: Body) -> None: ...

    def note_sent(self, dest: str, body: Body) -> None: ...


class Process:
    """A single run of a node's process, from start to stop. It implements `Host` for the node.

    After a kill, the node's code can no longer send, write or log.
    """

    def __init__(self, machine: Machine, incarnation: int, stream: random.Random) -> None:
        self.name = machine.name
        self.nodes = machine.nodes
        self.clock = machine.clock
        self.random = stream
        self.incarnation = incarnation
        self.started: asyncio.Future[str | None] = machine.root.create_future()
        """A future for the outcome of startup. Its result is None if the node has begun to serve requests. If the node
        failed to start, the result is the reason."""
        self.alive = True
        self.node: Node | None = None
        name = f"{machine.name}#{incarnation}"
        # The loop is abstract only to the type checker. Its socket and subprocess methods raise on purpose.
        self.loop = NodeLoop(  # type: ignore[abstract]
            machine.root, name, log=self.log, exited=self._exited, clock=self.clock.monotonic_clock
        )
        self.disk = MountedDisk(machine.disk, self.loop)
        self._machine = machine
        self._links = machine.links
        self._connections = machine.connections

    # The `Host` interface

    def send(self, dest: str, body: Body) -> None:
        if self._machine.cpu is not None and self.alive:
            self._machine.cpu.note_sent(dest, body)
        link = self._links.get(dest)
        if link is not None:
            link.send(body)
            return
        connection = self._connections.get(dest)
        if connection is not None:
            connection.answer(body)

    def call_later(self, seconds: float, callback: Callable[[], object]) -> Timer:
        timers_s = self._machine.timers_s
        if seconds in timers_s or len(timers_s) < _TIMERS_MAX:
            timers_s[seconds] += 1
        return self.loop.call_at_ns(self.clock.monotonic_clock.after_ns(round(seconds * SECOND_NS)), callback)

    def run[T](self, coroutine: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        return self.loop.run_now(coroutine)

    def log(self, text: str) -> None:
        if self.alive:
            self._machine.log(text)

    # Called by the machine

    def start(self, node_class: Callable[..., Node], options: Mapping[str, Any]) -> None:
        """Schedules the creation and startup of the node on this process's event loop."""
        self.loop.call_soon(self._boot, node_class, options)

    def deliver(self, source: str, body: Body) -> None:
        """Delivers a message to the node. The message is queued if the node is paused, and dropped if the node was
        killed."""
        loop = self.loop
        held = loop.held
        if self._machine.cpu is not None:
            self._machine.cpu.receive(self, source, body)
        elif held is None:
            if self.node is not None:
                loop.enter(self.node.receive, source, body)
        elif len(held) < HELD_MAX:
            held.append(Timer(self.deliver, (source, body), loop, loop.context.copy()))

    def kill(self, why: str) -> None:
        """Ends the process immediately. The node's `finally` blocks run, but cannot send, write or log."""
        self._cut_off()
        self.loop.kill()
        if not self.started.done():
            self.started.set_result(why)

    def _boot(self, node_class: Callable[..., Node], options: Mapping[str, Any]) -> None:
        try:
            self.node = node_class(self, **options)
        except Exception as error:
            self._crashed(error)
        else:
            self.loop.create_task(self._start(self.node))

    async def _start(self, node: Node) -> None:
        try:
            await node.boot()
        except Exception as error:
            self._crashed(error)
        else:
            self.started.set_result(None)

    def _crashed(self, error: Exception) -> None:
        self.log("".join(traceback.format_exception(error)).rstrip())
        self._exited(f"the node crashed at start: {type(error).__name__}: {error}")

    def _exited(self, why: str) -> None:
        if not self.alive:
            return
        self.log(why)
        self._machine.note_exit()
        # The node's code is still on the stack, so cut it off now and let the machine clean up in a callback.
        self._cut_off()
        self.loop.shut()
        self.loop.root.call_soon(self._machine.reap, self, why)

    def _cut_off(self) -> None:
        """Disconnects this process from the network, the disk and the log."""
        self.alive = False
        self._links = {}
        self._connections = {}
        self.disk.unmount()


class Machine:
    """A machine of the simulated cluster. The harness calls the methods of this class only while no node code is
    running."""

    def __init__(
        self,
        root: SimLoop,
        name: str,
        nodes: tuple[str, ...],
        streams: Streams,
        *,
        sync_ns: tuple[int, int],
        exits: list[Exit] | None = None,
        disk: type[SimDisk] = SimDisk,
    ) -> None:
        self.root = root
        self.name = name
        self.nodes = nodes
        self.clock = SimClock(root)
        self.disk = disk(root, streams.stream(f"disk/{name}"), sync_ns=sync_ns)
        self.links: Mapping[str, Link] = {}
        self.connections: dict[str, ClientConnection] = {}
        self.lines: deque[str] = deque()
        self._logged = 0
        self.process: Process | None = None
        self.cpu: _Cpu | None = None
        self.incarnation = 0
        self.timers_s: Counter[float] = Counter()
        self.exits = [] if exits is None else exits
        self._streams = streams
        self._paused_at_ns = 0

    @property
    def state(self) -> str:
        """Returns the state of the node's process: `running`, `paused` or `killed`."""
        if self.process is None or not self.process.alive:
            return STOPPED
        return RUNNING if self.process.loop.held is None else PAUSED

    def start(self, node_class: Callable[..., Node], options: Mapping[str, Any]) -> Process:
        """Starts and returns a new process. `Process.started` reports when the node is ready. Call this method only
        while the machine is stopped."""
        assert self.state == STOPPED, f"{self.name} is already running"
        if self.process is not None:
            self.reap(self.process, "it ended")
        self.incarnation += 1
        stream = self._streams.stream(f"node/{self.name}/{self.incarnation}")
        self.process = Process(self, self.incarnation, stream)
        self.log(f"-- start, incarnation {self.incarnation}")
        self.process.start(node_class, options)
        return self.process

    def kill(self, why: str = KILLED) -> dict[str, Any]:
        """Kills the process, breaks the client connections and discards unsynced data. Returns the evidence of
        `SimDisk.cut_power`. Call this method only if the machine has a process."""
        process, self.process = self.process, None
        assert process is not None, f"{self.name} is not running"
        process.kill(why)
        for connection in list(self.connections.values()):
            connection.reset()
        self.connections.clear()
        self.log(f"-- end of incarnation {process.incarnation}: {why}")
        return self.disk.cut_power()

    def note_exit(self) -> None:
        """Records in `exits` that the node's process has exited by itself."""
        log = _INSTALLATION.sub("", "\n".join(list(self.lines)[-EXIT_LINES:]))
        self.exits.append(Exit(self.name, "", None, log, self.root.now_ns))

    def reap(self, process: Process, why: str) -> None:
        """Cleans up after a process that exited by itself. Does nothing if the process has been killed in the
        meantime."""
        if self.process is process:
            self.kill(why)

    def pause(self) -> None:
        assert self.process is not None and self.state == RUNNING
        self.log("-- paused")
        self._paused_at_ns = self.root.now_ns
        self.process.loop.pause()

    def resume(self) -> dict[str, float]:
        """Resumes the process. Returns the duration of the pause and the number of callbacks that were queued
        meanwhile."""
        assert self.process is not None and self.state == PAUSED
        woken = self.process.loop.resume()
        paused_ns = self.root.now_ns - self._paused_at_ns
        self.log(f"-- resumed after {paused_ns / 1e9:.3f} s")
        return {"paused_ms": paused_ns / 1e6, "queued_wakeups": woken}

    def deliver(self, source: str, body: Body) -> None:
        """Delivers a message to the node's current process. Drops the message if the node is down."""
        process = self.process
        if process is not None:
            process.deliver(source, body)

    def log(self, text: str) -> None:
        """Appends a line to the log, prefixed with the virtual time in seconds."""
        line = f"{self.root.now_ns / SECOND_NS:.6f} {text[-LOG_LINE_MAX:]}"
        self.lines.append(line)
        self._logged += len(line)
        while self._logged > LOG_BYTES_MAX or len(self.lines) > LOG_LINES_MAX:
            self._logged -= len(self.lines.popleft())


# The virtual CPUs of Python stores. A message waits for its turn and for its price, and is then handled.

_REJECTION_WORK = 0.05
"""The work of a rejection, in messages. It is the same as for real programs."""


class Cpus:
    """The CPUs of a cluster's machines, and the counts of the requests between them."""

    def __init__(self, machines: Mapping[str, Machine]) -> None:
        self._machines = machines
        self._counts: dict[Dependency, dict[str, Counter[str]]] = defaultdict(lambda: defaultdict(Counter))
        self._cpus: dict[str, Cpu] = {}

    def set_rates(self, rates: Mapping[str, float | None]) -> dict[str, int]:
        """See `harness.clusters.resource_limits.SetRates`. Until the first call, messages bypass the CPUs."""
        for name, machine in self._machines.items():
            self._cpus[name] = machine.cpu = self._cpus.get(name) or Cpu(machine, self)
        for name, rate in rates.items():
            self._cpus[name].set_rate(rate)
        return {name: self._cpus[name].busy_ns.total() for name in rates}

    def traffic(self) -> dict[str, Any]:
        dependencies = [
            {"caller": caller, "callee": callee} | {name: dict(by_second) for name, by_second in counts.items()}
            for (caller, callee), counts in sorted(self._counts.items())
        ]
        busy_ns = {name: dict(cpu.busy_ns) for name, cpu in self._cpus.items() if cpu.busy_ns}
        return {"origin_ns": 0, "dependencies": dependencies, "busy_ns": busy_ns}

    def count(self, what: str, caller: str, callee: Machine) -> None:
        dependency = caller if caller in self._machines else CLIENTS, callee.name
        self._counts[dependency][what][str(callee.root.now_ns // SECOND_NS)] += 1

    def has_given_up(self, caller: str, callee: Machine, request_id: object) -> bool:
        if caller not in self._machines:
            return caller not in callee.connections
        process = self._machines[caller].process
        return not (process and process.node and request_id in process.node._replies)


class Cpu:
    """The CPU of one machine. Its timer runs on the node's own loop, so it stops when the node is paused or killed."""

    def __init__(self, machine: Machine, cpus: Cpus) -> None:
        self.busy_ns: Counter[str] = Counter()
        self._machine = machine
        self._cpus = cpus
        self._message_ns = 0.0
        self._process: Process | None = None
        self._waiting: deque[tuple[str, Body]] = deque()
        self._timer: Timer | None = None
        self._began_ns = 0
        self._work = 0.0
        """The work that the first message still needed at `_began_ns`."""
        self._rejections = 0
        """The rejections that have paid in full. Each lets a later message pay only for a rejection."""

    def set_rate(self, rate: float | None) -> None:
        self._stop()
        self._message_ns = SECOND_NS / rate if rate else 0.0
        if self._waiting:
            self._start()

    def receive(self, process: Process, source: str, body: Body) -> None:
        if not process.alive:
            return
        if body.get("in_reply_to") is None:
            self._cpus.count("sent", source, self._machine)
        if process is not self._process:
            self._stop()
            self._waiting.clear()
            self._process = process
        self._waiting.append((source, body))
        if len(self._waiting) == 1:
            self._take_next()

    def note_sent(self, dest: str, body: Body) -> None:
        if (request_id := body.get("in_reply_to")) is None:
            return
        if body.get("type") == "error" and body.get("code") == TEMPORARILY_UNAVAILABLE:
            self._rejections += bool(self._message_ns)
            self._cpus.count("rejected", dest, self._machine)
            return
        self._cpus.count("answered", dest, self._machine)
        if self._cpus.has_given_up(dest, self._machine, request_id):
            self._cpus.count("late", dest, self._machine)

    def _take_next(self) -> None:
        self._work = _REJECTION_WORK if self._rejections else 1.0
        self._rejections = max(self._rejections - 1, 0)
        self._start()

    def _start(self) -> None:
        assert self._process is not None, "a message is waiting"
        self._began_ns = self._machine.root.now_ns
        self._timer = self._process.loop.call_at_ns(self._due_ns, self._finish, self._process)

    @property
    def _due_ns(self) -> int:
        return self._began_ns + round(self._work * self._message_ns)

    def _stop(self) -> None:
        """Accounts for the work since `_start`."""
        if self._timer is None:
            return
        self._timer.cancel()
        self._timer = None
        at_ns, end_ns = self._began_ns, min(self._machine.root.now_ns, self._due_ns)
        while at_ns < end_ns:
            spent_ns = min(end_ns - at_ns, SECOND_NS - at_ns % SECOND_NS)
            self.busy_ns[str(at_ns // SECOND_NS)] += spent_ns
            self._work -= spent_ns / self._message_ns
            at_ns += spent_ns

    def _finish(self, process: Process) -> None:
        self._stop()
        source, body = self._waiting.popleft()
        if process.node is not None:
            process.loop.enter(process.node.receive, source, body)
        if self._waiting:
            self._take_next()


# Simulated clocks. Each node's wall clock has its own offset and rate, and its monotonic clock has its own rate.

EPOCH_NS = 1_767_225_600 * 1_000_000_000
"""The true wall-clock time at the start of a simulation: 2026-01-01T00:00:00Z."""

MS_NS = 1_000_000


class SimClock:
    """The wall clock and monotonic clock of one node. The wall clock's offset persists when the node restarts."""

    def __init__(self, loop: SimLoop) -> None:
        self.ppm = 0
        self.is_wall_read = False
        """Whether the node has read its wall clock."""
        self._offset_ns = 0
        self._since_ns = 0
        self._loop = loop
        self.monotonic_clock = MonotonicClock(loop)

    def set(self, offset_ns: int, ppm: int = 0, monotonic_ppm: int = 0) -> None:
        """Sets the current offset from true time, and the future drift of each clock in parts per million."""
        self.monotonic_clock.set_drift(monotonic_ppm)
        self._offset_ns, self.ppm, self._since_ns = offset_ns, ppm, self._loop.now_ns

    @property
    def offset_ns(self) -> int:
        return self._offset_ns + (self._loop.now_ns - self._since_ns) * self.ppm // 1_000_000

    def wall(self) -> int:
        self.is_wall_read = True
        if self.ppm:
            return EPOCH_NS + self._loop.now_ns + self.offset_ns
        return EPOCH_NS + self._loop.now_ns + self._offset_ns

    def monotonic(self) -> int:
        return self.monotonic_clock.shown_ns(self._loop.now_ns)


class SimClocks(Clocks):
    """The capability to skew the nodes' wall clocks in the Python simulator, or to make them drift."""

    def __init__(self, clocks: Mapping[str, SimClock]) -> None:
        self._clocks = clocks

    async def skew(self, node: str, offset_ms: float) -> Evidence:
        self._clock(node).set(round(offset_ms * MS_NS))
        return Evidence(Status.APPLIED, {"offset_ms": self._read_ms(node)})

    async def drift(self, node: str, ppm: int) -> Evidence:
        """See `harness.contracts.cluster.Clocks`. The drift is exact to the nanosecond."""
        clock = self._clock(node)
        clock.set(clock.offset_ns, ppm)
        return Evidence(Status.APPLIED, {"offset_ms": self._read_ms(node), "ppm": clock.ppm})

    async def drift_all(self, node: str, ppm: int) -> Evidence:
        clock = self._clock(node)
        clock.set(clock.offset_ns, ppm, ppm)
        rates = {"ppm": clock.ppm, "monotonic_ppm": clock.monotonic_clock.ppm}
        return Evidence(Status.APPLIED, {"offset_ms": self._read_ms(node), **rates})

    async def offsets(self) -> Mapping[str, float]:
        return {node: self._read_ms(node) for node in self._clocks}

    def _clock(self, node: str) -> SimClock:
        check_nodes(self._clocks, [node])
        return self._clocks[node]

    def _read_ms(self, node: str) -> float:
        return self._clocks[node].offset_ns / MS_NS


# Copying of message bodies, so that nodes never share mutable objects. Copying is cheaper than serialization.
#
# A body with values other than plain JSON types is serialized and parsed again. Such values are thus converted or
# rejected exactly as on a real network.


def copy_body(body: dict[str, Any]) -> dict[str, Any]:
    """Returns a deep copy with JSON semantics: tuples become lists and integer keys become strings. Raises TypeError or
    ValueError if the body is not serializable."""
    return plain_copy(body) or json.loads(json.dumps(body))
