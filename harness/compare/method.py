"""The experiment of a comparison. It only says which plan comes next, and the runner executes it.

For each seed, every entrant runs its control and its trials. An entrant whose label is still open then gets an extra
run. One with a capacity is finally searched for the highest loads that it serves and recovers from.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from splitbrain.harness.basics.errors import HarnessError, UsageError
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.failure_identity import JudgedRun
from splitbrain.harness.batch.judged_run import Job, Keep
from splitbrain.harness.batch.runner import Runner, Steps
from splitbrain.harness.compare import plans
from splitbrain.harness.compare.contenders import judged_on_something
from splitbrain.harness.compare.evidence import ASKED_MIN
from splitbrain.harness.compare.findings import Runs
from splitbrain.harness.compare.plans import Entrant, Trial
from splitbrain.harness.compare.runs import Meter
from splitbrain.harness.documents.comparison import RunFigures, TargetFigures
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.search.overload import Gauge, Reading, Search, Step, Subject, TippingPoint, share_claims

_UNAFFORDABLE = "the budget ended before the extra runs"


class Pair(NamedTuple):
    """The name of an entrant."""

    label: str
    workload: str

    def __str__(self) -> str:
        return f"{self.label}, {self.workload}"


def measure(
    runner: Runner,
    entrants: Mapping[Pair, Entrant],
    seeds: Sequence[int],
    *,
    omitted: str = "",
    on_run: Callable[[Job], object] = lambda job: None,
) -> dict[Pair, TargetFigures]:
    """Returns the findings and figures of each entrant for which the budget had room.

    `omitted` is the reason why there are to be no extra runs, if there is one. `on_run` hears of each planned run.
    """
    found = _planned_runs(runner, entrants, seeds, on_run)
    extended = {}
    if not omitted:
        extended = dict(runner.conduct({pair: _extra_runs(entrants[pair], runs) for pair, runs in found.items()}))
    measured = {}
    for pair, runs in found.items():
        figures = (extended.get(pair) or replace(runs, omitted=omitted or _UNAFFORDABLE)).to_json(pair.label)
        measured[pair] = figures | {"seeds_planned": len(seeds)}
        if subject := _with_capacity(entrants[pair]):
            unsearched: TargetFigures = {"overload": TippingPoint(gap=omitted).to_json()}
            measured[pair] |= unsearched if omitted else _highest_loads(runner, subject)
    return measured


def jobs_of(entrants: Mapping[Pair, Entrant], seeds: Sequence[int]) -> Iterator[Job]:
    """Yields the planned runs, seed by seed. Each is tagged with its entrant and its trial."""
    for seed in seeds:
        for pair, entrant in entrants.items():
            for trial in (entrant.control, *entrant.trials):
                yield replace(_job(trial, seed), tag=(pair, trial))


def _planned_runs(
    runner: Runner, entrants: Mapping[Pair, Entrant], seeds: Sequence[int], on_run: Callable[[Job], object]
) -> dict[Pair, Runs]:
    """All entrants have the same seeds: one that the budget cuts short counts for none, unless it is the first."""
    made: dict[Pair, list[RunFigures]] = {pair: [] for pair in entrants}
    for job, run in runner.results(jobs_of(entrants, seeds)):
        pair, trial = job.tag
        made[pair].append(_figures(trial, run))
        on_run(job)
    sizes = {pair: 1 + len(entrant.trials) for pair, entrant in entrants.items()}
    finished = {pair: len(made[pair]) // sizes[pair] for pair in entrants if len(made[pair]) >= sizes[pair]}
    found = {}
    for pair in finished:
        runs, size = made[pair][: min(finished.values()) * sizes[pair]], sizes[pair]
        with_faults = [run for place, run in enumerate(runs) if place % size]
        found[pair] = Runs(runs[::size], with_faults, nodes=entrants[pair].nodes, obstacle=entrants[pair].obstacle)
    return found


def _extra_runs(entrant: Entrant, runs: Runs) -> Steps[Runs]:
    """Tests what the plan has left open, and tries to refute a rule that has held so far."""

    def trials() -> Iterator[Trial]:
        """Each is chosen from the `runs` so far."""
        if runs.lacks_own_test:
            yield plans.extra_trial(entrant, entrant.written.workload, is_led=runs.is_led)
        if runs.is_suspect or (runs.stance == "CP" and not runs.shown["rule"]["is_invariant"]):
            yield plans.brief_trial(entrant, is_answering=runs.available.holds)
        if runs.stance == "CP" and not runs.shown["rule"]["is_invariant"] and runs.fails_over_quickly:
            yield plans.takeover_trial(entrant)
        if not runs.consistent.is_refuted and (workload := plans.loss_workload(entrant.written)):
            yield plans.extra_trial(entrant, workload, is_led=runs.is_led)

    if entrant.obstacle or not runs.recorded or runs.stance == "outage":
        return runs
    try:
        for trial in trials():
            run = yield _job(trial, runs.controls[0]["seed"])
            runs = replace(runs, extra=[*runs.extra, _figures(trial, run)])
    except UsageError as problem:
        return replace(runs, omitted=f"an extra run is impossible: {problem}")
    return runs


def _job(trial: Trial, seed: int) -> Job:
    """The page writes the reports of the runs that it cites.

    The calm before a cut is too short to show every usual delay, so only a clear shortfall prolongs the load.
    """
    check = "brief" if trial.plan.recovery_check == "usual" else trial.plan.recovery_check
    plan = judged_on_something(trial.plan).model_copy(update={"seed": seed, "recovery_check": check})
    return Job(plan, keeping=Keep.ALL, observe=Meter, has_report=False, reports_progress=True)


def _figures(trial: Trial, run: JudgedRun) -> RunFigures:
    """Raises the error of a job that made no run. Only the runner knows where a run from another machine is stored."""
    if run.seen is None:
        raise run.error or HarnessError(run.problem)
    figures: RunFigures = run.seen
    return figures | {
        "run": run.folder,
        "experiment": trial.name,
        "cuts_each_node": trial.cuts_each_node,
        "gap": trial.gap or _gap(trial, figures),
    }


def _gap(trial: Trial, run: RunFigures) -> str | None:
    """Returns why a cut that was planned as a test turned out to be none."""
    if not trial.plan.script:
        return None
    if not run["is_partitioned"]:
        return "the effect of the cut was not confirmed"
    has_clients = not set(resolve(judged_on_something(trial.plan)).system.serving).isdisjoint(run["cut_off"])
    if has_clients and (run["asked"]["minority"] or 0) < ASKED_MIN:
        return "too few requests went to the side that was cut off"
    if run["primaries"] is None and not trial.cuts_each_node:
        if trial.plan.cluster.name != "sim":
            return "its primary is unknown, and may be another node in each run"
        if trial.plan.failover_waits:
            return "its primary is unknown, and the cut that waited for a failover may have missed it"
    return None


def _with_capacity(entrant: Entrant) -> Subject | None:
    """Returns what to search, if an entrant has a capacity and its workload has a rate."""
    experiment = resolve(judged_on_something(entrant.written))
    subject = Subject(experiment, next(iter(share_claims(experiment.claims)), None))
    return subject if subject.capacities and subject.has_rate else None


def _highest_loads(runner: Runner, subject: Subject) -> TargetFigures:
    """Returns the result of the search, with a run that shows each of its loads."""
    folders: dict[tuple[float | None, bool, Verdict], str] = {}

    def execute(step: Step) -> Reading | None:
        run = runner.run(Job(step.plan, keeping=Keep.ALL, observe=Gauge, has_report=False))
        if run and run.error:
            raise run.error
        if run:
            folders[step.plan.workload.options["rate"], bool(step.plan.families), run.seen.verdict] = run.folder
        return run.seen if run else None

    found = Search(subject, execute).tipping_point()
    runs = {
        "served": folders.get((found.served, False, Verdict.PASS)),
        "recovered": folders.get((found.recovered, True, Verdict.PASS)),
        "tipped": folders.get((found.tipped, True, Verdict.FAIL)),
    }
    return {"overload": found.to_json(), "overload_runs": {load: run for load, run in runs.items() if run}}
