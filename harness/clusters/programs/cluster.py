"""The cluster of simulated programs, with its clocks and the event loop of the harness.

The cluster class is used twice per run. The instance outside the simulation builds the supervisor's configuration. The
instance inside the simulation controls the nodes.
"""

import asyncio
import gc
import os
import selectors
import shutil
import socket
import sys
import time
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar

from splitbrain.harness.basics import invocation
from splitbrain.harness.basics.errors import Unsupported, UsageError, check_nodes
from splitbrain.harness.basics.options import choices, flag, integer, number
from splitbrain.harness.clusters.linux import node as linux_node
from splitbrain.harness.clusters.linux import node_output
from splitbrain.harness.clusters.linux.data_files import DataFiles
from splitbrain.harness.clusters.linux.node import PORT, node_programs, not_installed
from splitbrain.harness.clusters.linux.services import CLIENTS_FOLDER as CLIENTS
from splitbrain.harness.clusters.linux.services import ClientPrograms
from splitbrain.harness.clusters.programs import supervisor
from splitbrain.harness.clusters.programs.commands import Commands
from splitbrain.harness.clusters.programs.configuration import (
    HARNESS,
    PATH,
    Node,
    View,
    configuration,
    environment,
    free_addresses,
    is_native,
    lay_out,
)
from splitbrain.harness.clusters.programs.disks import Disks
from splitbrain.harness.clusters.programs.network import Network
from splitbrain.harness.clusters.programs.processes import Processes
from splitbrain.harness.clusters.programs.supervisor import Control
from splitbrain.harness.clusters.resource_limits import NO_CPU, SimulatedLimits
from splitbrain.harness.contracts import abilities
from splitbrain.harness.contracts import cluster as contracts
from splitbrain.harness.contracts.abilities import (
    CLOCK_RATE,
    IS_PROBING,
    PROBE_PRIORITY,
    SPLITS,
    STAGGER,
    STALLS,
    Series,
)
from splitbrain.harness.contracts.cluster import CAPABILITIES, IMPAIRMENTS, Cluster, Connection
from splitbrain.harness.contracts.system import (
    Command,
    CommandService,
    Daemon,
    Exit,
    Finished,
    LineService,
    NodeService,
    Place,
    Volumes,
    system_of,
)
from splitbrain.harness.contracts.target import Target
from splitbrain.harness.history.faults import Evidence, Status
from splitbrain.harness.images import roots
from splitbrain.harness.node.wire import TcpConnection

if TYPE_CHECKING:
    from splitbrain.harness.basics.randomness import Streams
    from splitbrain.harness.contracts.system import Delays


_CLEAN_SYNC_S_MAX = 0.001
"""The maximum duration of a sync when the file has no unsynced data.

If the configured sync time is longer than this, the duration of a sync depends on whether the file has unsynced data.
The supervisor must then track the disks.
"""

_OF_DISKS = frozenset({"power-loss", "aimed-faults", "disk-filling", *(f"disk-{kind}" for kind in IMPAIRMENTS)})
"""The disk faults for which the supervisor must track each node's files from the start of the run."""

INSTEAD = "--cluster process and --cluster docker run real programs in real time"
RANGE_MS_MAX = 3_600_000.0
READS_MAX = 1_000_000_000


