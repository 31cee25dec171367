"""The target `maelstrom`: any unmodified program that speaks Maelstrom's protocol on standard input and output."""

import asyncio
import json
import math
from collections.abc import Awaitable, Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.options import choices, flag, number
from splitbrain.harness.contracts.checker import Claim
from splitbrain.harness.contracts.client import Client, Failed, Indeterminate
from splitbrain.harness.contracts.cluster import Cluster, Connection
from splitbrain.harness.contracts.system import LineService
from splitbrain.harness.contracts.target import Target
from splitbrain.harness.contracts.workload import Workload
from splitbrain.harness.faults import primaries
from splitbrain.harness.history.operation import Operation
from splitbrain.harness.interpreter.clients import rpc_call
from splitbrain.harness.node.errors import KEY_DOES_NOT_EXIST
from splitbrain.workloads import log
from splitbrain.workloads.connected import Connected

# The clients of Maelstrom's workloads. For a malformed response, a client raises an error that says what is wrong.

Connect = Callable[[], Awaitable[Connection]]

ENVELOPE = frozenset(("type", "msg_id", "in_reply_to"))

Check = Callable[[Any], bool]


def is_anything(value: Any) -> bool:
    return True


def is_integer(value: Any) -> bool:
    """Returns whether the value is an integer."""
    return type(value) is int


def is_list_or_null(value: Any) -> bool:
    """Returns whether the value is a list or null. Maelstrom accepts null, which is how Go encodes an empty slice."""
    return value is None or isinstance(value, list)


FORMS: Mapping[Check, str] = {is_anything: "any value", is_integer: "an integer", is_list_or_null: "a list"}


class Asking(Connected):
    """The base class of the Maelstrom clients. A client sends all requests to one node."""

    async def request(self, body: Mapping[str, Any], **fields: Check) -> dict[str, Any]:
        """Sends a request and returns the validated response. Raises `Failed` or `Indeterminate`.

        Each keyword argument names a required field of the response, and gives a function that checks the field's
        value. Apart from the `ENVELOPE` fields, the response may have no other fields.
        """
        assert self._connection is not None, "not open"
        answer = await rpc_call(self._connection, body)
        wanted = f"{body['type']}_ok"
        if answer["type"] != wanted:
            raise malformed(body, answer, f"the response type must be {wanted!r}")
        for name, check in fields.items():
            if name not in answer:
                raise malformed(body, answer, f"the field {name!r} is missing")
            if not check(answer[name]):
                raise malformed(body, answer, f"{name!r} must be {FORMS.get(check, 'a valid value')}")
        if extra := sorted(answer.keys() - fields.keys() - ENVELOPE):
            raise malformed(body, answer, f"the response must not have the field {extra[0]!r}")
        return answer


def malformed(body: Mapping[str, Any], answer: Mapping[str, Any], why: str) -> Indeterminate:
    """Returns an `Indeterminate` error that quotes a request and its malformed response."""
    text = f"the request {json.dumps(body)} got the response {json.dumps(answer)}, but {why}"
    return Indeterminate({"type": "malformed answer", "text": text})


class Echo(Asking):
    async def invoke(self, op: Operation) -> Operation:
        return op.ok((await self.request({"type": "echo", "echo": op.value}, echo=is_anything))["echo"])


class UniqueIds(Asking):
    async def invoke(self, op: Operation) -> Operation:
        return op.ok((await self.request({"type": "generate"}, id=is_anything))["id"])


class Broadcast(Asking):
    """The client that sends `broadcast` to publish a message, and `read` to get all messages."""

    async def invoke(self, op: Operation) -> Operation:
        if op.f == "add":
            await self.request({"type": "broadcast", "message": op.value})
            return op.ok(op.value)
        return op.ok((await self.request({"type": "read"}, messages=is_list_or_null))["messages"] or [])


