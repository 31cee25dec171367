"""Reads every key that the clients have used from one server, outside the history."""

import asyncio
import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress

from splitbrain.harness.contracts.client import Client
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.target import Copies, OnAnotherShard
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import READ, Operation, Type, effect_by_name
from splitbrain.harness.interpreter.clients import PayloadClient
from splitbrain.harness.interpreter.workers import asynchronous
from splitbrain.harness.plans.experiment import Experiment
from splitbrain.harness.verdicts.attempts import TXN
from splitbrain.harness.verdicts.failovers import removed_nodes

Reads = Mapping[str, Operation]
"""The operation that reads each entry, by the entry's name."""


def node_of(server: str) -> str:
    """Returns the node of a server, which is named `node:port` if the node has several."""
    return server.partition(":")[0]


def client_of(experiment: Experiment, cluster: Cluster, node: str) -> Client:
    """Returns a new client like those that the load binds to a node."""
    client = experiment.target.client(experiment.plan.workload.name, cluster, node)
    if experiment.plan.value_size:
        return PayloadClient(client, node)
    return asynchronous(client, name=f"reader of {node}", loop=asyncio.get_running_loop())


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


def with_payloads(make: Callable[[], Client], server: str) -> Callable[[], Client]:
    return lambda: PayloadClient(make(), server)


async def read_copy(make: Callable[[], Client], reads: Reads, timeout_s: float) -> dict[str, str] | str:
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


def copies_of(experiment: Experiment, cluster: Cluster) -> Copies | None:
    """Returns the copies that a run compares in this way. A single server has nothing to be compared with."""
    target, plan = experiment.target, experiment.plan
    if target.replica is not None or target.own_copies is None:
        return None
    copies = target.own_copies(plan.workload.name, cluster) if experiment.load.has_clients else None
    has_others = copies and len({*copies.readers, *copies.unread, *experiment.system.serving}) > 1
    return copies if has_others else None


def readers_of(experiment: Experiment, copies: Copies, history: History) -> dict[str, Callable[[], Client]]:
    """Returns the functions that create a reader for each server, except those that are no longer members."""
    removed = removed_nodes(history)
    return {
        server: with_payloads(make, server) if experiment.plan.value_size else make
        for server, make in copies.readers.items()
        if node_of(server) not in removed
    }
