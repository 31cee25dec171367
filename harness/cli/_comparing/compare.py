# mypy: disallow-any-explicit
"""The implementation of `splitbrain compare`, which measures several targets and prints a table."""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping, Sequence
from pathlib import Path

from rich.console import Console

from splitbrain.harness.batch._comparing import cells, comparison, conditions, contenders, isolation, pooling, tipping
from splitbrain.harness.batch._comparing import plans as own_plans
from splitbrain.harness.batch._comparing.advice import advise
from splitbrain.harness.batch._workers import parallel
from splitbrain.harness.cli import show
from splitbrain.harness.cli._comparing import answer, cap_table, csv_rows
from splitbrain.harness.cli._comparing import runs as _comparison_runs
from splitbrain.harness.cli._options import plan_from_options
from splitbrain.harness.cli._options.batch_options import limit_s
from splitbrain.harness.cli._preparing import prepared_plan, probed_plan
from splitbrain.harness.cli.output import echo, saving
from splitbrain.harness.contracts import files, plugins
from splitbrain.harness.contracts._documents.comparison import (
    Advice,
    ComparisonDocument,
    TargetFigures,
    Targets,
)
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.running import advice
from splitbrain.harness.running.execution._starting.admission import admit
from splitbrain.harness.running.planning._nemeses.unused_options import refuse_unused_options
from splitbrain.harness.running.planning._resolving.experiment import Experiment, resolve
from splitbrain.harness.running.planning._suitability.refusal import require_suitable
from splitbrain.harness.running.planning.plan import Plan

_SIMULATED_SEEDS = 3
"""The default number of seeds in the simulator: the fewest whose median is not one of the extremes."""

_FAULTS = ("nemesis", "nemeses", "script")
"""The option and the fields with which a user chooses the faults, or asks for none."""

_UNWRAPPED_COLUMNS = 1000
"""The width of the output in a file or a pipe, where each row of a table should be one line."""


def compare(
    targets: Sequence[str],
    plan_file: Path | None,
    runs_root: Path,
    *,
    every: bool,
    jobs: int | None,
    markdown_file: Path | None,
    as_json: bool,
    csv_file: Path | None = None,
    seeds: int | None = None,
    budget: str | None = None,
    cpu_budget: str | None = None,
    no_extra_runs: bool = False,
    verbose: bool = True,
    **given: object,
) -> int:
    """Compares the targets and returns the exit code.

    `every` selects all targets that can be simulated. `given` holds the command's plan options.
    """
    budgets_s = limit_s(budget), limit_s(cpu_budget)
    listed = contenders.listed_in(plan_file)
    if every and targets:
        raise UsageError("compare takes the names of targets, or --all, not both")
    chosen = contenders.named(comparison.everybody() if every else targets, listed) or listed.contenders
    if not chosen:
        raise UsageError("compare takes the names of targets, or --all, or a plan with `contenders`")
    stated = {*plan_from_options._planned(plan_file), *(name for name, value in given.items() if value is not None)}
    written = _written_plans(chosen, plan_file, given, runs_root, is_mixed=every)
    has_default_faults = stated.isdisjoint(_FAULTS)
    experiments = _experiments(written, stated, has_default_faults=has_default_faults)
    plans = [experiment.plan for experiment in experiments.values()]
    is_repeated = plans[0].cluster.name == "sim" and "seed" not in stated
    count = seeds or listed.seeds or (_SIMULATED_SEEDS if is_repeated else 1)
    wanted = [(plans[0].seed + number) % (1 << 63) for number in range(count)]
    by_label = dict(zip(experiments, plans, strict=True))
    runner = _comparison_runs.Runner(by_label, runs_root, jobs or parallel.processors(), *budgets_s)
    runs = runner.measure(wanted)
    if unmeasured := [label for label in by_label if label not in runs]:
        echo(f"splitbrain: the budget ended before the first run of {', '.join(unmeasured)}; raise it", err=True)
    if not runs:
        if as_json:
            nothing: ComparisonDocument = {"targets": {}, "seed": wanted[0], "seeds": [], "report": None}
            echo(json.dumps(nothing))
        return Verdict.INCONCLUSIVE.exit_code
    omitted = "--no-extra-runs omitted the test" if no_extra_runs else ""
    if not has_default_faults and not plans[0].families:
        omitted = "the plan asks for no faults"
    extra = runner.add_extra_runs(runs, omitted=omitted)
    used = wanted[: min(map(len, runs.values()))]
    measured = {
        label: pooling.pooled(label, of_target, extra.get(label)) | {"seeds_planned": count}
        for label, of_target in runs.items()
    }
    at_own_rates = {label: comparison.judged_on_something(written[label]) for label in runs}
    for label, found in runner.tipping_points(at_own_rates, is_wanted=not no_extra_runs).items():
        measured[label][tipping.FIELD] = found.to_json()
    if every:
        measured = dict(sorted(measured.items(), key=lambda item: comparison.rank(item[1])))
    page = None
    with saving():
        page = plugins.load("outputs", "compare")(measured, runs_root)
    caption = _caption([experiments[label] for label in runs], used)
    if as_json:
        document: ComparisonDocument = {
            "targets": measured,
            "advice": advise(measured),
            "seed": used[0],
            "seeds": used,
            "runs": {label: [run["run"] for run in of_target] for label, of_target in runs.items()},
            "report": str(page) if page else None,
        }
        echo(json.dumps(document))
    else:
        _show(measured, caption, page, verbose=verbose)
    if markdown_file is not None:
        with saving():
            cap_table.write_markdown(markdown_file, measured, caption)
    if csv_file is not None:
        with saving():
            files.write(csv_file, csv_rows.text(measured))
    verdicts = [*map(_verdict, measured.values()), *(Verdict.INCONCLUSIVE for _ in unmeasured)]
    return Verdict.worst(verdicts).exit_code


