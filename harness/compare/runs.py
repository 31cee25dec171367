# mypy: disallow-any-explicit
"""Turns one run into its figures, in the worker that has made it."""

from collections.abc import Iterator
from dataclasses import replace
from functools import partial

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.compare import contenders, evidence
from splitbrain.harness.compare.contenders import latency_caveats
from splitbrain.harness.compare.evidence import Harmed, Requests, load_span_ns
from splitbrain.harness.compare.measure import (
    PERIODS,
    Measure,
    bounded_fields,
    count_refusals,
    final_reads_differ,
    writes_became_visible,
)
from splitbrain.harness.compare.rules import SINGLE_SERVER, Rule, needs_loss_workload, rule_of, why_no_model
from splitbrain.harness.contracts.checker import NO_CLAIM
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.comparison import RunFigures
from splitbrain.harness.documents.run_files import ComparedShortfall
from splitbrain.harness.history.answers import client_answers
from splitbrain.harness.history.faults import Status, fault_spans
from splitbrain.harness.history.history import History
from splitbrain.harness.impact import measuring
from splitbrain.harness.impact.isolation import reading_to_json
from splitbrain.harness.plans.experiment import Experiment
from splitbrain.harness.running import corrections
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.running.withdrawals import RecordedRun
from splitbrain.harness.verdicts import coverage
from splitbrain.harness.verdicts.judge import Checks

SIDES = ("majority", "minority")


class Meter:
    """The `Observer` of a comparison's runs, which check every model, whatever the target claims."""

    def __init__(self, experiment: Experiment) -> None:
        self.experiment = replace(experiment, measures_models=True)

    def seen(self, outcome: Outcome) -> RunFigures:
        return json_columns(outcome)


