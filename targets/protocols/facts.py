"""Gathers the facts on which the promises of servers depend, from their reports or by observing them."""

import asyncio
import json
import posixpath
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Iterator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager, suppress
from dataclasses import dataclass, field
from functools import partial
from http import HTTPStatus
from itertools import count
from pathlib import PurePosixPath
from typing import Any

from pydantic import BaseModel, ConfigDict, Field, ValidationError

from splitbrain.harness.basics.errors import NodeError, UsageError
from splitbrain.harness.basics.text import printable
from splitbrain.harness.contracts.abilities import SyncCount
from splitbrain.harness.contracts.client import Client, Failed, Indeterminate
from splitbrain.harness.contracts.cluster import Disks, Impairment
from splitbrain.harness.contracts.protocol import Servers
from splitbrain.harness.contracts.system import ALL_FAULTS, Mount
from splitbrain.harness.history.operation import Operation
from splitbrain.targets.protocols.connections import TRY_S_MAX, Dial
from splitbrain.targets.protocols.http import HttpConnection
from splitbrain.targets.protocols.preparing import ANSWER_S_MAX
from splitbrain.targets.protocols.products import product_of
from splitbrain.targets.protocols.promise_rows import (
    FEWER_THAN_WRITES,
    FOR_EACH_WRITE,
    IN_MEMORY,
    NEVER,
    ON_DISK,
    PERHAPS_IN_MEMORY,
    PRODUCT,
    STORAGE,
    SYNCS,
    VERSION,
    Facts,
    Product,
)
from splitbrain.targets.protocols.promises import Terms
from splitbrain.targets.protocols.request_errors import Unanswered

# Observes servers that cannot say whether they sync, or where they write. Only the simulator sees either.
#
# Only the syncs of the process that serves the clients count, because any other program on its node may sync too.
#
# A setting that turns syncs off suppresses all of them. A server that syncs too late, too seldom or the wrong file is
# therefore not taken for one with that setting: it keeps its claims, and a run can prove its defect.

Write = Callable[[int], Awaitable[object]]
"""Stores a new number, and returns once that is acknowledged. The simulation's data is discarded after the probe."""

Writer = Callable[[], AbstractAsyncContextManager[Write]]
"""Opens a connection for writes."""

Reader = Callable[[], Awaitable[Collection[int]]]
"""Returns the numbers that have been written."""

_FAILURES = (Unanswered, Failed, Indeterminate, OSError)

_Step = Callable[[], Awaitable[object]]

_WRITES = 8
"""The observed writes. They follow each other within milliseconds, so a timer hardly causes as many syncs."""

_PAUSE_S_MIN = 0.005
"""The least pause after an observed write. The server that answers may be a few syncs ahead of its followers."""

_PAUSE_S = 0.1
"""The pause after any other write."""

_IDLE_S = 2.0
"""The idle period. It shows a server that syncs only once a second, and the rate of a program that always syncs."""

_TRIES_MAX = 30
"""The attempts at the first write, for which a new stream or topic may still have to elect a leader."""

_FIRST_AT_DELAYS = _TRIES_MAX + _WRITES + 1
_FIRST_AT_STALLS = _FIRST_AT_DELAYS + 4
"""The first numbers that the later observations write. A table may refuse a number that it already has."""

_RETURN_S = 60.0
"""The time in which restarted servers must show their data. They may first have to elect a leader."""

_FAULT = "observation"

_SLOW = Impairment("slow", delay_ms=1000)
"""A write that waits for such a sync takes several times as long as one that does not, with its pause."""

_STALLING = Impairment("hang")
"""A disk that refuses writes would tell more, but many servers exit then, and the probe still needs them."""

_STALLS = 3
"""A periodic task may use the disk during one stall, but hardly during each."""


def writing(client: Callable[[], Client], operation: Callable[[int], Operation]) -> Writer:
    """Returns the writer that performs operations with a new client for each connection."""

    @asynccontextmanager
    async def writer() -> AsyncIterator[Write]:
        opened = client()
        try:
            await opened.open()
            yield lambda number: opened.invoke(operation(number))
        finally:
            await opened.close()

    return writer


