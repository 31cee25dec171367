"""Tracks which nodes are blocked, and what their stand-ins may send.

A node is *blocked* while every one of its regular clients waits for an overdue request. Its stand-ins send the kinds of
request that do not hang there at the usual rate. They try the other kinds at growing intervals, because a node that has
lost some requests, for example by forwarding them to a deposed leader, may answer new ones.

Rejected alternatives: a shorter timeout would discard late answers and end sessions. More regular clients would all
block within moments too, unless there were hundreds, each with a connection and an indeterminate write.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from splitbrain.harness.contracts._data_effects import WRITE, EffectOf, are_steps, effect_by_name, writing_steps
from splitbrain.harness.contracts._load.arrivals import STAND_INS
from splitbrain.harness.contracts.operation import Operation, Type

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
