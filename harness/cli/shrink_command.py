# mypy: disallow-any-explicit
"""The `splitbrain shrink` command."""

from __future__ import annotations

import json
import shutil
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

import click

from splitbrain.harness.cli._options.batch_options import batch_options, limit_s
from splitbrain.harness.cli._options.options import json_option, runs_option
from splitbrain.harness.cli._options.run_argument import run_argument
from splitbrain.harness.cli.output import echo
from splitbrain.harness.contracts._checker_names import printed_expectation

if TYPE_CHECKING:
    from splitbrain.harness.batch._shrink import Limits
    from splitbrain.harness.contracts._documents.failures import PlanSize, ShrinkDocument, Shrinking
    from splitbrain.harness.running._launch.run import Outcome
    from splitbrain.harness.running.planning.plan import Plan

REPEATS, REPEATS_MAX = 3, 100
"""The default and the maximum for `--repeat`. That option sets how many times each plan runs on a real cluster."""


@click.command("shrink")
@run_argument(needs_failure=True)
@click.option("--claim", metavar="ID", help="Claim that the smaller run must violate.  [default: the first violated]")
@click.option("--tries", type=click.IntRange(1), default=200, show_default=True, help="Maximum number of runs.")
@batch_options("5m")
@click.option(
    "--repeat",
    type=click.IntRange(1, REPEATS_MAX),
    help=f"Number of runs per plan on a real cluster, where runs are nondeterministic.  [default: {REPEATS}]",
)
@click.option(
    "--clients",
    type=click.IntRange(1),
    help="First search for the failure with only this many clients and other load seeds. Useful for races, which are "
    "rare with few clients.",
)
@runs_option
@json_option
def command(
    run: Path,
    claim: str | None,
    tries: int,
    budget: str,
    repeat: int | None,
    runs_root: Path,
    as_json: bool,
    clients: int | None,
    jobs: int | None = None,
    cpu_budget: str | None = None,
) -> int:
    """Find a smaller run that violates the same claim as the failed RUN, with fewer faults, nodes, clients and keys.

    The smallest failing run is saved and reported, and its plan.yaml shows what the failure needs. On a real cluster,
    that plan is run several times to measure how often it fails. The exit code is 1, because the smallest run fails.
    RUN defaults to the latest failed run.

    \b
    Examples:
      splitbrain shrink
      splitbrain shrink runs/raft/20261126T120000-7 --claim raft-register-linearizable --budget 10m
    """
    from splitbrain.harness.batch import _shrink as shrinking
    from splitbrain.harness.batch._known_failures.attempts import attempts, jobs_for
    from splitbrain.harness.batch._known_failures.known_failure import KnownFailure
    from splitbrain.harness.batch._shrink.scripting import scripted
    from splitbrain.harness.batch._shrink.tries import SHRUNK, first_failing, keep_shrunk
    from splitbrain.harness.cli import show
    from splitbrain.harness.cli._linux.stored_runs import announce_needs
    from splitbrain.harness.cli._other_versions import note_other_version
    from splitbrain.harness.cli._stories import show_story
    from splitbrain.harness.cli.live import replay_for_messages
    from splitbrain.harness.cli.shrink_progress import ShrinkProgress
    from splitbrain.harness.contracts.errors import HarnessError, UsageError
    from splitbrain.harness.running.run_directory import RunFolder

    folder = RunFolder.find(run)
    plan, failure = shrinking.aim(folder, claim), KnownFailure.of(folder, claim, "shrink")
    note_other_version(folder)
    announce_needs(plan)
    is_real = plan.cluster.name != "sim"
    if repeat is not None and not is_real:
        raise UsageError(f"--repeat applies only to real clusters, but {run} is a simulated run")
    repeats = (repeat or REPEATS) if is_real else 1
    limits = shrinking.Limits(tries, limit_s(budget), repeats, cpu_seconds=limit_s(cpu_budget))
    errors: list[str] = []
    try:
        with (
            ShrinkProgress(limits) as progress,
            attempts(jobs_for(plan, jobs), failure, progress.tell) as pool,
        ):
            limits.used_cpu_s = lambda: pool.cpu_s
            failing = partial(first_failing, pool, errors=errors)
            smallest = scripted(pool, shrinking.shrink(plan, failing, limits, clients, partial(keep_shrunk, folder)))
        if pool.last_failure:
            keep_shrunk(folder, smallest)
        outcome, failed = _confirmed(smallest, repeats, runs_root)
    except KeyboardInterrupt:
        if (folder.path / SHRUNK).exists():
            echo(f"the smallest failing plan so far: splitbrain run --plan {folder.path / SHRUNK}", err=True)
        raise
    if not failed:
        how = f"in {repeats} runs" if is_real else "in a replay"
        advice = "" if is_real else "; use splitbrain replay to check whether the history is the same"
        raise HarnessError(
            f"cannot shrink {run}: the violation of {printed_expectation(plan.expect[0])!r} did not recur {how} "
            f"(the verdict of {outcome.folder.path} is {outcome.verdict}){advice}"
        )
    keep_shrunk(outcome.folder, smallest)
    if as_json:
        document: ShrinkDocument = {
            **outcome.to_json(),
            "shrunk": _shrinking(plan, smallest, limits, failed, len(errors)),
        }
        echo(json.dumps(document))
    else:
        show.outcome(outcome)
        for line in _lines(plan, smallest, limits, failed):
            echo(f"  {line}")
        if errors:
            first = show.bare(errors[0].partition("\n")[0])
            echo(f"  {len(errors)} of the tries ended with an error, so a smaller run may exist; the first: {first}")
    replay_for_messages(outcome)
    if not as_json:
        show_story(outcome)
    return outcome.verdict.exit_code


