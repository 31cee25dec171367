# mypy: disallow-any-explicit
"""Executes the runs of a contender: those of the plan, the extra ones, and those that find its highest load."""

import time
from collections.abc import Callable, Collection, Generator, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.text import listed
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.attempts import conduct
from splitbrain.harness.compare import contenders, evidence, plans
from splitbrain.harness.compare.contenders import (
    has_own_regions,
    judged_on_something,
    latency_caveats,
    unconfirmed_faults,
    usual_recovery_s,
)
from splitbrain.harness.compare.evidence import Gap, Requests
from splitbrain.harness.compare.measure import (
    PERIODS,
    Measure,
    bounded_fields,
    count_refusals,
    final_reads_differ,
    tradeoff_sentence,
    writes_became_visible,
)
from splitbrain.harness.compare.pooling import ExtraRuns, pooled
from splitbrain.harness.compare.rules import (
    SINGLE_SERVER,
    Finding,
    Rule,
    as_target,
    needs_loss_workload,
    rule_of,
    why_no_model,
)
from splitbrain.harness.contracts.checker import NO_CLAIM
from splitbrain.harness.contracts.system import NodeService, System
from splitbrain.harness.contracts.target import Target
from splitbrain.harness.documents.comparison import FindingName, RunFigures, Targets
from splitbrain.harness.explaining.runs import execute
from splitbrain.harness.history.faults import Effect, fault_spans
from splitbrain.harness.history.operation import Operation
from splitbrain.harness.impact import measuring
from splitbrain.harness.impact.isolation import reading_to_json
from splitbrain.harness.observers.live_checks import Standings
from splitbrain.harness.plans.experiment import Experiment, resolve
from splitbrain.harness.plans.loads import fixed_rate
from splitbrain.harness.plans.plan import Plan, PluginSpec, make_target
from splitbrain.harness.plans.regions import Region, Regions
from splitbrain.harness.plans.script import Entry
from splitbrain.harness.running import corrections
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.running.run import launch, record_and_judge
from splitbrain.harness.running.withdrawals import RecordedRun
from splitbrain.harness.search.overload import Gauge, Reading, Search, Step, Subject, TippingPoint, share_claims
from splitbrain.harness.search.situations import PRIMARY_CUT_OFF
from splitbrain.harness.verdicts import coverage
from splitbrain.harness.verdicts.judge import Checks
from splitbrain.harness.verdicts.models import LADDER

# Comparison of targets under the same load and faults, with one column of metrics per target.
#
# A column holds measurements (`harness.compare.measure`) and does not depend on the target's claims. The consistency
# model is reported with the workload that tested it. None means that a value could not be measured, and `unmeasured`
# gives the reason. `lower_bounds` names the values that may be too low.

TELL_S = 0.25
"""The interval between progress reports of a run."""

SIDES = ("majority", "minority")


def with_models(plan: Plan) -> Experiment:
    """Returns the experiment of a contender, whose runs check every model."""
    return replace(resolve(plan), measures_models=True)


def run_and_measure(plan: Plan, runs_root: Path, tell: Callable[[tuple[str, float]], None]) -> RunFigures:
    """Runs a plan and returns the target's metrics. Calls `tell((phase, elapsed seconds))` to report progress."""
    return json_columns(execute(with_models(plan), runs_root, _ProgressReporter(tell)))


def measured_again(plan: Plan, runs_root: Path, tell: Callable[[tuple[str, float]], None]) -> RunFigures:
    """Measures a further run of a target. It is stored without a report, which `splitbrain report` can add."""
    with launch(with_models(plan), runs_root) as run:
        outcome = record_and_judge(run.experiment, run.folder, _ProgressReporter(tell))
        return json_columns(run.keep(outcome, with_report=False))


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


def portable_targets() -> list[str]:
    """Returns the names of the installed targets that run on every cluster, including the simulator."""
    made: dict[str, Target] = {name: make_target(PluginSpec(name=name)) for name in plugins.names("targets")}
    return [name for name, target in made.items() if isinstance(target.service, NodeService)]


def consistency_rank(column: RunFigures) -> tuple[int, float]:
    """Returns the sort key of a compared target. Targets with stronger consistency come first.

    Targets with the same consistency model are sorted by their availability on the minority side, lowest first.
    """
    names = [rung.name for rung in LADDER]
    model = column["strongest_model"]
    return names.index(model) if model in names else len(names), column["availability"]["minority"] or 0.0


