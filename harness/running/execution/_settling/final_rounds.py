"""Repeats the final reads until the system has settled, so that a slow replica is not mistaken for a lost write.

Each round begins the phase "final" anew, and only the last round counts as final. A system that has settled by the
first round therefore has the history that it would have without the wait.

A round that only lacks answers is not begun anew, but continued with a pass over those reads. Under a rate limit,
no single pass may get all answers. A standby may never answer, so the wait for it leaves time for the probes.

The stalls of the harness do not count as waiting.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial

from splitbrain.harness.contracts import faults
from splitbrain.harness.contracts.claims import Claim
from splitbrain.harness.contracts.generators import Context, Generator, phases, sleep, time_limit
from splitbrain.harness.contracts.generators.protocol import Liftable
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.observations import PROBE_TIMEOUT_S
from splitbrain.harness.judging._pass_rule import outcomes, recovery
from splitbrain.harness.judging._stalls import Stalls
from splitbrain.harness.judging.answers import client_answers
from splitbrain.harness.running.execution._probes.resuming import Deferred
from splitbrain.harness.running.execution._settling import awaited
from splitbrain.harness.running.execution._settling.deadline_reads import JUST_AFTER_S
from splitbrain.harness.running.execution._settling.patience import patience_s
from splitbrain.harness.running.execution._settling.unanswered import only_unanswered
from splitbrain.harness.running.execution.live_checks import Recorded
from splitbrain.harness.running.planning._resolving.experiment import Experiment

_PAUSE_S, _PAUSE_GROWTH, _PAUSE_S_MAX = 1.0, 4, 32.0
"""The pauses between rounds grow fast, because a system that never settles pays for each round: six by default."""

_CONFIRMATIONS = 2
"""The further rounds that must be right after a wrong one. Behind a load balancer, a round may miss a stale replica."""

_LAST_PASS_NS = 2_000_000_000
"""The part of the probes' time that a last pass may take. Only a node that still refuses its reads needs longer."""


def longest_wait_s(experiment: Experiment) -> float:
    """Returns the latest time after the last heal at which a pass over the reads may begin."""
    bounds_s = (awaited.stated_bound_s(claim.expect) or 0 for claim in experiment.claims)
    return max([patience_s(experiment), *bounds_s]) + (1 + _CONFIRMATIONS) * patience_s(experiment)


@dataclass(frozen=True, slots=True)
class _Progress:
    """What the rounds so far leave for the next. A poll may be discarded, so this state is passed on, not changed."""

    pause_s: float = _PAUSE_S
    confirmations: int = 0
    responses: awaited.Responses | None = None
    violated: Sequence[Claim] = ()
    """The claims that the latest round violated with its `responses`."""
    is_deciding: bool = False
    """Whether the previous round was wrong, so that the answers of this one decide between slow and lost."""
    cutoff_ns: int | None = None
    """The time at which the next pass ends, even if it has reads left."""


