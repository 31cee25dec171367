"""Continues the load until each error that began with the faults has ended.

The rule for a pass (`harness.verdicts`) decides which errors those are.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass, field
from functools import cached_property

from splitbrain.harness.contracts.workload import Workload, probed
from splitbrain.harness.generators import Answer, Context, Generator, Pending
from splitbrain.harness.generators.protocol import NOTHING, PENDING, Liftable, lift, node
from splitbrain.harness.history.answers import client_answers, is_refused_cas
from splitbrain.harness.history.events import PROBING
from splitbrain.harness.history.faults import load_end_ns
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import Operation, Type
from splitbrain.harness.recovery.clients import Replies, Wait
from splitbrain.harness.verdicts import attempts
from splitbrain.harness.verdicts.attempts import Attempt, Reply, function_of
from splitbrain.harness.verdicts.coverage import true_refusals
from splitbrain.harness.verdicts.failovers import removed_nodes
from splitbrain.harness.verdicts.load_errors import Conditions, OpenError, Request, open_errors
from splitbrain.harness.verdicts.recovery import Shortfall, injected_faults

_WINDOW_MIN, _WINDOW_SHARE = 50, 0.02
"""The requests without an error that show its end: 50 miss an error of one in ten once in 200 runs."""

_SAMPLE_MAX = 2000
"""The latest requests before and after the faults that are compared. More would only cost time."""

_STUCK_NS, _STUCK_SHARE = 5_000_000_000, 0.8
"""An error is stuck if it spans this share of the load's last seconds without faults. Elections are shorter."""

_HUNG_FACTOR = 2
"""A request that is in flight at the first fault had already failed if it has taken this many times the slowest."""

_PAUSE_NS = 200_000_000
"""The pause of the load after a refusal that goes on. At the full rate, waiting for a slow system would cost much."""

_GRACE_S = 30.0
"""The time beyond the wait in which an error must recur or be seen to end."""

_CHECK_EVERY = 10
"""The requests between two comparisons, each of which reads the whole sample."""

_UNTRIED_GAPS = 10
"""The run stops waiting for a kind of operation that the workload has not drawn in this many of its mean gaps."""


class LoadSoFar:
    """The requests of the load in a history, as far as they are compared."""

    def __init__(self, history: History, workload: Workload) -> None:
        self._history = history
        self._workload = workload
        self._answers = client_answers(history)
        self._faults = injected_faults(history)
        self._end_ns = load_end_ns(history)
        self._first_fault_ns = min((fault.injected_at_ns for fault in self._faults), default=0)
        self._removed = removed_nodes(history)
        ledger = workload._ledger_of_conditions()
        followed = ledger.conditional if ledger else ()
        self._conditions = Conditions(
            attempts.unconditional_functions(history), followed, has_probe=bool(probed(workload))
        )
        self._counts = Counter(self._answers.f)
        usual = max(_WINDOW_MIN, round(_WINDOW_SHARE * len(self._answers)))
        self.window = min(usual, len(self._answers.between(0, self._first_fault_ns)))

    @cached_property
    def before(self) -> list[Request]:
        """The requests that ended before the first fault, and those that were already hanging."""
        sent = self._requests(self._answers.between(0, self._first_fault_ns))
        ended = [request for request in sent if request.attempt.completed_ns < self._first_fault_ns]
        served = (request.attempt for request in ended if not request.error)
        slowest_ns = max((attempt.completed_ns - attempt.invoked_ns for attempt in served), default=0)
        hung_since_ns = self._first_fault_ns - _HUNG_FACTOR * slowest_ns
        hung = (one for one in sent[len(ended) :] if one.error and one.attempt.invoked_ns < hung_since_ns)
        return [*ended, *hung]

    def since(self, start_ns: int, end_ns: int) -> list[Request]:
        return self._requests(self._answers.between(start_ns, end_ns))

    def stuck_requests(self) -> list[Request]:
        """Returns the load's last requests without a fault if an error has lasted through them, and otherwise none."""
        rows: list[int] = []
        missing_ns = _STUCK_NS
        for start_ns, end_ns in reversed(list(attempts.calm_periods(self._faults, self._end_ns))):
            if missing_ns > 0 and start_ns > self._first_fault_ns and self._faults:
                rows[:0] = self._answers.between(max(start_ns, end_ns - missing_ns), end_ns)
                missing_ns -= end_ns - start_ns
        if missing_ns > 0 or all(self._answers.served[row] for row in rows):
            return []
        requests = self._requests(rows)
        errors = (error for error in self.open_errors(requests) if not error.is_unjudged)
        return requests if any(error.may_be_outage and _is_stuck(error) for error in errors) else []

    def open_errors(self, requests: Sequence[Request], quiet: int = 0, *, blames_load: bool = True) -> list[OpenError]:
        """Returns the errors of later requests that have not ended."""
        if not (self.window and any(request.error or request.is_unjudged for request in requests)):
            return []
        return list(open_errors(self.before, requests, self.window, quiet, blames_load=blames_load))

    def quiet_needed(self, healed_ns: int, end_ns: int) -> int:
        """Returns the requests that must be free of errors, if one has returned after quiet spells since the heal."""
        errors = self.open_errors(self.since(healed_ns, end_ns))
        return max((error.quiet for error in errors if error.may_be_outage), default=0)

    def request_of(self, attempt: Attempt, *, is_justified: bool) -> list[Request]:
        """Returns an attempt as a request, or nothing if its node is no longer a member."""
        is_member = attempt.node not in self._removed
        return [self._conditions.request_of(attempt, is_justified=is_justified)] if is_member else []

    def mean_gap(self, f: str) -> float:
        return len(self._answers) / self._counts[self._answers.fs.index(f)]

    def _requests(self, rows: Sequence[int]) -> list[Request]:
        """Returns the latest of these rows, in the order of their ends and without the probes."""
        processes, events = self._history.column("process"), self._answers.index
        requests = []
        for row in (row for row in rows[-_SAMPLE_MAX:] if processes[events[row]] not in PROBING):
            for attempt in attempts.of_rows(self._history, [row]):
                is_justified = attempt.reply is Reply.DECLINED and events[row] in self._true_refusals
                requests += self.request_of(attempt, is_justified=is_justified)
        return sorted(requests, key=lambda request: request.attempt.completed_ns)

    @cached_property
    def _true_refusals(self) -> Collection[int]:
        return true_refusals(self._history, self._workload)