class Set(Asking):
    """The client that sends `add` to insert an element, and `read` to get the whole set."""

    async def invoke(self, op: Operation) -> Operation:
        if op.f == "add":
            await self.request({"type": "add", "element": op.value})
            return op.ok(op.value)
        return op.ok((await self.request({"type": "read"}, value=is_list_or_null))["value"] or [])


class Counter(Asking):
    """The client that sends `add` to change a counter, and `read` to get the counter's value."""

    async def invoke(self, op: Operation) -> Operation:
        if op.f == "add":
            await self.request({"type": "add", "delta": op.value})
            return op.ok(op.value)
        return op.ok((await self.request({"type": "read"}, value=is_integer))["value"])


class Register(Asking):
    """The client for `read`, `write` and `cas`. A missing key reads as null, and keys cannot be deleted."""

    async def invoke(self, op: Operation) -> Operation:
        if op.f == "write" and op.value is None:
            raise Failed({"type": "unsupported", "text": "Maelstrom's workload lin-kv has no delete"})
        if op.f == "write":
            await self.request({"type": "write", "key": op.key, "value": op.value})
            return op.ok(op.value)
        if op.f == "cas":
            old, new = op.value
            await self.request({"type": "cas", "key": op.key, "from": old, "to": new})
            return op.ok(op.value)
        try:
            answer = await self.request({"type": "read", "key": op.key}, value=is_anything)
        except Failed as refused:
            if isinstance(refused.error, Mapping) and refused.error.get("code") == KEY_DOES_NOT_EXIST:
                return op.ok(None)
            raise
        return op.ok(answer["value"])


class Transaction(Asking):
    """The client for `txn` requests. A transaction either reads and writes registers, or reads and appends to lists."""

    async def invoke(self, op: Operation) -> Operation:
        body = {"type": "txn", "txn": op.value}
        answer = await self.request(body, txn=is_list_or_null)
        done = answer["txn"] or []
        if len(done) != len(op.value):
            raise malformed(body, answer, f"'txn' must contain all {len(op.value)} requested operations")
        for asked, found in zip(op.value, done, strict=True):
            if not isinstance(found, list) or len(found) != 3 or found[:2] != asked[:2]:
                raise malformed(body, answer, f"the step {json.dumps(asked)} was returned as {json.dumps(found)}")
            if asked[0] != "r" and found[2] != asked[2]:
                raise malformed(body, answer, f"the write {json.dumps(asked)} must be returned unchanged")
            if asked[0] == "r" and not self.may_hold(found[2]):
                raise malformed(body, answer, f"{json.dumps(found)} is not a valid result of a read")
        return op.ok(done)

    def may_hold(self, value: Any) -> bool:
        """Returns whether `value` is a well-formed result of a read."""
        return value is None or type(value) is int


class ListTransaction(Transaction):
    def may_hold(self, value: Any) -> bool:
        return value is None or (isinstance(value, list) and all(type(element) is int for element in value))