def _written_plans(
    chosen: Sequence[contenders.Contender],
    plan_file: Path | None,
    given: dict[str, object],
    runs_root: Path,
    *,
    is_mixed: bool,
) -> dict[str, Plan]:
    """Returns the checked plan of each contender by its label. With `is_mixed`, each keeps its default workload."""
    targets = [contender.target() for contender in chosen]
    plans = [plan_from_options._plan(target, plan_file, given) for target in targets]
    planned = plan_from_options._planned(plan_file)
    plan_from_options._note_replaced(targets, plan_file, given)
    if planned.get("arrivals", "fixed") != "fixed":
        echo(f"note: a comparison uses fixed arrivals, not the `arrivals` of {plan_file}", err=True)
    has_workload = given["workload"] is not None or "workload" in planned
    for place, contender in enumerate(chosen):
        with contender.located():
            conditions.check_target(plans[place])
            plans[place] = probed_plan(plans[place], runs_root, has_named_workload=has_workload)
    if is_mixed and not has_workload:
        plans = [conditions.with_default_workload(plan) for plan in plans]
    elif not has_workload:
        plans = conditions.with_one_workload(plans)
        if len({plan.workload.name for plan in plans}) > 1:
            echo("note: the targets have no default workload in common, so each runs its own", err=True)
    written = {}
    labels = contenders.labels(chosen, [plan.target for plan in plans])
    for label, contender, plan in zip(labels, chosen, plans, strict=True):
        with contender.located():
            seeded = prepared_plan(plan, runs_root).model_copy(update={"seed": plans[0].seed})
            written[label] = conditions.for_measuring(seeded)
            experiment = resolve(comparison.judged_on_something(written[label]))
            require_suitable(experiment, plan_file)
            refuse_unused_options(experiment, plan_file)
            admit(experiment)
    return written


def _experiments(
    written: Mapping[str, Plan], stated: Collection[str], *, has_default_faults: bool
) -> dict[str, Experiment]:
    """Completes the plans. `stated` names the fields and options that the user has set."""
    plans = list(map(conditions.with_plain_statements, written.values()))
    if has_default_faults:
        plans = own_plans.by_default(plans, stated)
    plans = isolation.with_contention(list(written.values()), plans, stated)
    experiments = [resolve(comparison.judged_on_something(plan)) for plan in plans]
    if "concurrency" not in stated:
        experiments = [resolve(plan) for plan in conditions.with_spare_clients(experiments)]
    uncut: dict[str, list[str]] = {}
    for label, experiment in zip(written, experiments, strict=True):
        if has_default_faults and not experiment.plan.script:
            reason = own_plans.obstacle(experiment) or f"the load is shorter than {own_plans.TIME_S_MIN:g} s"
            uncut.setdefault(reason, []).append(label)
    if uncut and all(len(plan.node_names) == 1 for plan in plans):
        echo("note: single servers get no faults by default: choose some, as with --nemesis power", err=True)
    else:
        for reason, labels in uncut.items():
            echo(f"note: no partitions for {', '.join(labels)}: {reason}", err=True)
    if note := advice.before_run(experiments[0]):
        echo(f"note: {note}", err=True)
    return dict(zip(written, experiments, strict=True))


def _verdict(column: TargetFigures) -> Verdict:
    """Returns a verdict on whether the target could be measured. Consistency does not affect this verdict.

    A harness failure is an error. The target passes if it served any request, and is otherwise inconclusive.
    """
    if column["problem"]:
        return Verdict.ERROR
    answered = any(latency["p50"] is not None for latency in column["latency_ms"].values())
    return Verdict.PASS if answered else Verdict.INCONCLUSIVE