def addition(number: int) -> Operation:
    """Returns a write of the workload `set`."""
    return Operation("add", 0, number)


def reading(client: Callable[[], Client]) -> Reader:
    """Returns the reader of the additions that clients of the workload `set` have made."""

    async def reader() -> Collection[int]:
        opened = client()
        try:
            await opened.open()
            return set((await opened.invoke(Operation("read", 0))).value)
        finally:
            await opened.close()

    return reader


async def observed_syncs(servers: Servers, nodes: Sequence[str], writer: Writer) -> Mapping[str, str]:
    """Returns the fact `SYNCS` of each node, or nothing if the cluster cannot tell or the writes fail."""
    disks = servers.cluster.disks
    write = partial(_write_once, writer)
    if not (disks and servers.cluster.is_supervised) or not await _begins(write):
        return {}
    syncs = await _syncs_during_writes(disks, write)
    if syncs is None:
        return {}
    observed = {node: syncs.of_server(node, servers.port_of(node)).frequency for node in nodes}
    if set(observed.values()) != {NEVER}:
        return observed
    return observed | dict.fromkeys(await _proxies(servers, nodes, syncs, write), FOR_EACH_WRITE)


@dataclass(frozen=True, slots=True)
class _Syncs:
    """The syncs during the writes, which took `busy_s`, and those in the idle period after them."""

    busy: Sequence[SyncCount]
    idle: Sequence[SyncCount]
    busy_s: float

    def of_node(self, node: str) -> _Syncs:
        return self._only(lambda counted: counted.node == node)

    def of_server(self, node: str, port: int) -> _Syncs:
        return self.of_node(node)._only(lambda counted: port in counted.ports)

    def _only(self, is_wanted: Callable[[SyncCount], bool]) -> _Syncs:
        return _Syncs(list(filter(is_wanted, self.busy)), list(filter(is_wanted, self.idle)), self.busy_s)

    @property
    def frequency(self) -> str:
        """A file is synced for each write if it gains that many syncs over its rate in the idle period."""
        busy, idle = _by_file(self.busy), _by_file(self.idle)
        if any(busy[file] - int(idle[file] * self.busy_s / _IDLE_S) >= _WRITES for file in busy):
            return FOR_EACH_WRITE
        return FEWER_THAN_WRITES if busy or idle else NEVER


def _by_file(counts: Sequence[SyncCount]) -> Counter[str]:
    return sum((Counter({counted.file: counted.count}) for counted in counts), Counter[str]())


async def _syncs_during_writes(disks: Disks, write: Write) -> _Syncs | None:
    """Returns None if a write fails.

    The writes follow each other closely, so that a server which syncs at short intervals combines some of them. Each
    is followed by a pause of twice its duration, which keeps a follower that syncs every write from doing the same.
    """
    now_s = asyncio.get_running_loop().time
    began_s = now_s()
    disks.take_sync_counts()
    for number in range(1, _WRITES + 1):
        sent_s = now_s()
        if not await _succeeds(write, _TRIES_MAX + number, pause_s=0):
            return None
        await asyncio.sleep(max(2 * (now_s() - sent_s), _PAUSE_S_MIN))
    busy, busy_s = disks.take_sync_counts(), now_s() - began_s
    await asyncio.sleep(_IDLE_S)
    return _Syncs(busy, disks.take_sync_counts(), busy_s)


