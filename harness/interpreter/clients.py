"""Adapts a target's clients to a run, and reads a server's keys with them outside the history."""

import asyncio
import json
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any, NamedTuple

from splitbrain.harness.contracts.client import Client, Failed, Indeterminate, SyncClient
from splitbrain.harness.contracts.cluster import Connection
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.run_files import StatementsLine
from splitbrain.harness.history import operation
from splitbrain.harness.history.answers import EFFECT
from splitbrain.harness.history.events import STAND_INS, STATEMENTS, Variation
from splitbrain.harness.history.operation import (
    WRITE,
    DataEffect,
    EffectOf,
    Operation,
    Type,
    are_steps,
    effect_by_name,
    state_of,
    usual_effect,
    writing_steps,
)
from splitbrain.harness.interpreter.workers import asynchronous
from splitbrain.harness.node.errors import (
    ABORT,
    KEY_ALREADY_EXISTS,
    KEY_DOES_NOT_EXIST,
    MALFORMED_REQUEST,
    NODE_NOT_FOUND,
    NOT_SUPPORTED,
    PRECONDITION_FAILED,
    TEMPORARILY_UNAVAILABLE,
    TXN_CONFLICT,
    RpcError,
)
from splitbrain.harness.plans.loads import forms_of
from splitbrain.harness.verdicts.witness import invocations_of

if TYPE_CHECKING:
    from splitbrain.harness.contracts.checker import Anomaly
    from splitbrain.harness.documents.run_directory import RunFolder
    from splitbrain.harness.history.history import History
    from splitbrain.harness.interpreter.journal import Journal
    from splitbrain.harness.interpreter.scheduler import OperationRecorder
    from splitbrain.harness.plans.experiment import Experiment


# Tracks which nodes are blocked, and what their stand-ins may send.
#
# A node is *blocked* while every one of its regular clients waits for an overdue request. Its stand-ins send the kinds
# of request that do not hang there at the usual rate. They try the other kinds at growing intervals, because a node
# that has lost some requests, for example by forwarding them to a deposed leader, may answer new ones.
#
# Rejected alternatives: a shorter timeout would discard late answers and end sessions. More regular clients would all
# block within moments too, unless there were hundreds, each with a connection and an indeterminate write.

_PATIENCE_NS_MIN = 100_000_000
"""No request is overdue sooner, unless the timeout is very short. Few systems elect a new leader in less time."""

_USUAL_LATENCIES = 4
"""A request is overdue after this many mean latencies of its node, so that a system that is only slow gets no more."""

_SMOOTHING = 8
"""The mean latency follows about this many recent requests, like TCP's estimate of the round trip."""

_BACKOFF = 1 / 3
"""The pause between tries, as a share of the longest wait. A deposed leader often resigns after twice the time of an
election, and the new one must get writes well before that."""

_TRIES_MAX = 9
"""With this many stand-ins waiting, a node gets no more of what hangs. Their pauses add up to the default timeout."""

PER_NODE_MAX = _TRIES_MAX + 3
"""A few stand-ins are reserved for the kinds of request that the node still answers."""


class _Request(NamedTuple):
    kind: Hashable
    sent_ns: int


@dataclass(slots=True)
class _Node:
    threads: range
    effect_of: EffectOf
    regulars: dict[int, Operation] = field(default_factory=dict)
    """The requests of the regular clients that are in flight, by process, oldest first."""
    stand_ins: dict[int, _Request] = field(default_factory=dict)
    """The same for the stand-ins."""
    idle: list[int] = field(default_factory=list)
    """The stand-ins that have an open client and no request."""
    started: int = 0
    """The number of stand-ins so far."""
    futile: set[Hashable] = field(default_factory=set)
    """The kinds of request that cost a stand-in its client since a regular client last returned."""
    recovered_ns: int = 0
    """The start of the latest request that overtook another of its kind. Older ones no longer show what hangs."""
    latency_ns: int | None = None
    first_latency_ns: int = 0
    """The latency of the first request, which includes opening a client. Starting a client program can be costly."""

    def waiting(self) -> list[_Request]:
        """Returns the requests in flight that were sent since the node last recovered."""
        regulars = (_Request(_kind(op, self.effect_of), op.time) for op in self.regulars.values())
        return [request for request in (*regulars, *self.stand_ins.values()) if request.sent_ns >= self.recovered_ns]

    def note_latency(self, latency_ns: int) -> None:
        if self.latency_ns is None:
            self.latency_ns = self.first_latency_ns = latency_ns
        else:
            self.latency_ns += (latency_ns - self.latency_ns) // _SMOOTHING


