"""The data of the abilities that only some clusters have, such as noise or faults on dependencies."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from random import Random
from typing import NotRequired, Protocol, TypedDict

from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.system import System, SystemNode, own_volumes
from splitbrain.harness.history.faults import Evidence, Status

# Faults on a dependency: the TCP connections that one node, the caller, opens to another, the callee.

Dependency = tuple[str, str]
"""A caller and a callee."""

CLIENTS = "clients"
"""The name of the caller that stands for everything outside the nodes: the workload's clients, or a scenario.

It is also the capability of a cluster whose `Network.disrupt` accepts this caller.
"""

EXCHANGES = "exchanges"
"""The capability of a cluster whose network sees the bytes of each connection (see `Network.intercept`)."""


@dataclass(frozen=True, slots=True)
class DisruptionKind:
    """The capability that a kind of disruption needs, and the measurement of `mend` that counts its effects."""

    capability: str
    counter: str


DISRUPTIONS = {
    "delay": DisruptionKind("connection-delay", "delayed_packets"),
    "stall": DisruptionKind("connection-stall", "dropped_packets"),
    "reset": DisruptionKind("connection-reset", "resets"),
    "vanish": DisruptionKind("connection-vanish", "vanished_connections"),
    "vanish-caller": DisruptionKind("connection-vanish", "vanished_connections"),
    "dns": DisruptionKind("dns", "failed_lookups"),
    "dns-timeout": DisruptionKind("dns", "failed_lookups"),
    "cut": DisruptionKind("connection-stall", "dropped_packets"),
    "refuse": DisruptionKind("connection-reset", "rejected_connections"),
    "loss": DisruptionKind("connection-delay", "lost_packets"),
    "rate": DisruptionKind("connection-delay", "delayed_packets"),
    "slice": DisruptionKind(EXCHANGES, "splits"),
    "truncate": DisruptionKind(EXCHANGES, "truncated_connections"),
    "slow-close": DisruptionKind(EXCHANGES, "delayed_closes"),
    "limit": DisruptionKind(EXCHANGES, "truncated_connections"),
    "abort": DisruptionKind(EXCHANGES, "resets"),
    "discard": DisruptionKind(EXCHANGES, "discards"),
}

DISRUPTION_CAPABILITIES = tuple(
    dict.fromkeys(kind.capability for kind in DISRUPTIONS.values() if kind.capability != EXCHANGES)
)


@dataclass(frozen=True, slots=True)
class Disruption:
    """A fault on all connections of a dependency. `kind` is one of the following.

    - `delay`: every packet takes `delay_ms` longer, give or take `jitter_ms`.
    - `loss`: each packet is lost with the probability `loss`, and TCP sends it again.
    - `rate`: each connection carries at most `rate_kbit`.
    - `slice`: data arrives in pieces of `size` bytes, each after a pause of `delay_ms`.
    - `truncate`: each connection delivers only `size` more bytes, and ends `delay_ms` after the first that it loses.
    - `slow-close`: the end of a connection arrives `delay_ms` late.
    - `limit`: each connection ends as soon as it has delivered `size` more bytes.
    - `abort`: the next data of each connection is lost, and the connection is reset `delay_ms` later.
    - `discard`: all data is lost. Each connection ends at the heal, or after `delay_ms` without data unless that is 0.
    - `cut`: no packet arrives, so that no connection opens.
    - `refuse`: the open connections are reset at once, and new ones are refused.
    - `stall`: connections open, but carry nothing until the fault is healed.
    - `reset`: the open connections are reset at once, and a new connection as soon as it is used.
    - `vanish`, `vanish-caller`: the callee, or the caller, forgets the open connections and does not tell its peer.
      Their packets are dropped until the fault is healed, and then answered with a reset. New connections work.
    - `dns`, `dns-timeout`: the name server fails, or ignores, the lookups of the callee. `names` lists the host names
      by which each caller knows its callees.

    `direction` limits the first nine kinds to the `requests`, which the caller sends, or to the `replies`.
    """

    kind: str
    delay_ms: float = 0.0
    names: Mapping[str, Sequence[str]] = field(default_factory=dict)
    direction: str = "both"
    jitter_ms: float = 0.0
    loss: float = 0.0
    rate_kbit: float = 0.0
    size: int = 0

    @property
    def counter(self) -> str:
        return DISRUPTIONS[self.kind].counter


@dataclass(frozen=True, slots=True)
class Interception:
    """A fault on a single message.

    Attributes:
        message: `request`, which the caller sends, or `reply`.
        action: `delay` and `lose` hold back the message and all that follows it. `delay` then delivers everything, and
            `lose` resets the connection. `pause-caller` and `pause-callee` let the message pass, and then pause a node.
        after_ms: The time from the sending of the message to that second step. If it is None, the step waits for
            `mend`, and no node is paused.
        patience_s: The maximum time to wait for a message.
        seed: Selects the message.
        until: If given, the next message is hit, and the wait lasts until this event instead of `patience_s`.
    """

    message: str
    action: str
    after_ms: float | None
    patience_s: float
    seed: int
    until: asyncio.Event | None = None


@dataclass(frozen=True, slots=True)
class Intercepted:
    """The message that a fault hit. `port` is the callee's, and `size` is that of its first write, in bytes."""

    caller: str
    callee: str
    port: int
    size: int


