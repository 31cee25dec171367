"""Gives up a load early if the system never accepts the requests of its target file, or the default ones."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import count

from splitbrain.harness.contracts.client import is_rejection, is_unanswered
from splitbrain.harness.contracts.target import Target
from splitbrain.harness.contracts.workload import FIRST_FRESH, Probe, Workload, probed
from splitbrain.harness.generators import on, phases
from splitbrain.harness.generators.protocol import PENDING, Answer, Context, Generator, Pending, node
from splitbrain.harness.history.answers import client_answers, is_refused_cas
from splitbrain.harness.history.faults import fault_spans
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import DataEffect, Operation, Type, effect_by_name
from splitbrain.harness.observers.live_checks import Recorded
from splitbrain.harness.observers.monitors import is_in_real_time
from splitbrain.harness.plans.experiment import Experiment
from splitbrain.harness.recovery.continued_load import Deferred

# Makes each operation once before the load, to find a request of the target file that the system never accepts.
#
# The nodes get the workload's probe in turn, until each operation has been served. A system that is still starting may
# reject a correct request too. If every node has rejected an operation, the round is therefore repeated after a pause.
# The run is given up once the rejections outlast the time that the system has to start.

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
        if completion.type is Type.OK or is_refused_cas(completion.error):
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

    def __init__(self, workload: Workload, nodes: Sequence[str], patience_s: float) -> None:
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
        is_described = target.describes_requests(plan.workload.name)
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


def rehearsal_advice(experiment: Experiment, history: History) -> str:
    """Quotes the request for which the run was given up, and its reply. Returns "" if the run was not given up."""
    rehearsal, target = Rehearsal.of(experiment), experiment.target
    if rehearsal is None or fault_spans(history):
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


# Spares a server the default key-value requests if its file names no load and it does not have that API.
#
# Only a write can show that, because 404 is a valid answer to a read. A server that accepts the writes gets the same
# load as one whose file describes them. The faults go on without requests, because they may reveal a crash.
#
# Some statuses reject the API at once. Other errors may also come from a store that is starting, so it gets more time.

_NO_SUCH_API = (301, 302, 303, 308, 401, 403, 404, 405, 410, 415, 501)
"""The HTTP statuses that waiting does not change. A store without a leader may answer 307 or 400."""

_LAST_CHANCE_NS = 2_000_000_000
"""The pause before each node gets its last write, for a late route or the election of a first leader."""

_ERRORS_MAX, _GRACE_NS = 20, 10_000_000_000
"""The load stops after this many other errors of writes, over at least this time. Elections take a few seconds."""

_ROUNDS, _ROUND_NS = 10, 5_000_000_000
"""Each node then gets one write in each round, in case the store takes up to a minute to start."""

_ABOUT_NODES = ("no-crash", "healthy")
"""The expectations that any server can meet. A pass needs the whole load, with requests during the faults."""

_ADVICE = (
    "the file has no `client`, so splitbrain tried PUT /kv/KEY, and no PUT succeeded. Name the system's OpenAPI "
    "description under `api`, describe its requests under `client`, or add a command under `test` that sends requests "
    "during the faults; a command with `when: final` runs only after them"
)


def is_guessed(target: Target) -> bool:
    """Returns whether the load of a run is the default API, which the target's file does not mention."""
    return target.guesses_client()


def needs_whole_load(experiment: Experiment) -> bool:
    """Returns whether a claim can pass although the server accepts no request."""
    return any(claim.expect.name in _ABOUT_NODES for claim in experiment.claims)


def until_rejected(load: Generator, experiment: Experiment) -> Generator:
    """Returns the load phase, without its requests once the server has rejected those of a guessed client."""
    if not is_guessed(experiment.target) or needs_whole_load(experiment):
        return load
    nodes, has_faults = len(experiment.system.serving), bool(experiment.nemeses)
    return WhileHopeful(UntilRejected(load, nodes, has_faults), nodes, has_faults)


def guessed_client_advice(target: Target, history: History) -> str:
    """Returns what to change if the server has accepted no write of a guessed client, or else an empty string."""
    if not is_guessed(target):
        return ""
    writes = client_answers(history).of("write")
    return _ADVICE if len(writes) and not any(writes.served) else ""


def unless_rejected(target: Target, recorded: Recorded, requests: Generator) -> Generator:
    """Returns a generator that runs `requests`, such as the final reads, unless the server has rejected the load."""

    def decided(_: Context) -> Generator | None:
        history = History(recorded.history())
        return None if guessed_client_advice(target, history) and any(map(_is_rejection, history)) else requests

    return Deferred(decided) if is_guessed(target) else requests


def _is_rejection(event: Operation) -> bool:
    return event.f == "write" and isinstance(event.error, Mapping) and event.error.get("status") in _NO_SUCH_API


def _is_other_error(event: Operation) -> bool:
    """Returns whether a write reached a server, and got an error, an invalid response or none."""
    is_unsent = isinstance(event.error, Mapping) and event.error.get("type") == "not-sent"
    return event.f == "write" and event.type in (Type.FAIL, Type.INFO) and not is_unsent and not _is_rejection(event)


def _is_accepted(event: Operation) -> bool:
    return event.f == "write" and event.type is Type.OK


