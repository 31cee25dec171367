"""Continues the load until it is served as well as before the faults (`harness.verdicts.comparison`)."""

from collections import deque
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import pairwise

from splitbrain.harness.generators import Answer, Context, Generator, Pending
from splitbrain.harness.generators.protocol import NOTHING, PENDING, Liftable, lift, node
from splitbrain.harness.history.answers import is_refused_cas
from splitbrain.harness.history.operation import Operation, Type
from splitbrain.harness.recovery.clients import Replies, Wait
from splitbrain.harness.verdicts.attempts import Attempt, function_of
from splitbrain.harness.verdicts.comparison import CLEAR_COUNT, SAMPLE_MAX, RecordedLoad, Request, Sample, bad_requests
from splitbrain.harness.verdicts.recovery import Shortfall

SAMPLE_MIN = 50
"""The fewest requests that show a recovery. They miss an error of one in ten once in 200 runs."""

LONG_SAMPLE = 1000
"""The same for a long check. They miss an error of one in 300 once in 30 runs."""

_GAPS = 5
"""A sample is this many times as long as the longest gap between bad requests, which may be rare or come in spells."""

_CLEAR_NS = 30_000_000_000
"""The last sample may end with many bad requests, once it is too long to fit into one spell of errors."""

LAST_WAITS = 3
"""With few, it may take this multiple of the time to recover. At a low rate, a rare error needs that long to show."""

_REFUSED_MAX, _PAUSE_NS = 200, 50_000_000
"""After so many requests, the load pauses between those that a node refuses anyway. That is cheaper, and not idle."""


class Continuation:
    """Follows a load that goes on, and says when it may end.

    It may end once its latest requests have no shortfall, and it has taken the `fewest`. Until the end of `wait`, a
    shortfall only means that the system is not back yet. A last sample then begins afresh, and grows until it is clear.

    `requests` are those since the heal. `awaited` has the functions to be served, and how long to wait for a try.
    """

    def __init__(
        self,
        load: RecordedLoad,
        wait: Wait,
        removed: Collection[str],
        requests: Sequence[Request] = (),
        fewest: int = SAMPLE_MIN,
        awaited: Mapping[str, float] | None = None,
    ) -> None:
        self.is_over = False
        self.paused_until_ns = 0
        self._taken = 0
        self._is_thinned = False
        self._load = load
        self._wait = wait
        self._removed = removed
        self._requests = [request for request in requests if request.attempt.node not in removed]
        self._fewest = fewest
        self._awaited = dict(awaited or {})
        self._tried = dict.fromkeys(self._awaited, 0)
        self._size = SAMPLE_MIN
        self._is_last = False
        self._next_check = 0
        self._shortfalls: dict[tuple[str, int], Shortfall] = {}
        self._check()

    def take(self, attempt: Attempt, is_served: bool) -> None:
        """A request that was in flight when the load seemed to be over may still fail, and make it go on."""
        self._taken += 1
        if attempt.node not in self._removed:
            self._requests.append(self._load.request_of(attempt, is_justified=is_served))
        if (f := function_of(attempt.kind)) in self._awaited:
            self._tried[f] = self._taken
            if is_served:
                del self._awaited[f]
        if self._taken >= self._next_check or (not is_served if self.is_over else self._is_due):
            self._check()
        if self._is_thinned:
            self.paused_until_ns = attempt.completed_ns + _PAUSE_NS

    @property
    def _is_due(self) -> bool:
        return self._wait.left_s <= (-LAST_WAITS * self._wait.allowed_s if self._is_last else 0)

    def _check(self) -> None:
        """Compares the latest sample. That reads all of it, so the next check waits until a tenth is new."""
        if not self._is_last:
            self._size = max(self._sample_size(), self._fewest)
        sample = self._requests if self._is_last else self._requests[-self._size :]
        found = {(one.kind, one.slow_ns): one for one in self._load.shortfalls(sample)}
        self._note(found)
        self._next_check = self._taken + max(len(sample), SAMPLE_MIN) // 10
        self._is_thinned = self._taken >= _REFUSED_MAX and any(map(self._load.is_turned_away, found.values()))
        if self._is_last:
            is_decided = any(map(_is_clear, found.values())) if found else len(sample) >= self._size
            self.is_over = is_decided or len(sample) >= SAMPLE_MAX * _GAPS or self._is_due
        elif self._is_due and found:
            self._is_last, self._requests, self.is_over = True, [], False
        else:
            is_awaiting = self._taken < max([self._fewest, *(self._tried[f] + gap for f, gap in self._awaited.items())])
            self.is_over = not found and (self._is_due or not is_awaiting)

    def _sample_size(self) -> int:
        """A sample also has a third of all requests, so that a long shortfall does not end with one lucky stretch."""
        latest = self._requests[-SAMPLE_MAX:]
        places = [0, *(place for place, request in enumerate(latest) if self._load.is_bad(request))]
        gap = max((later - earlier for earlier, later in pairwise(places)), default=0)
        return min(max(SAMPLE_MIN, _GAPS * gap, len(self._requests) // 3), SAMPLE_MAX)

    def sample(self) -> Sample:
        """Returns the figures of all requests. The last few would be chosen for being good."""
        return self._load.sample_of(self._requests)

    def shortfalls(self) -> list[Shortfall]:
        """Returns the latest state of each shortfall. It counts as ended if the workload ran out before the wait."""
        return [one._replace(has_ended=one.has_ended or not self.is_over) for one in self._shortfalls.values()]

    def _note(self, found: Mapping[tuple[str, int], Shortfall]) -> None:
        for subject, earlier in self._shortfalls.items():
            self._shortfalls[subject] = earlier._replace(has_ended=True)
        for subject, latest in found.items():
            earlier = self._shortfalls.get(subject, latest)
            # An ended shortfall keeps the figures of its worst sample. In its latest, hardly anything is left of it.
            kept = latest if self._is_last else max(latest, earlier, key=lambda one: bad_requests(one.counts))
            self._shortfalls[subject] = kept._replace(since_ns=earlier.since_ns, at_ns=latest.at_ns, has_ended=False)


def _is_clear(shortfall: Shortfall) -> bool:
    return bad_requests(shortfall.counts) >= CLEAR_COUNT and shortfall.lasted_ns >= _CLEAR_NS


@node
class Continued(Generator):
    """A generator that runs `load` until its `continuation` is over. Whoever records the events must report them."""

    continuation: Continuation
    load: Generator

    def op(self, ctx: Context) -> Answer:
        if self.continuation.is_over:
            return (None, None) if ctx.free == ctx.threads else (PENDING, self)
        if ctx.time < self.continuation.paused_until_ns:
            return Pending(self.continuation.paused_until_ns), self
        op, load = self.load.op(ctx)
        return op, None if load is None else Continued(self.continuation, load)

    def update(self, ctx: Context, event: Operation) -> Generator:
        return Continued(self.continuation, self.load.update(ctx, event))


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
    latest: deque[Operation] = field(default_factory=lambda: deque(maxlen=SAMPLE_MIN))
    """The last invocations, as the clients got them. A history has lost the types of their keys."""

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
            self.load.latest.append(event)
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
