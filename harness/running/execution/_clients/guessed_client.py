"""Spares a server the default key-value requests if its file names no load and it does not have that API.

Only a write can show that, because 404 is a valid answer to a read. A server that accepts the writes gets the same load
as one whose file describes them. The faults go on without requests, because they may reveal a crash.

Some statuses reject the API at once. Other errors may also come from a store that is starting, so it gets more time.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from splitbrain.harness.contracts.generators.context import Context
from splitbrain.harness.contracts.generators.protocol import PENDING, Answer, Generator, Pending, node
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.judging.answers import client_answers
from splitbrain.harness.running.execution._probes.resuming import Deferred
from splitbrain.harness.running.execution.live_checks import Recorded
from splitbrain.harness.running.planning._resolving.experiment import Experiment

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


def is_guessed(target: object) -> bool:
    """Returns whether the load of a run is the default API, which the target's file does not mention."""
    return bool(getattr(target, "guesses_client", False))


def needs_whole_load(experiment: Experiment) -> bool:
    """Returns whether a claim can pass although the server accepts no request."""
    return any(claim.expect.name in _ABOUT_NODES for claim in experiment.claims)


def until_rejected(load: Generator, experiment: Experiment) -> Generator:
    """Returns the load phase, without its requests once the server has rejected those of a guessed client."""
    if not is_guessed(experiment.target) or needs_whole_load(experiment):
        return load
    nodes, has_faults = len(experiment.system.serving), bool(experiment.nemeses)
    return WhileHopeful(UntilRejected(load, nodes, has_faults), nodes, has_faults)


def advice(target: object, history: History) -> str:
    """Returns what to change if the server has accepted no write of a guessed client, or else an empty string."""
    if not is_guessed(target):
        return ""
    writes = client_answers(history).of("write")
    return _ADVICE if len(writes) and not any(writes.served) else ""


def unless_rejected(target: object, recorded: Recorded, requests: Generator) -> Generator:
    """Returns a generator that runs `requests`, such as the final reads, unless the server has rejected the load."""

    def decided(_: Context) -> Generator | None:
        history = History(recorded.history())
        return None if advice(target, history) and any(map(_is_rejection, history)) else requests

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
