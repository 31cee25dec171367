"""The implementation of `splitbrain compare`, which measures several targets and prints a table."""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping, Sequence
from dataclasses import asdict
from pathlib import Path
from typing import Any

from splitbrain.harness.batch._comparing import cells, comparison, conditions, contenders, pooling, tipping
from splitbrain.harness.batch._comparing.advice import advise
from splitbrain.harness.batch._workers import parallel
from splitbrain.harness.cli import show
from splitbrain.harness.cli._comparing import cap_table, csv_rows
from splitbrain.harness.cli._comparing import runs as _comparison_runs
from splitbrain.harness.cli._options import plan_from_options
from splitbrain.harness.cli._options.batch_options import limit_s
from splitbrain.harness.cli._preparing import prepared_plan
from splitbrain.harness.cli.output import echo, saving
from splitbrain.harness.contracts import files, plugins
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.running import advice
from splitbrain.harness.running.execution._starting.admission import admit
from splitbrain.harness.running.planning._resolving.experiment import Experiment, resolve
from splitbrain.harness.running.planning.plan import Plan

_SIMULATED_SEEDS = 3
"""The default number of seeds in the simulator: the fewest whose median is not one of the extremes."""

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
    **given: Any,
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
    experiments = _experiments(chosen, plan_file, given, runs_root, is_mixed=every)
    plans = [experiment.plan for experiment in experiments.values()]
    has_seed = given["seed"] is not None or "seed" in plan_from_options._planned(plan_file)
    count = seeds or listed.seeds or (_SIMULATED_SEEDS if plans[0].cluster.name == "sim" and not has_seed else 1)
    wanted = [(plans[0].seed + number) % (1 << 63) for number in range(count)]
    by_label = dict(zip(experiments, plans, strict=True))
    runner = _comparison_runs.Runner(by_label, runs_root, jobs or parallel.processors(), *budgets_s)
    runs = runner.measure(wanted)
    extra = runner.add_extra_runs(runs, is_wanted=not no_extra_runs)
    used = wanted[: min(map(len, runs.values()))]
    measured = {
        label: pooling.pooled(label, of_target, extra.get(label)) | {"seeds_planned": count}
        for label, of_target in runs.items()
    }
    for label, found in runner.tipping_points(is_wanted=not no_extra_runs).items():
        measured[label][tipping.FIELD] = found.model_dump()
    if every:
        measured = dict(sorted(measured.items(), key=lambda item: comparison.rank(item[1])))
    page = None
    with saving():
        page = plugins.load("outputs", "compare")(measured, runs_root)
    caption = _caption(plans, used)
    if as_json:
        folders = {label: [run["run"] for run in of_target] for label, of_target in runs.items()}
        about = {"seed": used[0], "seeds": used, "runs": folders, "report": page and str(page)}
        echo(json.dumps({"targets": measured, "advice": list(map(asdict, advise(measured))), **about}))
    else:
        _show(measured, caption, page)
    if markdown_file is not None:
        with saving():
            cap_table.write_markdown(markdown_file, measured, caption)
    if csv_file is not None:
        with saving():
            files.write(csv_file, csv_rows.text(measured))
    return Verdict.worst(map(_verdict, measured.values())).exit_code


