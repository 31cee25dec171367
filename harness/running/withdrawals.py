# mypy: disallow-any-explicit
"""The corrections that withdraw a verdict which the harness, the cluster or a permitted loss may have caused.

`corrections` applies them in order.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import takewhile
from typing import NamedTuple

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Anomaly, Claim, Expectation, checker_attributes
from splitbrain.harness.contracts.client import COUNT_FIELD
from splitbrain.harness.contracts.protocol import PERMITTED_LOSS
from splitbrain.harness.contracts.target import recorded_comparison
from splitbrain.harness.documents.run import RunStats
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.faults.promotion import VACANCY
from splitbrain.harness.history.events import DEFAULT_CLAIMS, HEALTH, NO_CRASH, markers
from splitbrain.harness.history.faults import fault_spans, load_end_ns, nemesis_ops, phase_marks
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import NEMESIS, REPLICAS, WRONG_ANSWER, Operation, Type
from splitbrain.harness.observers.network import Unconnected
from splitbrain.harness.plans.experiment import Experiment, patience_s
from splitbrain.harness.recovery.settling import with_sentence
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.verdicts.failovers import retired_nodes, retirements
from splitbrain.harness.verdicts.judge import ClaimVerdict, with_replies
from splitbrain.harness.verdicts.rule import RunResult
from splitbrain.harness.verdicts.stalls import MATERIAL_SHARE, Stalls, WithoutStalls, is_about_time

# What the `corrections` read: a finished run, and its verdicts so far.


class Verdicts(NamedTuple):
    """The verdicts on some claims, and the notes that go with them."""

    claims: Sequence[ClaimVerdict]
    notes: Sequence[str] = ()


@dataclass(frozen=True, slots=True)
class RecordedRun:
    """A run with a history. Its `stats` say whether a quota or a suspected violation has shortened it."""

    experiment: Experiment
    history: History
    folder: RunFolder
    stats: RunStats

    @classmethod
    def of(cls, outcome: Outcome) -> RecordedRun:
        assert outcome.history is not None, "only a run with a history has verdicts"
        return cls(outcome.experiment, outcome.history, outcome.folder, outcome.stats)

    def judged_again(self, verdicts: Sequence[ClaimVerdict], history: History) -> list[ClaimVerdict]:
        """Judges the claims of `verdicts` on another history, such as the part of this one that can be trusted."""
        workload = self.experiment.plan.workload.name
        claims = [Claim.of(verdict.id, verdict.expect, workload=workload) for verdict in verdicts]
        return replace(self.experiment, claims=claims).judge(history, self.folder.logs)

    def proven_before(self, end_ns: int, verdicts: Sequence[ClaimVerdict]) -> dict[str, ClaimVerdict]:
        """Returns, by ID, the violated claims that the events before `end_ns` refute, with only those violations.

        Those events are judged like a run that was cut off there.
        """
        violated = list(filter(is_violated, verdicts))
        if not violated:
            return {}
        times = self.history.column("time")
        before = self.history.select(takewhile(lambda row: times[row] < end_ns, range(len(self.history))))
        if not len(before):
            return {}
        proven = {}
        for claim, ruled in zip(violated, self.judged_again(violated, before), strict=True):
            early, types = with_replies(ruled, before), {anomaly.type for anomaly in claim.anomalies}
            # An anomaly without events may come from the logs, which cover the whole run.
            if anomalies := [anomaly for anomaly in early.anomalies if anomaly.ops and anomaly.type in types]:
                proven[claim.id] = replace(claim, why=early.why, anomalies=anomalies)
        return proven


def is_violated(claim: ClaimVerdict) -> bool:
    return claim.verdict is Verdict.FAIL or bool(claim.anomalies)


def withdrawn(claim: ClaimVerdict, why: str) -> ClaimVerdict:
    return replace(claim, verdict=Verdict.INCONCLUSIVE, why=why, anomalies=())


# Withdraws the violations that the harness's own stalls can explain (see `harness.verdicts.stalls`).
#
# Those are of three kinds: a claim about time that holds without the stalls, a wait that they have shortened, and a
# lock whose lease may have expired during one. Every other violation stands, because no delay excuses wrong data.
#
# A pass of `availability` is withheld if it has counted a stall as served time.

_STALL_ADVICE = "To change that, use a machine that is less busy"


def after_stalls(claims: Sequence[ClaimVerdict], run: RecordedRun) -> Verdicts:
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
    why = (
        f"{unstalled.stalls}, and the rest of the run does not show that the claim holds: {again.why}. {_STALL_ADVICE}"
    )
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
    why = f"{stalls}, which may have caused this: {claim.why}. {_STALL_ADVICE}"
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
    if len(events) < 2 or not (checker == "replicas-agree" or checker_attributes(checker).judges_final_reads):
        return None
    settled_ns, allowed_ns = phase_marks(run.history)["settle"].time, patience_s(run.experiment) * 1e9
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


# What the replacement of a primary means for the verdicts and the notes of a run.

_ABOUT_REPLICAS = ("replicas-agree", "converges")


def promotion_notes(history: History) -> list[str]:
    vacancies = (_about_vacancy(marker.value) for marker in markers(history, VACANCY))
    return [*vacancies, *_failed_rejoins(history), *_detached(history)]


def _about_vacancy(details: Mapping[str, str]) -> str:
    vacancy = "no node became the primary by itself after the faults"
    if "problem" in details:
        return f"{vacancy}, and {details['problem']}"
    return f"{vacancy}, so the operator's command promoted {details['promoted_on']}"


def _failed_rejoins(history: History) -> list[str]:
    retired = retired_nodes(history).items()
    return [f"{node} stayed retired, because `rejoin` failed: {problem}" for node, problem in retired if problem]


def _detached(history: History) -> list[str]:
    compared = recorded_comparison(history) or {}
    return [f"{server} is detached: {compared['unread'][server]}" for server in compared.get("detached", ())]


def without_unpromised(claims: Sequence[ClaimVerdict], run: RecordedRun) -> Verdicts:
    """Turns a protocol's claims about replicas into notes, if a former primary has kept them from holding.

    If the run has no other claim, it proves nothing. A plan that expects such a claim is inconclusive instead, because
    that is how a gate checks the default claims.
    """
    experiment = run.experiment
    is_by_protocol = bool(experiment.target.claim_basis)
    if experiment.target.standbys_follow or (experiment.plan.expect and not is_by_protocol):
        return Verdicts(claims)
    about_replicas = (claim for claim in claims if Expectation.parse(claim.expect).name in _ABOUT_REPLICAS)
    reasons = {claim.id: reason for claim in about_replicas if (reason := _waiver(claim, run.history))}
    if experiment.plan.expect:
        return Verdicts([withdrawn(claim, reasons[claim.id]) if claim.id in reasons else claim for claim in claims])
    if reasons and reasons.keys() >= {claim.id for claim in experiment.claims} | {claim.id for claim in claims}:
        return Verdicts([withdrawn(claim, reasons[claim.id]) for claim in claims])
    return Verdicts([claim for claim in claims if claim.id not in reasons], list(reasons.values()))


def _waiver(claim: ClaimVerdict, history: History) -> str:
    """Returns why a claim about replicas is not made, or "" if it is.

    A promotion by hand may leave a single copy, or standbys that still wait for the old primary. That depends on the
    operator's command, and not on the product. A failover manager may leave a single copy too.
    """
    if retirements(history) and claim.verdict in (Verdict.FAIL, Verdict.INCONCLUSIVE):
        return f"{claim.id} is not claimed after a promotion: {claim.why}"
    compared = recorded_comparison(history) or {}
    is_alone = bool(compared.get("detached")) and len(compared["answered"]) == 1 and not compared["unanswered"]
    if is_alone and claim.verdict is Verdict.INCONCLUSIVE:
        return f"{claim.id} is not claimed, because only the copy of {compared['answered'][0]} is still served"
    return ""


# Withdraws the violations that come only from starting several copies of a single server.
#
# A target file without `count` gets several nodes. If they turn out to be separate systems, the file describes either a
# single server, or a cluster whose nodes fail to find each other. No run can tell which: a failure would blame the
# first, and a test of one node would pass the second. The run is therefore inconclusive, until the file says what is
# meant.
#
# Silence alone does not make nodes separate, because they may share data through their clients or a file. The history
# shows that: a node then returns what another was given, so that its own operations make no sense in isolation.

WHY_SEPARATE_COPIES = (
    f"{COUNT_FIELD} is missing, so several copies of the server were started, but they were not seen to share data. "
    "To test a single server, add `count: 1`. To test a cluster, tell each node its peers, as with {peers}"
)


def for_separate_copies(claims: Sequence[ClaimVerdict], run: RecordedRun) -> Verdicts:
    """Makes the claims inconclusive if the nodes are separate copies that nobody has asked for. A crash stands.

    The run counts as an outage, so that runs in which the copies happen to agree cannot make up for it.
    """
    violated = [claim for claim in claims if is_violated(claim) and claim.id not in DEFAULT_CLAIMS]
    if not (violated and run.experiment.target.may_be_single and Unconnected.read(run.folder)):
        return Verdicts(claims)
    # A fault may have exposed a real defect of the server. Its proof could still mix the copies, so it waits too.
    if not any(_holds_on_each_node(violated, run, part) for part in (run.history, _before_faults(run.history))):
        return Verdicts(claims)
    return Verdicts(list(map(_undecided, claims)))


def _undecided(claim: ClaimVerdict) -> ClaimVerdict:
    is_crash = claim.id == NO_CRASH and is_violated(claim)
    return claim if is_crash else replace(withdrawn(claim, WHY_SEPARATE_COPIES), is_outage=True)


def _holds_on_each_node(claims: Sequence[ClaimVerdict], run: RecordedRun, history: History) -> bool:
    """Returns whether a history has operations, and those of each node alone violate none of the claims."""
    parts = _by_server(history)
    return bool(parts) and not any(is_violated(claim) for part in parts for claim in run.judged_again(claims, part))


def _by_server(history: History) -> list[History]:
    """Returns the operations that each node has served, together with the faults and phases of the whole run."""
    common: list[int] = []
    served: dict[str | None, list[int]] = {}
    for row, process in enumerate(history.column("process")):
        if process <= NEMESIS:
            common.append(row)
        else:
            completion = history[history.completion(row) or row]
            served.setdefault(completion.node, []).append(row)
    return [history.select(sorted([*common, *rows])) for rows in served.values()]


def _before_faults(history: History) -> History:
    first_ns = min((span.start_ns for span in fault_spans(history)), default=0)
    return history.select(row for row, time_ns in enumerate(history.column("time")) if time_ns < first_ns)


# Withdraws the violations of a database's default claims that follow an eviction, or a promotion at a guess.


def after_permitted_losses(claims: Sequence[ClaimVerdict], run: RecordedRun) -> Verdicts:
    """Keeps the violations that the events before the first permitted loss prove, and those of other claims."""
    permitted = next((marker.value for marker in markers(run.history, PERMITTED_LOSS)), None)
    if permitted is None:
        return Verdicts(claims)
    promised = _promised_by_vendor(run)
    violated = [claim for claim in claims if is_violated(claim) and Expectation.parse(claim.expect).name in promised]
    why = f"{permitted['why']}, so the default claims do not cover the data after that"
    standing = {claim.id: withdrawn(claim, why) for claim in violated}
    standing |= run.proven_before(permitted["since_ns"], violated)
    return Verdicts([standing.get(claim.id, claim) for claim in claims], [permitted["why"]] * (not violated))


def _promised_by_vendor(run: RecordedRun) -> set[str]:
    """Returns the checkers of the claims about data that follow from the servers' settings."""
    experiment = run.experiment
    if not experiment.target.claim_basis:
        return set()
    claims = experiment.offer.claims_for(experiment.plan.workload.name, experiment.plan.families)
    return {claim.expect.name for claim in claims}.difference(DEFAULT_CLAIMS)