async def _proxies(servers: Servers, nodes: Sequence[str], syncs: _Syncs, write: Write) -> Sequence[str]:
    """Returns those of `nodes` whose writes wait for another program, which syncs for each of them.

    A program on another node is paused, because slow syncs would miss a defective server that replies before it syncs.
    """
    disks, processes = servers.cluster.disks, servers.cluster.processes
    assert disks is not None and processes is not None, "the cluster is the simulator"
    syncing = [node for node in servers.system.names if syncs.of_node(node).frequency == FOR_EACH_WRITE]
    own, others = [node for node in syncing if node in nodes], [node for node in syncing if node not in nodes]
    numbers = count(_FIRST_AT_DELAYS)
    if others and await _waits(write, numbers, partial(processes.pause, others), partial(processes.resume, others)):
        return nodes
    slow_down, repair = partial(disks.impair, _FAULT, own, _SLOW), partial(disks.repair, _FAULT)
    return own if own and await _waits(write, numbers, slow_down, repair) else []


async def _waits(write: Write, numbers: Iterator[int], begin: _Step, end: _Step) -> bool:
    """Returns whether a write takes much longer than usual under the fault that `begin` injects and `end` heals."""
    now_s = asyncio.get_running_loop().time
    began_s = now_s()
    await _succeeds(write, next(numbers))
    usual_s = now_s() - began_s
    await begin()
    async with asyncio.TaskGroup() as tasks:
        attempt = tasks.create_task(_succeeds(write, next(numbers)))
        await asyncio.sleep(2 * usual_s)
        is_acknowledged = attempt.done() and attempt.result()
        await end()
    return not is_acknowledged


async def writers_to_disk(servers: Servers, nodes: Sequence[str], writer: Writer) -> list[str]:
    """Returns the nodes that use their disks for each write. Must follow a successful `observed_syncs`.

    Returns none unless the writes wait for the disks, because a server with its data in memory may still log to a file.
    All writes share one connection, because RabbitMQ waits for its disk whenever a client connects.
    """
    disks = servers.cluster.disks
    assert disks is not None, "the syncs were observed"
    with suppress(*_FAILURES):
        async with writer() as write:
            return await _needing_disks(disks, nodes, write)
    return []


async def _needing_disks(disks: Disks, nodes: Sequence[str], write: Write) -> list[str]:
    numbers = count(_FIRST_AT_STALLS)
    now_s = asyncio.get_running_loop().time
    began_s = now_s()
    if not await _succeeds(write, next(numbers)):
        return []
    usual_s = now_s() - began_s

    async def stall(stalled: Sequence[str]) -> _Stall:
        await disks.impair(_FAULT, stalled, _STALLING)
        async with asyncio.TaskGroup() as tasks:
            attempt = tasks.create_task(_succeeds(write, next(numbers)))
            await asyncio.sleep(2 * usual_s)
            return _Stall(has_delayed=not attempt.done(), accesses=sum((await _repair(disks)).values()))

    async def stalls(stalled: Sequence[str]) -> list[_Stall]:
        return [await stall(stalled) for _ in range(_STALLS)]

    if not all(one.has_delayed for one in await stalls(nodes)):
        return []
    # Each disk is stalled alone, because a follower gets nothing to write while its leader waits.
    return [node for node in nodes if all(one.accesses for one in await stalls([node]))]


@dataclass(frozen=True, slots=True)
class _Stall:
    """What happened during one write while some disks were stalled."""

    has_delayed: bool
    accesses: int


async def _repair(disks: Disks) -> dict[str, int]:
    """Ends the impairment, and returns the number of accesses that it affected on each node."""
    return {node: int(seen.measured["affected_accesses"]) for node, seen in (await disks.repair(_FAULT)).items()}


async def kill_erases_data(servers: Servers, nodes: Sequence[str], reader: Reader) -> bool:
    """Restarts idle servers, and returns whether none of their writes returns. Must be the last step of a probe.

    The files on a disk survive that, synced or not. A server that loses only some writes keeps its claims.
    """
    processes = servers.cluster.processes
    assert processes is not None, "the syncs were observed"
    if not await _shows_data(reader):
        return False
    await asyncio.sleep(_IDLE_S)
    await processes.kill(nodes)
    try:
        await processes.start(nodes)
    except NodeError:
        return True
    return not await _shows_data(reader)