def json_columns(outcome: Outcome) -> RunFigures:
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
        "summary": "",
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
    requests = Requests(timed, usual_recovery_s(outcome.experiment))
    outage = evidence.outage(timed, requests)
    has_flows, has_regions = bool(workload.flows), has_own_regions(outcome.experiment)
    applied = [fault for fault in fault_spans(outcome.history) if fault.applied]
    measured = {
        **measured,
        **_consistency(measure, rule),
        "faults": sorted({fault.family for fault in applied}),
        "is_partitioned": (is_partitioned := any(fault.has(Effect.CUTS) for fault in applied)),
        "is_single_server": measured["is_single_server"] and not is_partitioned,
        "writes_became_visible": writes_became_visible(outcome.history),
        "gap": evidence.gap(outcome.experiment, measure.facts),
        "unrestarted": evidence.unrestarted(outcome.experiment, outcome.history),
        "outage": outage,
        **_availability(outcome.experiment, measure, requests),
        "sides": {side: requests.kinds_on_side(side, plan.node_names, has_flows=has_flows) for side in SIDES},
        "latency_ms": measure.latencies() | {"calm": requests.calm_latency()},
        "latency_ms_by_f": requests.latencies(),
        "regions": requests.by_region(outcome.experiment.layout) if has_regions else {},
        "stale_reads": measure.stale_reads(),
        "unconfirmed_faults": unconfirmed_faults(fault_spans(outcome.history)),
        "served": requests.served(),
        "served_writes": sum(write.is_acknowledged for write in measure.facts.writes),
        "converged": (converged := measure.converged()),
        "may_have_diverged": converged is None and final_reads_differ(outcome.history),
        **bounded_fields(measure, timed, impact, is_outage=bool(outage)),
        "refused_clients": impact.refused_clients_json(),
        "loss_duration_s": impact.loss_duration_s,
        "refusals": count_refusals(workload, outcome.history),
    }
    if doubt := outage or coverage.describe_few_successes(outcome.history, outcome.experiment.planned):
        measured |= _untested(measured, doubt)
    measured["unmeasured"] |= dict(_unmeasured(measured))
    measured["summary"] = tradeoff_sentence(plan.target.name, as_target(measured))
    return measured


def _facts(outcome: Outcome) -> measuring.Facts:
    if outcome.impact and outcome.impact.facts:
        return outcome.impact.facts
    run = RecordedRun.of(outcome)
    checks = Checks(run.history, run.experiment.workload, run.experiment.budget)
    return measuring.Facts(checks, has_waited=True, correct=partial(corrections.corrected_results, run))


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


# Makes the experiments that a label needs, if the plan did not (see `evidence`).

_Runs = Generator[Plan, RunFigures]


class _NothingToLearn(Exception):
    """A run ended with an error or an outage, as further ones would."""


def untested_workloads(plan: Plan, runs: Sequence[RunFigures]) -> list[PluginSpec]:
    """Returns the workloads that must still be tested after the plan's own runs, before consistency can hold."""
    if all(run["models"] is None for run in runs):
        return []
    own = [plan.workload] if all(run["gap"] for run in runs) else []
    for_losses = plans.loss_workload(resolve(plan))
    return [*own, for_losses] if for_losses else own


def execute_extra_runs(
    plan: Plan, planned: Sequence[RunFigures], runs_root: Path, tell: Callable[[tuple[str, float]], None]
) -> ExtraRuns:
    """Executes the runs that a contender needs after its `planned` ones. They end with an error or an outage."""
    return conduct(extra_experiment(plan, planned), lambda extra: measured_again(extra, runs_root, tell))


def extra_experiment(plan: Plan, planned: Sequence[RunFigures]) -> Generator[Plan, RunFigures, ExtraRuns]:
    """Yields the plan of each extra run, and receives its figures."""
    if all(run["models"] is None or run["outage"] for run in planned):
        return ExtraRuns()
    runs: list[RunFigures] = []
    try:
        yield from _Inquiry(resolve(plan), planned, runs).experiments()
    except _NothingToLearn:
        pass
    except UsageError as problem:
        return ExtraRuns(runs, f"an extra run is impossible: {problem}" if untested_workloads(plan, planned) else "")
    return ExtraRuns(runs)


