"""Reads every key that the clients have used from one server, outside the history."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress

from splitbrain.harness.contracts._copies import OnAnotherShard
from splitbrain.harness.contracts._data_effects import READ, effect_by_name
from splitbrain.harness.contracts.client import Client
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.judging._pass_rule.attempts import TXN
from splitbrain.harness.running.execution._clients.large_values import PayloadClient
from splitbrain.harness.running.execution.interpreter.workers import asynchronous
from splitbrain.harness.running.planning._resolving.experiment import Experiment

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