@node
class WhileHopeful(Generator):
    """A generator that runs `load`, but holds back its requests if writes keep failing before any succeeds."""

    load: Generator
    nodes: int = 1
    has_faults: bool = False
    errors: int = 0
    first_error_ns: int = 0

    def op(self, ctx: Context) -> Answer:
        op, load = self.load.op(ctx)
        return op, None if load is None else replace(self, load=load)

    def update(self, ctx: Context, event: Operation) -> Generator:
        load = self.load.update(ctx, event)
        if _is_accepted(event):
            return load
        if not _is_other_error(event):
            return replace(self, load=load)
        errors, first_error_ns = self.errors + 1, self.first_error_ns if self.errors else ctx.time
        if errors >= _ERRORS_MAX and ctx.time - first_error_ns >= _GRACE_NS:
            return _Waiting(load, self.nodes, self.has_faults, ctx.time + _ROUND_NS)
        return replace(self, load=load, errors=errors, first_error_ns=first_error_ns)


@node
class _Waiting(Generator):
    """A generator that lets `load` send one write to each node in each round, and resumes it if one succeeds.

    The writes are the load's own, because one that may have taken effect must not be repeated.
    """

    load: Generator
    nodes: int
    has_faults: bool
    next_round_ns: int
    rounds: int = 0
    untried: frozenset[int] = frozenset()
    """The nodes that have not had their write in this round."""

    def op(self, ctx: Context) -> Answer:
        if ctx.time >= self.next_round_ns:
            if self.rounds == _ROUNDS:
                return _OnlyFaults(self.load).op(ctx) if self.has_faults else (None, None)
            everyone = frozenset(range(self.nodes))
            return replace(self, next_round_ns=ctx.time + _ROUND_NS, rounds=self.rounds + 1, untried=everyone).op(ctx)
        clients = sum(1 << thread for thread in range(ctx.crew.concurrency) if thread % self.nodes in self.untried)
        op, load = self.load.op(
            Context(ctx.time, ctx.free & (clients | ctx.nemeses), ctx.threads, ctx.random, ctx.crew)
        )
        if isinstance(op, Pending):
            op = Pending(min(op.until, self.next_round_ns))
        return op, None if load is None else replace(self, load=load)

    def update(self, ctx: Context, event: Operation) -> Generator:
        load = self.load.update(ctx, event)
        if _is_accepted(event):
            return load
        if event.f == "write" and event.type is Type.INVOKE:
            return replace(self, load=load, untried=self.untried - {ctx.thread(event.process or 0) % self.nodes})
        return replace(self, load=load)


@node
class UntilRejected(Generator):
    """A generator that runs `load`, but ends its requests if all `nodes` reject writes before any accepts one."""

    load: Generator
    nodes: int = 1
    has_faults: bool = False

    def op(self, ctx: Context) -> Answer:
        op, load = self.load.op(ctx)
        return op, None if load is None else replace(self, load=load)

    def update(self, ctx: Context, event: Operation) -> Generator:
        load = self.load.update(ctx, event)
        if _is_accepted(event):
            return load
        if not _is_rejection(event):
            return replace(self, load=load)
        own = ctx.thread(event.process or 0) % self.nodes  # thread i belongs to node i % nodes
        others = [thread for thread in range(min(self.nodes, ctx.crew.concurrency)) if thread != own]
        write = Operation(event.f, event.key, event.value)
        return _Asking(replace(self, load=load), write, (*others, *others, own))


@node
class _Asking(Generator):
    """A generator that suspends the load, and repeats a rejected `write` on each of `threads` in turn."""

    suspended: UntilRejected
    write: Operation
    threads: tuple[int, ...]
    due_ns: int = -1
    process: int | None = None
    """The process that is waiting for the answer."""

    def op(self, ctx: Context) -> Answer:
        if not self.threads:
            return _OnlyFaults(self.suspended.load).op(ctx) if self.suspended.has_faults else (None, None)
        if self.due_ns < 0:
            begins_last_round = len(self.threads) == min(self.suspended.nodes, ctx.crew.concurrency)
            return replace(self, due_ns=ctx.time + _LAST_CHANCE_NS * begins_last_round).op(ctx)
        if self.due_ns > ctx.time:
            return Pending(self.due_ns), self
        if self.process is not None or not ctx.free >> self.threads[0] & 1:
            return PENDING, self
        process = ctx.process(self.threads[0])
        return self.write._replace(process=process), replace(self, process=process)

    def update(self, ctx: Context, event: Operation) -> Generator:
        is_own = event.process == self.process
        load = self.suspended.load if is_own else self.suspended.load.update(ctx, event)
        suspended = replace(self.suspended, load=load)
        if not is_own or event.type is Type.INVOKE:
            return replace(self, suspended=suspended)
        if _is_rejection(event):
            return _Asking(suspended, self.write, self.threads[1:])
        return load if event.type is Type.OK else suspended


@node
class _OnlyFaults(Generator):
    """A generator that runs `load` as if every client were busy."""

    load: Generator

    def op(self, ctx: Context) -> Answer:
        op, load = self.load.op(Context(ctx.time, ctx.free & ctx.nemeses, ctx.threads, ctx.random, ctx.crew))
        return op, None if load is None else _OnlyFaults(load)

    def update(self, ctx: Context, event: Operation) -> Generator:
        return _OnlyFaults(self.load.update(ctx, event))