async def _shows_data(reader: Reader) -> bool:
    now_s = asyncio.get_running_loop().time
    end_s = now_s() + _RETURN_S
    while now_s() < end_s:
        with suppress(*_FAILURES):
            async with asyncio.timeout(TRY_S_MAX):
                return bool(await reader())
        await asyncio.sleep(_IDLE_S)
    return False


async def _write_once(writer: Writer, number: int) -> None:
    async with writer() as write:
        await write(number)


async def _begins(write: Write) -> bool:
    """The first write is not observed, because it may create and sync files."""
    for number in range(1, _TRIES_MAX + 1):
        if await _succeeds(write, number):
            return True
    return False


async def _succeeds(write: Write, number: int, pause_s: float = _PAUSE_S) -> bool:
    is_acknowledged = False
    with suppress(*_FAILURES):
        async with asyncio.timeout(TRY_S_MAX):
            await write(number)
        is_acknowledged = True
    await asyncio.sleep(pause_s)
    return is_acknowledged


FactsByNode = dict[str, dict[str, str]]

_SHARED_MEMORY = "/dev/shm"

_CHARACTERS_MAX = 60
"""The length of a fact. Notes quote the facts, and a server may answer anything."""

_SWITCHES = {"true": "on", "t": "on", "yes": "on", "1": "on", "false": "off", "f": "off", "no": "off", "0": "off"}


@dataclass(frozen=True, slots=True)
class SelfReport:
    """What one server says about itself. A setting that it does not answer is missing."""

    product: str = ""
    """The name of the product's table, or else whatever the server calls itself."""
    version: str = ""
    settings: Mapping[str, str] = field(default_factory=dict)
    directories: Sequence[str] = ()
    """The directories of its data and its logs."""
    has_memory_store: bool = False


class _Probed(BaseModel):
    model_config = ConfigDict(frozen=True, extra="forbid", defer_build=True)

    facts: FactsByNode = Field(min_length=1)


def terms_of(protocol: str, accepted: Any, usual: Product) -> Terms:
    """Returns the terms in an option `accepted`. Before a probe, they are those of `usual`. Raises `UsageError`."""
    if accepted is None:
        return Terms.assumed(usual)
    try:
        return Terms(_Probed.model_validate(accepted).facts)
    except ValidationError:
        raise UsageError(f"{protocol}: accepted is not the result of a probe; remove it") from None


def switch(value: object) -> str:
    """Returns `on` or `off` for the usual spellings of a truth value, and any other value as it is."""
    text = str(value).lower()
    return _SWITCHES.get(text, text)


async def facts_of(
    servers: Servers, reports: Mapping[str, SelfReport], writer: Writer, reader: Reader | None = None
) -> FactsByNode:
    """Returns the facts of each node. Observes the disks only if the reports leave something open.

    With a `reader`, it may kill the servers, so it must be the last step of the probe.
    """
    facts = {node: _reported(report, _mounts(servers, node)) for node, report in reports.items()}
    unnamed = [node for node in facts if reader and _is_container(servers, node) and not _is_located(reports[node])]
    if not unnamed and not any(map(_needs_observation, facts.values())):
        return facts
    syncs = await observed_syncs(servers, list(facts), writer)
    for node, frequency in syncs.items():
        facts[node][SYNCS] = frequency
    unlocated = {node for node in syncs if facts[node][STORAGE] == PERHAPS_IN_MEMORY}
    on_disk = {node for node in syncs if syncs[node] == FOR_EACH_WRITE}  # fewer syncs may be those of a log file
    if unlocated - on_disk:
        on_disk.update(await writers_to_disk(servers, list(syncs), writer))
    for node in unlocated & on_disk:
        facts[node][STORAGE] = ON_DISK
    observed = (node for node in unnamed if node in syncs)
    doubtful = [node for node in observed if _may_only_seem_on_disk(facts[node], _mounts(servers, node))]
    if reader and doubtful and _may_kill(servers, facts) and await kill_erases_data(servers, list(facts), reader):
        for node in doubtful:
            facts[node][STORAGE] = PERHAPS_IN_MEMORY
    return facts


