"""The simulated cluster. Its nodes run on virtual time in one thread, and all randomness derives from the seed."""

import asyncio
import signal
import socket
import threading
import time
from collections import Counter
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from types import FrameType
from typing import Any, ClassVar

from splitbrain.harness.basics.errors import ClusterError, QuotaExceeded, Unsupported, UsageError
from splitbrain.harness.basics.options import choices, flag, number
from splitbrain.harness.basics.randomness import Streams
from splitbrain.harness.clusters import resource_limits
from splitbrain.harness.clusters.linux.limits import Usage
from splitbrain.harness.clusters.resource_limits import NO_CPU, SimulatedLimits
from splitbrain.harness.clusters.sim.disk import Ext4Disk, SimDisk
from splitbrain.harness.clusters.sim.faults import SimDisks, SimProcesses
from splitbrain.harness.clusters.sim.loop import SECOND_NS, Pulse, SimLoop, Stuck, Timer
from splitbrain.harness.clusters.sim.machine import STOPPED, Cpus, Machine, SimClocks
from splitbrain.harness.clusters.sim.network import MS_NS, Link, SimConnection, SimNetwork, TappedConnection, TappedLink
from splitbrain.harness.contracts.abilities import CLIENTS, CLOCK_RATE, DISRUPTION_CAPABILITIES, EXCHANGES, IS_PROBING
from splitbrain.harness.contracts.cluster import CAPABILITIES, IMPAIRMENTS, PACKETS, Cluster, Shape
from splitbrain.harness.contracts.quotas import Quotas
from splitbrain.harness.contracts.system import CommandService, Delays, Exit, LineService, NodeService
from splitbrain.harness.contracts.target import Target
from splitbrain.harness.traffic.messages import MessageObserver

_DISK = (*(f"disk-{kind}" for kind in IMPAIRMENTS), "power-loss", "corrupt")
_NETWORK = ("partition", *PACKETS, "connection-delay", "connection-stall")
_SUPPORTED = (*_NETWORK, "kill", "signal", "pause", "clock", CLOCK_RATE, "wipe", *_DISK)

RANGE_MS_MAX = 3_600_000.0