class ProgramsCluster(Cluster):
    """Real programs on virtual time: unmodified processes whose clocks, network, disks and threads are simulated.

    Args:
        programs: Always true, because the nodes are real processes.
        latency_ms_min: Minimum latency of a message between two nodes, in milliseconds.
        latency_ms_max: Maximum latency of a message between two nodes.
        sync_ms_min: Minimum duration of a disk sync.
        sync_ms_max: Maximum duration of a disk sync.
        file_system: The file system whose rules a power loss follows: `ext4`, or the weaker `unordered`.
        stall_reads: Mean number of clock reads between thread stalls. 0 disables stalls.
        stall_ms_min: Minimum duration of a thread stall.
        stall_ms_max: Maximum duration of a thread stall.
        stall_threads: Whether threads also stall at system calls and atomic instructions, for 1 to 32 ms.
        split_writes: Whether TCP splits and joins the data that a node receives, at random places.
        stagger_held: Whether the TCP data that a fault has held back arrives at random times after the heal.
        split_input: Whether one read of a Maelstrom program's standard input may return part of a line or several
            lines, as on a real pipe.
    """

    network: Network
    processes: Processes
    is_simulated = True
    is_supervised = True
    runs_programs = True
    reports_exits = True
    name: ClassVar[str] = "sim"

    def __init__(
        self,
        *,
        nodes: Sequence[str],
        streams: Streams,
        run_id: str,
        programs: bool = True,
        latency_ms_min: float = 0.2,
        latency_ms_max: float = 2.0,
        sync_ms_min: float = 0.1,
        sync_ms_max: float = 1.0,
        stall_reads: int = 300,
        stall_ms_min: float = 10.0,
        stall_ms_max: float = 40.0,
        split_input: bool = False,
        file_system: str = "ext4",
        stall_threads: bool | int = False,
        split_writes: bool | int = False,
        stagger_held: bool = False,
    ) -> None:
        if not programs:
            raise UsageError("sim: the option `programs` must be true, because this target's nodes are real programs")
        self.nodes = tuple(nodes)
        self.run_id = run_id
        self._settings = {
            "latency_us": _range_us("latency", latency_ms_min, latency_ms_max),
            "sync_us": _range_us("sync", sync_ms_min, sync_ms_max),
            "file_system": choices(self.name, "file_system", [file_system], ("ext4", "unordered"))[0],
            "split_input": flag(self.name, "split_input", split_input),
            "stall": {
                "reads": integer(self.name, "stall_reads", stall_reads, min=0, max=READS_MAX),
                "ms": [one / 1000 for one in _range_us("stall", stall_ms_min, stall_ms_max)],
            },
            "noise": {
                "stalls": _flag_or_count(STALLS, stall_threads),
                "splits": _flag_or_count(SPLITS, split_writes),
                "stagger_held": flag(self.name, STAGGER, stagger_held),
            },
        }
        self._sync_s = _range_us("sync", sync_ms_min, sync_ms_max)[1] / 1e6
        self._epoch_ns = time.monotonic_ns()
        self._clients_made = 0
        self._delays: Delays = {}
        self._home = Path.cwd()
        self._nodes: dict[str, Node] = {}
        self._reports: dict[str, node_output.SdkReader] = {}
        self._clients = ClientPrograms(self._home / "logs" / CLIENTS, os.environ)
        self._control = control = Control()
        self.changes = control.subscription.changes
        self.network = Network(control, self.nodes)
        self.processes = self._make_processes(control, streams)
        self.processes.now = self.now
        self._commands = Commands(control, self.processes)
        self.clocks = Clocks(control, self.nodes)
        self.disks = Disks(control, self.processes)
        self.files = DataFiles(self._nodes)
        self._rejections: dict[str, tuple[str, ...]] = {}
        self.limits: SimulatedLimits = SimulatedLimits(
            lambda rates: control.ask("capacity", nodes=rates, rejections=self._rejections)
        )

    @classmethod
    def probe(cls) -> Mapping[str, str | None]:
        return {**cls.capabilities(), "available": _unavailable_reason()}

    @classmethod
    def capabilities(cls) -> Mapping[str, str | None]:
        """Returns the part of `probe` that is the same on every machine."""
        missing = {"memory": "simulated programs share this machine's memory", "cpu": NO_CPU}
        of_connections = (*abilities.DISRUPTION_CAPABILITIES, abilities.EXCHANGES, abilities.CLIENTS)
        own = (CLOCK_RATE, "aimed-faults", "disk-filling", abilities.ONE_PROCESS, abilities.NEW_ADDRESS)
        return dict.fromkeys((*CAPABILITIES, *of_connections, *own)) | missing

    @classmethod
    def sweep(cls) -> list[str]:
        """See `harness.contracts.cluster.Cluster`."""
        return supervisor.sweep_folders() if sys.platform == "linux" else []

    def delay_links(self, delays: Delays) -> None:
        self._delays = delays

    def configuration(
        self,
        home: Path,
        target: Target,
        harness: Sequence[str],
        *,
        seed: int,
        limit_s: float,
        needs: frozenset[str],
        variables: Mapping[str, str],
    ) -> Mapping[str, Any]:
        path, system = _path(target), system_of(target, self.nodes)
        disks = bool(needs & _OF_DISKS) or self._sync_s > _CLEAN_SYNC_S_MAX
        self._describe_nodes(home, target, path)
        folders = filter(None, [target.folder, *getattr(target.service, "files", ())])
        nodes = lay_out(home, list(self._nodes.values()), path, disks=disks, folders=folders)
        return configuration(
            home,
            nodes,
            harness,
            seed=seed,
            limit_s=limit_s,
            env={**environment(path), **variables},
            disks=disks,
            **self._settings,
            **({"nodes_may_move": True} if abilities.NEW_ADDRESS in needs else {}),
            **({} if system.start_s is None else {"epoch_s": system.start_s}),
        )

    def _describe_nodes(self, home: Path, target: Target, path: str) -> None:
        self._nodes |= {node.name: node for node in Node.all_of(home, system_of(target, self.nodes))}
        for name, node in self._nodes.items():
            self._nodes[name] = replace(node, daemons=self._daemons(target, node, path))

    def _make_processes(self, control: Control, streams: Streams) -> Processes:
        return Processes(control, self._sync_s)

    # Inside the simulation

    def now(self) -> int:
        return time.monotonic_ns() - self._epoch_ns

    def run[T](self, main: Callable[[], Awaitable[T]]) -> T:
        """Runs `main` on the simulation's virtual time."""

        async def awaited() -> T:
            return await main()

        with asyncio.Runner(loop_factory=new_loop) as runner:
            return runner.run(awaited())

    async def create(self, target: Target, needs: frozenset[str] = frozenset()) -> None:
        path = _path(target)
        self._control.subscription.open()
        self._describe_nodes(self._home, target, path)
        self._reports |= {name: node_output.SdkReader(node.sdk) for name, node in self._nodes.items()}
        self.processes.path, self.processes.view = path, View.load(self._home)
        self.processes.nodes = self._nodes
        system = system_of(target, self.nodes)
        self.processes.free_addresses = free_addresses(system, map(self.address, self.nodes))
        self._rejections = {node.name: node.rejections for node in system.nodes if node.rejections}
        for sender, delays_ms in self._delays.items():
            for receiver, delay_ms in delays_ms.items():
                self._control.ask("distance", links=[(sender, receiver)], delay_ms=delay_ms)
        self.network.count_contacts()

    def place(self, node: str) -> Place:
        return Place(node, {name: self.address(name) for name in self._nodes}, str(self._nodes[node].data))

    async def execute(self, node: str, command: Command) -> Finished:
        return await self._commands.execute(node, command)

    def printed_bytes(self, url: str) -> int:
        return self._commands.printed_bytes(url)

    async def fill_volumes(self, node: str, volumes: Volumes) -> None:
        images = self._home / "images"
        places = roots.disk_of(images, node)
        roots.refill_volumes(images, node, places, volumes)
        for at in volumes:
            self._control.ask("replaced", path=str(places[at]))

    def set_capacities(self, capacities: Mapping[str, float]) -> None:
        self.limits.set_capacities(capacities)

    def traffic(self) -> Mapping[str, Any]:
        counts = self._control.ask("traffic")
        for calls in counts["dependencies"]:
            calls.update({end: abilities.CLIENTS for end in ("caller", "callee") if calls[end] == HARNESS})
        return {**counts, "origin_ns": counts["origin_ns"] - time.time_ns() + self.now()}

    def reseed(self, seed: int) -> None:
        self._control.ask("reseed", seed=seed)

    def begin_noise(self, seed: int) -> None:
        self._control.ask("begin-noise", seed=seed)

    def noise(self) -> dict[str, Series]:
        noise = self._control.ask("noise")
        for series in noise.values():
            if series["last"] and series["last"].get("peer") == HARNESS:
                series["last"]["peer"] = abilities.CLIENTS
        return {STALLS: noise["stalls"], SPLITS: noise["splits"]}

    async def exits(self, since: int = 0) -> Sequence[Exit]:
        return self.processes.exits(since)

    async def reports(self, last: bool = False) -> Mapping[str, Sequence[Mapping[str, Any]]]:
        written: dict[str, list[str]] = {}
        for node, name in self._control.ask("sdk"):
            written.setdefault(node, []).append(name)
        return {
            node: reader.read(last, written.get(node, ()))
            for node, reader in self._reports.items()
            if last or node in written
        }

    async def connect(self, node: str) -> Connection:
        connect = partial(self.dial, node, PORT)
        connection = TcpConnection(node, PORT, source=f"c{self._clients_made}", dest=node, connect=connect)
        self._clients_made += 1
        await connection.dial()
        return connection

    async def dial(self, node: str, port: int) -> socket.socket:
        if node not in self._nodes:
            raise UsageError(f"there is no node {node!r} to connect to; nodes are {', '.join(self.nodes)}")
        return await linux_node.dial(
            self._nodes[node].address, port, priority=PROBE_PRIORITY if IS_PROBING.get() else 0
        )

    def address(self, node: str) -> str:
        """The harness runs in the same network as the nodes. It also reaches a node at its former addresses."""
        return self.processes.new_addresses.get(node, self._nodes[node].address)

    async def start_client(self, name: str, argv: Sequence[str]) -> socket.socket:
        return self._clients.start(name, argv)

    async def end_client(self, name: str) -> None:
        self._clients.end(name)

    async def collect_logs(self, directory: Path) -> None:
        collect_logs(self._home, directory)

    async def destroy(self) -> None:
        self._clients.end_all()
        await self.processes.kill(list(self.processes.nodes))
        self._control.close()

    def _daemons(self, target: Target, node: Node, path: str) -> list[Daemon]:
        place = self.place(node.name)
        return node_programs(target.service, node.name, place.addresses, data=place.data, python=sys.executable)