@dataclass(frozen=True, slots=True)
class _Inquiry:
    """Chooses each next run from what is known so far, and adds its figures to `runs`."""

    contender: Experiment
    planned: Sequence[RunFigures]
    runs: list[RunFigures]

    def experiments(self) -> _Runs:
        if self._finding("consistent").is_refuted:
            yield from self._for_inconsistent()
            return
        own = self.contender.plan.workload
        gaps = {run["gap"] for run in self.planned}
        if None not in gaps and not (Gap.FAILOVER in gaps and plans.has_full_cuts(self.contender)):
            yield from self._each_node_cut(own)
            gaps.add(self._last_gap)
        if self._may_be_cp() and (brief := plans.brief_cuts(self.contender)):
            self._add((yield brief), "repeated reads across brief cuts")
        is_slow = None not in gaps and Gap.FAILOVER in gaps and not self._finding("consistent").is_refuted
        if is_slow:
            yield from self._for_slow_failover()
        yield from self._for_losses(is_slow=is_slow)
        if self._may_be_cp() and not is_slow and plans.fails_over_quickly(self.contender, self.planned):
            self._add((yield plans.failovers(self.contender)), "quick failovers")

    def _for_inconsistent(self) -> _Runs:
        """Yields the runs that show whether the target loses writes, and whether it serves any node that is cut off."""
        yield from self._for_losses(is_slow=False)
        was_each_cut = any(run["gap"] in (None, Gap.FAILOVER) for run in self.planned)
        available = self._finding("available")
        if not available.is_refuted and not (available.holds and was_each_cut):
            yield from self._each_node_cut(self.contender.plan.workload)

    def _for_slow_failover(self) -> _Runs:
        """Waits for the failover of a known primary. If that is no test, any node may be a leader."""
        is_led = all(run["failovers"] is not None for run in self.planned)
        if is_led:
            yield from self._primary_cut_off(plans.contended_failover(self.contender))
        if not is_led or self._last_gap:
            yield from self._each_node_cut(self.contender.plan.workload, is_long=True)

    def _for_losses(self, *, is_slow: bool) -> _Runs:
        """Yields the campaign's situation, and then the cuts of each node if that may have missed the leader."""
        workload = plans.loss_workload(self.contender)
        if workload is None or any(run["lost_writes"] for run in (*self.planned, *self.runs)):
            return
        yield from self._primary_cut_off(plans.primary_cut_off(self.contender, workload))
        if self._last_gap:
            yield from self._each_node_cut(workload, is_long=is_slow)
        if self._last_gap == Gap.FAILOVER and not is_slow and not self._finding("consistent").is_refuted:
            yield from self._each_node_cut(workload, is_long=True)

    def _primary_cut_off(self, plan: Plan) -> _Runs:
        """Other runs cut off the followers. If no primary is known, this one is a test only if it shows a loss."""
        run = yield plan
        name = "one node cut off" if run["failovers"] is None else PRIMARY_CUT_OFF.label
        gap = None if run["gap"] == Gap.FOLLOWERS or run["lost_writes"] else run["gap"]
        self._add(run | {"situation": PRIMARY_CUT_OFF.name, "gap": gap}, name)

    def _each_node_cut(self, workload: PluginSpec, *, is_long: bool = False) -> _Runs:
        with_followers = not is_long and not self._finding("available").is_refuted
        plan = plans.each_node_cut(self.contender, workload, is_long=is_long, with_followers=with_followers)
        name = f"each node cut off for {plan.script[0].lasts:g} s"
        wait = ", the leader after a wait for a failover" if plan.failover_waits else ""
        self._add((yield plan), name + wait, cuts_each_node=True)

    def _add(self, run: RunFigures, name: str, *, cuts_each_node: bool = False) -> None:
        self.runs.append(run | {"experiment": name, "cuts_each_node": cuts_each_node})
        if run["models"] is None or run["problem"] or run["outage"]:
            raise _NothingToLearn

    @property
    def _last_gap(self) -> str | None:
        return self.runs[-1]["gap"]

    def _may_be_cp(self) -> bool:
        return not self._finding("consistent").is_refuted and not self._finding("available").holds

    def _finding(self, name: FindingName) -> Finding:
        return Finding.of(pooled("", self.planned, ExtraRuns(self.runs))[name])


# The default plan of a comparison with several workloads: two cities, and one cut of the link between them.

_BRANCH, _HEAD_OFFICE, _ROUND_TRIP = "Hyderabad", "London", "120ms"