def json_columns(outcome: Outcome) -> RunFigures:
    """Returns a run's figures. None means that one was not measured, and `unmeasured` then gives the reason."""
    plan, workload = outcome.experiment.plan, outcome.experiment.workload
    rule = rule_of(workload)
    measured: RunFigures = {
        "target": plan.target.name,
        "options": contenders.shown_options(plan.target.options),
        "seed": plan.seed,
        "verdict": outcome.verdict.value,
        "is_outage": outcome.result.is_outage,
        "has_claims": plan.expect != [NO_CLAIM],
        "run": str(outcome.folder.path),
        "workload": workload.name,
        "strongest_model": None,
        "undecided": None,
        "models": None,
        "doubts": {},
        "anomalies": {},
        "rule": {
            "name": rule.name,
            "words": rule.words,
            "is_invariant": rule.is_invariant,
            "hides_losses": needs_loss_workload(workload),
        },
        "faults": [],
        "is_partitioned": False,
        "is_single_server": len(plan.node_names) == 1,
        "writes_became_visible": None,
        "invariant": None,
        "gap": None,
        "cut_off": [],
        "primaries": None,
        "picture": None,
        "may_have_diverged": False,
        "stranded_keys": 0,
        "awaits_failover": bool(plan.failover_waits),
        "requests": 0,
        "unrestarted": {},
        "outage": "",
        "nouns": dict(workload.asks_for),
        "sides": {side: {} for side in SIDES},
        "violation": None,
        "availability": dict.fromkeys(SIDES),
        "asked": dict.fromkeys(SIDES),
        "availability_by_f": {side: {} for side in SIDES},
        "latency_ms": {period: {"p50": None, "p99": None} for period in PERIODS},
        "latency_ms_by_f": {},
        "served": {},
        "served_writes": 0,
        "regions": {},
        "stale_reads": None,
        "converged": None,
        "failovers": None,
        "outage_s": None,
        "refused_clients": None,
        "recovery_s": None,
        "convergence_s": None,
        "staleness_ms": None,
        "lost_writes": None,
        "loss_duration_s": None,
        "acknowledged_writes": None,
        "refusals": {},
        "figures": {},
        "totals": {},
        "unmeasured": {},
        "lower_bounds": {},
        "unconfirmed_faults": 0,
        "limits": list(latency_caveats(outcome.experiment)),
        "problem": outcome.problem,
        "isolation": reading_to_json(outcome.isolation.reading) if outcome.isolation else None,
    }
    if outcome.history is None or len(outcome.history) == 0:
        return measured
    measure = Measure(outcome.experiment, outcome.history, _facts(outcome))
    impact = (outcome.impact or measuring.measure_run(measure.facts, with_models=False)).figures
    timed = measure.unstalled.of_service
    requests = Requests(timed)
    outage = evidence.outage(_without_usual_shortfalls(timed, outcome), requests)
    has_flows, faults = bool(workload.flows), fault_spans(outcome.history)
    measured = {
        **measured,
        **_consistency(measure, rule),
        **_cuts(outcome.history, plan.node_names),
        "faults": sorted({fault.family for fault in faults if fault.applied}),
        "picture": evidence.picture(outcome.history, plan.node_names, _harms(measure, rule)),
        "requests": len(client_answers(outcome.history).between(*load_span_ns(outcome.history))),
        "totals": measure.totals(),
        "writes_became_visible": writes_became_visible(outcome.history),
        "unrestarted": evidence.unrestarted(outcome.experiment, outcome.history),
        "outage": outage,
        **_availability(outcome.experiment, requests),
        "sides": {side: requests.kinds_on_side(side, plan.node_names, has_flows=has_flows) for side in SIDES},
        "stranded_keys": requests.stranded_keys(plan.node_names),
        "latency_ms": measure.latencies() | {"calm": requests.calm_latency()},
        "latency_ms_by_f": requests.latencies(),
        "regions": requests.by_region(outcome.experiment.layout),
        "stale_reads": measure.stale_reads(),
        "unconfirmed_faults": sum(fault.status is Status.INDETERMINATE for fault in faults),
        "served": requests.served(),
        "served_writes": sum(write.is_acknowledged for write in measure.facts.writes),
        "converged": (converged := measure.converged()),
        "may_have_diverged": converged is None and final_reads_differ(outcome.history),
        **bounded_fields(measure, timed, impact, is_outage=bool(outage)),
        "refused_clients": impact.refused_clients,
        "loss_duration_s": impact.loss_duration_s,
        "refusals": count_refusals(workload, outcome.history),
    }
    if doubt := outage or coverage.describe_few_successes(outcome.history, outcome.experiment.planned):
        measured |= _untested(measured, doubt)
    measured["unmeasured"] |= dict(_unmeasured(measured))
    return measured


def _without_usual_shortfalls(history: History, outcome: Outcome) -> History:
    """Leaves out the errors and delays after the faults that the same load also has without them."""
    answers = reading.read_if_present(list[ComparedShortfall], outcome.folder.control) or ()
    usual = {answer["event"] for answer in answers if answer["is_shown"] and answer["is_served"]}
    rows = (row for row, event in enumerate(history.column("index")) if event not in usual)
    return history.select(rows) if usual else history


def _facts(outcome: Outcome) -> measuring.Facts:
    if outcome.impact and outcome.impact.facts:
        return outcome.impact.facts
    run = RecordedRun.of(outcome)
    checks = Checks(run.history, run.experiment.workload, run.experiment.budget)
    return measuring.Facts(checks, has_waited=True, correct=partial(corrections.corrected_results, run))


def _consistency(measure: Measure, rule: Rule) -> RunFigures:
    """Returns the fields about the models and the invariant."""
    model, undecided, violation = measure.strongest_model()
    invariant, breach = measure.invariant(rule) if rule.is_invariant else (None, None)
    models = measure.models()
    return {
        "models": {name: result.verdict.value for name, result in models.items()},
        "doubts": {name: result.why for name, result in models.items() if result.verdict is Verdict.INCONCLUSIVE},
        "anomalies": {name: result.anomalies[0].type for name, result in models.items() if result.anomalies},
        "strongest_model": model,
        "undecided": undecided,
        "invariant": invariant,
        "violation": breach or violation or measure.harm(),
    }


