"""The implementation of `splitbrain compare`, which measures several targets and prints a table."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from splitbrain.harness.batch import comparison, parallel
from splitbrain.harness.cli import cap_table, show
from splitbrain.harness.cli.live import Live, Overview
from splitbrain.harness.cli.output import echo, saving
from splitbrain.harness.cli.plan_from_options import plan_from
from splitbrain.harness.contracts import plugins
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.running import advice
from splitbrain.harness.running.planning.experiment import Experiment, admit, resolve
from splitbrain.harness.running.planning.plan import Plan
from splitbrain.harness.running.run import execute


def compare(
    targets: Sequence[str],
    plan_file: Path | None,
    runs_root: Path,
    *,
    every: bool,
    jobs: int | None,
    markdown_file: Path | None,
    as_json: bool,
    **given: Any,
) -> int:
    """Compares the targets and returns the exit code.

    `every` selects all targets that can be simulated. `given` holds the command's plan options.
    """
    if every == bool(targets):
        raise UsageError("compare takes the names of targets, or --all" + (", not both" if targets else ""))
    names = list(dict.fromkeys(targets)) or comparison.everybody()
    if given["seed"] is None:
        given["seed"] = plan_from(names[0], plan_file, given).seed
    plans = [comparison.judged_on_something(plan_from(name, plan_file, given)) for name in names]
    experiments = [resolve(plan) for plan in plans]
    for experiment in experiments:
        admit(experiment)
    if note := advice.before_run(experiments[0]):
        echo(f"note: {note}", err=True)
    measured = _measure(experiments, runs_root, jobs or parallel.processors())
    if every:
        measured = dict(sorted(measured.items(), key=lambda item: comparison.rank(item[1])))
    page = None
    with saving():
        page = plugins.load("outputs", "compare")(measured, runs_root)
    caption = _caption(plans)
    if as_json:
        echo(json.dumps({"targets": measured, "seed": plans[0].seed, "report": page and str(page)}))
    else:
        _show(measured, caption, page)
    if markdown_file is not None:
        with saving():
            cap_table.write_markdown(markdown_file, measured, caption)
    return Verdict.worst(map(_verdict, measured.values())).exit_code


def _verdict(column: Mapping[str, Any]) -> Verdict:
    """Returns a verdict on whether the target could be measured. Consistency does not affect this verdict.

    A harness failure is an error. The target passes if it served any request, and is otherwise inconclusive.
    """
    if column["problem"]:
        return Verdict.ERROR
    answered = any(latency["p50"] is not None for latency in column["latency_ms"].values())
    return Verdict.PASS if answered else Verdict.INCONCLUSIVE


def _measure(experiments: Sequence[Experiment], runs_root: Path, jobs: int) -> dict[str, dict[str, Any]]:
    """Measures each target. Simulated runs execute in parallel, and real-time runs execute one at a time."""
    if jobs == 1 or len(experiments) == 1 or experiments[0].plan.cluster.name != "sim":
        measured = {}
        for experiment in experiments:
            with Live(experiment.plan) as live:
                measured[experiment.plan.target.name] = comparison.columns(execute(experiment, runs_root, live))
        return measured
    plans = {experiment.plan.target.name: experiment.plan for experiment in experiments}
    with Overview(list(plans)) as live:
        tasks = [parallel.Task(name, comparison.measured, (plan, runs_root)) for name, plan in plans.items()]
        return dict(parallel.spread(tasks, jobs, live.hear, live.done))


def _caption(plans: Sequence[Plan]) -> str:
    plan = plans[0]
    workloads = ", ".join(dict.fromkeys(each.workload.name for each in plans))
    faults = ", ".join(plan.families) or "none"
    return (
        f"{workloads} on {plan.cluster.name}, {plan.nodes} nodes, {plan.time:g} s, faults: {faults}, seed {plan.seed}"
    )


def _show(measured: Mapping[str, Mapping[str, Any]], caption: str, page: Path | None) -> None:
    out = show.console()
    out.print(show.plain(caption))
    if len(measured) <= cap_table.TARGETS_ACROSS_MAX:
        tables = [(["", *measured], cap_table.across(measured))]
    else:  # two tables, since one is wider than most terminals
        tables = [(cap_table.heads(measured, part), cap_table.down(measured, part)) for part in cap_table.PARTS]
    for heads, rows in tables:
        table = show.table(*map(show.plain, heads))
        for row in rows:
            table.add_row(*map(show.plain, row))
        out.print(table)
        out.print()
    for target, column in measured.items():
        if column["summary"]:
            out.print(show.plain(column["summary"]))
        if column["problem"]:
            out.print(f"{show.plain(target)}: {show.plain(column['problem'])}")
    for cells, which, why in cap_table.unmeasured(measured):
        out.print(f"not measured: {show.plain(cells)} of {show.plain(which)}: {show.plain(why)}", style="dim")
    if page:
        out.print(show.plain(page), style="dim")
