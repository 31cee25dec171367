# mypy: disallow-any-explicit
"""Comparison of targets under the same load and faults, with one column of metrics per target.

A column holds measurements (`harness.batch._comparing.measure`) and does not depend on the target's claims. The
consistency model is reported with the workload that tested it. None means that a value could not be measured, and
`unmeasured` gives the reason. `lower_bounds` names the values that may be too low.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial
from pathlib import Path

from splitbrain.harness._explaining.runs import execute
from splitbrain.harness.batch._comparing import bounds, conditions, contenders, evidence, tradeoff, visibility
from splitbrain.harness.batch._comparing.measure import PERIODS, Measure
from splitbrain.harness.batch._comparing.recovery_time import usual_recovery_s
from splitbrain.harness.batch._comparing.regions import Requests
from splitbrain.harness.batch._comparing.rules import Rule, needs_loss_workload, rule_of
from splitbrain.harness.batch._comparing.wording import SINGLE_SERVER
from splitbrain.harness.contracts import plugins
from splitbrain.harness.contracts._documents.comparison import RunFigures, TargetFigures
from splitbrain.harness.contracts._no_claim import NO_CLAIM
from splitbrain.harness.contracts.faults import Effect, spans
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.contracts.optional_attributes import OfTarget
from splitbrain.harness.contracts.target import NodeService, Target
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging._impact import measuring
from splitbrain.harness.judging._impact.checks import Checks
from splitbrain.harness.judging._isolation import reading_to_json
from splitbrain.harness.judging._models.consistency_models import LADDER
from splitbrain.harness.judging._pass_rule import few_successes
from splitbrain.harness.judging.flows import HasFlows
from splitbrain.harness.running._launch import corrections
from splitbrain.harness.running._launch.recorded_run import RecordedRun
from splitbrain.harness.running._launch.run import Outcome, launch, record_and_judge
from splitbrain.harness.running.execution.live_checks import Standings
from splitbrain.harness.running.planning._loads.fixed_load import fixed_rate
from splitbrain.harness.running.planning._nemeses.nemesis_packages import ALL, PACKAGES
from splitbrain.harness.running.planning._resolving.experiment import Experiment, resolve
from splitbrain.harness.running.planning._resolving.factories import make, offer_of
from splitbrain.harness.running.planning._resolving.time_to_recover import default_patience_s
from splitbrain.harness.running.planning.plan import Plan

TELL_S = 0.25
"""The interval between progress reports of a run."""

SIDES = ("majority", "minority")


def with_models(plan: Plan) -> Experiment:
    """Returns the experiment of a contender, whose runs check every model."""
    return replace(resolve(plan), measures_models=True)


def measured(plan: Plan, runs_root: Path, tell: Callable[[tuple[str, float]], None]) -> RunFigures:
    """Runs a plan and returns the target's metrics. Calls `tell((phase, elapsed seconds))` to report progress."""
    return columns(execute(with_models(plan), runs_root, _ProgressReporter(tell)))


def measured_again(plan: Plan, runs_root: Path, tell: Callable[[tuple[str, float]], None]) -> RunFigures:
    """Measures a further run of a target. It is stored without a report, which `splitbrain report` can add."""
    with launch(with_models(plan), runs_root) as run:
        outcome = record_and_judge(run.experiment, run.folder, _ProgressReporter(tell))
        return columns(run.keep(outcome, with_report=False))


class _ProgressReporter:
    """An observer that reports a run's progress.

    It reports the start of each phase. Within a phase, it reports at most once every `TELL_S` seconds.
    """

    def __init__(self, tell: Callable[[tuple[str, float]], None]) -> None:
        self._report = tell
        self._phase = "starting"
        self._reported_at = 0.0
        self._watch: Standings | None = None
        self.event: Callable[[Operation], None] | None = self._event

    def phase(self, name: str) -> None:
        self._phase = name
        self._report((self._status(), 0.0))

    def watch(self, watch: Standings) -> None:
        self._watch = watch

    def _status(self) -> str:
        broken = [one.claim for one in self._watch.standings if one.broken] if self._watch else []
        return f"{self._phase}, {', '.join(broken)} VIOLATED" if broken else self._phase

    def _event(self, op: Operation) -> None:
        now = time.monotonic()
        if now - self._reported_at >= TELL_S:
            self._reported_at = now
            self._report((self._status(), op.time / 1e9))


def everybody() -> list[str]:
    """Returns the names of the installed targets that run on every cluster, including the simulator."""
    made: dict[str, Target] = {name: plugins.load("targets", name)() for name in plugins.names("targets")}
    return [name for name, target in made.items() if isinstance(target.service, NodeService)]


def judged_on_something(plan: Plan) -> Plan:
    """Ensures that a plan has a claim to check. Adds `availability` if neither the plan nor the target has a claim.

    Every run needs a claim, although a comparison ignores the verdict. The plan also states its `patience`, so that the
    run waits for the checks that yield figures, whether or not the target claims them.
    """
    offer = offer_of(plan.target)
    plan = offer.fitted(plan)
    if plan.patience is None:
        usual_s = default_patience_s(OfTarget(make("targets", plan.target)).recovery_s, plan.settle)
        plan = plan.model_copy(update={"patience": plan.recovery or usual_s})
    families = [family for name in plan.families for family in PACKAGES.get(name, (name,))]
    is_claimed = ALL not in families and any(claim.speaks_for(plan.workload.name, families) for claim in offer.claims)
    if plan.expect or is_claimed:
        return plan
    return plan.model_copy(update={"expect": [NO_CLAIM]})


