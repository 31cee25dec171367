# mypy: disallow-any-explicit
"""The `splitbrain explain` command."""

import json
import math
import signal
from pathlib import Path
from typing import TYPE_CHECKING

import click

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.cli.options import (
    batch_options,
    claim_option,
    json_option,
    limit_s,
    ray_option,
    run_argument,
    stored_runs_option,
)
from splitbrain.harness.terminal.output import echo

if TYPE_CHECKING:
    from splitbrain.harness.batch.failure_identity import KnownFailure
    from splitbrain.harness.documents.run_directory import RunFolder
    from splitbrain.harness.failures.record import Explanation


@click.command("explain")
@run_argument(needs_failure=True)
@stored_runs_option
@claim_option
@batch_options("5m")
@ray_option
@json_option
def command(
    run: Path,
    claim: str | None,
    budget: str,
    as_json: bool,
    jobs: int | None = None,
    cpu_budget: str | None = None,
    ray: str | None = None,
) -> int:
    """Find out why RUN failed, by repeating it with other faults and seeds. RUN defaults to the latest failed run.

    Finishes the reduction of the failure, and tells the story of the smallest failing run. Also reports from which
    moment the failure was likely, and which log lines occur only in failing runs. The run's finding, its report.html
    and its finding.md are updated, also after an interrupt. The exit code is 1, because the run fails.

    \b
    Examples:
      splitbrain explain
      splitbrain explain runs/shop/20261126T120000-7 --budget 20m
    """
    from splitbrain.harness.batch.failure_identity import KnownFailure
    from splitbrain.harness.documents.run_directory import RunFolder
    from splitbrain.harness.failures.record import Explanation

    folder = RunFolder.find(run)
    failure = KnownFailure.of(folder, claim, "explain")
    budget_s, cpu_budget_s = limit_s(budget), limit_s(cpu_budget)
    try:
        found = explained(folder, failure, budget_s, jobs=jobs, cpu_budget_s=cpu_budget_s, ray=ray)
    except KeyboardInterrupt:
        if so_far := Explanation.read(folder):
            _show(so_far, folder, failure, as_json, exit_code=128 + signal.SIGINT)
        raise
    _show(found, folder, failure, as_json, exit_code=1)
    return 1


def _show(found: Explanation, folder: RunFolder, failure: KnownFailure, as_json: bool, exit_code: int) -> None:
    """Writes the Markdown report, and prints the explanation."""
    from splitbrain.harness.basics import plugins
    from splitbrain.harness.failures.record import ExplainDocument
    from splitbrain.harness.failures.terminal import show_explanation

    finding = plugins.load("reports", "markdown")(folder.path, wanted=failure.matches)
    if as_json:
        document = ExplainDocument(**dict(found), report=str(folder.report), finding=str(finding), exit_code=exit_code)
        echo(json.dumps(document.model_dump()))
    else:
        show_explanation(found, folder, failure)


def explained(
    folder: RunFolder,
    failure: KnownFailure,
    budget_s: float,
    runs_max: float = math.inf,
    *,
    jobs: int | None = None,
    cpu_budget_s: float = math.inf,
    ray: str | None = None,
) -> Explanation:
    """Runs the experiments with a progress line, and updates the finding and its report, also after an interrupt."""
    from splitbrain.harness.batch.attempts import Attempts, workers_for
    from splitbrain.harness.failures.explain import Experiments
    from splitbrain.harness.failures.findings import publish, save_smallest
    from splitbrain.harness.failures.reduction import wait_longer
    from splitbrain.harness.failures.terminal import AttemptsProgress
    from splitbrain.harness.plans import stored
    from splitbrain.harness.replay.importing import with_imported_files
    from splitbrain.harness.terminal.run_screen import note_other_version

    note_other_version(folder)
    plan = stored.read_plan(folder)
    if ray and folder.files.is_dir():
        raise UsageError(f"--ray cannot explain {folder.path}: only this machine has the files of an imported run")
    workers = workers_for(plan, jobs, ray)
    with with_imported_files(folder):
        experiments = Experiments(folder, failure, budget_s, runs_max, workers.count, cpu_budget_s)
        others = failure.others_in(experiments.reduction.recorded.plan)
        try:
            with (
                AttemptsProgress("explaining", lambda: experiments.stage, budget_s, cpu_budget_s) as progress,
                Attempts(workers, failure, progress.tell, with_patterns=True, others=others) as pool,
            ):
                experiments.run(pool)
                if experiments.reduction.replays or pool.budget.within():
                    save_smallest(experiments.reduction)
                    wait_longer(experiments.reduction)
        finally:
            experiments.store()
            publish(experiments.reduction)
    return experiments.found
