# mypy: disallow-any-explicit
"""Checks claims during a run, to display their status and to end the load at the first violation.

The caller decides when to check; a simulated run checks at fixed virtual times. The same seed therefore stops at the
same event, and the history up to that event is the same as in a run that does not stop early. Live results are
preliminary: the verdict always comes from the complete history.
"""

import logging
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Protocol

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.plugins import adapted, printed_checker_name
from splitbrain.harness.contracts.checker import (
    SUSPECTED_LOSS,
    Anomaly,
    Checker,
    Claim,
    Stream,
    Suspector,
)
from splitbrain.harness.contracts.workload import select_flow, separate_flow
from splitbrain.harness.generators import Generator
from splitbrain.harness.generators.protocol import Answer, Context, node
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import Operation
from splitbrain.harness.plans.experiment import Experiment
from splitbrain.harness.plans.factories import checker_factory

if TYPE_CHECKING:
    from splitbrain.harness import native
    from splitbrain.harness.documents.run import StopDocument


# Incremental checking of a history during a run, so that the run can stop at the first violation.
#
# An incremental checker has a `stream` method. The stream is fed batches of new events. Each batch is a `History` that
# preserves the event indices. A batch stores its columns in Rust, with no Python object per event. The caller copies
# the new events (`harness.observers.live_checks`), so recording has no extra cost. Checkers are not called for each
# event, because those calls would delay the timestamps of responses.


@dataclass(frozen=True, slots=True)
class Watched:
    """The configuration for checking one claim during a run.

    `checker` is None if the claim needs the complete history. `flow` selects the events to feed, or is None for all
    events. `negated` is true if the claim expects a violation.
    """

    checker: Checker | Suspector | None
    flow: str | None = None
    negated: bool = False

    def stream(self, so_far: Callable[[], History]) -> Stream | None:
        """Returns an incremental check of the claim, or None if the claim is checked only at the end of the run."""
        return self.checker.stream(lambda: select_flow(so_far(), self.flow)) if self.checker else None


def watched_claims(experiment: Experiment) -> dict[str, Watched]:
    """Returns the live-check configuration of each claim of an experiment."""
    return {claim.id: _watched(claim, experiment) for claim in experiment.claims}


def _watched(claim: Claim, experiment: Experiment) -> Watched:
    """A suspicion serves only to end the load."""
    name, plan, workload = claim.expect.name, experiment.plan, experiment.workload
    flow, options = separate_flow({**workload.checker_options(name), **claim.expect.options}, workload)
    checker = adapted(checker_factory(name)(**options), Checker)
    if checker.stream(_nothing) is not None:
        return Watched(checker, flow, claim.expect.negated)
    if plan.stop_on_violation:
        return Watched(checker._suspector(workload), flow, claim.expect.negated)
    return Watched(None, flow, claim.expect.negated)


def watched_until_violation(experiment: Experiment) -> dict[str, Watched]:
    """Returns the live-check configurations for a run that stops at its first violation.

    Raises `UsageError` if no claim can stop the run. See `live_checks.Watch` for claims that expect a violation.
    """
    found = watched_claims(experiment)
    if not any(each.checker for each in found.values()):
        raise UsageError(
            f"stop_on_violation: none of the claims ({', '.join(found)}) can be checked during the run: "
            "remove the option, or add a claim that supports it, such as linearizable (register, set or mutex) or "
            "serializable (transactions); docs/checkers.md lists the checkers that support this"
        )
    return found


def _nothing() -> History:
    raise AssertionError("a streaming checker requested the history before it found a violation")


_log = logging.getLogger(__name__)


class Recorded(Protocol):
    """A source of the events recorded so far, such as a `native.Recorder`."""

    def history(self) -> native.History:
        """Returns all recorded events."""
        ...

    def tail(self, row: int) -> native.History:
        """Returns the events from index `row` on."""
        ...


@dataclass(frozen=True, slots=True)
class Stop:
    """The violation that ended the load early.

    `event` is the number of events that had been recorded when the violation was found.
    """

    claim: str
    anomaly: Anomaly
    event: int

    def to_json(self) -> StopDocument:
        """Returns the JSON object that describes this early stop in the run's statistics."""
        return {"claim": self.claim, "key": self.anomaly.key, "message": self.anomaly.message, "event": self.event}