# Faults that require intercepting system calls. Only the simulator for real programs can inject these faults.
#
# One fault discards all unsynced data. The others are triggered by an event, such as a sync.

AIMED_FAULTS = "aimed-faults"
"""The cluster capability that a nemesis needs to trigger a fault at an event, such as a sync."""

EVENTS = {
    "before-sync": "just before {node} synced {file}",
    "during-sync": "while {node} was syncing {file}",
    "after-sync": "just after {node} synced {file}",
    "before-rename": "just before {node} renamed a file to {file}",
    "after-rename": "just after {node} renamed a file to {file}",
    "unsynced-send": "just after {node} sent a message to another node, with unsynced data in {file}",
    "unsynced-reply": "just after {node} replied to a client, with unsynced data in {file}",
}
"""Maps each event that can trigger a fault to a message template for that event."""

ACROSS_PAGES, ACROSS_FILES = "sync-across-pages", "sync-across-files"

TEARING_EVENTS = {
    ACROSS_PAGES: "while {node} was syncing several pages of {file}",
    ACROSS_FILES: "while {node} was syncing {file}, with unsynced data in several files",
}
"""The cases of `during-sync` at which a power loss keeps a part of the data."""

IN_RECOVERY = "recovery-call"
"""The event of a pause that holds only one thread: a file call that its node did not make before its first crash."""

HELD_CALL = "held_call"
"""The field of such a pause's `resolved` that has the call in words."""

ONE_PROCESS, NEW_ADDRESS = "one-process", "new-address"
"""The capabilities for `Processes.kill_one` and `Processes.move`."""

REPLACED, WAITED_S = "replaced_on", "waited_s"
"""The fields of `resolved` after the kill of one process: the nodes that replaced it, and the time since that kill."""

FILLING = "filling"
"""The kind of impairment with which a disk becomes full in the middle of a write."""


@dataclass(frozen=True, slots=True)
class Aim:
    """The trigger of a fault: an event to wait for, and how long to wait.

    Attributes:
        event: One of `EVENTS` or `TEARING_EVENTS`.
        patience_s: The maximum time to wait for the event.
        selective_s: The initial part of the wait, during which events on frequently used files are ignored.
        grace_s: The extra time to wait for other nodes after the event has occurred on the first node.
        sync_delay_s: For each node, the delay that is added to every sync during the wait.
    """

    event: str
    patience_s: float
    selective_s: float
    grace_s: float
    sync_delay_s: Mapping[str, float]


@dataclass(frozen=True, slots=True)
class SyncCount:
    """How often one process has synced one file.

    `ports` are those on which the process listens. A worker that a server has forked has the ports of that server.
    """

    node: str
    ports: Sequence[int]
    file: str
    count: int


# The ability of the simulator to add noise: the small variations in timing that every real machine has.
#
# Noise is a condition of a run, like its latency. It is no fault, and needs no claim. The options `STALLS` and `SPLITS`
# may be a number, which allows only that many. Such a run is unchanged until the next one would be due.

STALLS, SPLITS, STAGGER = "stall_threads", "split_writes", "stagger_held"
NOISE_OPTIONS = (STALLS, SPLITS, STAGGER)
"""The options of the cluster that turn each kind of noise on."""

_SHARES = {STALLS: 0.125, SPLITS: 0.25, STAGGER: 0.75}
"""The share of a search's runs that have each kind. Stalls add half to its cost, and held messages nothing."""

NOISE = "noise"
"""The name of the marker at the end of a run with noise. Its value has a `Series` for each of `STALLS` and `SPLITS`."""


def is_noisy(options: Mapping[str, object]) -> bool:
    """Returns whether the options of a cluster turn any noise on. A limit of 0 does, so that only the noise differs."""
    return any(options.get(option, False) is not False for option in NOISE_OPTIONS)


class Place(TypedDict):
    """One stall or split on `node`. `after_ns` counts from the start of the load. Bytes are decoded as Latin-1."""

    node: str
    after_ns: int
    lasted_ns: int
    data: str | None
    """The bytes that the stalled call was to write, or that the split has withheld."""
    delivered: NotRequired[str]
    """The bytes before the split."""
    peer: NotRequired[str]
    """The node at the other end of the connection."""
    call: NotRequired[str]
    """The name of the system call, unless the thread stalled at its start or at an atomic instruction."""
    was_woken: NotRequired[bool]
    """Whether the call had blocked, and was about to return."""
    output: NotRequired[int]
    """The descriptor, if it is standard output or standard error."""
    file: NotRequired[str | None]
    """The name of the file that the call used, or that holds the atomic instruction."""
    instruction: NotRequired[int]
    """The offset of the atomic instruction in `file`, or its address if no file holds it."""