class StandIns:
    """The stand-ins of a run. The scheduler reports the clients' events, and the load asks for `offers`.

    Only the first `threads` regular clients count, by default all.
    """

    def __init__(
        self,
        *,
        concurrency: int,
        nodes: int,
        timeout_ns: int,
        threads: int | None = None,
        effect_of: EffectOf = effect_by_name,
    ) -> None:
        self._effect_of = effect_of
        self._threads = concurrency if threads is None else min(threads, concurrency)
        self._concurrency = concurrency
        self._patience_ns_max = timeout_ns // 2
        self._nodes = [_Node(range(first, self._threads, nodes), effect_of) for first in range(nodes)]
        self._blocked_from_ns: dict[int, int] = {}
        """For each node whose regular clients are all busy, the time at which the last request is overdue."""

    def offers(self) -> Iterator[tuple[int, int]]:
        """Yields a stand-in for each node whose clients are all busy, with the time from which it may be used."""
        for position, from_ns in self._blocked_from_ns.items():
            node = self._nodes[position]
            if node.idle:
                yield node.idle[-1], from_ns
            elif len(node.stand_ins) < PER_NODE_MAX:
                yield self._next_process(node), from_ns

    def may_send(self, op: Operation, now_ns: int) -> bool:
        """Returns whether a stand-in on the node of the operation's process may send this kind of request now."""
        node, kind = self._node_of(op.process or 0), _kind(op, self._effect_of)
        if kind in node.futile:
            return False
        waiting = node.waiting()
        if all(request.kind != kind for request in waiting):
            return True
        waits_ns = [now_ns - request.sent_ns for request in waiting]
        pause_ns = max(self._patience_ns(node), _USUAL_LATENCIES * node.first_latency_ns, _BACKOFF * max(waits_ns))
        return len(node.stand_ins) < _TRIES_MAX and min(waits_ns) >= pause_ns

    def note_invocation(self, op: Operation) -> None:
        process = op.process or 0
        if not self._counts(process):
            return
        node = self._node_of(process)
        if process not in STAND_INS:
            node.regulars[process] = op
            if len(node.regulars) == len(node.threads):
                self._blocked_from_ns[node.threads.start] = op.time + self._patience_ns(node)
            return
        node.stand_ins[process] = _Request(_kind(op, self._effect_of), op.time)
        if process in node.idle:
            node.idle.remove(process)
        else:
            node.started += 1

    def note_completion(self, event: Operation) -> Sequence[int]:
        """Returns the stand-ins that are no longer needed. A server may need their connections for other clients."""
        process = event.process or 0
        if not self._counts(process):
            return []
        node = self._node_of(process)
        if process in STAND_INS:
            return self._note_stand_in(node, process, event)
        invoked = node.regulars.pop(process)
        if event.type is Type.OK:
            node.note_latency(event.time - invoked.time)
        self._blocked_from_ns.pop(node.threads.start, None)
        node.futile.clear()
        idle, node.idle = node.idle, []
        return idle

    def _note_stand_in(self, node: _Node, process: int, event: Operation) -> Sequence[int]:
        kind, sent_ns = node.stand_ins.pop(process)
        error = event.error.get("type") if isinstance(event.error, dict) else None
        if event.type is Type.INFO or error == "no-client":
            if error != "timeout":
                node.futile.add(kind)
            return [process]
        if any(other.kind == kind and other.sent_ns < sent_ns for other in node.waiting()):
            node.recovered_ns = sent_ns
        if node.threads.start not in self._blocked_from_ns:
            return [process]
        node.idle.append(process)
        return []

    def _counts(self, process: int) -> bool:
        return process % self._concurrency < self._threads

    def _node_of(self, process: int) -> _Node:
        return self._nodes[process % self._concurrency % len(self._nodes)]

    def _next_process(self, node: _Node) -> int:
        """Returns an unused process. The node's threads take turns, because each may have its own keys or role."""
        generation, turn = divmod(node.started, len(node.threads))
        first_generation = STAND_INS.start // self._concurrency + 1
        return (first_generation + generation) * self._concurrency + node.threads[turn]

    def _patience_ns(self, node: _Node) -> int:
        if node.latency_ns is None:
            return self._patience_ns_max
        return min(max(_PATIENCE_NS_MIN, _USUAL_LATENCIES * node.latency_ns), self._patience_ns_max)


