# mypy: disallow-any-explicit
"""The `splitbrain replay` command."""

import json
import shlex
import shutil
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING

import click

from splitbrain.harness.cli.options import json_option, run_argument, runs_option, until_option, verbose_option
from splitbrain.harness.documents import reading
from splitbrain.harness.terminal.output import echo, say

if TYPE_CHECKING:
    from splitbrain.harness.batch.failure_identity import KnownFailure
    from splitbrain.harness.documents.commands import (
        ExecDocument,
        ReplayComparison,
        ReplayDocument,
    )
    from splitbrain.harness.documents.run_directory import RunFolder
    from splitbrain.harness.running.outcome import Outcome


@click.command("replay")
@run_argument()
@until_option
@click.option(
    "--last",
    type=click.IntRange(min=0),
    default=20,
    show_default=True,
    help="With --until: how many of the last messages to print.",
)
@click.option(
    "--core",
    "cores",
    metavar="NODE",
    multiple=True,
    help="With --until: also save a core file of each process of this node. Repeatable.",
)
@click.option(
    "--exec",
    "question",
    nargs=2,
    metavar="NODE COMMAND",
    help="With --until: instead of saving anything, run this command on this node at that time, and print its output. "
    "The command is split into words, and runs without a shell.",
)
@click.option(
    "--trace",
    is_flag=True,
    help="Report the first system call in which two executions differ. The first use executes the run twice and saves "
    "trace.txt; later uses compare one more execution with that file. Requires real programs in the simulator.",
)
@runs_option
@verbose_option
@json_option
def command(
    run: Path,
    until: str | None,
    last: int,
    cores: Sequence[str],
    trace: bool,
    runs_root: Path,
    as_json: bool,
    question: tuple[str, str] | None = None,
    verbose: bool = False,
) -> int:
    """Replay RUN, by default the latest, with the same plan and seed, and compare the two histories.

    RUN is a run directory, or a file that `splitbrain export` wrote. Replaying an exported file executes the programs
    that the file names or contains, with your permissions.

    Simulated runs are deterministic, so a different history is an error (exit code 4). On real clusters the timing
    varies, so the histories may differ. So may that of a run which another version of splitbrain recorded. If its
    failure does not recur in the simulator, the replay is inconclusive (exit code 3).

    --until requires the simulator. It saves the nodes' data directories, logs and messages at that time.
    """
    from splitbrain.harness.basics.units import duration_s
    from splitbrain.harness.documents.run_directory import RunFolder
    from splitbrain.harness.replay import importing
    from splitbrain.harness.terminal.run_screen import note_other_version

    if trace and until is not None:
        raise click.UsageError("--trace and --until cannot be combined")
    if cores and until is None:
        raise click.UsageError("--core needs --until to set the time at which the core files are saved")
    if question and (until is None or cores):
        raise click.UsageError(
            "--exec needs --until to set the time of the command, and cannot be combined with --core"
        )
    at_s = None if until is None else duration_s(until)
    folder = _import(run, runs_root) if importing.is_export(run) else RunFolder.find(run)
    note_other_version(folder)
    with importing.with_imported_files(folder):
        if at_s is not None and question:
            return _ask(folder, at_s, *question, as_json)
        if at_s is not None:
            return _keep_moment(folder, at_s, last, [node for word in cores for node in word.split(",")], as_json)
        if trace:
            return _compare_traces(folder, as_json)
        with TemporaryDirectory(prefix="splitbrain-retrace-") as place:
            return _replay(folder, runs_root, Path(place) / "messages", as_json, verbose)


def _import(file: Path, runs_root: Path) -> RunFolder:
    from splitbrain.harness.basics.invocation import Move
    from splitbrain.harness.launcher.moving import announce_needs
    from splitbrain.harness.plans import stored
    from splitbrain.harness.replay import importing

    imported = importing.unpack(file, runs_root)
    try:
        with importing.with_imported_files(imported.run):
            announce_needs(stored.plan_to_repeat(imported.run))
    except Move:  # the container unpacks it again
        shutil.rmtree(imported.run.path)
        raise
    echo(f"unpacked {file} into {imported.run.path}", err=True)
    for path in imported.missing:
        echo(f"warning: the run used {path}, which is missing from both the exported file and this machine", err=True)
    return imported.run


