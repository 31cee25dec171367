"""Everything that changes a verdict after the rule for a pass has decided, in order.

`CORRECTIONS` is the only such list. Whoever judges a recorded run passes the verdicts through it. A correction
reads only what the run has stored, so `check` agrees with the run.
"""

import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, NamedTuple

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.json_types import Json
from splitbrain.harness.basics.units import format_duration
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Anomaly, Checker, Claim, Result, anomaly_of, checker_attributes
from splitbrain.harness.contracts.nemesis import leftover_notes
from splitbrain.harness.contracts.target import (
    OUTDATED_PROBE,
    Target,
    recorded_comparison,
    serve_reads,
)
from splitbrain.harness.history.events import (
    ASSERTION,
    ASSERTIONS,
    COMMANDS,
    CRASH,
    DEFAULT_CLAIMS,
    EXIT,
    EXIT_CODES,
    FAILED_RESTART,
    HEALTH,
    HEALTHY,
    NO_CRASH,
    NO_RECOVERY,
    PROBE,
    PROBE_TIMEOUT_S,
    SDK,
    WORKS_AGAIN,
    markers,
)
from splitbrain.harness.history.faults import Status, covers, fault_spans, nemesis_ops, phase_marks
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import REPLICAS
from splitbrain.harness.loads import rehearsal
from splitbrain.harness.plans.experiment import Experiment, patience_s
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.recovery import probes
from splitbrain.harness.recovery.settling import with_sentence, with_time_waited
from splitbrain.harness.running import control, refused_calls, withdrawals
from splitbrain.harness.running.withdrawals import RecordedRun, Verdicts, withdrawn
from splitbrain.harness.verdicts import recovery
from splitbrain.harness.verdicts.coverage import describe_few_successes
from splitbrain.harness.verdicts.crashes import failed_starts, why_blocked
from splitbrain.harness.verdicts.judge import ClaimVerdict, with_replies
from splitbrain.harness.verdicts.recovery import RECOVERY
from splitbrain.harness.verdicts.rule import RunResult

# Judges the claims that every target has by default, such as `no-crash`, `exit-codes` and `works-again`.
#
# A default claim gets a verdict only if the run recorded a relevant event, such as a process exit. A target drops a
# default claim by naming it in `dropped_claims`, or replaces it by making its own claim with the same checker.
#
# A plan that lists its own expectations is judged only on those. A violated default claim then becomes a note. An error
# of a default claim, such as a system that never started, remains an error.

_SUBJECTS = {
    EXIT: NO_CRASH,
    ASSERTION: ASSERTIONS,
    SDK: ASSERTIONS,
    COMMANDS: EXIT_CODES,
    HEALTH: HEALTHY,
    PROBE: WORKS_AGAIN,
    RECOVERY: WORKS_AGAIN,
}
"""Maps each kind of marker event in a history to the default claim that checks such events."""


def by_the_rule(experiment: Experiment, history: History, logs: Path) -> Verdicts:
    """Returns the verdicts on the experiment's claims and the default claims, before any of the `corrections`."""
    defaults = applicable_default_claims(experiment, history)
    verdicts = replace(experiment, claims=[*experiment.claims, *defaults]).judge(history, logs)
    verdicts = [_as_recorded(verdict, experiment) for verdict in verdicts]
    own = len(experiment.claims)
    verdicts[:own] = with_assumptions(verdicts[:own], experiment, history, logs)
    target = experiment.target
    is_undecided = any(verdict.verdict is Verdict.INCONCLUSIVE for verdict in verdicts)
    if is_undecided and (advice := _advice_on_requests(experiment, history)):
        verdicts = [
            replace(verdict, why=advice) if verdict.verdict is Verdict.INCONCLUSIVE else verdict for verdict in verdicts
        ]
    caveats = target.caveats(experiment.plan.node_names)
    caveats = [*caveats, *_unobserved_nodes(experiment, history), *leftover_notes(history)]
    caveats += _unclaimed_replicas(experiment, history)
    caveats += withdrawals.promotion_notes(history)
    return Verdicts(with_time_waited(verdicts, experiment, history), caveats)