def rank(column: RunFigures) -> tuple[int, float]:
    """Returns the sort key of a compared target. Targets with stronger consistency come first.

    Targets with the same consistency model are sorted by their availability on the minority side, lowest first.
    """
    names = [rung.name for rung in LADDER]
    model = column["strongest_model"]
    return names.index(model) if model in names else len(names), column["availability"]["minority"] or 0.0


def columns(outcome: Outcome) -> RunFigures:
    """Returns one target's metrics in the format of `compare --json`."""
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
        "gap": evidence.Gap.LEADER.value,
        "unrestarted": {},
        "outage": "",
        "nouns": dict(workload.asks_for) if isinstance(workload, tradeoff.AsksFor) else {},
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
        "summary": "",
        "unmeasured": {},
        "lower_bounds": {},
        "unconfirmed_faults": 0,
        "limits": list(conditions.limits(outcome.experiment)),
        "problem": outcome.problem,
        "isolation": reading_to_json(outcome.isolation.reading) if outcome.isolation else None,
    }
    if outcome.history is None or len(outcome.history) == 0:
        return measured
    measure = Measure(outcome.experiment, outcome.history, _facts(outcome))
    impact = (outcome.impact or measuring.measured(measure.facts, with_models=False)).figures
    timed = measure.unstalled.of_service
    requests = Requests(timed, usual_recovery_s(outcome.experiment))
    outage = evidence.outage(timed, requests)
    has_flows, has_regions = isinstance(workload, HasFlows), conditions.has_own_regions(outcome.experiment)
    applied = [fault for fault in spans(outcome.history) if fault.applied]
    measured = {
        **measured,
        **_consistency(measure, rule),
        "faults": sorted({fault.family for fault in applied}),
        "is_partitioned": (is_partitioned := any(fault.has(Effect.CUTS) for fault in applied)),
        "is_single_server": measured["is_single_server"] and not is_partitioned,
        "writes_became_visible": visibility.writes_became_visible(outcome.history),
        "gap": evidence.gap(outcome.experiment, measure.facts),
        "unrestarted": evidence.unrestarted(outcome.experiment, outcome.history),
        "outage": outage,
        **_availability(outcome.experiment, measure, requests),
        "sides": {side: requests.kinds_on_side(side, plan.node_names, has_flows=has_flows) for side in SIDES},
        "latency_ms": measure.latencies() | {"calm": requests.calm_latency()},
        "latency_ms_by_f": requests.latencies(),
        "regions": requests.by_region(outcome.experiment.layout) if has_regions else {},
        "stale_reads": measure.stale_reads(),
        "unconfirmed_faults": conditions.unconfirmed(spans(outcome.history)),
        "served": requests.served(),
        "served_writes": sum(write.is_acknowledged for write in measure.facts.writes),
        "converged": (converged := measure.converged()),
        "may_have_diverged": converged is None and visibility.final_reads_differ(outcome.history),
        **bounds.fields(measure, timed, impact, is_outage=bool(outage)),
        "refused_clients": impact.refused_clients_json(),
        "loss_duration_s": impact.loss_duration_s,
        "refusals": tradeoff.refusals(workload, outcome.history),
    }
    if doubt := outage or few_successes.description(outcome.history, outcome.experiment.planned):
        measured |= _untested(measured, doubt)
    measured["unmeasured"] |= dict(_unmeasured(measured))
    measured["summary"] = tradeoff.sentence(plan.target.name, as_target(measured))
    return measured


def _facts(outcome: Outcome) -> measuring.Facts:
    if outcome.impact and outcome.impact.facts:
        return outcome.impact.facts
    run = RecordedRun.of(outcome)
    checks = Checks(run.history, run.experiment.workload, run.experiment.budget)
    return measuring.Facts(checks, has_waited=True, correct=partial(corrections.corrected_results, run))


def as_target(run: RunFigures) -> TargetFigures:
    """Returns a copy of a run's figures, to which those of all runs may be added."""
    return {**TargetFigures(), **run}


def _consistency(measure: Measure, rule: Rule) -> RunFigures:
    """Returns the fields about the models and the invariant."""
    model, undecided, violation = measure.strongest_model()
    _, harm = measure.figures()
    invariant, breach = measure.invariant(rule) if rule.is_invariant else (None, None)
    models = measure.models()
    return {
        "models": {name: result.verdict.value for name, result in models.items()},
        "doubts": {name: result.why for name, result in models.items() if result.verdict is Verdict.INCONCLUSIVE},
        "anomalies": {name: result.anomalies[0].type for name, result in models.items() if result.anomalies},
        "strongest_model": model,
        "undecided": undecided,
        "invariant": invariant,
        "violation": breach or violation or harm,
    }


def why_no_model(column: RunFigures) -> str:
    if column["undecided"]:
        return f"no model was confirmed: {column['undecided']}"
    if column["models"]:
        return "every applicable model was violated"
    return f"the workload {column['workload']} tests no model"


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


def _availability(experiment: Experiment, measure: Measure, requests: Requests) -> RunFigures:
    """Returns the fields about the sides of partitions.

    Fixed arrivals are counted, as in the figures of regions. Any other load needs the checker, which weights by time.
    """
    if fixed_rate(experiment.plan, experiment.workload) is None:
        judged = {side: measure.side(side) for side in SIDES}
        return {
            "availability": {side: judged[side].get("share") for side in SIDES},
            "asked": {side: judged[side].get("ops") for side in SIDES},
            "availability_by_f": {side: measure.by_f(side) for side in SIDES},
        }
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
            when = "while a fault was active" if period == "faults" else "before the faults, or long enough after one"
            yield f"latency_ms.{period}", f"no operation succeeded {when}"
