"""The work of `splitbrain maelstrom test`, which executes its runs and prints their results."""

import json
from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any

import click

from splitbrain.harness.basics.errors import HarnessError, RecordingError
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.failure_identity import JudgedRun
from splitbrain.harness.batch.judged_run import Job, Keep
from splitbrain.harness.batch.runner import runner_for
from splitbrain.harness.clusters.maelstrom import FOLDER, RECORD
from splitbrain.harness.documents.commands import SeriesDocument, SeriesRun
from splitbrain.harness.explaining.runs import execute
from splitbrain.harness.failures.terminal import explained, show_run
from splitbrain.harness.plans.experiment import Experiment, resolve
from splitbrain.harness.plans.maelstrom import Options, conditions, plans_of, repetitions_of, usual_cluster
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running.admission import admit
from splitbrain.harness.running.maelstrom import Store
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.terminal import show
from splitbrain.harness.terminal.output import echo, saving
from splitbrain.harness.terminal.progress import RunProgress
from splitbrain.harness.verdicts.rule import Tally


def run_test(**given: Any) -> int:
    """Makes the runs that the options ask for, and returns the exit code."""
    root: Path = given.pop("runs_root")
    as_json, seeds, repetitions, seed = (given.pop(name) for name in ("as_json", "seeds", "test_count", "seed"))
    if seeds and repetitions:
        raise click.UsageError("--seeds and --test-count both set the number of runs: give only one of them")
    verbose: bool = given.pop("verbose")
    if given["nodes"] and given["node_count"]:
        echo("splitbrain: --node-count overrides --nodes, as in Maelstrom", err=True)
    store = Store(given.pop("store"), given["workload"])
    cluster = given.pop("cluster") or usual_cluster()
    logs = Logs(given.pop("log_stderr"), given.pop("log_net_send") | given.pop("log_net_recv"))
    options = Options(**given, records=logs.messages)
    plans = (
        plans_of(options, cluster, seed, seeds) if seeds else repetitions_of(options, cluster, seed, repetitions or 1)
    )
    if len(plans) == 1:
        return run_once(plans[0], root, logs, as_json, store, verbose=verbose)
    return run_several(plans, root, as_json, store, logs)


@dataclass(frozen=True, slots=True)
class Logs:
    """The logs to print: the nodes' standard error (`errors`) and the network traffic (`messages`)."""

    errors: bool
    messages: bool


@dataclass(frozen=True, slots=True)
class _Retained:
    """The results that are kept after a run's directory is deleted.

    `stored` is the path of the run's copy in Maelstrom's `store` directory.
    """

    notes: Sequence[str]
    logged: Sequence[str]
    stored: Path | None


@dataclass(slots=True)
class _Observer:
    """An observer that collects the results of one run in a series.

    The run is copied to Maelstrom's `store` directory if the run did not pass or is the last of the series.
    """

    store: Store | None
    logs: Logs
    last_seed: int
    experiment: Experiment

    def seen(self, outcome: Outcome) -> _Retained:
        """Collects the notes and logs of a finished run."""
        is_wanted = outcome.verdict is not Verdict.PASS or self.experiment.plan.seed == self.last_seed
        stored = _save(self.store, outcome) if is_wanted else None
        logged: list[str] = []
        with saving():
            logged += _logged(outcome.folder.logs, self.logs)
        return _Retained(outcome.notes, logged, stored)


_NO_LOGS = Logs(errors=False, messages=False)


def run_once(
    plan: Plan, root: Path, logs: Logs, as_json: bool, store: Store | None = None, *, verbose: bool = False
) -> int:
    experiment = resolve(plan)
    with RunProgress(plan) as live:
        outcome = execute(experiment, root, live, with_replay=False)
    outcome = explained(outcome)
    _link(store, _save(store, outcome))
    with saving():
        for line in _logged(outcome.folder.logs, logs):
            echo(line, err=True)
    if as_json:
        echo(json.dumps(outcome.to_json()))
    else:
        show_run(outcome, verbose=verbose)
    return outcome.verdict.exit_code