def collect_logs(home: Path, directory: Path) -> None:
    """Copies the nodes' logs out of the simulation's directory. Raises OSError."""
    for source in sorted((home / "logs").iterdir()) if (home / "logs").is_dir() else ():
        node_output.copy_logs(source, directory / source.name)


def _path(target: Target) -> str:
    """Returns the PATH variable for the nodes. Directories with the target's programs come before the standard
    directories. Raises `Unsupported` if a program is not installed."""
    service = getattr(target, "service", None)
    if isinstance(service, NodeService):
        return PATH
    if isinstance(service, LineService):
        # A script's interpreter may be in a directory of the user's PATH.
        return PATH if is_native(service.argv[0]) else os.environ.get("PATH", PATH)
    if not isinstance(service, CommandService):
        raise Unsupported(f"{target.name} defines no service that could run in the simulator")
    found = {program: shutil.which(program) or shutil.which(program, path=PATH) for program in service.programs}
    if missing := [program for program, place in found.items() if place is None]:
        problem = not_installed(target.name, missing, service.packages)
        if invocation.is_launched():
            raise Unsupported(f"{problem}; add it to the Linux container with the setting `packages` (docs/install.md)")
        raise Unsupported(f"{problem}; alternatively, use --cluster docker")
    usual = PATH.split(":")
    own = dict.fromkeys(str(Path(place).parent) for place in found.values() if place)
    return ":".join([*(place for place in own if place not in usual), *usual])