def _caption(experiments: Sequence[Experiment], seeds: Sequence[int]) -> str:
    plans = [experiment.plan for experiment in experiments]
    plan = plans[0]
    workloads = ", ".join(dict.fromkeys(each.workload.name for each in plans))
    sizes = sorted({each.nodes for each in plans})
    nodes = "1 node" if sizes == [1] else f"{' or '.join(map(str, sizes))} nodes"
    has_regions = len(plan.regions) > 1 and conditions.has_own_regions(experiments[0])
    regions = f" in {len(plan.regions)} regions" if has_regions else ""
    faults = " or ".join(dict.fromkeys(", ".join(each.families) or "none" for each in plans))
    used = f"seed {seeds[0]}" if len(seeds) == 1 else f"seeds {seeds[0]} to {seeds[-1]}"
    return f"{workloads} on {plan.cluster.name}, {nodes}{regions}, {plan.time:g} s, faults: {faults}, {used}"


def _fit_across(labels: Collection[str], width: int) -> bool:
    """Returns whether the labels are few, and each fits above its column if the columns share the width equally."""
    return len(labels) <= cap_table.TARGETS_ACROSS_MAX and (len(labels) + 1) * (max(map(len, labels)) + 2) <= width


def _show(measured: Targets, caption: str, page: Path | None, *, verbose: bool) -> None:
    out = show.console()
    if not out.is_terminal:
        out.width = _UNWRAPPED_COLUMNS
    out.print(show.plain(caption))
    (_show_everything if verbose else _show_answer)(out, measured)
    if page:
        out.print(show.plain(page), style="dim", soft_wrap=True)


def _show_answer(out: Console, measured: Targets) -> None:
    footnotes = cells.Footnotes()
    table = answer.across(measured, footnotes)
    legend = " ".join(footnotes.lines())
    width = sum(max(map(len, column)) + 2 for column in zip(*table, strict=True)) - 2
    if len(measured) > cap_table.TARGETS_ACROSS_MAX or (len(measured) > 2 and width > out.width):
        table, legend = answer.down(measured)
    _print_table(out, table)
    if legend:
        out.print(show.plain(legend), style="dim")
    out.print()
    choices = advise(measured)
    for choice, costs in zip(choices, answer.costs(choices, measured), strict=True):
        is_in_table = len(measured) > cap_table.TARGETS_ACROSS_MAX and choice["requires"]
        _print_choice(out, choice, [] if is_in_table else costs)
    if budget := cells.budget_note(measured):
        out.print(show.plain(budget), style="dim")
    for label, column in measured.items():
        if column["problem"] and column["models"] is not None:  # otherwise, the advice quotes it
            out.print(f"{show.plain(label)}: {show.plain(column['problem'])}")
    out.print("All figures are on the page, and in the output of --verbose.", style="dim")


def _show_everything(out: Console, measured: Targets) -> None:
    footnotes = cells.Footnotes()
    if _fit_across(measured, out.width):
        tables = [[["", *measured], *cap_table.across(measured, footnotes)]]
    else:  # two tables, since one is wider than most terminals
        tables = [
            [cap_table.heads(measured, part), *cap_table.down(measured, part, footnotes=footnotes)]
            for part in cap_table.PARTS
        ]
    tables += [cap_table._by_region(measured), tipping.table(measured), cells.extra_runs(measured)]
    for table in filter(None, tables):
        _print_table(out, table)
        out.print()
    for line in footnotes.lines():
        out.print(show.plain(line), style="dim")
    for target, column in measured.items():
        if column["summary"]:
            out.print(show.plain(column["summary"]))
        if column["problem"]:
            out.print(f"{show.plain(target)}: {show.plain(column['problem'])}")
    for choice in advise(measured):
        out.print()
        _print_choice(out, choice, choice["costs"])
    out.print()
    for note in cells.notes(measured):
        out.print(show.plain(note), style="dim")


def _print_table(out: Console, headed: Sequence[Sequence[str]]) -> None:
    heads, *rows = headed
    table = show.table(*map(show.plain, heads))
    for shown, head in zip(table.columns, heads, strict=True):
        shown.no_wrap = head == "target"
    for row in rows:
        table.add_row(*map(show.plain, row))
    out.print(table)


def _print_choice(out: Console, choice: Advice, costs: Sequence[str]) -> None:
    out.print(show.plain(f"{choice['need']}: {choice['answer']}"), style="bold")
    for cost in costs:
        out.print(f"  {show.plain(cost)}")