def _kind(op: Operation, effect_of: EffectOf) -> Hashable:
    """Returns the kind of a request. Transactions that only read, only write, or do both are different kinds."""
    effect = effect_of(op)
    also_reads = effect is WRITE and are_steps(op.value) and len(writing_steps(op.value)) < len(op.value)
    return op.f, effect, also_reads


# Translates between a workload's integers and the payloads that clients send; see `harness.history.operation`.

_Convert = Callable[[Any], Any]


class PayloadClient:
    """A client that passes payloads to another client, and identifies the payloads that it gets back."""

    def __init__(self, client: Client | SyncClient, node: str) -> None:
        self._client = asynchronous(client, name=f"client of {node}", loop=asyncio.get_running_loop())

    @property
    def server(self) -> str | None:
        return state_of(self._client).server

    @property
    def timeout_details(self) -> Mapping[str, Any]:
        return state_of(self._client).timeout_details

    async def open(self) -> None:
        await self._client.open()

    async def close(self) -> None:
        await self._client.close()

    async def invoke(self, op: Operation) -> Operation:
        try:
            done = await self._client.invoke(op._replace(value=_converted(op.f, op.value, operation.payload)))
        except Failed as refusal:
            raise Failed(_identified(refusal.error)) from refusal
        if done.type is not Type.OK:
            return done._replace(value=op.value, error=_identified(done.error))
        return done._replace(value=_converted(op.f, done.value, operation.identify_payload))


def _identified(error: Any) -> Any:
    if isinstance(error, Mapping) and error.get("current") is not None:
        return {**error, "current": operation.identify_payload(error["current"])}
    return error


def _converted(f: str, value: Any, convert: _Convert) -> Any:
    """Converts the stored values within the value of an operation. Keys and offsets stay as they are."""
    if value is None or f in ("assign", "commit", "committed"):
        return value
    if f in ("send", "poll"):
        return [_log_step(step, convert) for step in value]
    return [convert(one) for one in value] if isinstance(value, list | tuple) else convert(value)


def _log_step(step: Any, convert: _Convert) -> Any:
    match step:
        case ["send", key, [offset, message]]:
            return ["send", key, [offset, convert(message)]]
        case ["send", key, message]:
            return ["send", key, convert(message)]
        case ["poll", Mapping() as logs]:
            return ["poll", {key: [[offset, convert(one)] for offset, one in log] for key, log in logs.items()}]
    return step


# Records the statements that SQL clients send, and quotes them in the anomalies of their operations.

STATEMENTS_FILE = "statements.jsonl"

_QUOTED_MAX = 8
"""The most operations whose statements one anomaly quotes."""

SentStatements = Mapping[int, Sequence[str]]


@contextmanager
def recording_statements(experiment: Experiment, folder: RunFolder) -> Iterator[None]:
    """Gives a target the run's forms, and stores its statements at the end. Raises `RecordingError`."""
    plan, target = experiment.plan, experiment.target
    if target.vary is None:
        yield
        return
    variation = Variation(forms_of(plan, target), experiment.load_streams.stream(STATEMENTS), plan.timeout)
    target.vary(variation)
    try:
        yield
    finally:
        if variation.sent:
            hide = experiment.confidential.masks.encode
            entries = (StatementsLine(index=index, statements=hide(sent)) for index, sent in variation.sent.items())
            folder.write(folder.path / STATEMENTS_FILE, "".join(json.dumps(entry) + "\n" for entry in entries))


