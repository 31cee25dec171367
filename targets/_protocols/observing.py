"""Observes servers that cannot say whether they sync, or where they write. Only the simulator sees either.

A setting that turns syncs off suppresses all of them. A server that syncs too late, too seldom or the wrong file is
therefore not taken for one with that setting: it keeps its claims, and a run can prove its defect.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager, suppress
from dataclasses import dataclass
from functools import partial
from itertools import count

from splitbrain.harness.contracts._abilities.simulated_disks import SimulatedDisks
from splitbrain.harness.contracts._wire_protocol import Servers
from splitbrain.harness.contracts.client import Client, Failed, Indeterminate
from splitbrain.harness.contracts.cluster import Disks, Impairment
from splitbrain.harness.contracts.operation import Operation
from splitbrain.targets._promises.rows import FEWER_THAN_WRITES, FOR_EACH_WRITE, NEVER
from splitbrain.targets.readiness import TRY_S_MAX
from splitbrain.targets.request_errors import Unanswered

Write = Callable[[int], Awaitable[object]]
"""Stores a new number, and returns once that is acknowledged. The simulation's data is discarded after the probe."""

Writer = Callable[[], AbstractAsyncContextManager[Write]]
"""Opens a connection for writes."""

_FAILURES = (Unanswered, Failed, Indeterminate, OSError)

_WRITES, _PAUSE_S = 8, 0.1
"""The pause keeps a follower from syncing two writes at once. A server that syncs each second does so at most twice."""

_TRIES_MAX = 30
"""The attempts at the first write, for which a new stream or topic may still have to elect a leader."""

_FIRST_AT_PAUSE = _TRIES_MAX + _WRITES + 1
_FIRST_AT_STALLS = _FIRST_AT_PAUSE + 2
"""The first numbers that the later observations write. A table may refuse a number that it already has."""

_FAULT = "observation"

_COUNTING = Impairment("slow", delay_ms=0)
"""A disk that delays nothing, and counts its syncs."""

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


async def observed_syncs(servers: Servers, nodes: Sequence[str], writer: Writer) -> Mapping[str, str]:
    """Returns the fact `SYNCS` of each node, or nothing if the cluster cannot tell or the writes fail."""
    disks = servers.cluster.disks
    write = partial(_write_once, writer)
    if disks is None or not isinstance(disks, SimulatedDisks) or not await _begins(write):
        return {}
    lasting = [node.name for node in servers.system.nodes if not node.one_shot and not node.idle]
    await disks.impair(_FAULT, lasting, _COUNTING)
    are_acknowledged = [await _succeeds(write, _TRIES_MAX + number) for number in range(1, _WRITES + 1)]
    counts = await _repair(disks)
    if not all(are_acknowledged):
        return {}
    syncing = [node for node, syncs in counts.items() if syncs >= _WRITES]
    may_be_proxies = bool(syncing) and not any(counts.get(node) for node in nodes)
    if may_be_proxies and await _waits_for(servers, syncing, write):
        return dict.fromkeys(nodes, FOR_EACH_WRITE)
    return {node: _frequency(counts[node]) for node in nodes if node in counts}


async def _waits_for(servers: Servers, nodes: Sequence[str], write: Write) -> bool:
    """Returns whether a write waits while `nodes` are paused, which tells a proxy's servers from unrelated services.

    Stalling their disks would miss a defective server that replies before it writes.
    """
    processes = servers.cluster.processes
    assert processes is not None, "the simulator can pause nodes"
    now_s = asyncio.get_running_loop().time
    began_s = now_s()
    await _succeeds(write, _FIRST_AT_PAUSE)
    usual_s = now_s() - began_s
    await processes.pause(nodes)
    async with asyncio.TaskGroup() as tasks:
        attempt = tasks.create_task(_succeeds(write, _FIRST_AT_PAUSE + 1))
        await asyncio.sleep(2 * usual_s)
        is_acknowledged = attempt.done() and attempt.result()
        await processes.resume(nodes)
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


async def _write_once(writer: Writer, number: int) -> None:
    async with writer() as write:
        await write(number)


async def _begins(write: Write) -> bool:
    """The first write is not observed, because it may create and sync files."""
    for number in range(1, _TRIES_MAX + 1):
        if await _succeeds(write, number):
            return True
    return False


async def _succeeds(write: Write, number: int) -> bool:
    is_acknowledged = False
    with suppress(*_FAILURES):
        async with asyncio.timeout(TRY_S_MAX):
            await write(number)
        is_acknowledged = True
    await asyncio.sleep(_PAUSE_S)
    return is_acknowledged


def _frequency(syncs: int) -> str:
    if syncs >= _WRITES:
        return FOR_EACH_WRITE
    return FEWER_THAN_WRITES if syncs else NEVER