class Series(TypedDict):
    """The stalls or the splits of a run. `last` is set if their number has reached its limit."""

    count: int
    last: Place | None


def random_options(random: Random) -> dict[str, bool]:
    """Returns the options that turn on a random selection of the kinds of noise."""
    return {option: True for option, share in _SHARES.items() if random.random() < share}


# Lets the harness sleep until something changes, on a cluster that reports its changes.
#
# Polling is cheap in real time. In a simulation, it is paid for each virtual second, although nothing else happens.

IDLE_NS = 7 * 86_400 * 10**9
"""How long a generator waits that is woken by `Changes.findings`. It must name some time, so this is a week."""


class Signal:
    """Tells its listeners that something has happened."""

    def __init__(self) -> None:
        self._listeners: list[Callable[[], object]] = []

    def listen(self, listener: Callable[[], object]) -> None:
        self._listeners.append(listener)

    def forget(self, listener: Callable[[], object]) -> None:
        self._listeners.remove(listener)

    def fire(self) -> None:
        for listener in self._listeners:
            listener()


@dataclass(frozen=True, slots=True)
class Changes:
    """The signals of a cluster that reports its changes.

    - `state`: a program has started or exited, or a node was paused or resumed.
    - `sdk`: a program has written an SDK message.
    - `findings`: the harness has noticed something for which a generator may be waiting.
    """

    state: Signal = field(default_factory=Signal)
    sdk: Signal = field(default_factory=Signal)
    findings: Signal = field(default_factory=Signal)


class Pacer:
    """Paces a loop that looks at something at a fixed interval, and skips the looks that could find nothing new.

    A look is needed if one of `signals` has fired since the previous look. Without a signal, every look is needed.
    """

    def __init__(self, *signals: Signal) -> None:
        self._is_polling = not signals
        self._changed = asyncio.Event()
        self._changed.set()
        for signal in signals:
            signal.listen(self._changed.set)

    async def wait(self, interval_s: float) -> None:
        """Returns at the next multiple of `interval_s` at which a look is needed."""
        if self._is_polling:
            await asyncio.sleep(interval_s)
            return
        now = asyncio.get_running_loop().time
        began_s = now()
        await self._changed.wait()
        await asyncio.sleep(interval_s - (now() - began_s) % interval_s)
        self._changed.clear()


def state_pacer(cluster: Cluster, *others: Signal) -> Pacer:
    """Returns a pacer for a loop that looks at the programs of a cluster, and at what `others` announce."""
    return Pacer(cluster.changes.state, *others) if cluster.changes else Pacer()


# Nodes whose containers can be replaced or given new volumes.


def as_running(cluster: Cluster, node: SystemNode) -> SystemNode:
    """Returns the description of the version that a node runs now. Each image has its own health check and signal."""
    return cluster.upgraded(node.name) or node


async def replace_disk(cluster: Cluster, system: System, node: str) -> Evidence:
    """Gives a stopped node a new disk: an empty data directory, or volumes that hold only the files of its image."""
    assert cluster.disks is not None, "a run is refused before it starts on any other cluster"
    volumes = own_volumes(system, node)
    evidence = await cluster.disks.wipe(node, volumes)
    if volumes and evidence.status is Status.APPLIED:
        container = system.node(node).container
        assert container is not None, "only a container has volumes"
        filled = {
            mount.at: volumes[mount.at] for mount in container.mounts if mount.at in volumes and not mount.no_copy
        }
        await cluster.fill_volumes(node, filled)
    return evidence


# Connections from the commands on a node to the harness.

CALLS_URL = "SPLITBRAIN_URL"
"""The environment variable in which a test command finds the fault API."""

SIMULATED_ADDRESS = ("127.0.0.253", 80)
"""The address at which the supervisor connects a command on any node, and no other program, to the harness."""


class Line(Protocol):
    """An accepted connection. Its methods raise `OSError` or `HarnessError`."""

    async def receive(self) -> bytes:
        """Returns the next bytes, or none at the end of the stream."""
        ...

    async def send(self, data: bytes) -> None: ...

    async def close(self) -> None: ...


class Listener(Protocol):
    """A listening socket. Commands reach it at `address`, which is `HOST:PORT` on their loopback interface."""

    address: str

    async def accept(self) -> Line: ...

    async def close(self) -> None: ...


CLOCK_RATE = "clock-rate"
"""The capability of a cluster whose clocks are on virtual time (see `Clocks.drift_all`)."""


# Tells the connections with which the harness looks at a node from those of the clients, which have the same source.
#
# The simulator exempts them from the faults on the clients. They would otherwise be evidence for a fault that no client
# has met.

PROBE_PRIORITY = 0x0B1D_FFFF
"""The socket priority by which the supervisor recognizes a probe."""

IS_PROBING = ContextVar("is_probing", default=False)


@contextmanager
def probing() -> Iterator[None]:
    """Marks the connections that the current task opens with `dial` or `connect`, also through a target."""
    token = IS_PROBING.set(True)
    try:
        yield
    finally:
        IS_PROBING.reset(token)
