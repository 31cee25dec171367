"""The cluster interface and the capabilities that nemeses use.

A cluster owns the clock (`now`), the event loop (`run`) and the nodes. Faults are injected through capability objects,
such as `Cluster.network`. A capability attribute is None if the cluster does not support that kind of fault. Nemeses
and targets depend on capabilities, never on the type of cluster. Times are integer nanoseconds since the cluster's
epoch. Durations given by users are seconds.

Every capability method that makes a change returns evidence for each node, measured after the change. A method that
raises `NotImplementedError` is never called, because a run is refused if it needs more than `Cluster.probe` reports.
"""

from __future__ import annotations

import inspect
import socket
from abc import abstractmethod
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, Protocol, TypeVar
from weakref import WeakKeyDictionary

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.errors import Unsupported
from splitbrain.harness.history.faults import Evidence

if TYPE_CHECKING:
    from splitbrain.harness.contracts import abilities
    from splitbrain.harness.contracts.quotas import Quotas
    from splitbrain.harness.contracts.system import Command, Daemon, Delays, Exit, Finished, Place, SystemNode, Volumes
    from splitbrain.harness.contracts.target import Target


T = TypeVar("T")

PACKETS = ("delay", "loss", "duplicate", "reorder", "rate")
"""The kinds of packet fault that a `Shape` can describe. `delay` includes jitter."""

IMPAIRMENTS = ("full", "read-only", "hang", "slow", "error")
"""The kinds of temporary disk fault. See `Impairment`."""

CAPABILITIES = (
    "partition",
    "reject",
    *PACKETS,
    "kill",
    "signal",
    "pause",
    "memory",
    "cpu",
    "clock",
    *(f"disk-{kind}" for kind in IMPAIRMENTS),
    "power-loss",
    "corrupt",
    "wipe",
)
"""The capabilities that a nemesis may require. `Cluster.probe` reports each capability separately. For example, a
kernel may support packet loss but not delay."""

Drops = Mapping[str, Iterable[str]]
"""A network partition, as a map from each receiver to the senders whose packets it drops.

Jepsen calls this map a grudge.
"""


@dataclass(frozen=True, slots=True)
class Shape:
    """The packet faults on one direction of a link. A field with the value 0 disables that fault."""

    delay_ms: float = 0.0
    jitter_ms: float = 0.0
    loss: float = 0.0
    duplicate: float = 0.0
    reorder: float = 0.0
    rate_kbit: float = 0.0


def combine(shapes: Iterable[Shape]) -> Shape:
    """Combines several packet faults that are active at the same time into one `Shape`.

    Delays and jitter are added. Probabilities are combined as independent events. The lowest rate limit applies.
    """
    delay = jitter = rate = 0.0
    kept = single = ordered = 1.0
    for shape in shapes:
        delay += shape.delay_ms
        jitter += shape.jitter_ms
        kept *= 1.0 - shape.loss
        single *= 1.0 - shape.duplicate
        ordered *= 1.0 - shape.reorder
        if shape.rate_kbit:
            rate = min(rate, shape.rate_kbit) if rate else shape.rate_kbit
    return Shape(delay, jitter, 1.0 - kept, 1.0 - single, 1.0 - ordered, rate)


@dataclass(frozen=True, slots=True)
class Impairment:
    """A temporary disk fault, such as a full or slow disk. `kind` is one of the following.

    - `full`: the disk is out of space.
    - `read-only`: the disk rejects writes, as after a media error.
    - `hang`: every access blocks until the fault ends.
    - `slow`: every sync takes `delay_ms` longer.
    - `error`: syncs fail with the errno named by `error`, such as `EIO` or `ENOSPC`.
    """

    kind: str
    delay_ms: float = 0.0
    error: str = ""


@dataclass(frozen=True, slots=True)
class Corruption:
    """Damage to files in a node's data directory. The glob pattern `files`, such as `*.wal`, selects the files.

    `kind` is `flip`, `truncate`, `snapshot` or `restore`. `flip` selects each chunk with `probability` and inverts one
    bit in each selected chunk. `truncate` removes the last `chunk_bytes` of a file. `snapshot` saves some chunks, and
    `restore` writes the saved chunks back. Together, `snapshot` and `restore` imitate a disk that lost later writes.

    `seed` determines the damaged locations. At least one location is always chosen (see
    `harness.clusters.linux.data_files`).
    """

    kind: str
    files: str = "*"
    probability: float = 0.01
    chunk_bytes: int = 4096
    seed: int = 0