def _unavailable_reason() -> str | None:
    """Returns why this machine cannot simulate real programs, with a suggested alternative. Returns None if simulation
    works."""
    if reason := invocation.cluster_obstacle("sim"):
        return reason
    why = supervisor.machine_support().refusal
    return f"{why}; {INSTEAD}" if why else None


def _flag_or_count(option: str, value: bool | int) -> bool | int:
    return value if isinstance(value, bool) else integer(ProgramsCluster.name, option, value, min=0, max=READS_MAX)


def _range_us(what: str, min_ms: float, max_ms: float) -> list[float]:
    low = number(ProgramsCluster.name, f"{what}_ms_min", min_ms, min=0, max=RANGE_MS_MAX)
    high = number(ProgramsCluster.name, f"{what}_ms_max", max_ms, min=low, max=RANGE_MS_MAX)
    return [low * 1000, high * 1000]


# The event loop of the harness inside a simulation.

SKIPPED_MAX = 100

COLLECT_S_MIN = 1.0
COLLECT_SHARE = 1 / 16
"""The interval between garbage collections is this fraction of the virtual time that has elapsed so far."""


class Selector(selectors.EpollSelector):
    """A selector that skips most non-blocking polls.

    asyncio polls for I/O before each round of callbacks. In a simulation almost no time passes between rounds, and each
    poll costs a context switch. Such polls would make up two thirds of the harness's system calls.

    The selector also collects garbage, at fixed virtual times. A collection closes forgotten sockets, which nodes can
    observe, and Python's own schedule differs between its versions.
    """

    def __init__(self) -> None:
        super().__init__()
        self._skipped = 0
        self._began_s = time.monotonic()
        self._collect_s = self._began_s + COLLECT_S_MIN

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, Any]]:
        """See `selectors.BaseSelector`."""
        if timeout is not None and timeout <= 0 and self._skipped < SKIPPED_MAX:
            self._skipped += 1
            return []
        self._skipped = 0
        if (now_s := time.monotonic()) >= self._collect_s and timeout != 0:
            self._collect_s = now_s + max(COLLECT_S_MIN, (now_s - self._began_s) * COLLECT_SHARE)
            gc.collect()
        return super().select(timeout)