def _is_stuck(error: OpenError) -> bool:
    failed = {id(failure) for failure in error.failures}
    places = [place for place, request in enumerate(error.now) if id(request.attempt) in failed]
    return places[-1] - places[0] >= _STUCK_SHARE * (len(error.now) - 1)


def _latest(errors: Iterable[OpenError]) -> OpenError | None:
    return max(errors, key=lambda error: error.failures[-1].invoked_ns, default=None)


class Continuation:
    """Follows a load that goes on, and says when it may end.

    It may end once no error may be an outage and each of the `awaited` functions was served, or when `wait` is over.
    `requests` are those that it starts from. It takes at least `fewest`, and as many after a new error.
    """

    def __init__(
        self, load: LoadSoFar, wait: Wait, requests: Iterable[Request], fewest: int, awaited: Collection[str] = ()
    ) -> None:
        self.wait = wait
        self.taken = self.resumes_ns = 0
        self.errors: list[OpenError] = []
        self._load = load
        self._requests = list(requests)
        self._fewest = fewest
        self._untried = dict.fromkeys(awaited, 0)
        self._unchecked = self._last_failure_ns = 0
        self._suspect: OpenError | None = None
        self._outage: OpenError | None = None
        self._latest_outage: OpenError | None = None
        self._first_failure_ns: int | None = None
        self.check()

    @property
    def is_over(self) -> bool:
        is_waiting = self.taken < self._fewest or self._untried or self._suspect
        if not is_waiting:
            return True
        end_ns = self.wait.end_ns
        if self._suspect and self._last_failure_ns < end_ns:  # the error may have just ended, which takes time to see
            end_ns += round(_GRACE_S * 1e9)
        return self.wait.journal.now() >= end_ns

    @property
    def has_new_conflicts(self) -> bool:
        """Whether an error has grown, and is no outage only because other requests were in flight."""
        errors = [] if self._suspect else self._load.open_errors(self._requests, blames_load=False)
        return any(error.may_be_outage for error in errors)

    def take(self, attempt: Attempt, is_served: bool) -> None:
        f = function_of(attempt.kind)
        self._await_functions(f, is_served=is_served)
        self.taken += 1
        self._requests += self._load.request_of(attempt, is_justified=is_served)
        if not is_served and (f in self._untried or self._is_suspected(attempt)):
            self._last_failure_ns = attempt.invoked_ns
            self.resumes_ns = attempt.completed_ns + (0 if attempt.has_hung else _PAUSE_NS)
        self._unchecked += 1
        if self._unchecked >= _CHECK_EVERY:
            self.check()

    def check(self) -> None:
        del self._requests[:-_SAMPLE_MAX]
        self._unchecked = 0
        self.errors = self._load.open_errors(self._requests, self._fewest)
        self._suspect = _latest(error for error in self.errors if error.may_be_outage)
        self._outage = _latest(error for error in self.errors if error.is_outage)
        if outage := self._outage:
            self._latest_outage = outage
            self._first_failure_ns = self._first_failure_ns or outage.failures[0].invoked_ns

    def shortfall(self) -> Shortfall | None:
        """Returns the last error that was an outage, whether or not it has ended."""
        if self._latest_outage is None:
            return None
        found = self._latest_outage.shortfall()
        is_past_grace = self.wait.left_s <= -_GRACE_S
        has_ended = not self._outage or (is_past_grace and found.at_ns < self.wait.end_ns)
        return found._replace(since_ns=self._first_failure_ns or found.since_ns, has_ended=has_ended)

    def _is_suspected(self, failure: Attempt) -> bool:
        last = self._suspect.failures if self._suspect else ()
        return any((other.kind, other.node) == (failure.kind, failure.node) for other in last[-_CHECK_EVERY:])

    def _await_functions(self, f: str, *, is_served: bool) -> None:
        for awaited in list(self._untried):
            self._untried[awaited] = 0 if awaited == f else self._untried[awaited] + 1
            limit = max(_UNTRIED_GAPS * self._load.mean_gap(awaited), _WINDOW_MIN)
            if (awaited == f and is_served) or self._untried[awaited] > limit:
                del self._untried[awaited]


