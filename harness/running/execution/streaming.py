"""Incremental checking of a history during a run, so that the run can stop at the first violation.

An incremental checker has a `stream` method. The stream is fed batches of new events. Each batch is a `History` that
preserves the event indices. A batch stores its columns in Rust, with no Python object per event. The caller copies the
new events (`harness.running.execution.live_checks`), so recording has no extra cost. Checkers are not called for each
event, because those calls would delay the timestamps of responses.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Protocol, runtime_checkable

from splitbrain.harness.contracts._suspicions import Suspects
from splitbrain.harness.contracts.checker import Anomaly, Budget, Result
from splitbrain.harness.contracts.claims import Claim
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.history import History
from splitbrain.harness.judging import flows
from splitbrain.harness.running.planning._resolving.experiment import Experiment
from splitbrain.harness.running.planning._resolving.factories import checker_factory


class Stream(Protocol):
    """An incremental check of a growing history."""

    @property
    def ops(self) -> int:
        """The number of operations checked so far. Operations that the checker has deferred are not counted."""
        ...

    def feed(self, batch: History) -> Anomaly | None:
        """Checks the next batch of events. Returns a violation with its proof, or None.

        Only the first violation is returned, and only once. A violation is returned only if no later event could
        disprove the violation, whatever the outcome of the open operations. The reporting delay depends on the checker.
        Raises `HistoryError` if the events are invalid for the model.
        """
        ...

    def finish(self, *, budget: Budget | None = None) -> Result:
        """Returns the result that `check` would give for the complete history, reusing the work done so far."""
        ...


@runtime_checkable
class Streaming(Protocol):
    """A checker that can check a history incrementally."""

    def stream(self, so_far: Callable[[], History]) -> Stream | None:
        """Returns a new stream, or None if the checker's options require the complete history.

        `so_far` returns all recorded events, including those not fed yet. The stream calls `so_far` to build the proof
        of a violation, so the stream does not need to store the events.
        """
        ...


@dataclass(frozen=True, slots=True)
class Watched:
    """The configuration for checking one claim during a run.

    `checker` is None if the claim needs the complete history. `flow` selects the events to feed, or is None for all
    events. `negated` is true if the claim expects a violation.
    """

    checker: Streaming | None
    flow: str | None = None
    negated: bool = False

    def stream(self, so_far: Callable[[], History]) -> Stream | None:
        """Returns an incremental check of the claim, or None if the claim is checked only at the end of the run."""
        return self.checker.stream(lambda: flows.select(so_far(), self.flow)) if self.checker else None


def watching(experiment: Experiment) -> dict[str, Watched]:
    """Returns the live-check configuration of each claim of an experiment."""
    return {claim.id: _watched(claim, experiment) for claim in experiment.claims}


def _watched(claim: Claim, experiment: Experiment) -> Watched:
    """A suspicion serves only to end the load."""
    name, plan, workload = claim.expect.name, experiment.plan, experiment.workload
    flow, options = flows.separate({**workload.checker_options(name), **claim.expect.options}, workload)
    checker = checker_factory(name)(**options)
    if isinstance(checker, Streaming) and checker.stream(_nothing) is not None:
        return Watched(checker, flow, claim.expect.negated)
    if isinstance(checker, Suspects) and plan.stop_on_violation:
        return Watched(checker._suspector(workload), flow, claim.expect.negated)
    return Watched(None, flow, claim.expect.negated)


def ending(experiment: Experiment) -> dict[str, Watched]:
    """Returns the live-check configurations for a run that stops at its first violation.

    Raises `UsageError` if no claim can stop the run. See `live_checks.Watch` for claims that expect a violation.
    """
    found = watching(experiment)
    if not any(each.checker for each in found.values()):
        raise UsageError(
            f"stop_on_violation: none of the claims ({', '.join(found)}) can be checked during the run: "
            "remove the option, or add a claim that supports it, such as linearizable (register, set or mutex) or "
            "serializable (transactions); docs/checkers.md lists the checkers that support this"
        )
    return found


def _nothing() -> History:
    raise AssertionError("a streaming checker requested the history before it found a violation")
