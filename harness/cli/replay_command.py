"""The `splitbrain replay` command."""

from __future__ import annotations

import json
from itertools import zip_longest
from pathlib import Path
from typing import TYPE_CHECKING

import click

from splitbrain.harness.cli.completion import runs
from splitbrain.harness.cli.options import json_option, runs_option
from splitbrain.harness.cli.output import echo

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History


@click.command("replay")
@click.argument("run", type=click.Path(exists=True, path_type=Path), shell_complete=runs)
@click.option(
    "--until",
    metavar="DURATION",
    help="Replay the run only up to this time since its start, and save the nodes' data directories, logs and "
    "messages at that point. Requires the simulator.",
)
@click.option(
    "--last",
    type=click.IntRange(min=0),
    default=20,
    show_default=True,
    help="With --until: how many of the last messages to print.",
)
@click.option(
    "--trace",
    is_flag=True,
    help="Report the first system call in which two executions differ. The first use executes the run twice and saves "
    "trace.txt; later uses compare one more execution with that file. Requires real programs in the simulator.",
)
@runs_option
@json_option
def command(run: Path, until: str | None, last: int, trace: bool, runs_root: Path, as_json: bool) -> int:
    """Replay RUN with the same plan and seed, and compare the two histories.

    Simulated runs are deterministic, so a different history is an error (exit code 4). On real clusters the timing
    varies, so the histories may differ.
    """
    if trace and until is not None:
        raise click.UsageError("--trace and --until cannot be combined")
    if trace:
        return _compare_traces(run, as_json)
    if until is not None:
        return _keep_moment(run, until, last, as_json)
    from splitbrain.harness.cli import show
    from splitbrain.harness.cli.live import Live, replay_for_messages
    from splitbrain.harness.contracts.history import History
    from splitbrain.harness.contracts.verdict import Verdict
    from splitbrain.harness.running.planning import plan as plans
    from splitbrain.harness.running.planning.experiment import resolve
    from splitbrain.harness.running.run import decide
    from splitbrain.harness.running.run_directory import RunFolder

    folder = RunFolder.find(run)
    plan = plans.load(folder.plan)
    experiment = resolve(plan)
    original = History.read(folder.history)
    with Live(plan) as live:
        outcome = decide(experiment, runs_root, live)
    identical = outcome.history is not None and _same(original, outcome.history)
    simulated = plan.cluster.name == "sim"
    broken = [Verdict.ERROR] if simulated and not identical else []
    verdict = Verdict.worst([outcome.verdict, *broken])
    if as_json:
        echo(json.dumps(outcome.to_json() | {"identical": identical, "exit_code": verdict.exit_code}))
    else:
        show.outcome(outcome)
        real = "" if simulated else ": this cluster runs in real time"
        echo(f"  the history is {'identical' if identical else 'different'}{real}")
    replay_for_messages(outcome)
    return verdict.exit_code


def _keep_moment(run: Path, until: str, last: int, as_json: bool) -> int:
    from splitbrain.harness.cli import show
    from splitbrain.harness.cli.live import Live
    from splitbrain.harness.contracts.units import duration_s
    from splitbrain.harness.running.planning import plan as plans
    from splitbrain.harness.running.replay import replay_until
    from splitbrain.harness.running.run_directory import RunFolder

    folder, at_s = RunFolder.find(run), duration_s(until)
    with Live(plans.load(folder.plan)) as live:
        kept = replay_until.keep(folder, at_s, last=last, progress=live)
    if as_json:
        echo(json.dumps(kept.to_json() | {"exit_code": 0}))
    else:
        show.moment(kept)
    return 0


def _compare_traces(run: Path, as_json: bool) -> int:
    from splitbrain.harness.cli.live import Live
    from splitbrain.harness.contracts.verdict import Verdict
    from splitbrain.harness.running.planning import plan as plans
    from splitbrain.harness.running.planning.experiment import resolve
    from splitbrain.harness.running.replay import traces
    from splitbrain.harness.running.run_directory import RunFolder

    folder = RunFolder.find(run)
    plan = plans.load(folder.plan)
    with Live(plan) as live:
        compared = traces.compare_executions(resolve(plan), folder, live)
    code = Verdict.ERROR.exit_code if compared.differing else 0
    echo(json.dumps(compared.to_json() | {"exit_code": code}) if as_json else "\n".join(compared.lines()))
    return code


def _same(one: History, other: History) -> bool:
    return all(a == b for a, b in zip_longest(one.text("jsonl"), other.text("jsonl")))