def _as_recorded(verdict: ClaimVerdict, experiment: Experiment) -> ClaimVerdict:
    """Returns the recorded verdict on a claim if it stands, or else today's."""
    for recorded in experiment.recording.verdicts:
        if (recorded["id"], recorded["expect"]) == (verdict.id, verdict.expect):
            return replace(
                verdict,
                verdict=Verdict(recorded["verdict"]),
                why=recorded["why"],
                anomalies=[anomaly_of(anomaly) for anomaly in recorded["anomalies"]],
                is_outage=bool(recorded["coverage"].get("outage")),
            )
    return verdict


def _advice_on_requests(experiment: Experiment, history: History) -> str:
    return rehearsal.guessed_client_advice(experiment.target, history) or rehearsal.rehearsal_advice(
        experiment, history
    )


def without_unexpected(claims: Sequence[ClaimVerdict], run: RecordedRun) -> Verdicts:
    """Leaves only the errors of the default claims if the plan has its own expectations. Violations become notes."""
    if not run.experiment.plan.expect:
        return Verdicts(claims)
    expected = {claim.id for claim in run.experiment.claims}
    own = [claim for claim in claims if claim.id in expected]
    defaults = [claim for claim in claims if claim.id not in expected]
    # A failed start that no expectation reports is a harness failure, whose message already quotes the log.
    quoted = {start.node for start in failed_starts(run.history, fault_spans(run.history))} - crashed_nodes(own)
    notes = [
        f"{claim.id} was violated, but is not among the plan's expectations"
        + ("" if claim.id == NO_CRASH and crashed_nodes([claim]) <= quoted else f": {claim.anomalies[0].message}")
        for claim in defaults
        if claim.verdict is Verdict.FAIL
    ]
    return Verdicts([*own, *(claim for claim in defaults if claim.verdict is Verdict.ERROR)], notes)


def _unobserved_nodes(experiment: Experiment, history: History) -> list[str]:
    """Names the nodes without a client, if the workload has no reads with which they could be compared instead."""
    nodes = experiment.system.serving[experiment.plan.concurrency :]
    if not (nodes and experiment.load.has_clients) or any(markers(history, recovery.EXTRA_READ)):
        return []
    return [f"no request was sent to {', '.join(nodes)}: raise `concurrency` to the number of nodes"]


def _unclaimed_replicas(experiment: Experiment, history: History) -> list[str]:
    """Reports the replicas that were not seen to agree, if no claim does."""
    names = {claim.expect.name for claim in experiment.claims}
    compared = recorded_comparison(history)
    if not compared or not names.isdisjoint(("replicas-agree", "converges")):
        return []
    if serve_reads(compared) and not names.isdisjoint(("set-full", "log")):
        return []
    if not any(compared.get(field) for field in ("different", "unanswered", "unread")):
        return []
    claim = Claim.of("replicas-agree", "replicas-agree", workload=experiment.plan.workload.name, nemeses=())
    [judged] = replace(experiment, claims=[claim]).judge(history)
    return [f"replicas-agree is not claimed: {judged.why}"]


def crashed_nodes(verdicts: Sequence[ClaimVerdict]) -> set[str]:
    """Returns the nodes whose crashes appear in `verdicts`. The harness does not report these crashes again."""
    anomalies = (one for verdict in verdicts for one in verdict.anomalies if "node" in one.details)
    return {one.details["node"] for one in anomalies if one.type in (CRASH, FAILED_RESTART) or _stayed_down(one)}


def _stayed_down(anomaly: Anomaly) -> bool:
    return anomaly.type == NO_RECOVERY and bool(anomaly.details.get("down"))


def applicable_default_claims(experiment: Experiment, history: History) -> list[Claim]:
    """Returns the default claims about which a run has recorded something, and which no other claim replaces."""
    plan, target = experiment.plan, experiment.target
    recorded = {_SUBJECTS[op.f] for op in nemesis_ops(history) if op.f in _SUBJECTS}
    if not probes.bound_s(experiment):  # the probes only supplied evidence for the other claims
        recorded.discard(WORKS_AGAIN)
    if any(failed_starts(history, fault_spans(history))):
        recorded.add(NO_CRASH)
    if recorded and "load" not in phase_marks(history):  # the harness has reported that the system never started
        recorded &= {ASSERTIONS}
    claims = experiment.claims
    if not plan.expect:
        claims = [claim for claim in experiment.offer.claims if claim.workload == plan.workload.name]
    recorded -= {*target.dropped_claims, *(claim.expect.name for claim in claims)}
    return [
        Claim.of(name, _expectation(name, experiment, history), workload=plan.workload.name, nemeses=plan.families)
        for name in DEFAULT_CLAIMS
        if name in recorded
    ]