def _may_only_seem_on_disk(facts: Facts, mounts: Sequence[Mount]) -> bool:
    """The file that a server uses for each write may be only its log. Every container also has `/dev/shm`."""
    has_tmpfs = any(mount.temporary for mount in mounts)
    return facts[STORAGE] == ON_DISK and (has_tmpfs or facts[SYNCS] != FOR_EACH_WRITE)


def _is_container(servers: Servers, name: str) -> bool:
    return any(node.container for node in servers.system.nodes if node.name == name)


def _may_kill(servers: Servers, names: Collection[str]) -> bool:
    spared = {family for node in servers.system.nodes if node.name in names for family in node.spared}
    return spared.isdisjoint((ALL_FAULTS, "kill"))


def _reported(report: SelfReport, mounts: Sequence[Mount]) -> dict[str, str]:
    """Leaves out the settings on which nothing depends, because the plan stores the result."""
    identity = {PRODUCT: report.product, VERSION: report.version}
    names = product_of(identity).fact_names
    settings = {name: value.lower() for name, value in report.settings.items() if name in names}
    facts = {**settings, **identity, STORAGE: _storage(report, mounts)}
    return {name: printable(value[:_CHARACTERS_MAX]) for name, value in facts.items()}


def _needs_observation(facts: Facts) -> bool:
    is_open = any(SYNCS in row.when and not row.mismatches(facts) for row in product_of(facts).rows)
    return is_open or facts[STORAGE] == PERHAPS_IN_MEMORY


def _mounts(servers: Servers, name: str) -> Sequence[Mount]:
    containers = (node.container for node in servers.system.nodes if node.name == name)
    return [mount for container in containers if container for mount in container.mounts]


def _storage(report: SelfReport, mounts: Sequence[Mount]) -> str:
    absolute = [directory for directory in report.directories if posixpath.isabs(directory)]
    if report.has_memory_store or any(_is_in_memory(directory, mounts) for directory in absolute):
        return IN_MEMORY
    return PERHAPS_IN_MEMORY if not _is_located(report) and any(mount.temporary for mount in mounts) else ON_DISK


def _is_located(report: SelfReport) -> bool:
    return bool(report.directories) and all(map(posixpath.isabs, report.directories))


def _is_in_memory(directory: str, mounts: Sequence[Mount]) -> bool:
    """The innermost mount decides."""
    path = PurePosixPath(posixpath.normpath(directory))
    is_temporary = {_SHARED_MEMORY: True} | {posixpath.normpath(mount.at): mount.temporary for mount in mounts}
    return next((is_temporary[place] for place in map(str, (path, *path.parents)) if place in is_temporary), False)


# Reads the JSON documents that servers offer over HTTP, usually on a port of their own.


async def fetch_json(dial: Dial, path: str) -> Mapping[str, Any]:
    """Returns the object at a path, or an empty one if there is none."""
    connection = HttpConnection(dial)
    with suppress(Unanswered, TimeoutError, ValueError, RecursionError):
        try:
            async with asyncio.timeout(ANSWER_S_MAX):
                status, body = await connection.exchange(f"GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
        finally:
            connection.drop()
        if status == HTTPStatus.OK and isinstance(document := json.loads(body), dict):
            return document
    return {}


async def fetch_monitoring_json(servers: Servers, node: str, usual_port: int, path: str) -> Mapping[str, Any]:
    """Like `fetch_json`, on the usual monitoring port, and then on the other ports that the node declares."""
    declared = [port for one in servers.system.nodes if one.name == node for port in one.ports]
    for port in dict.fromkeys((usual_port, *declared)):
        if port != servers.port_of(node) and (document := await fetch_json(partial(servers.dial, node, port), path)):
            return document
    return {}


def value_at(document: Any, *names: str) -> Any:
    """Returns the value at a path in nested objects, or None if there is none."""
    for name in names:
        document = document.get(name) if isinstance(document, Mapping) else None
    return document