@node
class Continued(Generator):
    """A generator that runs `load` until its `continuation` is over. Whoever records the events must report them.

    If it `is_serial`, it sends one request at a time.
    """

    continuation: Continuation
    is_serial: bool
    load: Generator

    def op(self, ctx: Context) -> Answer:
        if self.continuation.is_over:
            return None, None
        if ctx.time < self.continuation.resumes_ns:
            return Pending(self.continuation.resumes_ns), self
        if self.is_serial and ctx.free != ctx.threads:
            return PENDING, self
        op, load = self.load.op(ctx)
        return op, None if load is None else Continued(self.continuation, self.is_serial, load)

    def update(self, ctx: Context, event: Operation) -> Generator:
        return Continued(self.continuation, self.is_serial, self.load.update(ctx, event))


@node
class Reporting(Generator):
    """A generator that runs `child` as part of the history, and reports its events to `replies`."""

    replies: Replies
    child: Generator

    def op(self, ctx: Context) -> Answer:
        op, child = self.child.op(ctx)
        return op, None if child is None else Reporting(self.replies, child)

    def update(self, ctx: Context, event: Operation) -> Generator:
        self.replies.take(event)
        return Reporting(self.replies, self.child.update(ctx, event))


# Remembers the state of a workload, so that it can go on after the load has ended.


@dataclass(slots=True)
class Load:
    """The latest state of the workload, and the invocations whose completions it has not seen, by process."""

    generator: Generator = NOTHING
    open: dict[int | None, Operation] = field(default_factory=dict)

    def resumed(self, ctx: Context) -> Generator:
        """Returns the workload, after telling it that the operations which were in flight are indeterminate."""
        for invoked in self.open.values():
            self.generator = self.generator.update(ctx, invoked._replace(type=Type.INFO))
        self.open.clear()
        return self.generator


@node
class Remembering(Generator):
    """A generator that runs `child`, and stores its state in `load`. Unlike a poll, an update is never discarded."""

    load: Load
    child: Generator

    def op(self, ctx: Context) -> Answer:
        op, child = self.child.op(ctx)
        return op, None if child is None else self if child is self.child else Remembering(self.load, child)

    def update(self, ctx: Context, event: Operation) -> Generator:
        if event.type is Type.INVOKE:
            self.load.open[event.process] = event
        else:
            self.load.open.pop(event.process, None)
        self.load.generator = child = self.child.update(ctx, event)
        return self if child is self.child else Remembering(self.load, child)

    def remember(self) -> None:
        """Stores the state after an operation that causes no update, so that its unique values are not used again."""
        self.load.generator = self.child


@node
class UntilServed(Generator):
    """A generator that runs `child` until an operation of each of `kinds` has been served."""

    kinds: frozenset[str]
    child: Generator

    def op(self, ctx: Context) -> Answer:
        if not self.kinds:
            return None, None
        op, child = self.child.op(ctx)
        return op, None if child is None else UntilServed(self.kinds, child)

    def update(self, ctx: Context, event: Operation) -> Generator:
        is_served = event.type is Type.OK or is_refused_cas(event.error)
        return UntilServed(self.kinds - {event.f} if is_served else self.kinds, self.child.update(ctx, event))


@node
class Deferred(Generator):
    """A generator that is created by calling `make` at its first poll."""

    make: Callable[[Context], Liftable]

    def op(self, ctx: Context) -> Answer:
        return lift(self.make(ctx)).op(ctx)
