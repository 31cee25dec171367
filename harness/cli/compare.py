"""The work of `splitbrain compare`, which prepares the contenders, conducts the experiment and publishes its result."""

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from splitbrain.harness.basics import files, plugins
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.budget import Budget
from splitbrain.harness.batch.judged_run import Job
from splitbrain.harness.batch.runner import Runner, runner_for
from splitbrain.harness.cli import plan_options
from splitbrain.harness.cli.options import limit_s
from splitbrain.harness.compare import advice, contenders, exports, method, view
from splitbrain.harness.compare.method import Pair
from splitbrain.harness.compare.plans import OWN_FAULTS, TIME_S_MIN, Entrant, entrants
from splitbrain.harness.documents.comparison import ComparisonDocument, RunFigures, TargetFigures
from splitbrain.harness.plans.admission import refuse_unused_options, require_suitable
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running import admission
from splitbrain.harness.running.admission import admit
from splitbrain.harness.search import overload
from splitbrain.harness.terminal import show
from splitbrain.harness.terminal.output import echo, saving
from splitbrain.harness.terminal.progress import Overview, prepared_plan, probed_plan
from splitbrain.harness.terminal.run_screen import nodes_in_words
from splitbrain.harness.verdicts.models import LADDER

BEGIN, END = "<!-- compare: table -->", "<!-- compare: end -->"

_FAULTS = ("nemesis", "nemeses", "script")
"""The option and the fields with which a user chooses the faults, or asks for none."""


def run_comparison(
    targets: Sequence[str],
    plan_file: Path | None,
    runs_root: Path,
    *,
    every: bool,
    jobs: int | None,
    markdown: Path | None,
    as_json: bool,
    csv_file: Path | None,
    seeds: int | None,
    budget: str | None,
    cpu_budget: str | None,
    no_extra_runs: bool,
    verbose: bool,
    ray: str | None,
    **given: object,
) -> int:
    """Compares the targets and returns the exit code.

    `every` selects all targets that can be simulated. `given` holds the command's plan options.
    """
    limits_s = limit_s(budget), limit_s(cpu_budget)
    listed = contenders.listed_in(plan_file)
    if every and targets:
        raise UsageError("compare takes the names of targets, or --all, not both")
    chosen = contenders.named(contenders.portable_targets() if every else targets, listed) or listed.contenders
    if not chosen:
        raise UsageError("compare takes the names of targets, or --all, or a plan with `contenders`")
    request = Request(chosen, plan_file, given, runs_root)
    field = _entrants(request, is_mixed=every)
    plans = [contenders.judged_on_something(entrant.control.plan) for entrant in field.values()]
    wanted = [(plans[0].seed + number) % (1 << 63) for number in range(seeds or listed.seeds or 1)]
    omitted = "--no-extra-runs omitted the test" if no_extra_runs else ""
    if not any(entrant.trials for entrant in field.values()):
        omitted = "the plan has no faults"
    with runner_for(plans, runs_root, Budget(*limits_s), jobs=jobs, ray=ray) as runner:
        measured = _measure(runner, field, wanted, omitted)
    if unmeasured := [str(pair) for pair in field if pair not in measured]:
        echo(f"splitbrain: the budget ended before the first runs of {'; '.join(unmeasured)}; raise it", err=True)
    if every:
        measured = dict(sorted(measured.items(), key=lambda item: _consistency_rank(item[1])))
    document = _document(measured, field, wanted[0])
    if measured:
        with saving():
            document["report"] = str(plugins.load("outputs", "compare")(document, runs_root))
    _publish(document, markdown, csv_file, as_json=as_json, verbose=verbose)
    verdicts = [*map(measurement_verdict, measured.values()), *(Verdict.INCONCLUSIVE for _ in unmeasured)]
    return Verdict.worst(verdicts).exit_code


def _measure(
    runner: Runner, field: Mapping[Pair, Entrant], seeds: Sequence[int], omitted: str
) -> dict[Pair, TargetFigures]:
    """Conducts the experiment, and shows the progress of its planned runs."""

    def name(job: Job) -> str:
        pair, trial = job.tag
        return ", ".join(filter(None, [str(pair), trial.name, f"seed {job.plan.seed}" * (len(seeds) > 1)]))

    def hear(job: Job, news: tuple[str, float]) -> None:
        overview.hear(f"{job.tag}, extra runs" if isinstance(job.tag, Pair) else name(job), news)

    with Overview(list(map(name, method.jobs_of(field, seeds)))) as overview:
        runner.follow(hear)
        return method.measure(runner, field, seeds, omitted=omitted, on_run=lambda job: overview.done(name(job)))