class Network:
    """The capability to inject partitions and packet faults. Each fault has an id. The effects of overlapping faults
    are combined."""

    @abstractmethod
    async def cut(self, fault: str, drops: Drops) -> Mapping[str, Evidence]:
        """Drops all traffic on the links in `drops`. All links are cut in one atomic change."""

    @abstractmethod
    async def reject(self, fault: str, drops: Drops) -> Mapping[str, Evidence]:
        """Cuts links like `cut`, but resets connections instead of silently dropping packets."""

    @abstractmethod
    async def shape(self, fault: str, nodes: Sequence[str], shape: Shape) -> Mapping[str, Evidence]:
        """Applies the packet faults in `shape` to all traffic from `nodes` to other nodes."""

    @abstractmethod
    async def mend(self, fault: str) -> Mapping[str, Evidence]:
        """Heals a fault and returns its counters, such as `{"dropped_packets": 12}`. Ignores unknown fault ids."""

    async def dependencies(self) -> Sequence[abilities.Dependency]:
        """Returns the dependencies between nodes that have an open connection or have recently had one, sorted."""
        return ()

    async def disrupt(
        self, fault: str, links: Sequence[abilities.Dependency], disruption: abilities.Disruption
    ) -> Mapping[str, Evidence]:
        """Injects a fault on the connections of `links`. Connections in the opposite direction are not affected."""
        raise NotImplementedError

    async def conversations(self) -> Sequence[abilities.Dependency]:
        """Returns the dependencies that have recently carried data, including those of `CLIENTS`, sorted."""
        return ()

    async def intercept(
        self, fault: str, links: Sequence[abilities.Dependency], how: abilities.Interception
    ) -> abilities.Intercepted | None:
        """Waits for a message on one of `links`, and injects the fault. Returns None if no message came in time."""
        raise NotImplementedError

    async def contacts(self) -> Sequence[tuple[str, str]] | None:
        """Returns each sender and receiver of a packet or message, even of one that a fault has dropped.

        Returns None if the network has not seen everything since the first start.
        Call it once, at the end of a run.
        """
        return None

    async def requests(self) -> Sequence[tuple[str, int, int, int]]:
        """Returns `(node, age_ns, sent, served)` for each short period in which a node's commands sent requests."""
        return ()

    async def reach(self) -> Mapping[str, Any] | None:
        """Returns `unconnected`, `servers`, `datagram_senders` and `contacts`, or None if `requests` is unknown.

        `unconnected` has `(node, age_ns, count)` for each short period in which connections of a node's commands
        failed. `servers` lists the nodes that have listened for connections. `datagram_senders` lists the nodes whose
        commands have sent datagrams to other nodes. `contacts` has `(node, count)` for the datagrams of its commands,
        and their connections within the node or to Unix sockets.
        """
        return None


