# mypy: disallow-any-explicit
"""The implementation of `splitbrain compare`, which measures several targets and prints a table."""

from __future__ import annotations

import json
from collections.abc import Collection, Sequence
from pathlib import Path

from rich.console import Console

from splitbrain.harness.batch._comparing import cells, comparison, contenders, pooling, tipping
from splitbrain.harness.batch._comparing.advice import advise
from splitbrain.harness.cli import show
from splitbrain.harness.cli._comparing import answer, cap_table, csv_rows, several_workloads, terminal
from splitbrain.harness.cli._comparing.preparing import Request, experiments_of, written_plans
from splitbrain.harness.cli._options.batch_options import limit_s
from splitbrain.harness.cli.output import echo, saving
from splitbrain.harness.contracts import files, plugins
from splitbrain.harness.contracts._documents.comparison import (
    ComparisonDocument,
    Targets,
)
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.verdict import Verdict

_SIMULATED_SEEDS = 3
"""The default number of seeds in the simulator: the fewest whose median is not one of the extremes."""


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
    workloads = _workloads(given["workload"])
    given["workload"] = next(iter(workloads), None)
    outputs = as_json, markdown_file, csv_file
    request = Request(chosen, plan_file, given, runs_root, seeds or listed.seeds, jobs, budgets_s, *outputs)
    if len(workloads) > 1:
        return several_workloads.compare(request, workloads)
    stated, has_default_faults = request.stated, request.has_default_faults
    written = written_plans(request, is_mixed=every)
    experiments = experiments_of(written, stated, has_default_faults=has_default_faults)
    plans = [experiment.plan for experiment in experiments.values()]
    is_repeated = plans[0].cluster.name == "sim" and "seed" not in stated
    count = request.seeds or (_SIMULATED_SEEDS if is_repeated else 1)
    wanted = [(plans[0].seed + number) % (1 << 63) for number in range(count)]
    by_label = dict(zip(experiments, plans, strict=True))
    runner = request.runner(by_label)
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
    caption = terminal.caption([experiments[label] for label in runs], used)
    headline = plugins.load("outputs", "splitbrain.reports.compare:_headline_of")(measured)
    if as_json:
        document: ComparisonDocument = {
            "targets": measured,
            "headline": headline,
            "advice": advise(measured),
            "seed": used[0],
            "seeds": used,
            "runs": {label: [run["run"] for run in of_target] for label, of_target in runs.items()},
            "report": str(page) if page else None,
        }
        echo(json.dumps(document))
    else:
        _show(measured, headline, caption, page, verbose=verbose)
    if markdown_file is not None:
        with saving():
            cap_table.write_markdown(markdown_file, measured, caption)
    if csv_file is not None:
        with saving():
            files.write(csv_file, csv_rows.text(measured))
    verdicts = [*map(terminal.verdict, measured.values()), *(Verdict.INCONCLUSIVE for _ in unmeasured)]
    return Verdict.worst(verdicts).exit_code


def _workloads(option: object) -> list[str]:
    """Returns the distinct workloads that `--workload` lists."""
    names = filter(None, (name.strip() for name in str(option or "").split(",")))
    return list(dict.fromkeys(plugins.spelled("workloads", name) for name in names))


def _fit_across(labels: Collection[str], width: int) -> bool:
    """Returns whether the labels are few, and each fits above its column if the columns share the width equally."""
    return len(labels) <= cap_table.TARGETS_ACROSS_MAX and (len(labels) + 1) * (max(map(len, labels)) + 2) <= width


def _show(measured: Targets, headline: Sequence[str], caption: str, page: Path | None, *, verbose: bool) -> None:
    out = terminal.console()
    terminal.print_headline(out, headline)
    out.print(show.plain(caption), style="dim")
    (_show_everything if verbose else _show_answer)(out, measured)
    if page:
        out.print(f"page: {show.plain(page)}", style="dim", soft_wrap=True)


def _show_answer(out: Console, measured: Targets) -> None:
    footnotes = cells.Footnotes()
    table = answer.across(measured, footnotes)
    legend = " ".join(footnotes.lines())
    width = sum(max(map(len, column)) + 2 for column in zip(*table, strict=True)) - 2
    if len(measured) > cap_table.TARGETS_ACROSS_MAX or (len(measured) > 2 and width > out.width):
        table, legend = answer.down(measured)
    terminal.print_table(out, table)
    if legend:
        out.print(show.plain(legend), style="dim")
    out.print()
    choices = advise(measured)
    for choice, costs in zip(choices, answer.costs(choices, measured), strict=True):
        is_in_table = len(measured) > cap_table.TARGETS_ACROSS_MAX and choice["requires"]
        terminal.print_choice(out, choice["need"], choice["answer"], [] if is_in_table else costs)
    if budget := cells.budget_note(measured):
        out.print(show.plain(budget), style="dim")
    for label, column in measured.items():
        if column["problem"] and column["models"] is not None:  # otherwise, the advice quotes it
            out.print(f"{show.plain(label)}: {show.plain(column['problem'])}")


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
        terminal.print_table(out, table)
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
        terminal.print_choice(out, choice["need"], choice["answer"], choice["costs"])
    out.print()
    for note in cells.notes(measured):
        out.print(show.plain(note), style="dim")