def _replay(folder: RunFolder, runs_root: Path, message_log: Path, as_json: bool, verbose: bool) -> int:
    from splitbrain.harness.basics.verdict import Verdict
    from splitbrain.harness.cli.plan_options import warn_of_missing_files
    from splitbrain.harness.explaining.runs import execute
    from splitbrain.harness.failures.terminal import show_run
    from splitbrain.harness.history.history import History
    from splitbrain.harness.plans import migrations, stored
    from splitbrain.harness.plans.experiment import resolve
    from splitbrain.harness.replay import differences
    from splitbrain.harness.replay.supervisor_logs import is_worth_logging
    from splitbrain.harness.terminal.progress import RunProgress, replay_for_messages

    warn_of_missing_files(folder.plan)
    plan = stored.plan_to_repeat(folder)
    experiment = resolve(plan)
    history = History.read(folder.history)  # refuses a damaged history before anything starts
    failures = _failures(folder)
    if failures:
        disk_log = message_log.with_name("disk-log") if is_worth_logging(history) else None
        experiment = replace(experiment, message_log=message_log, disk_log=disk_log)
    with RunProgress(plan) as live:
        outcome = execute(experiment, runs_root, live, with_replay=False)
    outcome = replay_for_messages(outcome)
    difference = differences.explain_difference(folder, outcome.folder)
    identical = outcome.history is not None and difference is None
    simulated = plan.cluster.name == "sim"
    recorder = migrations.other_version(folder)
    has_recurred = any(_is_shown(failure, outcome) for failure in failures)
    tells_recurrence = has_recurred or (bool(failures) and outcome.verdict is not Verdict.ERROR)
    verdicts = [outcome.verdict]
    if simulated and not identical and not recorder:
        verdicts.append(Verdict.ERROR)
    elif simulated and not identical and failures:  # another history that passes proves no fix
        verdicts.append(Verdict.INCONCLUSIVE)
    verdict = Verdict.worst(verdicts)
    if as_json:
        comparison: ReplayComparison = {"identical": identical}
        if recorder:
            comparison["recorded_by"] = recorder
        if tells_recurrence:
            comparison["recurred"] = has_recurred
        if difference and simulated:
            comparison["difference"] = difference.to_json()
        document: ReplayDocument = {**outcome.to_json(), **comparison, "exit_code": verdict.exit_code}
        echo(json.dumps(document))
    else:
        show_run(outcome, verbose=verbose)
        real = "" if simulated else ": this cluster runs in real time"
        say(f"  the history is {'identical' if identical else 'different'}{real}")
        for line in difference.lines() if difference and simulated else ():
            say(f"  {line}")
        if tells_recurrence and (recorder or not identical):
            say(f"  the failure {'recurred' if has_recurred else 'did not recur, which proves no fix'}")
    return verdict.exit_code


def _failures(folder: RunFolder) -> list[KnownFailure]:
    """Returns a failure of each claim that the recorded run has violated."""
    from splitbrain.harness.batch.failure_identity import KnownFailure
    from splitbrain.harness.documents.run import RunDocument

    try:
        claims = reading.read(RunDocument, folder.verdict)["claims"]
    except reading.UnreadableDocument:
        return []
    return [KnownFailure.of(folder, claim["id"], "replay") for claim in claims if claim["verdict"] == "fail"]


def _is_shown(failure: KnownFailure, outcome: Outcome) -> bool:
    from splitbrain.harness.basics.verdict import Verdict

    violated = (claim for claim in outcome.claims if claim.id == failure.claim and claim.verdict is Verdict.FAIL)
    return any(not claim.anomalies or any(map(failure.matches, claim.anomalies)) for claim in violated)


def _keep_moment(folder: RunFolder, at_s: float, last: int, core_nodes: Sequence[str], as_json: bool) -> int:
    from splitbrain.harness.plans import stored
    from splitbrain.harness.replay import snapshots
    from splitbrain.harness.terminal import run_screen
    from splitbrain.harness.terminal.progress import RunProgress

    with RunProgress(stored.plan_to_repeat(folder)) as live:
        kept = snapshots.save_snapshot(folder, at_s, last=last, progress=live, core_nodes=core_nodes)
    if as_json:
        echo(reading.printed(kept, exit_code=0))
        return 0
    run_screen.moment(kept)
    for node in dict.fromkeys(core_nodes):
        commands = [core.command for core in kept.cores if core.node == node]
        echo("\n  ".join([f"to open the core files of {node}:", *commands]) if commands else f"{node} was not running")
    return 0


def _ask(folder: RunFolder, at_s: float, node: str, command: str, as_json: bool) -> int:
    from splitbrain.harness.basics.errors import UsageError
    from splitbrain.harness.basics.text import printable
    from splitbrain.harness.plans import stored
    from splitbrain.harness.replay.snapshots import ask
    from splitbrain.harness.terminal.progress import RunProgress

    try:
        argv = shlex.split(command)
    except ValueError as problem:
        raise UsageError(f"cannot split the command {command!r} into words: {str(problem).lower()}") from None
    if not argv:
        raise UsageError("--exec: the command is empty")
    with RunProgress(stored.read_plan(folder)) as live:
        done = ask(folder, at_s, node, argv, live)
    if as_json:
        document: ExecDocument = {
            "status": done.status,
            "output": done.output,
            "killed": done.killed,
            "timed_out": done.timed_out,
            "report": dict(done.report),
            "report_problem": done.report_problem,
            "node": node,
            "exit_code": 0,
        }
        echo(json.dumps(document))
        return 0
    echo(printable(done.output.removesuffix("\n"), keep="\n\t"))
    if done.status:
        end = (
            "was killed by a fault" if done.killed else "timed out" if done.timed_out else f"exited with {done.status}"
        )
        echo(f"splitbrain: the command {end}", err=True)
    return 0


def _compare_traces(folder: RunFolder, as_json: bool) -> int:
    from splitbrain.harness.basics.verdict import Verdict
    from splitbrain.harness.plans import stored
    from splitbrain.harness.plans.experiment import resolve
    from splitbrain.harness.replay import differences
    from splitbrain.harness.terminal.progress import RunProgress

    plan = stored.plan_to_repeat(folder)
    with RunProgress(plan) as live:
        compared = differences.compare_executions(resolve(plan), folder, live)
    code = Verdict.ERROR.exit_code if compared.differing else 0
    if as_json:
        echo(reading.printed(compared, exit_code=code))
    else:
        say("\n".join(compared.lines()))
    return code