def measurement_verdict(column: RunFigures) -> Verdict:
    """Returns a verdict on whether the target could be measured. Consistency does not affect this verdict.

    A harness failure is an error. The target passes if it served any request, and is otherwise inconclusive.
    """
    if column["problem"]:
        return Verdict.ERROR
    answered = any(latency["p50"] is not None for latency in column["latency_ms"].values())
    return Verdict.PASS if answered else Verdict.INCONCLUSIVE


# Turns the arguments of `splitbrain compare` into its entrants. Every usage error is raised before anything runs.


@dataclass(frozen=True, slots=True)
class Request:
    """The arguments of a comparison that concern its plans. `given` holds the command's plan options."""

    chosen: Sequence[contenders.Contender]
    plan_file: Path | None
    given: dict[str, object]
    runs_root: Path

    @property
    def stated(self) -> set[str]:
        """The fields and options that the user has set."""
        options = (name for name, value in self.given.items() if value is not None)
        return {*plan_options._planned(self.plan_file), *options}


def _entrants(request: Request, *, is_mixed: bool) -> dict[Pair, Entrant]:
    """Plans each workload on its own, so that its runs do not depend on the others."""
    names = filter(None, (name.strip() for name in str(request.given["workload"] or "").split(",")))
    workloads: list[str | None] = list(dict.fromkeys(plugins.spelled("workloads", name) for name in names))
    has_own_faults = not request.stated.isdisjoint(_FAULTS)
    field: dict[Pair, Entrant] = {}
    for workload in workloads or [None]:
        seed = next((entrant.written.seed for entrant in field.values()), request.given["seed"])
        own = replace(request, given={**request.given, "workload": workload, "seed": seed})
        written = written_plans(own, is_mixed=is_mixed)
        planned = entrants(list(written.values()), request.stated, has_own_faults=has_own_faults)
        field |= {Pair(label, one.written.workload.name): one for label, one in zip(written, planned, strict=True)}
    plans = [trial.plan for entrant in field.values() for trial in (*entrant.trials[:1], entrant.control)]
    experiments = [resolve(contenders.judged_on_something(plan)) for plan in plans]
    for experiment in experiments:
        admit(experiment)
    if not has_own_faults:
        _note_uncut(field)
    if note := admission.hints_before_run(experiments[0]):
        echo(f"note: {note}", err=True)
    return field


def written_plans(request: Request, *, is_mixed: bool = False) -> dict[str, Plan]:
    """Returns the checked plan of each contender by its label. With `is_mixed`, each keeps its default workload."""
    chosen, plan_file, given, runs_root = request.chosen, request.plan_file, request.given, request.runs_root
    targets = [contender.target() for contender in chosen]
    plans = [plan_options._plan(target, plan_file, given) for target in targets]
    planned = plan_options._planned(plan_file)
    plan_options._note_replaced(targets, plan_file, given)
    if planned.get("arrivals", "fixed") != "fixed":
        echo(f"note: a comparison uses fixed arrivals, not the `arrivals` of {plan_file}", err=True)
    has_workload = given["workload"] is not None or "workload" in planned
    for place, contender in enumerate(chosen):
        with contender.located():
            contenders.check_target(plans[place])
            plans[place] = probed_plan(plans[place], runs_root, has_named_workload=has_workload)
    if is_mixed and not has_workload:
        plans = [contenders.with_default_workload(plan) for plan in plans]
    elif not has_workload:
        plans = contenders.with_one_workload(plans)
        if len({plan.workload.name for plan in plans}) > 1:
            echo("note: the targets have no default workload in common, so each runs its own", err=True)
    written = {}
    labels = contenders.labels(chosen, [plan.target for plan in plans])
    for label, contender, plan in zip(labels, chosen, plans, strict=True):
        with contender.located():
            seeded = prepared_plan(plan, runs_root).model_copy(update={"seed": plans[0].seed})
            written[label] = contenders.with_plain_statements(overload.for_measuring(seeded))
            experiment = resolve(contenders.judged_on_something(written[label]))
            require_suitable(experiment, plan_file)
            refuse_unused_options(experiment, plan_file)
            admit(experiment)
    return written