def _expectation(name: str, experiment: Experiment, history: History) -> Any:
    options: dict[str, Any] = {"allow_stopped": True} if name == HEALTHY else {}
    if name == WORKS_AGAIN:
        options["within"] = format_duration(_recovery_bound_s(experiment, history))
    if name in (NO_CRASH, HEALTHY, WORKS_AGAIN):
        tolerated = _tolerated(experiment.target)
        tolerated |= {family for family in experiment.plan.families if covers(tolerated, family)}
        if not tolerated.issuperset(experiment.plan.families):
            options["faults"] = sorted(tolerated.intersection(plugins.names("nemeses")))
    if name == NO_CRASH and (expected := experiment.target.expected_exits):
        options["expected"] = list(expected)
    return {name: options} if options else name


def _recovery_bound_s(experiment: Experiment, history: History) -> float:
    """Returns the plan's `recovery`, plus the time for a probe if the wait for the final reads has used it up.

    The probes also wait for the comparison of the replicas, which is not the fault of the service.
    """
    plan, marks = experiment.plan, phase_marks(history)
    if "final" not in marks or plan.settle >= plan.recovery:
        return plan.recovery
    compared_ns = [op.time for op in nemesis_ops(history) if op.f == REPLICAS]
    compared_s = (max(compared_ns, default=0) - marks["settle"].time) / 1e9
    if compared_s >= plan.recovery - PROBE_TIMEOUT_S:
        return math.ceil(max(compared_s, plan.recovery)) + PROBE_TIMEOUT_S
    waited_s = (marks["final"].time - marks["settle"].time) / 1e9
    return plan.recovery + PROBE_TIMEOUT_S if waited_s >= plan.recovery - PROBE_TIMEOUT_S else plan.recovery


def _tolerated(target: Target) -> set[str]:
    """Returns the fault families that at least one of the target's claims promises to tolerate."""
    return {family for claim in target.claims if not claim.expect.negated for family in claim.nemeses}


NEEDLESS_STOP = "Needless stop"

_Claims = Sequence[ClaimVerdict]


class Correction(NamedTuple):
    """One step. `correct` may change any verdict. `forbids_pass` may return what every pass becomes."""

    name: str
    correct: Callable[[_Claims, RecordedRun], Verdicts] = lambda claims, run: Verdicts(claims)
    forbids_pass: Callable[[_Claims, RecordedRun], RunResult | None] = lambda claims, run: None


class Corrected(NamedTuple):
    """The final verdicts. `withheld` has the results of `forbids_pass`, by the names of the steps."""

    claims: _Claims
    notes: Sequence[str]
    withheld: Mapping[str, RunResult]


def _with_wrong_answers(claims: _Claims, run: RecordedRun) -> Verdicts:
    """A default claim is not about data."""
    defaults = set(DEFAULT_CLAIMS) - {claim.id for claim in run.experiment.claims}
    return Verdicts([claim if claim.id in defaults else with_replies(claim, run.history) for claim in claims])


def _needless_stop(claims: _Claims, run: RecordedRun) -> RunResult | None:
    """A check during the run may have ended the load for a violation that does not stand."""
    stopped = run.stats.get("stopped")
    if not stopped:
        return None
    has_vanished = any(claim.id == stopped["claim"] and not claim.anomalies for claim in claims)
    why = "the load ended early for a suspected violation that was not confirmed: run without `stop_on_violation`"
    return RunResult(Verdict.INCONCLUSIVE, why) if has_vanished or stopped.get("unconfirmed") else None


def _with_blocked_restart(claims: _Claims, run: RecordedRun) -> Verdicts:
    why = why_blocked(run.history)
    return Verdicts(claims, [why] if why else [])


def _blocked_restart(claims: _Claims, run: RecordedRun) -> RunResult | None:
    why = why_blocked(run.history)
    return RunResult(Verdict.INCONCLUSIVE, why) if why else None


def _exceeded_quota(claims: _Claims, run: RecordedRun) -> RunResult | None:
    """A quota may be noticed only after the last phase, when the history looks complete."""
    return RunResult(Verdict.INCONCLUSIVE, "a quota ended the run") if "quota" in run.stats else None


