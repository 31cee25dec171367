# mypy: disallow-any-explicit
"""What every form of `splitbrain compare` prints, and the verdicts behind its exit code."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from rich.console import Console

from splitbrain.harness.batch._comparing import conditions
from splitbrain.harness.cli import show
from splitbrain.harness.cli._plain_words import nodes_in_words, workload_in_words
from splitbrain.harness.contracts._documents.comparison import (
    TargetFigures,
)
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.running.planning._resolving.experiment import Experiment

_UNWRAPPED_COLUMNS = 1000
"""The width of the output in a file or a pipe, where each row of a table should be one line."""


def verdict(column: TargetFigures) -> Verdict:
    """Returns a verdict on whether the target could be measured. Consistency does not affect this verdict.

    A harness failure is an error. The target passes if it served any request, and is otherwise inconclusive.
    """
    if column["problem"]:
        return Verdict.ERROR
    answered = any(latency["p50"] is not None for latency in column["latency_ms"].values())
    return Verdict.PASS if answered else Verdict.INCONCLUSIVE


def caption(experiments: Sequence[Experiment], seeds: Sequence[int]) -> str:
    plans = [experiment.plan for experiment in experiments]
    plan = plans[0]
    workloads = workload_in_words(each.workload.name for each in plans)
    nodes = nodes_in_words((each.nodes for each in plans), plan.cluster.name)
    has_regions = len(plan.regions) > 1 and conditions.has_own_regions(experiments[0])
    regions = f" in {len(plan.regions)} regions" if has_regions else ""
    faults = " or ".join(dict.fromkeys(", ".join(each.families) or "none" for each in plans))
    used = f"seed {seeds[0]}" if len(seeds) == 1 else f"seeds {seeds[0]} to {seeds[-1]}"
    return f"{workloads}, {nodes}{regions}, {plan.time:g} s of load, faults: {faults}, {used}"


def console() -> Console:
    out = show.console()
    if not out.is_terminal:
        out.width = _UNWRAPPED_COLUMNS
    return out


def print_headline(out: Console, clauses: Sequence[str]) -> None:
    out.print(show.plain("; ".join(clauses) + "."), style="bold")


def print_table(out: Console, headed: Sequence[Sequence[str]]) -> None:
    heads, *rows = headed
    table = show.table(*map(show.plain, heads))
    for shown, head in zip(table.columns, heads, strict=True):
        shown.no_wrap = head == "target"
    for row in rows:
        table.add_row(*map(show.plain, row))
    out.print(table)


def print_choice(out: Console, need: str, answer: str, costs: Iterable[str]) -> None:
    out.print(show.plain(f"{need}: {answer}"), style="bold")
    for cost in costs:
        out.print(f"  {show.plain(cost)}")
