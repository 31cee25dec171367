"""Compares the replicas of a target that has no dump of them, by reading every key from every server.

The reads are not operations of the history, so a standby that lags counts against no claim about the primary.
"""

from __future__ import annotations

import asyncio
import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

from splitbrain.harness.contracts._copies import Copies, HasCopies, OnAnotherShard
from splitbrain.harness.contracts._data_effects import READ, effect_by_name
from splitbrain.harness.contracts.client import Client
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.faults import phases
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.observations import PROBE_TIMEOUT_S
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.contracts.target import Replicated
from splitbrain.harness.judging._pass_rule.attempts import TXN
from splitbrain.harness.judging._pass_rule.members import removed_nodes, retired_nodes
from splitbrain.harness.running.execution._clients.large_values import PayloadClient
from splitbrain.harness.running.execution._observing.replicas import PAUSE_S, comparison, differing
from splitbrain.harness.running.execution._settling import patience_s, stated_bound_s
from splitbrain.harness.running.planning._resolving.experiment import Experiment

_PAUSE_S_MAX = 8.0
"""The pauses double up to this length. It bounds the time for which a run goes on after the copies agree."""

_STILL_S = 10.0
"""Copies that have changed within this time are still catching up. Standbys commonly retry every 5 or 10 s."""

Reads = Mapping[str, Operation]
"""The operation that reads each entry, by the entry's name."""


def copies_of(experiment: Experiment, cluster: Cluster) -> Copies | None:
    """Returns the copies that a run compares in this way. A single server has nothing to be compared with."""
    target, plan = experiment.target, experiment.plan
    if not plan.extra_reads or isinstance(target, Replicated) or not isinstance(target, HasCopies):
        return None
    copies = target.own_copies(plan.workload.name, cluster) if experiment.load.has_clients else None
    has_others = copies and len({*copies.readers, *copies.unread, *experiment.system.serving}) > 1
    return copies if has_others else None


def readers_of(experiment: Experiment, copies: Copies, history: History) -> dict[str, Callable[[], Client]]:
    """Returns the functions that create a reader for each server, except those that are no longer members."""
    removed = removed_nodes(history)
    return {
        server: _with_payloads(make, server) if experiment.plan.value_size else make
        for server, make in copies.readers.items()
        if server.partition(":")[0] not in removed
    }


async def compare_copies(experiment: Experiment, copies: Copies, history: History) -> dict[str, Any]:
    """Reads the copies until they agree or their time is over, and returns the comparison for the history."""
    plan = experiment.plan
    allowed_s = max([patience_s(experiment), *(stated_bound_s(claim.expect) or 0 for claim in experiment.claims)])
    waited_ns = history[len(history) - 1].time - phases(history)["settle"].time
    compared = await compare_by_reads(
        readers_of(experiment, copies, history),
        dict(reads_of(history)),
        left_s=allowed_s - waited_ns / 1e9,
        overtime_s=allowed_s,
        timeout_s=max(plan.timeout, PROBE_TIMEOUT_S),
    )
    retired = dict.fromkeys(retired_nodes(history), "it was retired when a standby was promoted")
    compared["unread"] = {**copies.unread, **retired, **compared["unread"]}
    return {**compared, "serve_reads": True} if copies.serve_reads else compared


async def compare_by_reads(
    readers: Mapping[str, Callable[[], Client]], reads: Reads, *, left_s: float, overtime_s: float, timeout_s: float
) -> dict[str, Any]:
    """Reads until the servers agree, or for `left_s`. Copies that still change then get up to `overtime_s` more.

    Nothing is written any more, so an entry on which all servers have agreed is not read again.
    """
    clock = asyncio.get_running_loop().time
    changed_s, until_s, pause_s = clock(), clock() + max(left_s, 0), PAUSE_S
    held: dict[str, dict[str, str]] = {server: {} for server in readers}
    errors: dict[str, str] = {}
    while True:
        answers = await asyncio.gather(*(_read(make, reads, timeout_s) for make in readers.values()))
        for server, answer in zip(readers, answers, strict=True):
            if isinstance(answer, str):
                errors[server] = answer
                continue
            copy = {name: text for name, text in held[server].items() if name not in reads} | answer
            if errors.pop(server, None) or copy != held[server]:
                held[server], changed_s = copy, clock()
        answered = {server: copy for server, copy in held.items() if server not in errors}
        different = differing(answered, is_sharded=True)
        is_changing = clock() - changed_s < _STILL_S
        if not (different or errors) or clock() >= until_s + (max(overtime_s, 2 * _STILL_S) if is_changing else 0):
            break
        reads = reads if errors else {name: reads[name] for name in different if name in reads}
        await asyncio.sleep(pause_s if clock() >= until_s else min(pause_s, until_s - clock()))
        pause_s = min(2 * pause_s, _PAUSE_S_MAX)
    unread = {server: "it holds none of the keys" for server, copy in answered.items() if not copy}
    copies = {server: answered.get(server) for server in readers if server not in unread}
    is_catching_up = bool(different) and is_changing
    return {**comparison(copies, is_sharded=True), "unread": unread, "errors": errors, "changing": is_catching_up}


def reads_of(history: History) -> Iterator[tuple[str, Operation]]:
    """Yields a read of each key that the clients have used, with the name of its entry."""
    for op in map(history.__getitem__, range(len(history))):
        if op.type is not Type.INVOKE or op.process is None or op.process < 0:
            continue
        if op.f == TXN:
            yield from ((f"key {key}", Operation(TXN, None, [["r", key, None]])) for _, key, _ in op.value)
        elif op.key is not None:
            yield f"key {op.key}", Operation("read", stored_key(op.key))
        elif op.f == "send":
            yield from ((f"key {key}", Operation("read", key)) for _, key, _ in op.value)
        elif effect_by_name(op) is READ and isinstance(op.value, Sequence):  # it lists its keys, as those of accounts
            yield from ((f"key {key}", Operation(op.f, None, [key])) for key in op.value)


def stored_key(key: str | int | None) -> str | int | None:
    """Returns a key as the workload had it. A history stores numbered keys as text."""
    return int(key) if key is not None and str(key).isdecimal() else key


def _with_payloads(make: Callable[[], Client], server: str) -> Callable[[], Client]:
    return lambda: PayloadClient(make(), server)


async def _read(make: Callable[[], Client], reads: Reads, timeout_s: float) -> dict[str, str] | str:
    """Returns the entries that a server holds, or the first error."""
    client, copy = make(), {}
    try:
        await asyncio.wait_for(client.open(), timeout_s)
        for name, read in reads.items():
            with suppress(OnAnotherShard):
                done = await asyncio.wait_for(client.invoke(read), timeout_s)
                copy[name] = json.dumps(done.value[0][2] if read.f == TXN else done.value, sort_keys=True)
    except TimeoutError:
        return f"no response within {timeout_s:g} s"
    except Exception as problem:  # as for the clients of the load, `open` may raise any error
        error = getattr(problem, "error", None)
        return str(error.get("text", error) if isinstance(error, Mapping) else problem) or type(problem).__name__
    finally:
        await client.close()
    return copy