def _experiments(
    chosen: Sequence[contenders.Contender],
    plan_file: Path | None,
    given: dict[str, Any],
    runs_root: Path,
    *,
    is_mixed: bool,
) -> dict[str, Experiment]:
    """Returns the experiment of each contender by its label. With `is_mixed`, each keeps its default workload."""
    targets = [contender.target() for contender in chosen]
    plans = [plan_from_options._plan(target, plan_file, given) for target in targets]
    planned = plan_from_options._planned(plan_file)
    plan_from_options._note_replaced(targets, plan_file, given)
    if planned.get("arrivals", "fixed") != "fixed":
        echo(f"note: a comparison uses fixed arrivals, not the `arrivals` of {plan_file}", err=True)
    for contender, plan in zip(chosen, plans, strict=True):
        with contender.located():
            conditions.check_target(plan)
    has_workload = given["workload"] is not None or "workload" in planned
    if is_mixed and not has_workload:
        plans = [conditions.with_default_workload(plan) for plan in plans]
    elif not has_workload:
        plans = conditions.with_one_workload(plans)
        if len({plan.workload.name for plan in plans}) > 1:
            echo("note: the targets have no default workload in common, so each runs its own", err=True)
    experiments = {}
    labels = contenders.labels(chosen, [plan.target for plan in plans])
    for label, contender, plan in zip(labels, chosen, plans, strict=True):
        with contender.located():
            seeded = prepared_plan(plan, runs_root).model_copy(update={"seed": plans[0].seed})
            measuring = conditions.for_measuring(seeded)
            experiments[label] = resolve(comparison.judged_on_something(measuring))
            admit(experiments[label])
    if given["concurrency"] is None and "concurrency" not in planned:
        spared = conditions.with_spare_clients(list(experiments.values()))
        experiments = {label: resolve(plan) for label, plan in zip(labels, spared, strict=True)}
    if note := advice.before_run(experiments[labels[0]]):
        echo(f"note: {note}", err=True)
    return experiments


def _verdict(column: Mapping[str, Any]) -> Verdict:
    """Returns a verdict on whether the target could be measured. Consistency does not affect this verdict.

    A harness failure is an error. The target passes if it served any request, and is otherwise inconclusive.
    """
    if column["problem"]:
        return Verdict.ERROR
    answered = any(latency["p50"] is not None for latency in column["latency_ms"].values())
    return Verdict.PASS if answered else Verdict.INCONCLUSIVE


def _caption(plans: Sequence[Plan], seeds: Sequence[int]) -> str:
    plan = plans[0]
    workloads = ", ".join(dict.fromkeys(each.workload.name for each in plans))
    nodes = " or ".join(map(str, sorted({each.nodes for each in plans})))
    regions = f" in {len(plan.regions)} regions" if len(plan.regions) > 1 else ""
    faults = ", ".join(plan.families) or "none"
    used = f"seed {seeds[0]}" if len(seeds) == 1 else f"seeds {seeds[0]} to {seeds[-1]}"
    return f"{workloads} on {plan.cluster.name}, {nodes} nodes{regions}, {plan.time:g} s, faults: {faults}, {used}"


def _fit_across(labels: Collection[str], width: int) -> bool:
    """Returns whether each label fits above its column, if the columns share the width equally."""
    return (len(labels) + 1) * (max(map(len, labels)) + 2) <= width


def _show(measured: Mapping[str, Mapping[str, Any]], caption: str, page: Path | None) -> None:
    out = show.console()
    if not out.is_terminal:
        out.width = _UNWRAPPED_COLUMNS
    out.print(show.plain(caption))
    if len(measured) <= cap_table.TARGETS_ACROSS_MAX and _fit_across(measured, out.width):
        tables = [(["", *measured], cap_table.across(measured))]
    else:  # two tables, since one is wider than most terminals
        tables = [(cap_table.heads(measured, part), cap_table.down(measured, part)) for part in cap_table.PARTS]
    for further in filter(None, [cap_table._by_region(measured), tipping.table(measured), cells.extra_runs(measured)]):
        tables.append((further[0], further[1:]))
    for heads, rows in tables:
        table = show.table(*map(show.plain, heads))
        for shown, head in zip(table.columns, heads, strict=True):
            shown.no_wrap = head == "target"
        for row in rows:
            table.add_row(*map(show.plain, row))
        out.print(table)
        out.print()
    for target, column in measured.items():
        if column["summary"]:
            out.print(show.plain(column["summary"]))
        if column["problem"]:
            out.print(f"{show.plain(target)}: {show.plain(column['problem'])}")
    for choice in advise(measured):
        out.print()
        out.print(show.plain(f"{choice.need}: {choice.answer}"), style="bold")
        for cost in choice.costs:
            out.print(f"  {show.plain(cost)}")
    out.print()
    for note in cells.notes(measured):
        out.print(show.plain(note), style="dim")
    if page:
        out.print(show.plain(page), style="dim", soft_wrap=True)