def _spared_file(claims: _Claims, run: RecordedRun) -> RunResult | None:
    """A simulated power loss cannot undo changes to the host's files, nor stores to mappings beyond its limits."""
    for fault in fault_spans(run.history):
        for node, evidence in fault.nodes.items():
            if file := evidence.measured.get("unreached"):
                why = (
                    f"the power loss of {node} could not undo its changes to {file}, which is outside its disk or "
                    "beyond the limits for mapped files: keep the node's files in {data} (docs/simulator.md#the-disk)"
                )
                return RunResult(Verdict.INCONCLUSIVE, why, is_outage=True)
    return None


CORRECTIONS = (
    Correction("Control run", control.compared),
    Correction("Wrong answer", _with_wrong_answers),
    Correction("Separate copies", withdrawals.for_separate_copies),
    Correction("Former primary", withdrawals.without_unpromised),
    Correction("Permitted loss", withdrawals.after_permitted_losses),
    Correction("Clock flaw", withdrawals.after_clock_flaws),
    Correction("Stall", withdrawals.after_stalls),
    Correction("Refusal", refused_calls.doubted, refused_calls.outage),
    Correction("Failed setup", withdrawals.after_failed_setup, withdrawals.failed_setup_outage),
    Correction(NEEDLESS_STOP, forbids_pass=_needless_stop),
    Correction("Blocked restart", _with_blocked_restart, _blocked_restart),
    Correction("Spared file", forbids_pass=_spared_file),
    Correction("Quota", forbids_pass=_exceeded_quota),
    Correction("Own expectations", without_unexpected),
)
"""The control run completes the rule. Violations are then added, then withdrawn, and then passes are withheld."""


def corrected(claims: _Claims, run: RecordedRun) -> Corrected:
    """Returns the final verdicts, given those of the rule. A claim that the run does not make is left out."""
    notes: list[str] = []
    withheld: dict[str, RunResult] = {}
    for correction in CORRECTIONS:
        claims, own_notes = correction.correct(claims, run)
        notes += own_notes
        if instead := correction.forbids_pass(claims, run):
            claims = [_without_pass(claim, instead) for claim in claims]
            withheld[correction.name] = instead
    return Corrected(claims, notes, withheld)


def _without_pass(claim: ClaimVerdict, instead: RunResult) -> ClaimVerdict:
    if claim.verdict is not Verdict.PASS:
        return claim
    return replace(withdrawn(claim, instead.why), is_outage=instead.is_outage)


def instead_of_pass(run: RecordedRun) -> RunResult | None:
    """Returns what any pass of the run becomes, such as one that a baseline grants, or None if a pass stands."""
    return next(filter(None, (correction.forbids_pass((), run) for correction in CORRECTIONS)), None)


def corrected_further(claims: _Claims, run: RecordedRun) -> _Claims:
    """Like `corrected`, for claims that a command adds to those of the plan, whatever the plan expects."""
    plan = run.experiment.plan.model_copy(update={"expect": []})
    return corrected(claims, replace(run, experiment=replace(run.experiment, plan=plan))).claims


def judged_further(claims: Sequence[Claim], run: RecordedRun) -> _Claims:
    """Returns the final verdicts on claims that a command adds to those of the plan."""
    ruled = replace(run.experiment, claims=claims).judge(run.history, run.folder.logs) if claims else []
    return corrected_further(ruled, run) if ruled else []


def corrected_results(run: RecordedRun, results: Mapping[str, tuple[Json, Result]]) -> dict[str, Result]:
    """Corrects the results that a table shows, such as those of models. Each comes with its expectation."""
    claims = [
        ClaimVerdict(name, expect, result.verdict, result.why, {}, result.anomalies)
        for name, (expect, result) in results.items()
    ]
    final = {name: result for name, (_, result) in results.items()}
    for claim in corrected_further(claims, run) if claims else ():
        final[claim.id] = replace(final[claim.id], verdict=claim.verdict, why=claim.why, anomalies=claim.anomalies)
    return final


# Says in a verdict what the run could not show, because its plan turned a check off or an old release recorded it.
#
# In a pass, each sentence becomes one of the claim's assumptions, which gates and `verify` repeat. It is given only if
# the run has met the situation that the missing check is for.

_USUAL_SERVED_MIN: float = Plan.model_fields["served_min"].default