def _untested(column: RunFigures, why: str) -> RunFigures:
    """Returns the fields that leave undecided every model that passed. A store that takes no write violates none."""
    models = column["models"] or {}
    passed = [name for name, verdict in models.items() if verdict == Verdict.PASS.value]
    return {
        "models": {name: "inconclusive" if name in passed else verdict for name, verdict in models.items()},
        "doubts": column["doubts"] | dict.fromkeys(passed, why),
        "strongest_model": None,
        "undecided": why if passed else column["undecided"],
    }


def _cuts(history: History, nodes: list[str]) -> RunFigures:
    """Returns the fields that say whom the partitions cut off."""
    cuts = evidence.cuts_of(history)
    return {
        "is_partitioned": bool(cuts),
        "is_single_server": len(nodes) == 1 and not cuts,
        "cut_off": sorted({node for cut in cuts for node in evidence.cut_off_by(cut, nodes)}),
        "primaries": evidence.primaries_at(history, cuts[0].start_ns if cuts else 0),
    }


def _harms(measure: Measure, rule: Rule) -> dict[str, Harmed]:
    """Returns the further lanes of the picture."""
    loss, stale = measure.facts.loss, {event for event, is_stale in (measure.staleness or {}).items() if is_stale}
    excesses = {word: Harmed(events) for word, events in measure.excesses(rule).items() if events}
    return {
        **(excesses or _breaches(measure, rule)),
        "lost a write": Harmed(loss.events, is_exact=loss.is_exact and len(loss.events) == loss.count),
        "read old data": Harmed(stale),
    }


def _breaches(measure: Measure, rule: Rule) -> dict[str, Harmed]:
    """Marks the last request of each proof. Only the first proofs are kept, so there may be more breaches."""
    results = map(measure.result, rule.checkers if rule.is_invariant else ())
    anomalies = [anomaly for result in results if result for anomaly in result.anomalies if "lost" not in anomaly.type]
    invocations = set(client_answers(measure.facts.history).index)
    alike = (anomaly for anomaly in anomalies if anomaly.type == anomalies[0].type)
    breaches = {max(invocations.intersection(anomaly.ops), default=-1) for anomaly in alike}
    return {anomalies[0].type.replace("-", " "): Harmed(breaches, is_exact=False)} if anomalies else {}


def _availability(experiment: Experiment, requests: Requests) -> RunFigures:
    """Returns the fields about the sides of partitions."""
    counts = {side: requests.on_side(side, experiment.plan.node_names) for side in SIDES}
    return {
        "availability": {side: counts[side]["share"] for side in SIDES},
        "asked": {side: counts[side]["asked"] for side in SIDES},
        "availability_by_f": {side: {f: of["share"] for f, of in counts[side]["by_f"].items()} for side in SIDES},
    }


def _unmeasured(column: RunFigures) -> Iterator[tuple[str, str]]:
    """Yields the name of each field that could not be measured, with the reason.

    Only the model, availability and latency fields are considered.
    """
    if column["strongest_model"] is None:
        yield "strongest_model", why_no_model(column)
    if column["stale_reads"] is None:
        yield "stale_reads", f"no checker of the workload {column['workload']} measures it"
    for side in SIDES:
        if column["is_single_server"]:
            yield f"availability.{side}", SINGLE_SERVER
        elif column["availability"][side] is None:
            partition = "a partition whose effect was confirmed" if column["unconfirmed_faults"] else "a partition"
            yield f"availability.{side}", f"no operation was invoked on the {side} side of {partition}"
    for period in PERIODS:
        if column["latency_ms"][period]["p50"] is None:
            when = "while a fault was active" if period == "faults" else "before the first fault"
            yield f"latency_ms.{period}", f"no operation succeeded {when}"
