# mypy: disallow-any-explicit
"""Withdraws the violations that the harness's own stalls can explain (see `harness.judging._stalls`).

Those are of three kinds: a claim about time that holds without the stalls, a wait that they have shortened, and a lock
whose lease may have expired during one. Every other violation stands, because no delay excuses wrong data.

A pass of `availability` is withheld if it has counted a stall as served time.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from splitbrain.harness.contracts._replies import WRONG_ANSWER
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.claims import Expectation
from splitbrain.harness.contracts.faults import load_end_ns, nemesis_ops, phases
from splitbrain.harness.contracts.observations import HEALTH
from splitbrain.harness.contracts.operation import REPLICAS, Type
from splitbrain.harness.contracts.optional_attributes import OfChecker
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging._replies import with_replies
from splitbrain.harness.judging._stalls import MATERIAL_SHARE, Stalls, WithoutStalls, is_about_time
from splitbrain.harness.judging.judge import ClaimVerdict
from splitbrain.harness.running._launch.recorded_run import RecordedRun, Verdicts, is_violated, withdrawn
from splitbrain.harness.running.execution._settling import patience_s, with_sentence
from splitbrain.harness.running.planning._resolving.factories import checker_factory

_ADVICE = "To change that, use a machine that is less busy"


def doubted(claims: Sequence[ClaimVerdict], run: RecordedRun) -> Verdicts:
    """A note names the stalls if a long one has hit the load, or if they have changed a verdict."""
    unstalled = WithoutStalls(run.history)
    if not unstalled.stalls:
        return Verdicts(claims)
    standing = [(_doubted if is_violated(claim) else _doubted_pass)(claim, run, unstalled) for claim in claims]
    if standing == list(claims) and not unstalled.stalls.between(0, load_end_ns(run.history)).has_long_one:
        return Verdicts(claims)
    return Verdicts(standing, [f"{unstalled.stalls}; that time does not count against the system"])


def _doubted_pass(claim: ClaimVerdict, run: RecordedRun, unstalled: WithoutStalls) -> ClaimVerdict:
    """A served request stands for the time until the next one, which a stall prolongs. Short stalls favour neither."""
    is_weighted = Expectation.parse(claim.expect).name == "availability"
    if not (is_weighted and claim.verdict is Verdict.PASS and unstalled.stalls.has_long_one):
        return claim
    [again] = run.judged_again([claim], unstalled.of_data)
    if again.verdict is Verdict.PASS:
        return claim
    why = f"{unstalled.stalls}, and the rest of the run does not show that the claim holds: {again.why}. {_ADVICE}"
    return replace(withdrawn(claim, why), stats={})


def _doubted(claim: ClaimVerdict, run: RecordedRun, unstalled: WithoutStalls) -> ClaimVerdict:
    checker, stalls = Expectation.parse(claim.expect).name, unstalled.stalls
    standing = _judged_without_stalls(claim, checker, run, unstalled) if is_about_time(checker) else claim
    if standing and (compared_ns := _shortened_comparison_ns(checker, run, stalls)):
        standing = run.proven_before(compared_ns + 1, [standing]).get(claim.id)
    if standing and standing.anomalies:
        standing = _without_explained(standing, checker, run, stalls)
    if standing:
        return standing
    why = f"{stalls}, which may have caused this: {claim.why}. {_ADVICE}"
    return replace(withdrawn(claim, why), stats={})


def _judged_without_stalls(
    claim: ClaimVerdict, checker: str, run: RecordedRun, unstalled: WithoutStalls
) -> ClaimVerdict | None:
    """Returns None if the violation vanishes. Short stalls hardly change its figures, so it keeps its true times."""
    history = unstalled.for_checker(checker)
    again = with_replies(run.judged_again([claim], history)[0], history)
    if not again.anomalies:
        return None
    if not unstalled.stalls.has_long_one:
        return claim
    standing = replace(claim, why=again.why, anomalies=again.anomalies, stats=again.stats)
    return with_sentence(standing, "these figures and times leave out the stalls of splitbrain")


def _shortened_comparison_ns(checker: str, run: RecordedRun, stalls: Stalls) -> int | None:
    """Returns the time at which the replicas began to be compared, if that wait ended before they had had their time.

    The final reads and the probes make up for stalls by themselves.
    """
    events = [op for op in nemesis_ops(run.history) if op.f == REPLICAS]
    if len(events) < 2 or not (checker == "replicas-agree" or OfChecker(checker_factory(checker)).judges_final_reads):
        return None
    settled_ns, allowed_ns = phases(run.history)["settle"].time, patience_s(run.experiment) * 1e9
    waited_ns = events[-1].time - settled_ns
    unstalled_ns = waited_ns - stalls.lost_ns(settled_ns, events[-1].time)
    return events[0].time if unstalled_ns < (1 - MATERIAL_SHARE) * allowed_ns <= waited_ns else None


def _without_explained(claim: ClaimVerdict, checker: str, run: RecordedRun, stalls: Stalls) -> ClaimVerdict | None:
    is_mutex = checker == "linearizable" and run.experiment.workload.model == "mutex"
    is_explained = _may_be_expired_lease if is_mutex else _is_shortened_wait
    remaining = [anomaly for anomaly in claim.anomalies if not is_explained(anomaly, run, stalls)]
    if len(remaining) == len(claim.anomalies):
        return claim
    return replace(claim, why=remaining[0].message, anomalies=remaining) if remaining else None


def _may_be_expired_lease(anomaly: Anomaly, run: RecordedRun, stalls: Stalls) -> bool:
    """A client that stands still can neither renew nor release its lock. Only fencing must survive that.

    No lease is as short as the stalls that any busy machine has.
    """
    times_ns = [run.history[event].time for event in anomaly.ops]
    if not times_ns or anomaly.type == WRONG_ANSWER:
        return False
    return Stalls(stall for stall in stalls.between(min(times_ns), max(times_ns)) if not stall.heal).has_long_one


def _is_shortened_wait(anomaly: Anomaly, run: RecordedRun, stalls: Stalls) -> bool:
    """Returns whether the only evidence is that a node did not start, or become healthy, within a stalled wait."""
    if len(anomaly.ops) != 1 or not 0 <= anomaly.ops[0] < len(run.history):
        return False
    ending, invocation = run.history[anomaly.ops[0]], run.history.invocation(anomaly.ops[0])
    if ending.f == HEALTH and ending.type is Type.INFO and ending.value.get("state") == "unhealthy":
        began_ns: int = ending.time - round(ending.value.get("waited_s", 0) * 1e9)
    elif ending.f.startswith("stop-") and invocation is not None:
        began_ns = run.history[invocation].time
    else:
        return False
    return stalls.lost_ns(began_ns, ending.time) > MATERIAL_SHARE * (ending.time - began_ns)