class FinalRounds:
    """`reads` creates one round. `mark` begins the phase "final", which the caller does for the first round.

    `servers` returns the number of nodes that served a kind of operation before the faults.
    """

    def __init__(
        self,
        experiment: Experiment,
        recorded: Recorded,
        reads: Callable[[], Generator],
        mark: Generator,
        servers: Callable[[str], int] = lambda _: 1,
    ) -> None:
        self._servers = servers
        self._experiment = experiment
        self._recorded = recorded
        self._reads = reads
        self._mark = mark
        self._claims = awaited.awaited_claims(experiment)
        self._compares_nodes = any(claim.expect.name == "converges" for claim in experiment.claims)

    def generator(self) -> Generator:
        return self._round(_Progress())

    def _round(self, progress: _Progress) -> Generator:
        """Returns one pass over the reads, and whatever must follow it."""
        return Deferred(partial(self._pass, progress))

    def _pass(self, progress: _Progress, start: Context) -> Generator:
        pass_began_ns = start.time
        history, nodes = History(self._recorded.history()), self._experiment.system.serving
        reads = only_unanswered(self._reads(), history, faults.phases(history)["final"].index, nodes)
        if progress.cutoff_ns is not None:
            reads = time_limit(max(progress.cutoff_ns - pass_began_ns, 0) / 1e9, reads)
            progress = replace(progress, cutoff_ns=None)
        return phases(reads, Deferred(lambda end: self._after_pass(progress, pass_began_ns, end.time)))

    def _after_pass(self, progress: _Progress, pass_began_ns: int, now_ns: int) -> Liftable:
        history = History(self._recorded.history())
        marks = faults.phases(history)
        began_ns, allowed_ns = marks["final"].time, round(patience_s(self._experiment) * 1e9)
        patience_ns = Stalls.of(history).deadline_ns(marks["settle"].time, allowed_ns)
        responses = awaited.responses(history, marks["final"].index)
        if responses != progress.responses:  # the same responses would get the same verdicts
            progress = replace(progress, responses=responses, violated=self._violated(history))
        if progress.violated:
            deadlines_ns = [_bound_ns(claim, history) or patience_ns for claim in progress.violated]
            ahead_ns = [deadline_ns for deadline_ns in deadlines_ns if deadline_ns > began_ns]
            doubting = replace(progress, confirmations=_CONFIRMATIONS, is_deciding=True)
            return self._after_pause(doubting, min(ahead_ns) - now_ns, self._mark) if ahead_ns else None
        if awaited.has_failures(responses) and self._lacks_answers(history, began_ns):
            deadline_ns = began_ns + allowed_ns if progress.is_deciding else patience_ns
            if not progress.is_deciding and self._delays_probes(history, began_ns):
                wait_s = max(self._experiment.plan.recovery - PROBE_TIMEOUT_S, 0)
                deadline_ns = Stalls.of(history).deadline_ns(recovery.last_heal_ns(history), round(wait_s * 1e9))
                progress = replace(progress, cutoff_ns=deadline_ns + _LAST_PASS_NS)
            return self._after_pause(progress, deadline_ns - now_ns) if deadline_ns > pass_began_ns else None
        return self._confirmation(progress, is_overdue=now_ns >= patience_ns)

    def _after_pause(self, progress: _Progress, left_ns: int, *mark: Generator) -> Generator:
        """Returns the next pass. It begins after a pause, or at the deadline if that comes first."""
        following = replace(progress, pause_s=min(_PAUSE_GROWTH * progress.pause_s, _PAUSE_S_MAX))
        return phases(sleep(min(progress.pause_s, max(left_ns, 0) / 1e9)), *mark, self._round(following))

    def _confirmation(self, progress: _Progress, *, is_overdue: bool) -> Generator | None:
        """Returns the round that follows a right one, if any. At the plan's `recovery`, the probes are due instead."""
        if not progress.confirmations or (is_overdue and self._experiment.plan.recovery):
            return None
        return phases(self._mark, self._round(replace(progress, confirmations=progress.confirmations - 1)))

    def _violated(self, history: History) -> Sequence[Claim]:
        """Returns the claims that would fail, or lack a write, if the latest round were the last."""
        if not self._claims:
            return []
        unbounded = replace(self._experiment, claims=list(map(awaited.without_bound, self._claims)))
        verdicts = unbounded.judge(history, is_running=True)
        return [
            claim for claim, judged in zip(self._claims, verdicts, strict=True) if awaited.is_unsettled(claim, judged)
        ]

    def _lacks_answers(self, history: History, since_ns: int) -> bool:
        if not self._claims:
            return awaited.is_silent(history, since_ns)
        needs_every_node = self._compares_nodes or self._experiment.plan.recovery > 0
        return awaited.lacks_answers(history, since_ns, self._servers, needs_every_node=needs_every_node)

    def _delays_probes(self, history: History, since_ns: int) -> bool:
        """Returns whether roles explain the missing answers, while a kind of operation has yet to meet the deadline."""
        if not self._experiment.plan.recovery or self._compares_nodes:
            return False
        if awaited.lacks_answers(history, since_ns, self._servers, needs_every_node=False):
            return False
        return bool(outcomes.unconfirmed(history, client_answers(history)))


def _bound_ns(claim: Claim, history: History) -> int | None:
    """Returns the time at which a round decides a claim that states its own bound."""
    bound_s = awaited.stated_bound_s(claim.expect)
    if bound_s is None:
        return None
    heals_ns = (fault.healed_at_ns or 0 for fault in faults.spans(history))
    healed_ns = max([faults.phases(history)["heal"].time, *heals_ns])
    return Stalls.of(history).deadline_ns(healed_ns, round((bound_s + JUST_AFTER_S) * 1e9))