def with_assumptions(
    verdicts: Sequence[ClaimVerdict], experiment: Experiment, history: History, logs: Path
) -> list[ClaimVerdict]:
    """Returns the verdicts on the experiment's own claims, each with the assumptions that it rests on."""
    pairs = zip(experiment.claims, verdicts, strict=True)
    return [_disclosed(verdict, replace(experiment, claims=[claim]), history, logs) for claim, verdict in pairs]


def _disclosed(verdict: ClaimVerdict, experiment: Experiment, history: History, logs: Path) -> ClaimVerdict:
    """Handles an experiment with one claim."""
    [claim] = experiment.claims
    if verdict.verdict is Verdict.PASS and not claim.expect.negated:
        return verdict.assuming(list(filter(None, _assumptions(experiment, history, logs))))
    if verdict.verdict is Verdict.FAIL and verdict.anomalies and _may_be_lag(experiment, history, logs):
        return with_sentence(verdict, "the node may only lag, because `patience: 0` kept the run from waiting for it")
    return verdict


def _may_be_lag(experiment: Experiment, history: History, logs: Path) -> bool:
    """Returns whether a violation only consists of a node that lacks what another has, and that got no time."""
    if patience_s(experiment) or not (experiment.awaits_every_node and _checker(experiment).judges_final_reads):
        return False
    [lenient] = replace(experiment, awaits_every_node=False).judge(history, logs)
    return lenient.verdict is not Verdict.FAIL


def _checker(experiment: Experiment) -> Checker:
    return checker_attributes(experiment.claims[0].expect.name)


def _assumptions(experiment: Experiment, history: History, logs: Path) -> Iterator[str]:
    yield _lagging_node(experiment, history, logs)
    yield _unread_standbys(experiment, history)
    yield _outdated_probe(experiment)
    yield _mild_crashes(experiment, history)
    if not _checker(experiment).covered_by_invocations:
        yield _few_successes(experiment, history)


def _lagging_node(experiment: Experiment, history: History, logs: Path) -> str:
    if experiment.awaits_every_node:
        return ""
    [strict] = replace(experiment, awaits_every_node=True).judge(history, logs)
    if strict.verdict is Verdict.PASS:
        return ""
    return f"the run did not wait for every node, so missing data was assumed only to be late: {strict.why}"


def _has_dropped_comparison(experiment: Experiment) -> bool:
    """Returns whether the target claims that its replicas agree. Regression tests and `verify` demand that too."""
    offered = (claim for claim in experiment.offer.claims if claim.workload == experiment.plan.workload.name)
    return any(claim.expect.name == "replicas-agree" for claim in offered)


def _unread_standbys(experiment: Experiment, history: History) -> str:
    plan, target = experiment.plan, experiment.target
    may_have_standbys = plan.nodes > 1 and target.own_copies is not None and target.replica is None
    is_compared = experiment.recording.compares_copies or recorded_comparison(history)
    if is_compared or not (may_have_standbys and experiment.load.has_clients):
        return ""
    if not (_checker(experiment).judges_final_reads or _has_dropped_comparison(experiment)):
        return ""
    return "the run did not compare the servers' own copies, so a standby may lack data"


def _outdated_probe(experiment: Experiment) -> str:
    if not (experiment.load.has_clients and OUTDATED_PROBE in experiment.target.claim_reasons):
        return ""
    return "an earlier release probed the servers and did not look for standbys, so a standby may lack data"


def _mild_crashes(experiment: Experiment, history: History) -> str:
    if experiment.recording.has_systematic_crashes or not experiment.cluster_class.is_supervised:
        return ""
    cutting = {
        nemesis.family for nemesis in (*experiment.nemeses, *experiment.prepared) if "power-loss" in nemesis.needs
    }
    if not any(fault.family in cutting and fault.status is Status.APPLIED for fault in fault_spans(history)):
        return ""
    return "the run's power losses spared /tmp and /var/tmp, and their outcomes were left to chance"


def _few_successes(experiment: Experiment, history: History) -> str:
    if experiment.plan.served_min >= _USUAL_SERVED_MIN:
        return ""
    shortfall = describe_few_successes(history, replace(experiment.planned, served_min=_USUAL_SERVED_MIN))
    return shortfall and f"`served_min: {experiment.plan.served_min:g}` accepts that {shortfall}"