_BEFORE_S, _CUT_S, _AFTER_S = 3.0, 10.0, 5.0
"""The cut outlasts the failover of every bundled store, and the time after it their recovery."""

_RATE = 50
"""At this rate, even the rare updates of `dns` reach both sides of the cut."""


class Cut(NamedTuple):
    """The plans with the cut, under their former keys, and a clause that says what happens."""

    plans: dict[str, Plan]
    words: str


def with_cut(written: Mapping[str, Plan], stated: Collection[str]) -> Cut:
    """Gives all plans the same cut. `stated` names the fields that the user has set. Raises `UsageError`.

    If the user has set regions, the smallest is cut off. If the user has set the time, the cut is scaled to it.
    """
    contenders = {key: resolve(judged_on_something(plan)) for key, plan in written.items()}
    for key, contender in contenders.items():
        if reason := plans.obstacle(contender):
            raise UsageError(f"{key}: no city can be cut off, because {reason}; choose other faults with --nemesis")
    before_s = max(_BEFORE_S, *map(plans.forming_s, contenders.values()))
    usual_s = before_s + _CUT_S + _AFTER_S
    time_s = next(iter(written.values())).time if "time" in stated else usual_s
    at_s, lasts_s = (round(seconds * time_s / usual_s, 3) for seconds in (before_s, _CUT_S))
    completed, words = {}, ""
    for key, plan in written.items():
        regions = plan.regions or _two_cities(contenders[key].system)
        sizes = resolve(judged_on_something(plan.model_copy(update={"regions": regions}))).layout.regions
        if len(sizes) < 2:
            raise UsageError(f"{key}: no city can be cut off, because the plan has only one region")
        remote, *others = sorted(sizes, key=lambda name: len(sizes[name]))
        script = [Entry.of("partition", {"targets": [remote]}, at_s=at_s, lasts_s=lasts_s)]
        cut = plan.model_copy(update={"regions": regions, "script": script, "time": time_s})
        completed[key] = cut if "rate" in plan.workload.options else plans.with_options(cut, {"rate": _RATE})
        words = f"{remote} was cut off from {listed(others, 'and')} for {lasts_s:g} s"
    return Cut(completed, words)


def _two_cities(system: System) -> Regions:
    """Gives the branch a minority of each replicated role: the first nodes, which often begin as the leaders."""
    branch = [node for nodes in evidence.replicated(system) for node in nodes[: max((len(nodes) - 1) // 2, 1)]]
    return {
        _BRANCH: Region.model_validate({"nodes": branch, "round_trip": {_HEAD_OFFICE: _ROUND_TRIP}}),
        _HEAD_OFFICE: Region.model_validate({"nodes": [node for node in system.names if node not in branch]}),
    }


# The highest load that a contender with a capacity serves, and the highest from which it recovers.

TIPPING_FIELD: Final = "overload"
"""The field of a contender's figures that holds its `TippingPoint`."""


def subject_of(plan: Plan) -> Subject | None:
    """Returns what to search, if a contender has a capacity and its workload has a rate."""
    experiment = resolve(plan)
    subject = Subject(experiment, next(iter(share_claims(experiment.claims)), None))
    return subject if subject.capacities and subject.has_rate else None


def find_tipping_point(plan: Plan, tell: Callable[[tuple[str, float]], None]) -> TippingPoint:
    """Executes the search for a plan that has a subject. Its runs are not saved."""

    def execute(step: Step) -> Reading:
        tell((f"{step.plan.workload.options['rate']:g} requests a second", 0.0))
        with launch(resolve(step.plan)) as run:
            return Gauge(run.experiment).seen(record_and_judge(run.experiment, run.folder))

    subject = subject_of(plan)
    assert subject is not None, "the caller has asked for the subject"
    return Search(subject, execute).tipping_point()


def tipping_table(targets: Targets) -> list[list[str]]:
    """Returns the headings and the rows of the table of loads, or no rows at all if no contender has a capacity."""
    rows = []
    for label, figures in targets.items():
        if TIPPING_FIELD in figures:
            found = TippingPoint.model_validate(figures[TIPPING_FIELD])
            tipped = f"{found.trigger} at {found.tipped:g}/s" if found.tipped else ""
            remark = "; ".join(filter(None, (tipped, found.gap))) or "none seen"
            rows.append([label, found.served_text, found.recovered_text, remark])
    return (
        [["target", "highest load served", "highest load recovered from", "lasting overload after"], *rows]
        if rows
        else []
    )