def new_loop() -> asyncio.AbstractEventLoop:
    """Returns a new asyncio event loop. Python's automatic garbage collection is disabled, and the loop collects
    garbage instead.

    uvloop would make twice as many system calls in a simulation.
    """
    gc.disable()
    gc.freeze()
    return asyncio.SelectorEventLoop(Selector())


# The clocks of simulated programs.


class Clocks(contracts.Clocks):
    """The capability to change the clocks of simulated programs. A node's offset persists across restarts."""

    def __init__(self, control: Control, nodes: Sequence[str]) -> None:
        self._control = control
        self._nodes = nodes

    async def skew(self, node: str, offset_ms: float) -> Evidence:
        """See `harness.contracts.cluster.Clocks`."""
        check_nodes(self._nodes, [node])
        found = self._control.ask("clock", node=node, offset_ms=offset_ms)
        return Evidence(Status.APPLIED, {"offset_ms": found["offset_ms"]})

    async def drift(self, node: str, ppm: int) -> Evidence:
        """See `harness.contracts.cluster.Clocks`."""
        check_nodes(self._nodes, [node])
        found = self._control.ask("clock", node=node, drift_ppm=ppm)
        return Evidence(Status.APPLIED, {"offset_ms": found["offset_ms"], "ppm": ppm})

    async def drift_all(self, node: str, ppm: int) -> Evidence:
        check_nodes(self._nodes, [node])
        found = self._control.ask("clock", node=node, drift_ppm=ppm, monotonic=True)
        return Evidence(Status.APPLIED, {"offset_ms": found["offset_ms"], "ppm": ppm, "monotonic_ppm": ppm})

    async def offsets(self) -> Mapping[str, float]:
        """See `harness.contracts.cluster.Clocks`."""
        return {node: self._control.ask("clock", node=node)["offset_ms"] for node in self._nodes}