def run_several(
    plans: Sequence[Plan], root: Path, as_json: bool, store: Store | None = None, logs: Logs = _NO_LOGS
) -> int:
    """Executes runs in parallel, saves the failed runs, and returns the exit code of the worst verdict.

    The `latest` link in Maelstrom's `store` directory points to a run with the worst verdict. Raises `HarnessError` if
    a worker process fails.
    """
    admit(resolve(plans[0]))
    seeds = len(plans)
    observe = partial(_Observer, store, logs, plans[-1].seed)
    found, stored = [], {}
    with runner_for(plans, root) as runner:
        for job, run in runner.results(Job(plan, keeping=Keep.FAILURES, observe=observe) for plan in plans):
            if run.error:
                raise HarnessError(f"seed {run.seed}: {run.problem}") from run.error
            found.append(replace(run, seen=None))
            if run.seen.stored:
                stored[run.result.verdict] = run.seen.stored
            for line in run.seen.logged:
                echo(f"seed {run.seed}: {line}", err=True)
            if not as_json:
                with saving():
                    _show(run, conditions(job.plan))
    tally = Tally.of(run.result for run in found)
    worst = tally.verdict(is_enough=tally.passes == seeds)
    _link(store, stored.get(worst))
    failed = tally.count[Verdict.FAIL]
    if as_json:
        runs = [_to_json(run) for run in found]
        echo(json.dumps(SeriesDocument(verdict=worst.value, exit_code=worst.exit_code, runs=runs)))
    else:
        echo(f"{failed} of {seeds} runs failed" if failed else f"none of {seeds} runs failed")
    return worst.exit_code


def _to_json(run: JudgedRun) -> SeriesRun:
    return {
        "seed": run.seed,
        "judged": [asdict(claim) for claim in run.judged],
        "problem": run.problem,
        "folder": run.folder,
        "ops": run.ops,
        "virtual_s": run.virtual_s,
        "wall_s": run.wall_s,
        "applied": list(run.applied),
        "seen": None,
        "properties": [asdict(assertion) for assertion in run.properties],
        "has_exceeded_quota": run.has_exceeded_quota,
        "cpu_s": run.cpu_s,
        "logged": dict(run.logged),
        "is_abandoned": run.is_abandoned,
        "unclaimed": [asdict(violation) for violation in run.unclaimed],
        "warnings": {kind: text for (_, kind), text in run.warnings.items()},
        "test_faults": list(run.test_faults),
        "verdict": run.result.verdict.value,
    }


def _save(store: Store | None, outcome: Outcome) -> Path | None:
    """Copies a run to Maelstrom's `store` directory. Returns the path of the copy, or None if no copy was made.

    A write error is reported but does not change the exit code, because the store holds only copies.
    """
    with saving():  # an internal error must not replace the verdict
        try:
            return store.save(outcome) if store else None
        except RecordingError as problem:
            echo(f"splitbrain: {problem}", err=True)
    return None


def _link(store: Store | None, folder: Path | None) -> None:
    for problem in store.link(folder) if store and folder else ():
        echo(f"splitbrain: {problem}", err=True)


def _show(run: JudgedRun, withstood: str) -> None:
    out = show.console()
    verdict = run.result.verdict
    whys = [f"{one.claim}: {one.why}" for one in run.judged if one.verdict is verdict and verdict is not Verdict.PASS]
    why = show.plain(run.problem or "; ".join(whys) or f"{run.ops:,} operations")
    under = f" ({withstood})" if withstood else ""
    out.print(f"{show.verdict(verdict.value)}  seed {run.seed}{under}: {why}")
    for note in run.seen.notes:
        out.print(f"  [bold yellow]note:[/] {show.plain(note)}")
    if run.folder:
        out.print(f"  {show.plain(run.folder)}/report.html", style="dim", soft_wrap=True)


def _logged(folder: Path, logs: Logs) -> Iterator[str]:
    """Yields the requested lines from the node logs and the message log."""
    for log in sorted(folder.glob("*/*.log")) if logs.errors else ():
        for line in log.read_text(encoding="utf-8", errors="replace").splitlines():
            yield f"{log.parent.name}: {line}"
    record = folder / FOLDER / RECORD
    if logs.messages and record.is_file():
        with record.open(encoding="utf-8", errors="replace") as lines:
            for line in lines:
                yield line.rstrip()