def read_statements(folder: RunFolder) -> SentStatements:
    """Returns the statements of each operation, by the index of its invocation. A run may have none."""
    if not (folder.path / STATEMENTS_FILE).is_file():
        return {}
    return {
        line["index"]: line["statements"] for line in reading.read_lines(StatementsLine, folder.path / STATEMENTS_FILE)
    }


def with_statements(anomaly: Anomaly, sent: SentStatements, history: History) -> Anomaly:
    """Returns the anomaly with the statements of its operations."""
    invocations = [history[row] for row in sorted(invocations_of(history, anomaly)) if row in sent]
    lines = [f"process {op.process}: {'; '.join(sent[op.index])}" for op in invocations[:_QUOTED_MAX]]
    if len(invocations) > _QUOTED_MAX:
        lines.append(f"the other statements are in {STATEMENTS_FILE}")
    return replace(anomaly, details={**anomaly.details, STATEMENTS: lines}) if lines else anomaly


# Classifies errors from bundled stores and Maelstrom nodes as definite failures or indeterminate outcomes.
#
# The protocol defines error codes below 1000. All but two of the defined codes mean that the request was not executed.
# Every other code is indeterminate. A refused connection is a definite failure, because the request was never
# delivered. A broken connection is indeterminate.

DEFINITE_CODES = frozenset(
    (
        NODE_NOT_FOUND,
        NOT_SUPPORTED,
        TEMPORARILY_UNAVAILABLE,
        MALFORMED_REQUEST,
        ABORT,
        KEY_DOES_NOT_EXIST,
        KEY_ALREADY_EXISTS,
        PRECONDITION_FAILED,
        TXN_CONFLICT,
    )
)
"""The error codes that guarantee that an operation was not executed.

All other codes are indeterminate, including 0 (timeout) and 13 (crash).
"""


def rpc_failure(error: Exception) -> Failed | Indeterminate:
    """Converts an error to the `Failed` or `Indeterminate` exception that a client should raise.

    Extra fields of an error body are preserved, such as `current` for a rejected compare-and-set.
    """
    if isinstance(error, RpcError):
        details = {"code": error.code, "text": error.text, **error.extra}
        return Failed(details) if error.code in DEFINITE_CODES else Indeterminate(details)
    details = {"error": type(error).__name__, "text": str(error)}
    return Failed(details) if isinstance(error, ConnectionRefusedError) else Indeterminate(details)


async def rpc_call(connection: Connection, body: Mapping[str, Any]) -> dict[str, Any]:
    """Calls `connection.call`, converting every error to `Failed` or `Indeterminate`."""
    try:
        return await connection.call(body)
    except Exception as error:
        raise rpc_failure(error) from error


# Records what a workload declares about its operations (see `harness.history.answers`).


class MarkingEffects:
    """A recorder that puts a marker before each invocation whose effect a reader of the history would mistake."""

    def __init__(self, recorder: OperationRecorder, journal: Journal, effect_of: EffectOf) -> None:
        self._recorder = recorder
        self._journal = journal
        self._effect_of = effect_of
        self._marked: dict[str, DataEffect] = {}
        self.complete = recorder.complete

    def invoke(self, time: int, process: int, f: str, key: str | int | None, value: Any, node: str | None, /) -> int:
        if process >= 0:
            effect = self._effect_of(Operation(f, key, value))
            if effect is not (self._marked.get(f) or usual_effect(f, value)):
                self._mark(time, f, effect)
        return self._recorder.invoke(time, process, f, key, value, node)

    def _mark(self, time: int, f: str, effect: DataEffect) -> None:
        """Gives the marker the invocation's time, which may be earlier than the clock's."""
        self._marked[f] = effect
        value = {"f": f, EFFECT: effect.value}
        self._journal.recorder.event(time, self._journal.process, Type.INFO, EFFECT, None, value, None)