def _confirmed(plan: Plan, repeats: int, runs_root: Path) -> tuple[Outcome, int]:
    """Runs a plan `repeats` times. Returns a pair: one of the runs, and the number of runs that failed.

    The returned run is the first that failed. If no run failed, it is the first run.
    """
    from splitbrain.harness.cli.live import Live
    from splitbrain.harness.contracts.verdict import Verdict
    from splitbrain.harness.running._launch.run import execute
    from splitbrain.harness.running.planning._resolving.experiment import resolve

    kept, failed = None, 0
    for _ in range(repeats):
        with Live(plan) as live:
            outcome = execute(resolve(plan), runs_root, live, with_replay=False)
        fails = outcome.verdict is Verdict.FAIL
        if kept is None:
            kept = outcome
        elif fails and not failed:
            shutil.rmtree(kept.folder.path)
            kept = outcome
        else:
            shutil.rmtree(outcome.folder.path)
        failed += fails
    assert kept is not None, "there is at least one run"
    return kept, failed


def _shrinking(plan: Plan, smallest: Plan, limits: Limits, failed: int, errors: int) -> Shrinking:
    shrinking: Shrinking = {
        "tries": limits.made,
        "stopped": limits.reached,
        "repeated": limits.repeats,
        "failed": failed,
        "from": _sizes(plan, plan),
        "to": _sizes(smallest, plan),
        "errors": errors,
    }
    if limits.repeats == 1:
        del shrinking["repeated"], shrinking["failed"]
    return shrinking


def _sizes(plan: Plan, original: Plan) -> PlanSize:
    from splitbrain.harness.batch._shrink.scripting import listed_faults

    sizes: PlanSize = {
        "faults": "all" if (ids := listed_faults(plan)) is None else ids,
        "time_s": plan.time,
        "nodes": plan.nodes,
        "concurrency": plan.concurrency,
        "keys": plan.workload.options.get("keys"),
    }
    if original.statements:
        sizes["statements"] = list(plan.statements or ())
    return sizes


def _lines(plan: Plan, smallest: Plan, limits: Limits, failed: int) -> list[str]:
    """Returns a summary with one line for each setting that was reduced, followed by the number of attempts."""
    before, after = _sizes(plan, plan), _sizes(smallest, plan)
    faults = after["faults"]
    lines = [f"faults       {'all' if faults == 'all' else ', '.join(faults) or 'none needed'}"]
    if "statements" in after:
        lines.append(f"statements   {', '.join(after['statements']) or 'only the plain ones needed'}")
    for name, old, new, unit in (
        ("time", before["time_s"], after["time_s"], " s"),
        ("nodes", before["nodes"], after["nodes"], ""),
        ("clients", before["concurrency"], after["concurrency"], ""),
        ("keys", before["keys"], after["keys"], ""),
    ):
        if old is not None:
            was, now = f"{old:g}{unit}", f"{new:g}{unit}"
            lines.append(f"{name:<12} {now}" + (f", was {was}" if was != now else ""))
    if limits.repeats > 1:
        lines.append(f"failed       {failed} of {limits.repeats} runs")
    ended = "; more tries or time may find a smaller one" if limits.reached else ""
    return [*lines, f"smallest of {limits.made} tries{ended}"]
