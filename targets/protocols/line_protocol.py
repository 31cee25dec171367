"""The line protocol of the small register and set servers through which Raft libraries are tested.

Each request and each response is one line:

    read KEY            ok VALUE, or ok if the key is absent; ok ELEMENT ELEMENT ... for a set
    write KEY VALUE     ok
    delete KEY          ok
    cas KEY OLD NEW     ok, or differs VALUE
    add KEY ELEMENT     ok
    term                ok TERM if the node is the leader, else ok
    copy                ok {"KEY": VALUE, ...}, the node's local state
    any                 error CODE, optionally followed by a message
"""

import asyncio
import json
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from socket import socket
from typing import Any

from splitbrain.harness.contracts.client import Failed
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.protocol import Servers, WireProtocol
from splitbrain.harness.contracts.system import CommandService
from splitbrain.harness.history.operation import Operation
from splitbrain.targets.database import Database, change_members, claim_of, read_members, replicas_agree
from splitbrain.targets.protocols.connections import OnDemand, open_streams
from splitbrain.targets.protocols.preparing import until_ready
from splitbrain.targets.protocols.request_errors import (
    LOST,
    Broken,
    Malformed,
    NotSent,
    Refusal,
    Unanswered,
    failure,
    plain,
    stored_integer,
)

PORT = 8000

_PROMISED = {"register": "linearizable", "set": {"set-full": {"linearizable": True}}}

ASK_S_MAX = 1.0
ANSWER_S_MAX = 5.0
LINE_BYTES_MAX = 16 << 20


class Line(OnDemand):
    """A connection to one server, with one request in flight at a time."""

    async def open(self) -> None:
        self._reader, self._writer = await open_streams(self._dial, LINE_BYTES_MAX)

    async def ask(self, *words: object) -> tuple[str, str]:
        """Sends a request, and returns the first word of the response and the remainder. Raises `Unanswered`."""
        reader, writer = await self._streams()
        answer = b""
        try:
            writer.write(" ".join(map(str, words)).encode() + b"\n")
            answer = await reader.readuntil(b"\n")
        except LOST as problem:
            raise Broken(plain(f"{type(problem).__name__}: {problem}")) from problem
        except asyncio.LimitOverrunError as problem:
            raise Malformed(plain(str(problem))) from problem
        finally:
            if not answer:
                self.drop()
        kind, _, rest = answer.decode(errors="replace").strip().partition(" ")
        if kind == "error":
            raise Refusal(rest.partition(" ")[0], plain(rest))
        if kind not in ("ok", "differs"):
            raise Malformed(plain(f"not an answer: {answer[:60]!r}"))
        return kind, rest


class KeyClient:
    """The client of the `register` and `set` workloads.

    `definite` lists the error codes that guarantee that a request had no effect.
    """

    def __init__(
        self, workload: str, dial: Callable[[], Awaitable[socket]], system: str, definite: Collection[str]
    ) -> None:
        self._line = Line(dial)
        self._reads = _elements if workload == "set" else _value
        self._writes = ("add",) if workload == "set" else ("write", "cas")
        self._system = system
        self._definite = definite

    async def open(self) -> None:
        await self._line.open()

    async def invoke(self, op: Operation) -> Operation:
        if op.f not in ("read", *self._writes):
            raise Failed({"type": "unknown", "text": f"this client does not support the operation {op.f!r}"})
        request = "delete" if op.f == "write" and op.value is None else op.f
        given = [] if request in ("read", "delete") else op.value if op.f == "cas" else [op.value]
        try:
            kind, rest = await self._line.ask(request, op.key, *given)
            if kind == "differs":
                raise Failed({"current": _value(rest)})
            return op.ok(self._reads(rest) if op.f == "read" else op.value)
        except Unanswered as problem:
            definite = self._definite
            raise failure(
                problem, self._system, lambda refusal: refusal.code in definite, harmless=op.f == "read"
            ) from problem

    async def close(self) -> None:
        self._line.drop()