class Processes:
    """The capability to kill, start and pause the service on each node.

    A killed node keeps its address, unless it is moved. A simulated Python store also loses unsynced data.
    """

    @abstractmethod
    async def kill(self, nodes: Sequence[str]) -> Mapping[str, Evidence]: ...

    @abstractmethod
    async def start(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        """Starts the nodes that are not running, and waits until they respond.

        Raises `NodeError` if a node does not start. A node with a faulty or corrupted disk is allowed to fail, and gets
        evidence with the status `indeterminate` instead. In the error message, each node's failure starts on a new line
        with the node's name.

        The method waits only for programs that have a port. If a program without a port exits, the start still
        succeeds, and `Cluster.exits` reports the exit.
        """

    @abstractmethod
    async def pause(self, nodes: Sequence[str]) -> Mapping[str, Evidence]: ...

    @abstractmethod
    async def resume(self, nodes: Sequence[str]) -> Mapping[str, Evidence]: ...

    @abstractmethod
    async def alive(self) -> Mapping[str, bool]:
        """Returns, for each node, whether its service is running or paused.

        Commands started through `Cluster.execute` are ignored. The call is cheap enough for polling.
        """

    async def signal(self, node: str, number: int, wait_s: float, *, main_only: bool = False) -> Evidence:
        """Asks a running node's programs to exit, and waits up to `wait_s` seconds until they have.

        The signal goes to all their processes, as in systemd. With `main_only`, only each program's first process gets
        the signal and is awaited, as in Docker. `Cluster.exits` does not report these exits, and the node's commands
        count as killed. The evidence has `exited`, `stop_ms` and, if known, `exit_status`.
        """
        raise NotImplementedError

    async def replace(self, node: str, daemons: Sequence[Daemon]) -> Sequence[Daemon]:
        """Sets the programs with which a stopped node starts, and returns the previous programs."""
        raise NotImplementedError

    async def kill_one(self, node: str, seed: int, wait_s: float, *, resumes: bool = False) -> Evidence:
        """Kills one child process of a node's programs, and waits up to `wait_s` seconds until another replaces it.

        If the fault has paused the node at an event, `resumes` must be true. The evidence has `program` and `pid`, and
        `successor_pid` if the process was replaced.
        """
        raise NotImplementedError

    async def why_immovable(self, node: str) -> str | None:
        """Returns why the other nodes might not find a node at another address, or None if they look up its name."""
        raise NotImplementedError

    async def move(self, node: str) -> Evidence:
        """Gives a stopped node an address that no node has had. The evidence has `former_address` and `address`."""
        raise NotImplementedError

    async def hold_thread(self, nodes: Sequence[str], seed: int, wait_s: float) -> Mapping[str, Evidence]:
        """Waits up to `wait_s` seconds for a file call of a recovery on one of `nodes`, and holds its thread before it.

        The evidence has `call`, `file` and `pid`.
        """
        raise NotImplementedError

    async def release_thread(self, node: str) -> Evidence:
        """Lets the thread continue that `hold_thread` has held."""
        raise NotImplementedError


class Clocks:
    """The capability to change the wall clock of each node's service. Monotonic clocks are not affected."""

    @abstractmethod
    async def skew(self, node: str, offset_ms: float) -> Evidence:
        """Sets the offset of the node's clock from true time. This method is cheap enough to call in a tight loop."""

    @abstractmethod
    async def drift(self, node: str, ppm: int) -> Evidence:
        """Makes the node's clock run fast or slow until the next call to `skew`.

        `ppm` is the drift in parts per million: 100,000 is 10% fast, and a negative value is slow.
        """

    @abstractmethod
    async def offsets(self) -> Mapping[str, float]:
        """Returns each node's clock offset in milliseconds, as the service on that node observes it."""

    async def drift_all(self, node: str, ppm: int) -> Evidence:
        """Acts like `drift`, and gives the node's monotonic clocks and timers the same rate.

        The next `skew` or `drift` restores their rate. They keep the time that they have gained or lost.
        """
        raise NotImplementedError

    async def prepare(self, node: str) -> None:
        """Does the slow part of a clock's first change in advance, which may briefly stop the node's programs."""

    async def flaws(self) -> Mapping[str, Mapping[str, float]]:
        """Returns, by node, the cases in which a program did not get what a machine with its clock would give it.

        Each description has the seconds since the case first occurred. Unlike a time, an age is valid on any machine.
        """
        return {}


class Limits(Protocol):
    """The capability to limit the memory and CPU time of each node. If faults overlap, the tightest limit applies."""

    async def limit(
        self, fault: str, nodes: Sequence[str], *, memory_bytes: int | None = None, cpus: float | None = None
    ) -> Mapping[str, Evidence]:
        """Limits the memory or CPU time of the nodes. The kernel kills a service that exceeds its memory limit.
        `cpus=0.1` allows a tenth of a CPU."""
        ...

    async def lift(self, fault: str) -> Mapping[str, Evidence]:
        """Heals a fault and returns its counters, such as `{"throttled_ms": 812}`. Ignores unknown fault ids."""
        ...


class Disks:
    """The capability to inject faults into each node's data directory.

    A node has at most one active `Impairment` (temporary disk fault). A second impairment of that node is reported as
    `skipped`.
    """

    @abstractmethod
    async def impair(self, fault: str, nodes: Sequence[str], impairment: Impairment) -> Mapping[str, Evidence]:
        """Activates a temporary disk fault, and verifies the fault by accessing the data directory."""

    @abstractmethod
    async def repair(self, fault: str) -> Mapping[str, Evidence]:
        """Heals a disk fault, but does not restart a crashed service. Ignores unknown fault ids."""

    @abstractmethod
    async def lose_power(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        """Simulates a power loss by killing the service and discarding its unsynced data. The evidence describes the
        lost data. `Processes.start` restores the power."""

    @abstractmethod
    async def corrupt(self, nodes: Sequence[str], corruption: Corruption) -> Mapping[str, Evidence]:
        """Corrupts files, whether or not the service is running. The evidence lists the file, offset and length of each
        change."""

    async def wipe(self, node: str, volumes: Volumes | None = None) -> Evidence:
        """Empties the data directory of a stopped node, or else the given volumes of a container.

        The evidence has `erased_files` and `erased_bytes`.
        """
        raise NotImplementedError

    async def lose_all_unsynced(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        """Acts like `lose_power`, but discards every unsynced change if the disks track them."""
        return await self.lose_power(nodes)

    async def sync_all(self) -> None:
        """Makes every change on every disk durable, if the disks track which changes are synced."""

    async def pause_at(self, fault: str, nodes: Sequence[str], aim: abilities.Aim) -> Mapping[str, str]:
        """Pauses each of `nodes` at the moment when the event `aim.event` occurs on that node.

        Returns the file involved in the event for each paused node. The result is empty if the wait timed out.
        """
        raise NotImplementedError

    def take_sync_counts(self) -> Sequence[abilities.SyncCount]:
        """Returns the syncs since the previous call. The first call begins the counting."""
        return ()


class Files(Protocol):
    """Access to text files in each node's data directory, for targets whose configuration changes during a run.

    `path` is relative to the data directory. Both methods raise `NodeError` if the file cannot be accessed.
    """

    async def get(self, node: str, path: str) -> str: ...

    async def put(self, node: str, path: str, text: str) -> None:
        """Creates or replaces a file. The file's parent directory must exist."""
        ...


class Connection(Protocol):
    """A connection for sending requests to a node of a bundled store, in the Maelstrom protocol."""

    async def call(self, body: Mapping[str, Any]) -> dict[str, Any]:
        """Sends a request and waits for the reply. There is no timeout, because the harness enforces each operation's
        deadline.

        Raises `harness.node.RpcError` for a reply of type `error`, and `ConnectionError` if the connection breaks.
        """
        ...

    async def close(self) -> None: ...


class Cluster:
    """A plugin that provides nodes, registered in the entry-point group `splitbrain.clusters`.

    The class is called with `nodes: Sequence[str]`, `streams: Streams`, `run_id: str` and the plan's options.
    """

    name: ClassVar[str]
    nodes: Sequence[str]
    network: Network | None = None
    processes: Processes | None = None
    clocks: Clocks | None = None
    limits: Limits | None = None
    disks: Disks | None = None
    files: Files | None = None

    is_simulated: ClassVar[bool] = False
    """Whether a run repeats exactly. Only such a cluster records messages, and provides capacities."""

    is_supervised: ClassVar[bool] = False
    """Whether the harness itself runs as one of the simulated programs (see `configuration`)."""

    runs_programs: ClassVar[bool] = False
    """Whether it can run commands on its nodes and client programs in their network, and collects SDK messages."""

    reports_exits: ClassVar[bool] = False
    """Whether `exits` is complete."""

    has_real_network: ClassVar[bool] = False
    """Whether the nodes are separate machines, whose network has delays of its own."""

    changes: abilities.Changes | None = None
    """The signals of a cluster that need not be polled."""

    delay_links: Callable[[Delays], None] | None = None
    """Delays the given links for the whole run. Packet faults add to these delays. Called before `create`."""

    usage: Callable[[int], Awaitable[Mapping[str, Mapping[str, Any]]]] | None = None
    """Returns the fields of `harness.clusters.linux.limits.Usage` for each node that exists and can be reached.

    Counting stops after the given number of files of a node. A simulator has `enforce` instead.
    """

    @classmethod
    @abstractmethod
    def probe(cls) -> Mapping[str, str | None]:
        """Tests which features of the cluster work on this machine.

        The keys of the result are "available" and the `CAPABILITIES`. A value is None if the feature works, and
        otherwise the reason why it does not.
        """

    @classmethod
    def capabilities(cls) -> Mapping[str, str | None]:
        """Acts like `probe` during a run. A simulator must not start a simulation within the running one."""
        return cls.probe()

    @classmethod
    def sweep(cls) -> list[str]:
        """Removes the resources that crashed or killed runs left on this machine. Returns a description of each removed
        resource. Runs in progress are not affected."""
        return []

    @abstractmethod
    def run(self, main: Callable[[], Awaitable[T]]) -> T:
        """Runs `main` to completion on the cluster's event loop (virtual time in the simulator, else uvloop)."""

    @abstractmethod
    def now(self) -> int:
        """Returns monotonic nanoseconds since the cluster's epoch. In the simulator, the time is virtual."""

    @abstractmethod
    async def create(self, target: Target, needs: frozenset[str] = frozenset()) -> None:
        """Creates the nodes of the target. The harness then starts those that are not running, in the system's order.

        `needs` lists the capabilities that the run will use, so that the cluster can prepare for them. For example,
        power loss needs a separate file system per node. Raises `ClusterError` or `NodeError`.
        """

    @abstractmethod
    async def connect(self, node: str) -> Connection:
        """Opens a request channel to a node of a bundled store. Raises `ConnectionError` if the node is down."""

    @abstractmethod
    async def dial(self, node: str, port: int) -> socket.socket:
        """Returns a non-blocking TCP socket that is connected from the harness to a port of a node.

        Clients of real systems use this socket. Partitions do not affect the socket's traffic. A blocking client calls
        this method through `asyncio.run_coroutine_threadsafe`. Raises `ConnectionError` if connecting fails, and
        `Unsupported` if the nodes have no ports.
        """

    async def collect_logs(self, directory: Path) -> None:
        """Writes each node's logs to `directory/<node>/`. Skips nodes that cannot be reached."""

    async def destroy(self) -> None:
        """Removes everything that the cluster created. Idempotent, and safe after an incomplete `create`."""

    @classmethod
    def kinds(cls) -> Mapping[str, type[Cluster]]:
        """Returns the classes to which `kind_for` may delegate, keyed by their labels in `splitbrain doctor`."""
        return {}

    @classmethod
    def kind_for(cls, target: Target, options: Mapping[str, Any]) -> type[Cluster]:
        """Returns the cluster class that runs `target`."""
        return cls

    @classmethod
    def check_options(cls, nodes: Sequence[str], options: Mapping[str, Any]) -> None:
        """Raises `UsageError` if a cluster option is invalid, before the options are stored with a run."""

    async def exits(self, since: int = 0) -> Sequence[Exit]:
        """Returns the program exits that splitbrain did not cause, oldest first.

        The first `since` exits are skipped. Exits during startup are included, as are exits of programs that were later
        restarted. The call is cheap enough for polling.
        """
        return ()

    def likely_leader(self) -> str | None:
        """Returns the node that most recently sent messages typical of a leader, or None."""
        return None

    def place(self, node: str) -> Place:
        """Returns the addresses and the data directory with which the programs of `node` were configured."""
        raise Unsupported(f"cluster {self.name} cannot run commands on its nodes")

    async def execute(self, node: str, command: Command) -> Finished:
        """Runs a command on a node and waits until it exits. Any number of commands may run in parallel.

        A command sees the node's files and network, and is paused and killed with the node. On a timeout, or if
        the call is cancelled, the command and its descendants are killed. Raises `NodeError` if the node is stopped.
        """
        raise Unsupported(f"cluster {self.name} cannot run commands on its nodes")

    async def listen_for_commands(self, node: str) -> abilities.Listener:
        """Listens in the node's own network namespace. Raises `Unsupported` if it has none, and `HarnessError`."""
        raise Unsupported(f"cluster {self.name} cannot run commands on its nodes")

    def printed_bytes(self, url: str) -> int:
        """Returns the size of the output of the running command that was given this `CALLS_URL`, or else 0."""
        return 0

    async def reports(self, last: bool = False) -> Mapping[str, Sequence[Mapping[str, Any]]]:
        """Returns each node's messages through the Antithesis SDKs since the previous call."""
        return {}

    async def fill_volumes(self, node: str, volumes: Volumes) -> None:
        """Copies the image's files into the erased volumes of a stopped node. Raises `ClusterError`."""

    def address(self, node: str) -> str:
        """Returns a node's address. Only programs started by `start_client` may use the address.

        Outside the nodes' network, packets to that address could leave the machine.
        """
        raise Unsupported(f"cluster {self.name} cannot start client programs")

    async def start_client(self, name: str, argv: Sequence[str]) -> socket.socket:
        """Starts a program under a unique name, and returns a socket connected to its standard input and output.

        Standard error is saved under `clients` in the run's logs. Raises `ClusterError`.
        """
        raise Unsupported(f"cluster {self.name} cannot start client programs")

    async def end_client(self, name: str) -> None:
        """Kills a client program. Ignores unknown names."""

    async def switch(self, node: str, *, is_new: bool) -> None:
        """Selects the version with which a stopped node starts. The node keeps its address and its data."""
        raise NotImplementedError

    def upgraded(self, node: str) -> SystemNode | None:
        """Returns the description of a node's new version if the node runs that version, and otherwise None."""
        return None

    def reseed(self, seed: int) -> None:
        """Derives from `seed` all later random choices that do not come from the given streams."""

    def enforce(self, quotas: Quotas) -> None:
        """Sets the quotas, if the cluster watches them itself. Called before `run`, which raises `QuotaExceeded`."""

    def set_capacities(self, capacities: Mapping[str, float]) -> None:
        """Sets the requests a second of some nodes. All others are unlimited. Replies are counted from then on."""
        raise NotImplementedError

    def traffic(self) -> Mapping[str, Any]:
        """Returns the counts so far, as JSON for `harness.impact.overload.Traffic`.

        Its `origin_ns` is on the cluster's clock.
        """
        raise Unsupported(f"cluster {self.name} does not count requests: use the cluster sim")

    def begin_noise(self, seed: int) -> None:
        """Starts the noise, and derives it from `seed`."""

    def noise(self) -> dict[str, abilities.Series]:
        """Returns the stalls and the splits so far, by the names of their options."""
        return {}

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
        """Returns the configuration for a simulation whose files are in the directory `home`.

        `harness` is the command line of the harness, and `variables` is its environment. `needs` lists the capabilities
        that the run will use. Raises `Unsupported` if a program is not installed.
        """
        raise NotImplementedError


_CAPABILITY_CLASSES = {"network": Network, "processes": Processes, "clocks": Clocks, "disks": Disks}


class _Independent(Cluster):
    """Supplies the defaults to a third party's cluster, and to its capabilities, whose base classes are not public."""

    def __getattribute__(self, name: str) -> Any:
        value = super().__getattribute__(name)
        forward = getattr(type(self), "__getattr__", None)
        if forward and name in vars(Cluster) and inspect.getattr_static(self, name) is vars(Cluster)[name]:
            with suppress(AttributeError):  # a default must not hide what the cluster forwards
                value = forward(self, name)
        return plugins.adapted(value, _CAPABILITY_CLASSES[name]) if name in _CAPABILITY_CLASSES and value else value


def load_cluster(name: str) -> type[Cluster]:
    """Returns the class of the named cluster. Raises `UnknownName`."""
    loaded: type = plugins.load("clusters", name)
    if plugins.is_bundled(loaded):
        return loaded
    return type(loaded.__name__, (loaded, _Independent), {"__doc__": loaded.__doc__})


def whole(cluster: Cluster) -> Cluster:
    """Returns the cluster with all its nodes. A nemesis that is limited to some nodes is given a view of only those."""
    return getattr(cluster, "whole", cluster)


# The nodes of a cluster that must stay down, and those that heals have started again.
#
# Nemeses and the harness share these records (see `nemeses.down`).

RETIRED = "retired"
"""The holder of the primaries that a promotion has replaced. It is not the ID of a fault."""

_holders: WeakKeyDictionary[Cluster, dict[str, list[str]]] = WeakKeyDictionary()
_starts_ns: WeakKeyDictionary[Cluster, dict[str, int]] = WeakKeyDictionary()


def held_nodes(cluster: Cluster) -> dict[str, list[str]]:
    """Returns a map from the ID of each fault, or from `RETIRED`, to the nodes that it keeps down.

    All views of a cluster share one map.
    """
    return _holders.setdefault(whole(cluster), {})


def starts_by_heals_ns(cluster: Cluster) -> dict[str, int]:
    """Returns the time on the cluster's clock at which a heal last began to start each node."""
    return _starts_ns.setdefault(whole(cluster), {})
