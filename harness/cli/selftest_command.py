# mypy: disallow-any-explicit
"""The `splitbrain selftest` command."""

from __future__ import annotations

import json
import time
from contextlib import closing
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

import click

from splitbrain.harness.cli._options.batch_options import batch_options, limit_s
from splitbrain.harness.cli._options.options import json_option
from splitbrain.harness.cli.completion import bugs as complete_bugs
from splitbrain.harness.cli.completion import names
from splitbrain.harness.cli.output import echo, saving

if TYPE_CHECKING:
    from splitbrain.harness.batch._selftest.scorecard import Scorecard


@click.command("selftest")
@click.argument("targets", nargs=-1, metavar="[TARGET...]", shell_complete=names("targets"))
@click.option(
    "--bug", "bugs", multiple=True, metavar="NAME", shell_complete=complete_bugs, help="Test only this bug. Repeatable."
)
@click.option(
    "--seeds",
    "seeds_max",
    type=click.IntRange(1, 1000),
    default=50,
    show_default=True,
    help="Maximum number of seeds to try per bug.",
)
@click.option(
    "--clean-seeds",
    type=click.IntRange(0),
    help="Number of seeds for each correct store.  [default: 10, or 1 with --gate]",
)
@click.option(
    "--repeat",
    type=click.IntRange(0),
    default=1,
    show_default=True,
    help="Number of searches per bug, or 0 to skip the bugs; medians are reported.",
)
@click.option(
    "--programs", is_flag=True, help="Run the nodes as processes in the simulator, instead of as Python objects."
)
@click.option(
    "--gate", is_flag=True, help="Give each store's claims to the default gate, instead of running its trials."
)
@batch_options()
@click.option(
    "--report",
    "pages",
    multiple=True,
    type=click.Path(dir_okay=False, path_type=Path),
    help="Write the tables to this file: Markdown if it ends in .md, otherwise HTML. Repeatable.",
)
@json_option
def command(
    targets: tuple[str, ...],
    bugs: tuple[str, ...],
    seeds_max: int,
    clean_seeds: int | None,
    repeat: int,
    programs: bool,
    jobs: int | None,
    pages: tuple[Path, ...],
    as_json: bool,
    budget: str | None = None,
    cpu_budget: str | None = None,
    gate: bool = False,
) -> int:
    """Check that every planted bug is found and that correct stores pass.

    All runs are simulated, in parallel on all cores. The exit code is 1 if a bug was not found or a correct store
    failed, 4 if a run crashed, 3 if more than 2 % of the runs of correct stores were inconclusive, one had an
    outage or a budget ran out, and 0 otherwise.

    \b
    Examples:
      splitbrain selftest
      splitbrain selftest raft --repeat 0 --clean-seeds 200
      splitbrain selftest --repeat 20 --report results.md --report selftest.html
    """
    from splitbrain.harness.batch._selftest import default_gate, selftest
    from splitbrain.harness.batch._selftest.scorecard import Scorecard
    from splitbrain.harness.batch._workers.budget import Budget
    from splitbrain.harness.batch._workers.parallel import processors
    from splitbrain.harness.cli.progress import Progress
    from splitbrain.harness.contracts import _placement, plugins

    if programs:
        _placement.announce(_placement.Needs())
    began = time.monotonic()
    nodes = selftest.PROGRAMS if programs else selftest.OBJECTS
    if clean_seeds is None:
        clean_seeds = 1 if gate else 10  # one gate has many runs
    make_tasks = default_gate.tasks if gate else partial(selftest.tasks, seeds_max=seeds_max)
    tasks = make_tasks(targets, clean_seeds=clean_seeds, repeats=repeat, only_bugs=bugs, nodes=nodes)
    if repeat and (skipped := selftest.unreachable(targets, nodes)):
        echo(f"note: skipped {', '.join(skipped)}: TCP never duplicates messages", err=True)
    results = []
    performing = Budget(limit_s(budget), limit_s(cpu_budget)).perform(tasks, jobs or processors())
    with Progress(tasks) as progress, closing(performing) as performed:
        for result in performed:
            results.append(result)
            progress.take(result)
    card = replace(Scorecard.of(results, time.monotonic() - began), unstarted=len(tasks) - len(results))
    if as_json:
        echo(json.dumps(card.to_json()))
    else:
        _show(card)
    for page in pages:
        with saving():
            plugins.load("outputs", "selftest")(page, card.to_json())
            echo(f"splitbrain: wrote {page}", err=True)
    return card.verdict.exit_code


def _show(card: Scorecard) -> None:
    from splitbrain.harness.cli import show

    out = show.console()
    if not out.is_terminal:
        out.width = 200  # wrapped columns would be hard to search in a log
    out.print(f"{show.verdict(card.verdict.value)}  {card.summary()}; {card.wall_s:g} s")
    if card.bugs:
        table = show.table("store", "bug", "found", "seeds", "virtual s", "wall s", "faults", "workload", "found as")
        for row in card.bugs:
            one = row.example
            table.add_row(
                show.plain(row.target),
                show.plain(row.bug),
                f"{row.found}/{row.hunts}",
                "-" if row.median_seeds is None else f"{row.median_seeds:g}",
                f"{row.virtual_s:g}",
                f"{row.wall_s:g}",
                show.plain(", ".join(one.nemeses)) if one else "-",
                show.plain(one.workload) if one else "-",
                show.plain(one.anomaly) if one else "not found",
            )
        out.print(table)
    if card.trials:
        verdicts = list(card.trials[0].verdicts)
        table = show.table("correct store", "workload", "faults", "runs", *verdicts, "seconds per run")
        for trial in card.trials:
            table.add_row(
                show.plain(trial.target),
                show.plain(trial.workload),
                show.plain(", ".join(trial.nemeses)),
                str(trial.runs),
                *(str(trial.verdicts[verdict]) for verdict in verdicts),
                f"{trial.wall_s:g}",
            )
        out.print(table)
    for lost in card.lost:
        out.print(f"crashed: {show.plain(lost.name)}: {show.plain(lost.why)}")