def _note_uncut(field: Mapping[Pair, Entrant]) -> None:
    uncut: dict[str, dict[str, None]] = {}
    for pair, entrant in field.items():
        if not entrant.trials:
            uncut.setdefault(entrant.obstacle or f"the load is shorter than {TIME_S_MIN:g} s", {})[pair.label] = None
    if uncut and all(len(entrant.written.node_names) == 1 for entrant in field.values()):
        echo("note: single servers get no faults by default: choose some, as with --nemesis power", err=True)
        return
    for reason, labels in uncut.items():
        echo(f"note: no partitions for {', '.join(labels)}: {reason}", err=True)


# The document, and its views.


def _document(measured: Mapping[Pair, TargetFigures], field: Mapping[Pair, Entrant], seed: int) -> ComparisonDocument:
    examples = [
        advice.example_of({pair.label: column for pair, column in measured.items() if pair.workload == workload})
        for workload in dict.fromkeys(pair.workload for pair in measured)
    ]
    has_one_workload_each = len({pair.label for pair in field}) == len(field)
    targets = {pair.label: column for pair, column in measured.items() if has_one_workload_each}
    seeds = next((column["seeds"] for column in measured.values()), [])
    return {
        "targets": targets,
        "examples": examples,
        "headline": advice.headline(examples),
        "caption": _caption(list(field.values()), seeds or [seed]),
        "labels": advice.labels_of(examples),
        "advice": advice.advise(targets),
        "seed": seed,
        "seeds": seeds,
        "runs": {label: [run["run"] for run in column["runs"]] for label, column in targets.items()},
        "report": None,
    }


def _consistency_rank(column: TargetFigures) -> tuple[int, float]:
    """Sorts targets with stronger models first, and then those that serve less on the minority side."""
    names = [rung.name for rung in LADDER]
    model = column["strongest_model"]
    return names.index(model) if model in names else len(names), column["availability"]["minority"] or 0.0


def _caption(field: Sequence[Entrant], seeds: Sequence[int]) -> str:
    plans = [entrant.control.plan for entrant in field]
    nodes = nodes_in_words((plan.nodes for plan in plans), plans[0].cluster.name)
    faults = "no faults"
    if first := next((entrant.trials[0] for entrant in field if entrant.trials), None):
        faults = f"faults: {', '.join(first.plan.families)}"
        if first.gap != OWN_FAULTS:
            faults = f"{first.name} for {first.plan.script[0].lasts:g} s (other runs cut other nodes)"
    used = f"seed {seeds[0]}" if len(seeds) == 1 else f"seeds {seeds[0]} to {seeds[-1]}"
    return f"{nodes}, {plans[0].time:g} s of load, {faults}, {used}"


def _publish(
    document: ComparisonDocument, markdown: Path | None, csv_file: Path | None, *, as_json: bool, verbose: bool
) -> None:
    if as_json:
        echo(json.dumps(document))
    if not document["examples"]:
        return
    if not as_json:
        show.draw(view.outline(document), verbose=verbose)
    if markdown is not None:
        drawn = plugins.load("outputs", "splitbrain.reports.markdown:drawn")
        with saving():
            write_between_markers(markdown, drawn(view.outline(document | {"report": None})))
    if csv_file is not None:
        examples = document["examples"]
        named = {str(Pair(label, one["workload"])): of for one in examples for label, of in one["targets"].items()}
        with saving():
            files.write(csv_file, exports.as_csv(document["targets"] or named))


def write_between_markers(file: Path, content: str) -> None:
    """Writes Markdown between the `BEGIN` and `END` markers in `file`. Creates the file if it does not exist.

    Raises `UsageError` if an existing file lacks the markers, so that hand-written text is never overwritten.
    """
    text = f"{BEGIN}\n{content}{END}\n"
    try:
        if file.exists():
            before, found, rest = file.read_text(encoding="utf-8").partition(f"{BEGIN}\n")
            _, closed, after = rest.partition(f"{END}\n")
            if not (found and closed):
                raise UsageError(f"cannot find where to put the table in {file}: add the lines {BEGIN} and {END}")
            text = before + text + after
    except (OSError, UnicodeError) as problem:
        raise UsageError(f"--markdown {file}: {problem}") from problem
    files.write(file, text)