class SimCluster(Cluster):
    """A deterministic simulated cluster on virtual time that needs no setup or privileges.

    The options describe the network and the disks while no fault is active.

    Args:
        latency_ms_min: Minimum latency of a message between two nodes, in milliseconds.
        latency_ms_max: Maximum latency of a message between two nodes.
        client_latency_ms_min: Minimum latency of a message between a client and a node.
        client_latency_ms_max: Maximum latency of a message between a client and a node.
        loss: Probability that a message between nodes is lost, from 0 to 1.
        duplicate: Probability that a message between nodes is delivered twice.
        reorder: Probability that a message between nodes is delivered after later ones.
        sync_ms_min: Minimum duration of a disk sync.
        sync_ms_max: Maximum duration of a disk sync.
        file_system: The ordering of changes after a kill or a power loss: `ext4`, or the weaker `unordered`.
        programs: Run the nodes as real processes even if the store is a Python class.
    """

    is_simulated = True
    reports_exits = True
    name: ClassVar[str] = "sim"
    nodes: tuple[str, ...]
    network: SimNetwork
    processes: SimProcesses
    clocks: SimClocks
    disks: SimDisks
    limits: SimulatedLimits

    def __init__(
        self,
        *,
        nodes: Sequence[str],
        streams: Streams,
        run_id: str,
        latency_ms_min: float = 0.2,
        latency_ms_max: float = 2.0,
        client_latency_ms_min: float = 0.1,
        client_latency_ms_max: float = 0.5,
        loss: float = 0.0,
        duplicate: float = 0.0,
        reorder: float = 0.0,
        sync_ms_min: float = 0.1,
        sync_ms_max: float = 1.0,
        file_system: str = "ext4",
        programs: bool = False,
    ) -> None:
        assert not programs, "kind_for selects another class for programs"
        chances = {"loss": loss, "duplicate": duplicate, "reorder": reorder}
        for chance, value in chances.items():
            number(self.name, chance, value, min=0, max=1)
        self.nodes = tuple(nodes)
        self.run_id = run_id
        self._loop = SimLoop()  # type: ignore[abstract]  # see `harness.clusters.sim.machine`
        self._client_ns = _range_ns("client_latency", client_latency_ms_min, client_latency_ms_max)
        self._clients = streams.stream("clients")
        self._probes, self._probes_made = streams.stream("probes"), 0
        self._clients_made = 0
        self._quotas = Quotas()
        self._exits: list[Exit] = []
        sync_ns = _range_ns("sync", sync_ms_min, sync_ms_max)
        disks = {disk.name: disk for disk in (Ext4Disk, SimDisk)}
        disk = disks[choices(self.name, "file_system", [file_system], disks)[0]]
        self._machines = {
            name: Machine(self._loop, name, self.nodes, streams, sync_ns=sync_ns, exits=self._exits, disk=disk)
            for name in self.nodes
        }
        self._connection: Callable[..., SimConnection] = SimConnection
        self._network = partial(
            SimNetwork,
            self._loop,
            {name: machine.deliver for name, machine in self._machines.items()},
            latency_ns=_range_ns("latency", latency_ms_min, latency_ms_max),
            base=Shape(**chances),
            stream=streams.stream("net"),
        )
        self._wire(Link)
        self._cpus = Cpus(self._machines)
        self.limits = SimulatedLimits(self._cpus.set_rates)
        self.disks = SimDisks(self._machines)
        self.processes = SimProcesses(self._machines, self.disks.allowed_failure)
        self.clocks = SimClocks({name: machine.clock for name, machine in self._machines.items()})

    @classmethod
    def probe(cls) -> Mapping[str, str | None]:
        missing = dict.fromkeys(CAPABILITIES, "not supported by the simulator")
        missing |= {"memory": "simulated nodes share one process's memory", "cpu": NO_CPU}
        missing["reject"] = "messages in the simulator have no connections that could be reset"
        missing |= dict.fromkeys(
            (*DISRUPTION_CAPABILITIES, EXCHANGES, CLIENTS),
            "messages between Python stores have no connections, so only the behaviours `delay`, `loss`, `rate`, "
            "`stall` and `cut` of `dependency` work, and only between nodes; to run the store as real programs, set "
            "the cluster's option `programs`",
        )
        return {**missing, **dict.fromkeys(("available", *_SUPPORTED))}

    @classmethod
    def kinds(cls) -> Mapping[str, type[Cluster]]:
        from splitbrain.harness.clusters.programs.cluster import ProgramsCluster

        return {"programs": ProgramsCluster}

    @classmethod
    def kind_for(cls, target: Target, options: Mapping[str, Any]) -> type[Cluster]:
        service = getattr(target, "service", None)
        if isinstance(service, LineService):
            from splitbrain.harness.clusters.programs.maelstrom import SimulatedLines

            return SimulatedLines
        programs = isinstance(service, CommandService)
        asked = flag(cls.name, "programs", options.get("programs", programs))
        return cls.kinds()["programs"] if programs or asked else cls

    @classmethod
    def sweep(cls) -> list[str]:
        """Returns an empty list, because a simulation leaves nothing on the machine."""
        return []

    def delay_links(self, delays: Delays) -> None:
        self._network = partial(self._network, delays=delays)
        self._wire(Link)

    def tap(self, tap: MessageObserver) -> None:
        self._wire(partial(TappedLink, tap=tap, cluster=self))
        self._connection = partial(TappedConnection, tap=tap)

    def enforce(self, quotas: Quotas) -> None:
        self._quotas = quotas

    def set_capacities(self, capacities: Mapping[str, float]) -> None:
        self.limits.set_capacities(capacities)

    def traffic(self) -> Mapping[str, Any]:
        return self._cpus.traffic()

    def state(self, node: str) -> str:
        """Returns `running`, `paused` or `killed`."""
        return self._machines[node].state

    @property
    def timers_s(self) -> Mapping[float, int]:
        """How often the nodes have set a timer or a request timeout of each duration."""
        return sum((machine.timers_s for machine in self._machines.values()), Counter())

    @property
    def is_wall_clock_read(self) -> bool:
        """Whether any node has read its wall clock."""
        return any(machine.clock.is_wall_read for machine in self._machines.values())

    def count_activity(self, period_ns: int, periods: int) -> Sequence[int]:
        """Returns a list that gains the number of messages and timers of each period of the run, up to `periods`."""
        counts: list[int] = []

        def count(before: int) -> None:
            scheduled = self._loop.sequence()
            counts.append(scheduled - before)
            if len(counts) < periods:
                self._loop.post(self.now() + period_ns, count, scheduled)

        self._loop.post(period_ns, count, 0)
        return counts

    def now(self) -> int:
        return self._loop.now_ns

    def run[T](self, main: Callable[[], Awaitable[T]]) -> T:
        """Runs `main` on virtual time. Can be called only once.

        Ctrl-C cancels `main`, and KeyboardInterrupt is raised after cleanup. Raises `ClusterError` if a node never
        yields to the event loop.
        """
        loop = self._loop
        if loop.is_closed() or asyncio.events._get_running_loop() is not None:
            raise RuntimeError("a simulated cluster can run only once, and not inside another event loop")
        task = asyncio.Task(_await(main), loop=loop, name="main")
        with _Interrupt(loop, task):
            try:
                with Pulse(loop), enforcing_quotas(self._quotas, loop, self._machines):
                    return loop.run_until_complete(task)
            except Stuck as stuck:
                self._kill_all()
                raise QuotaExceeded(str(stuck), quota="spin") from None
            except QuotaExceeded:
                if task.done() and not task.cancelled():
                    task.exception()  # otherwise asyncio would log the interruption
                self._kill_all()
                raise
            finally:
                try:
                    self._shut_down(task)
                finally:
                    loop.close()

    async def create(self, target: Target, needs: frozenset[str] = frozenset()) -> None:
        service = getattr(target, "service", None)
        if not isinstance(service, NodeService):
            raise Unsupported(f"{target.name} defines no service that could run in the simulator")
        try:
            node_class = service.load()
        except (ImportError, AttributeError) as error:
            raise ClusterError(
                f"the node class {service.node_class!r} of {target.name} cannot be loaded: {error}"
            ) from error
        self.processes.service = (node_class, service.options)
        await self.processes.start(self.nodes)

    async def connect(self, node: str) -> SimConnection:
        if node not in self._machines:
            raise UsageError(f"there is no node {node!r} to connect to; nodes are {', '.join(self.nodes)}")
        if IS_PROBING.get():  # with its own names and latencies, a probe changes nothing for the clients
            name, stream = f"probe{self._probes_made}", self._probes
            self._probes_made += 1
        else:
            name, stream = f"c{self._clients_made}", self._clients
            self._clients_made += 1
        connection = self._connection(self._machines[node], name, latency_ns=self._client_ns, stream=stream)
        await connection.dial()
        return connection

    async def dial(self, node: str, port: int) -> socket.socket:
        raise Unsupported(
            f"a simulated Python node does not listen on ports such as {port}; use `connect` instead of `dial`"
        )

    async def exits(self, since: int = 0) -> Sequence[Exit]:
        return self._exits[since:]

    async def collect_logs(self, directory: Path) -> None:
        for name, machine in self._machines.items():
            folder = directory / name
            folder.mkdir(parents=True, exist_ok=True)
            (folder / "node.log").write_text("".join(f"{line}\n" for line in machine.lines), encoding="utf-8")

    async def destroy(self) -> None:
        self._kill_all()

    def _wire(self, make: Callable[..., Link]) -> None:
        self.network = self._network(make=make)
        for name, machine in self._machines.items():
            machine.links = self.network.links(name)

    def _kill_all(self) -> None:
        for machine in self._machines.values():
            if machine.state != STOPPED:
                machine.kill("the cluster was removed")

    def _shut_down(self, main: asyncio.Task[Any]) -> None:
        """Cancels the harness's remaining tasks. `main` is cancelled first, so that its cleanup code can still use the
        cluster."""
        loop = self._loop
        if not main.done():
            main.cancel()
            loop.run_until_complete(asyncio.wait([main]))
        self._kill_all()
        rest = sorted(asyncio.all_tasks(loop), key=lambda task: task.get_name())
        for task in rest:
            task.cancel()
        if rest:
            loop.run_until_complete(asyncio.wait(rest))
        loop.run_until_complete(loop.shutdown_asyncgens())