@dataclass(frozen=True, slots=True)
class Standing:
    """The live status of one claim.

    `ops` is the number of operations checked so far. `found` is the first violation, and `at_ns` is the time of the
    last event in that violation. `later` is true if the claim is checked only at the end of the run.
    """

    claim: str
    negated: bool = False
    later: bool = False
    ops: int = 0
    found: Anomaly | None = None
    at_ns: int = 0

    @property
    def broken(self) -> bool:
        """Whether the claim is violated."""
        return self.found is not None and not self.negated

    def summary(self) -> str:
        """Returns the claim's status as a short text for the terminal. The text never includes output of the target."""
        if self.later:
            return "checked at the end"
        if self.found is None:
            return f"no violation in {self.ops:,} ops"
        where = f"{self.found.type} at {self.at_ns / 1e9:.1f} s"
        if self.found.type == SUSPECTED_LOSS:
            return where
        return f"violated as expected: {where}" if self.negated else f"VIOLATION: {where}"


class Standings(Protocol):
    """A source of the current status of each claim during a run.

    The source is either a `Watch`, or a proxy for a `Watch` that runs in another process.
    """

    @property
    def standings(self) -> Sequence[Standing]: ...


class Watch:
    """Checks claims while a history is being recorded.

    `stop` is the first violation found during the load, or None. An expected violation (`{not: X}`) counts only when
    it leaves nothing to watch. `standings` has the status of each claim, in order.
    """

    def __init__(self, recorded: Recorded, watched: Mapping[str, Watched]) -> None:
        self._recorded = recorded
        self._fed = 0
        self._over = False
        self._streams: dict[str, tuple[str | None, Stream]] = {}
        self._standings = {claim: Standing(claim, each.negated, later=True) for claim, each in watched.items()}
        for claim, each in watched.items():
            if (stream := each.stream(self._so_far)) is not None:
                self._streams[claim] = each.flow, stream
                self._standings[claim] = replace(self._standings[claim], later=False)
        self.stop: Stop | None = None

    @property
    def standings(self) -> Sequence[Standing]:
        """The status of each claim. Safe to read from another thread."""
        return list(self._standings.values())

    def look(self) -> Stop | None:
        """Checks the newly recorded events, and returns the first violation found during the load, if any."""
        if not self._streams:
            return self.stop
        batch = History(self._recorded.tail(self._fed))
        self._fed += len(batch)
        for claim, (flow, stream) in list(self._streams.items()):
            try:
                anomaly = stream.feed(select_flow(batch, flow))
                self._standings[claim] = replace(self._standings[claim], ops=stream.ops)
            except Exception as problem:
                # A live check must not fail the run. The final check reaches the same event and reports the error.
                _log.warning("%s cannot be checked during the run: %s", claim, problem)
                self._standings[claim] = replace(self._standings[claim], later=True)
                del self._streams[claim]
                continue
            if anomaly is not None:
                self._found(claim, anomaly)
        return self.stop

    def end(self) -> None:
        """Marks the end of the load. Later violations are still reported, but they no longer set `stop`."""
        self._over = True

    def _found(self, claim: str, anomaly: Anomaly) -> None:
        del self._streams[claim]
        history = self._so_far()
        last = max((row for row in anomaly.ops if row < len(history)), default=len(history) - 1)
        self._standings[claim] = replace(self._standings[claim], found=anomaly, at_ns=history[last].time)
        is_last_known_limit = all(standing.found or standing.later for standing in self._standings.values())
        if self.stop is None and not self._over and (self._standings[claim].broken or is_last_known_limit):
            self.stop = Stop(claim, anomaly, self._fed)

    def _so_far(self) -> History:
        return History(self._recorded.history())


def summary(standings: Sequence[Standing]) -> str:
    """Returns the status of all claims on one line.

    Violated claims come first. Claims that are checked only at the end of the run come last.
    """
    now = sorted((one for one in standings if not one.later), key=lambda one: not one.broken)
    later = [printed_checker_name(one.claim) for one in standings if one.later]
    words = [f"{printed_checker_name(one.claim)}: {one.summary()}" for one in now]
    return "; ".join(words + ([f"checked at the end: {', '.join(later)}"] if later else [])) or "checked at the end"


def until_violation(watch: Watch, load: Generator) -> Generator:
    """Returns a generator that runs `load` until `watch` finds a violation."""
    return UntilViolation(watch, load)


@node
class UntilViolation(Generator):
    """A generator that produces the operations of `child` until `watch` finds a violation."""

    watch: Watch
    child: Generator

    def op(self, ctx: Context) -> Answer:
        if self.watch.stop is not None:
            return None, None
        op, child = self.child.op(ctx)
        if child is None or child is self.child:
            return op, None if child is None else self
        return op, UntilViolation(self.watch, child)

    def update(self, ctx: Context, event: Operation) -> Generator:
        child = self.child.update(ctx, event)
        return self if child is self.child else UntilViolation(self.watch, child)