# What it means for the verdicts if the setup fails after a crash in the first start.
#
# The same setup has worked on the files of an undisturbed start, so the crash is to blame, and not splitbrain. The load
# then meets a system that lacks its setup, and says nothing about any claim.


def after_failed_setup(claims: Sequence[ClaimVerdict], run: RecordedRun) -> Verdicts:
    """Makes the claims inconclusive, except those that earlier events refute, such as a node's crash."""
    failed = _failed_setup(run)
    if failed is None:
        return Verdicts(claims)
    proven = run.proven_before(failed.time, claims)
    undecided = (replace(withdrawn(claim, _why(failed)), is_outage=True) for claim in claims)
    return Verdicts([proven.get(claim.id, claim) for claim in undecided])


def failed_setup_outage(claims: Sequence[ClaimVerdict], run: RecordedRun) -> RunResult | None:
    """Counts a failed setup as an outage, so that runs which spare the first start cannot make up for it."""
    failed = _failed_setup(run)
    return RunResult(Verdict.INCONCLUSIVE, _why(failed), is_outage=True) if failed else None


def _failed_setup(run: RecordedRun) -> Operation | None:
    return next((op for op in nemesis_ops(run.history) if op.f.startswith("prepare-") and op.error), None)


def _why(setup: Operation) -> str:
    error = setup.error.get("message", setup.error) if isinstance(setup.error, Mapping) else setup.error
    return f"the system could not be set up after a crash in its first start: {error}"


# Withdraws the violations that a real cluster may have caused, where it could not imitate a wrong clock.


def after_clock_flaws(claims: Sequence[ClaimVerdict], run: RecordedRun) -> Verdicts:
    """Keeps only the violations that the events before the run's first flaw prove by themselves."""
    flaws = run.folder.clock_flaws()
    if not flaws:
        return Verdicts(claims)
    proven = run.proven_before(min(flaws.values()), claims)
    standing = [
        proven.get(claim.id) or _withdrawn_for_clock(claim) if is_violated(claim) else claim for claim in claims
    ]
    return Verdicts(standing, [f"the cluster could not imitate a wrong clock completely: {'; '.join(flaws)}"])


def _withdrawn_for_clock(claim: ClaimVerdict) -> ClaimVerdict:
    return withdrawn(claim, f"the cluster's imitation of a wrong clock may have caused this: {claim.why}")