async def _await[T](main: Callable[[], Awaitable[T]]) -> T:
    return await main()


def _range_ns(what: str, min_ms: float, max_ms: float) -> tuple[int, int]:
    low = number(SimCluster.name, f"{what}_ms_min", min_ms, min=0, max=RANGE_MS_MAX)
    high = number(SimCluster.name, f"{what}_ms_max", max_ms, min=low, max=RANGE_MS_MAX)
    return round(low * MS_NS), round(high * MS_NS)


class _Interrupt:
    """A context manager that handles Ctrl-C like `asyncio.Runner`.

    The first Ctrl-C cancels `task`, and KeyboardInterrupt is raised when the context exits. A second Ctrl-C raises
    KeyboardInterrupt immediately. The context manager does nothing outside the main thread or if another SIGINT handler
    is installed.

    Cleanup must run inside the context. Otherwise KeyboardInterrupt could be raised in a task that nothing awaits, and
    the exception would be reported as a defect.
    """

    def __init__(self, loop: SimLoop, task: asyncio.Task[Any]) -> None:
        self._loop = loop
        self._task = task
        self._count = 0
        self._installed = False

    def __enter__(self) -> None:
        if (
            threading.current_thread() is threading.main_thread()
            and signal.getsignal(signal.SIGINT) is signal.default_int_handler
        ):
            signal.signal(signal.SIGINT, self._interrupt)
            self._installed = True

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if self._installed:
            signal.signal(signal.SIGINT, signal.default_int_handler)
        if self._count and (kind is None or issubclass(kind, asyncio.CancelledError)):
            raise KeyboardInterrupt

    def _interrupt(self, _number: int, _frame: FrameType | None) -> None:
        self._count += 1
        if self._count > 1:
            raise KeyboardInterrupt
        # Cancel from a callback, because the interrupted code may be about to complete the future that the task awaits.
        # Put the callback first, because `NodeLoop.run_now` may be about to pop the last entry.
        self._loop.ready.appendleft(Timer(self._task.cancel, (), self._loop, None))