class Log(Asking):
    """The client for Kafka-style logs: `send`, `poll`, `commit_offsets` and `list_committed_offsets`.

    A commit is a separate operation, so a failed commit does not affect the outcome of the preceding poll.
    """

    _places: Mapping[int, int] = {}

    async def invoke(self, op: Operation) -> Operation:
        if op.f == "assign":
            await self._committed(op.value)  # as Maelstrom's client does
            self._places = {key: self._places.get(key, 0) for key in op.value}
            return op.ok(op.value)
        if op.f == "send":
            [[_, key, message]] = op.value
            answer = await self.request({"type": "send", "key": str(key), "msg": message}, offset=is_integer)
            return op.ok([["send", key, [answer["offset"], message]]])
        if op.f == "commit":
            await self.request({"type": "commit_offsets", "offsets": op.value})
            return op.ok(op.value)
        if op.f == "committed":
            return op.ok(await self._committed(op.value))
        return op.ok([["poll", await self._poll()]])

    async def _committed(self, keys: Sequence[int]) -> dict[str, int]:
        body = {"type": "list_committed_offsets", "keys": [str(key) for key in keys]}
        answer = await self.request(body, offsets=is_anything)
        offsets = answer["offsets"]
        if not isinstance(offsets, dict) or not all(map(is_integer, offsets.values())):
            raise malformed(body, answer, "'offsets' must be an object with an integer for each key")
        return offsets

    async def _poll(self) -> dict[str, list[list[Any]]]:
        """Returns the next messages of each log, as many as the node chooses to send."""
        polled = await self._fetch(self._places)
        places = dict(self._places)
        for key, messages in polled.items():
            places[int(key)] = max(places[int(key)], 1 + max(offset for offset, _ in messages))
        self._places = places
        return polled

    async def _fetch(self, places: Mapping[int, int]) -> dict[str, list[list[Any]]]:
        offsets = {str(key): place for key, place in places.items()}
        body = {"type": "poll", "offsets": offsets}
        answer = await self.request(body, msgs=is_anything)
        found = answer["msgs"]
        if not isinstance(found, dict) or not all(_are_messages(messages) for messages in found.values()):
            raise malformed(body, answer, "'msgs' must be an object with a list of [offset, message] for each key")
        if unknown := found.keys() - offsets.keys():
            raise malformed(body, answer, f"the response contains the key {min(unknown)!r}, which was not requested")
        return {key: messages for key, messages in found.items() if messages}


def _are_messages(found: Any) -> bool:
    return is_list_or_null(found) and all(
        isinstance(pair, list) and len(pair) == 2 and is_integer(pair[0]) for pair in found or ()
    )


CLIENTS: Mapping[str, Callable[[Connect], Client]] = {
    "echo": Echo,
    "unique-ids": UniqueIds,
    "broadcast": Broadcast,
    "set": Set,
    "counter": Counter,
    "register": Register,
    "append": ListTransaction,
    "txn": Transaction,
    "log": Log,
    "idle": Echo,  # never invoked
}
"""The Maelstrom client class for each supported workload."""


DISTRIBUTIONS = ("constant", "uniform", "exponential")
LATENCY_MS_MAX = 3_600_000

ANSWER_S = 0.025
"""The number of seconds that `Maelstrom.primaries` sleeps before it returns a leader.

Without this delay, a nemesis that waits for an election would call `primaries` in a busy loop.
"""

PROMISES: Mapping[str, Sequence[str]] = {
    "echo": ("echo",),
    "unique-ids": ("unique-ids",),
    "broadcast": ("set-full", "set-final"),
    "set": ("set-full", "set-final"),
    "counter": ("counter-final",),
    "register": ("linearizable",),
    "append": ("strict-serializable",),
    "txn": ("strict-serializable",),
    "log": ("log",),
    "idle": (),
}
"""The properties that Maelstrom checks for each workload."""

FAULTS = ("partition", "packet", "kill", "pause", "clock")


