"""Makes each operation once before the load, to find a request of the target file that the system never accepts.

The nodes get the workload's probe in turn, until each operation has been served. A system that is still starting may
reject a correct request too. If every node has rejected an operation, the round is therefore repeated after a pause.
The run is given up once the rejections outlast the time that the system has to start.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from itertools import count

from splitbrain.harness.contracts._data_effects import DataEffect, effect_by_name
from splitbrain.harness.contracts._described_requests import DescribesRequests, is_rejection, is_unanswered
from splitbrain.harness.contracts._probe import FIRST_FRESH, HasProbe, Probe, probed
from splitbrain.harness.contracts.faults import spans
from splitbrain.harness.contracts.generators import on, phases
from splitbrain.harness.contracts.generators.context import Context
from splitbrain.harness.contracts.generators.protocol import PENDING, Answer, Generator, Pending, node
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.judging.answers import refused
from splitbrain.harness.running.execution._clients.guessed_client import needs_whole_load
from splitbrain.harness.running.execution._observing.stalls import is_in_real_time
from splitbrain.harness.running.execution._probes.resuming import Deferred
from splitbrain.harness.running.planning._resolving.experiment import Experiment

_PAUSE_NS_MIN, _PAUSE_NS_MAX = 250_000_000, 5_000_000_000
"""The pause between two rounds lasts as long as the rejections so far, within these limits."""

_REAL_TIME_SHARE = 0.5
"""The share of `ready_timeout` for which a real cluster waits. The whole would outlast the default budget."""

_FIRST_VALUE = FIRST_FRESH + 100_000_000
"""The other probes of a run number their values from `FIRST_FRESH`, and never get this far."""

_Kind = tuple[str, DataEffect]
"""The name of an operation and its effect, which tells a reading transaction from a writing one."""


class _Replies:
    """The operations that have been served, and the latest reply of each node to the others."""

    def __init__(self, nodes: Sequence[str]) -> None:
        self._nodes = nodes
        self._served: set[_Kind] = set()
        self._latest = defaultdict[_Kind, dict[str | None, Operation]](dict)

    def add(self, completion: Operation) -> None:
        kind = completion.f, effect_by_name(completion)
        if completion.type is Type.OK or refused(completion.error):
            self._served.add(kind)
            self._latest.pop(kind, None)
        elif kind not in self._served:
            self._latest[kind][completion.node] = completion

    @property
    def are_all_served(self) -> bool:
        return not self._latest

    @property
    def rejection(self) -> Operation | None:
        """The last reply to the first operation that every node rejects, if there is one."""
        for replies in self._latest.values():
            if all(name in replies and _is_rejected(replies[name]) for name in self._nodes):
                return max(replies.values(), key=lambda reply: reply.time)
        return None


def _is_rejected(completion: Operation) -> bool:
    """Returns whether the system has answered, and objects to the request. An HTTP server may also say "not now"."""
    status = _status(completion)
    return not is_unanswered(completion.error) if status is None else is_rejection(status)


def _status(completion: Operation) -> int | None:
    status = completion.error.get("status") if isinstance(completion.error, Mapping) else None
    return status if isinstance(status, int) else None


class Rehearsal:
    """The state of a run's rehearsal. `final` is the rejection that has outlasted the system's time to start.

    A poll of a generator may be discarded, so only the events of the history advance the probe.
    """

    def __init__(self, workload: HasProbe, nodes: Sequence[str], patience_s: float) -> None:
        self._workload = workload
        self._nodes = nodes
        self.patience_s = patience_s
        self.final: Operation | None = None
        self._replies = _Replies(nodes)
        self._fresh: Iterator[int] = count(_FIRST_VALUE)
        self._began_ns: int | None = None
        self._due_ns = 0
        self._thread = 0
        self._is_in_flight = False
        self._probe = self._new_probe()
        self._next = next(self._probe, None)

    @classmethod
    def of(cls, experiment: Experiment) -> Rehearsal | None:
        """Returns None unless the plan asks for a rehearsal, a file describes the client, and the load has a probe."""
        plan, target, workload = experiment.plan, experiment.target, probed(experiment.workload)
        is_described = isinstance(target, DescribesRequests) and target.describes_requests(plan.workload.name)
        if not (plan.rehearse and is_described and workload) or needs_whole_load(experiment):
            return None
        share = _REAL_TIME_SHARE if is_in_real_time(experiment) else 1
        nodes = experiment.system.serving[: plan.concurrency]  # thread i is a client of node i
        return cls(workload, nodes, share * experiment.system.ready_timeout_s)

    def before(self, load: Generator) -> Generator:
        """Returns the rehearsal, followed by `load` with its faults."""
        return phases(_Rehearsing(self), self.unless_given_up(load))

    def unless_given_up(self, requests: Generator) -> Generator:
        """Returns a generator that runs `requests`, such as the final reads, unless the run was given up."""
        return Deferred(lambda _: None if self.final else requests)

    def poll(self, ctx: Context) -> Operation | Pending | None:
        """Returns the next invocation, or None if the rehearsal is over."""
        if self._next is None:
            return None
        if self._is_in_flight:
            return PENDING
        if ctx.time < self._due_ns:
            return Pending(self._due_ns)
        op, _ = on([self._thread], self._next).op(ctx)
        return op

    def follow(self, event: Operation) -> None:
        if self._next is None or (event.process or 0) < 0:
            return
        self._is_in_flight = event.type is Type.INVOKE
        if self._began_ns is None:
            self._began_ns = event.time
        if self._is_in_flight:
            return
        self._replies.add(event)
        try:
            self._next = self._probe.send(event)
        except StopIteration:
            self._probe = self._new_probe()
            self._next = next(self._probe) if self._takes_next_node(event.time, event.time - self._began_ns) else None

    def final_in(self, history: History) -> Operation | None:
        """Returns the rejection for which a recorded run was given up, if it was."""
        events = [event for event in history if (event.process or 0) >= 0]
        if not events or events[-1].time - events[0].time < self.patience_s * 1e9:
            return None
        replies = _Replies(self._nodes)
        for event in events:
            if event.type is not Type.INVOKE:
                replies.add(event)
        return replies.rejection

    def _new_probe(self) -> Probe:
        return self._workload.probe(self._workload.probe_keys()[0], self._fresh)

    def _takes_next_node(self, now_ns: int, waited_ns: int) -> bool:
        """Moves on to the next node, or to the next round. Returns False if the rehearsal is over."""
        if self._replies.are_all_served:
            return False
        self._thread = (self._thread + 1) % len(self._nodes)
        if self._thread:
            return True
        if waited_ns >= self.patience_s * 1e9:
            self.final = self._replies.rejection
            return False
        self._due_ns = now_ns + min(max(waited_ns, _PAUSE_NS_MIN), _PAUSE_NS_MAX)
        return self._replies.rejection is not None


@node
class _Rehearsing(Generator):
    rehearsal: Rehearsal

    def op(self, ctx: Context) -> Answer:
        op = self.rehearsal.poll(ctx)
        return op, None if op is None else self

    def update(self, ctx: Context, event: Operation) -> Generator:
        self.rehearsal.follow(event)
        return self


def overtime_s(experiment: Experiment) -> float:
    """Returns the time by which the rehearsal may lengthen a run."""
    rehearsal = Rehearsal.of(experiment)
    return 2 * (rehearsal.patience_s + _PAUSE_NS_MAX / 1e9) if rehearsal else 0.0


def advice(experiment: Experiment, history: History) -> str:
    """Quotes the request for which the run was given up, and its reply. Returns "" if the run was not given up."""
    rehearsal, target = Rehearsal.of(experiment), experiment.target
    if rehearsal is None or not isinstance(target, DescribesRequests) or spans(history):
        return ""
    if (final := rehearsal.final_in(history)) is None:
        return ""
    request, status = target.sent_request(experiment.plan.workload.name, final), _status(final)
    # Only a status tells a wrong request from a system that is not ready for any, such as one without a leader.
    remedy = f"correct {request.field}" if status else f"check {request.field} and the nodes' logs"
    message: str = experiment.confidential.hide(
        f"every {final.f} was rejected for {rehearsal.patience_s:g} s, without any fault: {remedy}, "
        "or raise `ready_timeout` if the system needs longer to start\n" + request.rejected(status, _text(final.error))
    )
    return message


def _text(error: object) -> str:
    """Returns the system's own words in an error, or else the whole error."""
    if not isinstance(error, Mapping):
        return str(error)
    words = [str(error[name]) for name in ("code", "class", "text", "message") if error.get(name)]
    return ": ".join(words) if words or "status" in error else str(dict(error))
