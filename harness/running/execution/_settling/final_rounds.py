"""Repeats the final reads until the system has settled, so that a slow replica is not mistaken for a lost write.

Each round begins the phase "final" anew, and only the last round counts as final. A system that has settled by the
first round therefore has the history that it would have without the wait.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace

from splitbrain.harness.contracts import faults
from splitbrain.harness.contracts.claims import Claim
from splitbrain.harness.contracts.generators import Generator, phases, sleep
from splitbrain.harness.contracts.generators.protocol import Liftable
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.running.execution._probes.resuming import Deferred
from splitbrain.harness.running.execution._settling import awaited
from splitbrain.harness.running.execution._settling.deadline_reads import JUST_AFTER_S
from splitbrain.harness.running.execution._settling.patience import patience_s
from splitbrain.harness.running.execution.live_checks import Recorded
from splitbrain.harness.running.planning._resolving.experiment import Experiment

_PAUSE_S, _PAUSE_GROWTH, _PAUSE_S_MAX = 1.0, 4, 32.0
"""The pauses between rounds grow fast, because a system that never settles pays for each round: six by default."""

_CONFIRMATIONS = 2
"""The further rounds that must be right after a wrong one. Behind a load balancer, a round may miss a stale replica."""


def longest_wait_s(experiment: Experiment) -> float:
    """Returns the latest time after the last heal for which a round is scheduled."""
    bounds_s = (awaited.stated_bound_s(claim.expect) or 0 for claim in experiment.claims)
    return max([patience_s(experiment), *bounds_s])


@dataclass(frozen=True, slots=True)
class _Progress:
    """What the rounds so far leave for the next. A poll may be discarded, so this state is passed on, not changed."""

    pause_s: float = _PAUSE_S
    confirmations: int = 0
    responses: awaited.Responses | None = None
    violated: Sequence[Claim] = ()
    """The claims that the latest round violated with its `responses`."""


class FinalRounds:
    """`reads` creates one round. `mark` begins the phase "final", which the caller does for the first round."""

    def __init__(
        self, experiment: Experiment, recorded: Recorded, reads: Callable[[], Generator], mark: Generator
    ) -> None:
        self._experiment = experiment
        self._recorded = recorded
        self._reads = reads
        self._mark = mark
        self._claims = awaited.awaited_claims(experiment)

    def generator(self) -> Generator:
        return self._round(_Progress())

    def _round(self, progress: _Progress) -> Generator:
        return phases(self._reads(), Deferred(lambda ctx: self._after_round(progress, ctx.time)))

    def _after_round(self, progress: _Progress, now_ns: int) -> Liftable:
        history = History(self._recorded.history())
        marks = faults.phases(history)
        began_ns = marks["final"].time
        patience_ns = marks["settle"].time + round(patience_s(self._experiment) * 1e9)
        responses = awaited.responses(history, marks["final"].index)
        if responses != progress.responses:  # the same responses would get the same verdicts
            progress = replace(progress, responses=responses, violated=self._violated(history))
        deadlines_ns = [_bound_ns(claim, history) or patience_ns for claim in progress.violated]
        if progress.violated:
            progress = replace(progress, confirmations=_CONFIRMATIONS)
        if awaited.has_failures(responses) and self._lacks_answers(history, began_ns):
            deadlines_ns.append(patience_ns)
        if not deadlines_ns:
            return self._confirmation(progress, is_overdue=now_ns >= patience_ns)
        ahead_ns = [deadline_ns for deadline_ns in deadlines_ns if deadline_ns > began_ns]
        return self._repetition(progress, (min(ahead_ns) - now_ns) / 1e9) if ahead_ns else None

    def _repetition(self, progress: _Progress, left_s: float) -> Generator:
        """Returns the next round. It begins after a pause, or at the next deadline if that comes first."""
        following = replace(progress, pause_s=min(_PAUSE_GROWTH * progress.pause_s, _PAUSE_S_MAX))
        return phases(sleep(min(progress.pause_s, max(left_s, 0))), self._mark, self._round(following))

    def _confirmation(self, progress: _Progress, *, is_overdue: bool) -> Generator | None:
        """Returns the round that follows a right one, if any. At the plan's `recovery`, the probes are due instead."""
        if not progress.confirmations or (is_overdue and self._experiment.plan.recovery):
            return None
        return phases(self._mark, self._round(replace(progress, confirmations=progress.confirmations - 1)))

    def _violated(self, history: History) -> Sequence[Claim]:
        """Returns the claims that would fail if the latest round were the last."""
        if not self._claims:
            return []
        verdicts = replace(self._experiment, claims=list(map(awaited.without_bound, self._claims))).judge(history)
        return [claim for claim, judged in zip(self._claims, verdicts, strict=True) if judged.verdict is Verdict.FAIL]

    def _lacks_answers(self, history: History, since_ns: int) -> bool:
        if not self._claims:
            return awaited.is_silent(history, since_ns)
        return awaited.lacks_answers(history, since_ns, needs_every_node=self._experiment.plan.recovery > 0)


def _bound_ns(claim: Claim, history: History) -> int | None:
    """Returns the time at which a round decides a claim that states its own bound."""
    bound_s = awaited.stated_bound_s(claim.expect)
    if bound_s is None:
        return None
    heals_ns = (fault.healed_at_ns or 0 for fault in faults.spans(history))
    return max([faults.phases(history)["heal"].time, *heals_ns]) + round((bound_s + JUST_AFTER_S) * 1e9)