@dataclass
class _Protocol(WireProtocol):
    system: str
    definite: Collection[str]
    port = PORT
    workloads = tuple(_PROMISED)

    def client(self, workload: str, servers: Servers, node: str) -> KeyClient:
        return KeyClient(workload, partial(servers.dial, node), self.system, self.definite)

    async def prepare(self, workload: str, servers: Servers) -> None:
        """Waits until every node has served a read."""
        reads = (partial(_demand, servers.cluster, node, "read", "ready") for node in servers.nodes)
        await until_ready(self.system, servers, *reads)

    async def primaries(self, servers: Servers) -> Sequence[str]:
        return await primaries(servers.cluster)


def raft_library(name: str, service: CommandService, *, faults: Collection[str], definite: Collection[str]) -> Database:
    """Returns the target of a library. Despite `faults`, operations are linearizable, and replicas agree.

    `definite` lists the error codes that guarantee that a request had no effect.
    """
    claims = []
    for workload, expect in _PROMISED.items():
        claims += [claim_of(name, workload, expect, faults), *replicas_agree(name, [workload], faults)]
    return Database(
        name=name,
        protocol=_Protocol(name, definite),
        service=service,
        claims=claims,
        recovery_s=2,
        is_database=False,
        membership=LineMembership(name, definite),
        replica=_replica,
    )


async def primaries(cluster: Cluster) -> Sequence[str]:
    """Returns the nodes that report being the leader. If several do, returns only the nodes with the highest term."""
    answers = await asyncio.gather(*(_request(cluster, node, "term") for node in cluster.nodes))
    terms = {node: int(term) for node, term in zip(cluster.nodes, answers, strict=True) if term and term.isdigit()}
    return [node for node, term in terms.items() if term == max(terms.values())]


async def _replica(cluster: Cluster, node: str) -> Mapping[str, str] | None:
    """Returns the node's local state, or None if the node does not respond."""
    answer = await _request(cluster, node, "copy", seconds=ANSWER_S_MAX)
    try:
        state: Any = json.loads(answer or "")
    except ValueError, RecursionError:
        return None
    return {key: json.dumps(value) for key, value in state.items()} if isinstance(state, dict) else None


async def _request(cluster: Cluster, node: str, *words: str, seconds: float = ASK_S_MAX) -> str | None:
    """Like `_demand`, but returns None on an error or a timeout."""
    try:
        return await asyncio.wait_for(_demand(cluster, node, *words), seconds)
    except TimeoutError, Unanswered:
        return None


async def _demand(cluster: Cluster, node: str, *words: str) -> str:
    """Sends a request on a new connection, and returns the response. Raises `Unanswered`."""
    line = Line(partial(cluster.dial, node, PORT))
    try:
        return (await line.ask(*words))[1]
    finally:
        line.drop()


def _value(text: str) -> int | None:
    return stored_integer(text) if text else None


def _elements(text: str) -> list[int]:
    found = [_value(word) for word in text.split()]
    return sorted(element for element in found if element is not None)


# Membership changes. These requests go to the leader:
#
# members             ok NODE NODE ...
# remove NODE         ok
# admit NODE          ok


@dataclass(frozen=True, slots=True)
class LineMembership:
    """`definite` lists the error codes after which the membership is known to be unchanged."""

    system: str
    definite: Collection[str]

    async def members(self, cluster: Cluster) -> Sequence[str]:
        return (await read_members(self.system, partial(_ask, cluster, "members"))).split()

    async def leave(self, cluster: Cluster, node: str) -> None:
        """Removes the node from the membership. The node keeps running and keeps its data."""
        await change_members(self.system, _ask(cluster, "remove", node), self.definite)

    async def join(self, cluster: Cluster, node: str) -> None:
        """Adds the node as a voter."""
        await change_members(self.system, _ask(cluster, "admit", node), self.definite)


async def _ask(cluster: Cluster, *words: str) -> str:
    leaders = await primaries(cluster)
    if not leaders:
        raise NotSent("no node reports being the leader")
    return await _demand(cluster, leaders[0], *words)