# Enforces quotas on simulated Python nodes. A timer interrupts the simulation, because a node may never yield.

_INTERVAL_S = 0.1
_GRACE_S, _GRACES = 0.1, 5
"""Running code gets this many periods of CPU time to yield. A garbage collection of any length uses up only one."""

_LINES_SHOWN = 5
_LINE_CHARS_MAX = 160
_HARNESS = "the harness"


class _Interruption(Stuck):
    """Leaves the simulation, past any `except Exception`."""


@contextmanager
def enforcing_quotas(quotas: Quotas, loop: SimLoop, machines: Mapping[str, Machine]) -> Iterator[None]:
    """Raises `QuotaExceeded` if a node exceeds a quota while the block runs.

    The simulation stops between two callbacks, because an exception at any other point could make a task miss its
    wake-up. Only code that still does not yield is interrupted where it is.

    Outside the main thread, or if SIGPROF already has a handler, the quotas are checked only when the block ends.
    """
    account, before_s = resource_limits.CpuAccount(), time.thread_time()
    errors: list[QuotaExceeded] = []
    graces = _GRACES

    def interrupt() -> None:
        signal.setitimer(signal.ITIMER_PROF, 0)
        raise _Interruption

    stop = Timer(interrupt, (), loop, None)

    def look(_number: int, frame: FrameType | None) -> None:
        nonlocal before_s, graces
        if errors:
            graces -= 1
            signal.setitimer(signal.ITIMER_PROF, _GRACE_S)  # also after the exception, which a finalizer would swallow
            if graces < 0:
                raise _Interruption
            return
        running = (name for name, one in machines.items() if one.process and one.process.loop is loop.active)
        node, now_s = next(running, _HARNESS), time.thread_time()
        account.add({node: now_s - before_s}, loop.now_ns / SECOND_NS)
        if found := account.exceeded(quotas) or _full_disk(quotas, machines):
            errors.append(_error(*found, quotas, machines, frame if found[0] == node else None))
            loop.ready.appendleft(stop)  # first, because `NodeLoop.run_now` may be about to pop the last entry
        before_s = time.thread_time()
        signal.setitimer(signal.ITIMER_PROF, max(_INTERVAL_S, 20 * (before_s - now_s)))

    is_main = threading.current_thread() is threading.main_thread()
    if has_timer := is_main and signal.getsignal(signal.SIGPROF) is signal.SIG_DFL:
        signal.signal(signal.SIGPROF, look)
        signal.setitimer(signal.ITIMER_PROF, _INTERVAL_S)
    try:
        yield
    except _Interruption:
        pass
    finally:
        if has_timer:
            signal.signal(signal.SIGPROF, signal.SIG_IGN)
            signal.setitimer(signal.ITIMER_PROF, 0)
            signal.signal(signal.SIGPROF, signal.SIG_DFL)
        stop.cancel()
    if errors:
        raise errors[0]
    if found := _full_disk(quotas, machines):
        raise _error(*found, quotas, machines, None)


def _full_disk(quotas: Quotas, machines: Mapping[str, Machine]) -> tuple[str, str] | None:
    found = ((name, resource_limits.exceeded_by(_usage(machine), quotas)) for name, machine in machines.items())
    return next(((name, quota) for name, quota in found if quota), None)


def _usage(machine: Machine) -> Usage:
    sizes = machine.disk.sizes()
    lines = [machine.lines[-back][:_LINE_CHARS_MAX] for back in range(min(_LINES_SHOWN, len(machine.lines)), 0, -1)]
    return Usage(
        disk=sum(sizes.values()),
        files=len(sizes),
        largest=max(sizes, key=sizes.__getitem__, default=""),
        last_log="node.log",
        last_lines="\n".join(lines),
    )


def _error(
    node: str, quota: str, quotas: Quotas, machines: Mapping[str, Machine], frame: FrameType | None
) -> QuotaExceeded:
    doing = f"in {frame.f_code.co_qualname} ({frame.f_code.co_filename}:{frame.f_lineno})" if frame else ""
    return resource_limits.quota_error(
        node, quota, quotas, _usage(machines[node]) if node in machines else Usage(), doing
    )