class Maelstrom(Target):
    """Any program that speaks Maelstrom's protocol on standard input and output.

    Args:
        bin: absolute path of the program. Required for a run.
        args: the program's arguments.
        latency: mean latency of messages between nodes, in milliseconds; 0 for a fast network.
        distribution: the latency distribution: `constant`, `uniform` or `exponential`.
        topology: the neighbour graph that nodes receive in a `topology` message: `line`, `grid`, `tree`,
            `tree2`, `tree3`, `tree4` or `total`; by default no such message is sent.
        records: whether to save all messages beside the nodes' log files.
    """

    name = "maelstrom"
    workloads = tuple(CLIENTS)
    claims = tuple(
        Claim.of(promise, promise, workload=workload, nemeses=FAULTS)
        for workload, promises in PROMISES.items()
        for promise in (*promises, "protocol")
    )
    infers_leader = True

    def __init__(
        self,
        *,
        bin: str = "",
        args: Sequence[str] = (),
        latency: float = 0,
        distribution: str = "constant",
        topology: str | None = None,
        records: bool = False,
    ) -> None:
        if bin and not (isinstance(bin, str) and Path(bin).is_absolute()):
            raise UsageError(f"maelstrom: bin must be the absolute path of a program, not {bin!r}")
        latency_ms = number(self.name, "latency", latency, min=0, max=LATENCY_MS_MAX)
        [distribution] = choices(self.name, "distribution", distribution, DISTRIBUTIONS)
        self._topology = None if topology is None else choices(self.name, "topology", topology, TOPOLOGIES)[0]
        recording = flag(self.name, "records", records)
        self.service = LineService((bin, *map(str, args)), latency_ms, distribution, self._greetings, recording)

    def meet(self, workload: Workload) -> None:
        """Tells the `log` workload that Maelstrom's protocol commits offsets, and lets a client poll from any."""
        if isinstance(workload, log.Log):
            workload.commits = workload.retained = True

    def client(self, workload: str, cluster: Cluster, node: str) -> Client:
        """Returns a client that sends the same requests as Maelstrom's client for the workload."""
        return CLIENTS[workload](lambda: cluster.connect(node))

    async def primaries(self, cluster: Cluster) -> Sequence[str]:
        """Returns the likely leader, inferred from the messages between nodes.

        Maelstrom's protocol has no request that asks for the leader.
        """
        if leader := cluster.likely_leader():
            await asyncio.sleep(ANSWER_S)
            return [leader]
        return await busiest_sender(cluster)

    def _greetings(self, nodes: Sequence[str]) -> Sequence[Mapping[str, Any]]:
        if self._topology is None:
            return ()
        return [{"type": "topology", "topology": TOPOLOGIES[self._topology](nodes)}]


# Neighbour graphs for the `topology` message that nodes receive at the start of a broadcast workload.

Nodes = Sequence[str]
Topology = Mapping[str, Sequence[str]]


def line_topology(nodes: Nodes) -> Topology:
    return {
        node: [*nodes[max(0, place - 1) : place], *nodes[place + 1 : place + 2]] for place, node in enumerate(nodes)
    }


def grid_topology(nodes: Nodes) -> Topology:
    side = math.isqrt(len(nodes) - 1) + 1

    def around(place: int) -> list[int]:
        row, column = divmod(place, side)
        beside = [place + 1] * (column + 1 < side) + [place - 1] * (column > 0)
        return [place + side, *([place - side] * (row > 0)), *beside]

    return {node: [nodes[other] for other in around(place) if other < len(nodes)] for place, node in enumerate(nodes)}


def total_topology(nodes: Nodes) -> Topology:
    """Connects every node to every other node."""
    return {node: [other for other in nodes if other != node] for node in nodes}


def tree_topology(branches: int) -> Callable[[Nodes], Topology]:
    """Returns a function that connects the nodes in a tree. The first node is the root.

    Each node has up to `branches` children.
    """

    def arranged(nodes: Nodes) -> Topology:
        def around(place: int) -> list[str]:
            above = [nodes[(place - 1) // branches]] if place else []
            return above + list(nodes[place * branches + 1 : (place + 1) * branches + 1])

        return {node: around(place) for place, node in enumerate(nodes)}

    return arranged


TOPOLOGIES: Mapping[str, Callable[[Nodes], Topology]] = {
    "line": line_topology,
    "grid": grid_topology,
    "tree": tree_topology(2),
    "tree2": tree_topology(2),
    "tree3": tree_topology(3),
    "tree4": tree_topology(4),
    "total": total_topology,
}


# Detection of a Maelstrom cluster's leader from message counts (`harness.faults.primaries`).

LISTEN_S = 1.0
"""The duration, in seconds, of the period in which messages are counted to find the leader.

Even an idle leader is assumed to send messages within this period.
"""


async def busiest_sender(cluster: Cluster) -> Sequence[str]:
    """Returns `[node]` if one node sends far more messages than the others, and `[]` otherwise."""
    return await primaries.busiest_sender(cluster, LISTEN_S)
