# mypy: disallow-any-explicit
"""The `splitbrain verify` command."""

import json
import signal
from pathlib import Path
from typing import TYPE_CHECKING

import click

from splitbrain.harness.basics.plugins import printed_checker_name
from splitbrain.harness.cli.options import (
    batch_options,
    claim_option,
    failure_and_target_arguments,
    json_option,
    limit_s,
    ray_option,
    runs_option,
)
from splitbrain.harness.terminal.output import echo, say

if TYPE_CHECKING:
    from splitbrain.harness.basics.json_types import Json
    from splitbrain.harness.batch.attempts import Attempts
    from splitbrain.harness.documents.commands import VerifyDocument
    from splitbrain.harness.failures.verify import Verification
    from splitbrain.harness.plans.plan import Plan


@click.command("verify")
@failure_and_target_arguments
@claim_option
@click.option(
    "--confidence",
    type=click.FloatRange(0.5, 0.9999),
    default=0.95,
    show_default=True,
    help="Confidence that is required to call the failure fixed.",
)
@batch_options("15m")
@ray_option
@click.option(
    "--add-to",
    "claims",
    metavar="CLAIMS.yaml",
    type=click.Path(dir_okay=False, path_type=Path),
    help="Also add the failure to this claims file, as a regression test.",
)
@runs_option
@json_option
def command(
    run: Path,
    target: str | None,
    claim: str | None,
    confidence: float,
    budget: str,
    claims: Path | None,
    runs_root: Path,
    as_json: bool,
    jobs: int | None = None,
    cpu_budget: str | None = None,
    ray: str | None = None,
) -> int:
    """Tell whether TARGET has fixed the failure of RUN, by default the latest failed run.

    Runs variations of the reduced plan often enough to compare them with the failure rate of the old build. That rate
    is stored with the run, or else measured first. TARGET defaults to the run's target as it is now, but an edited
    target file must be named.

    The exit code is 0 for "fixed", 1 for "still failing" or "failing in another way", 3 for "not enough evidence",
    and 4 if a run ends in an error.

    \b
    Examples:
      splitbrain verify
      splitbrain verify runs/etcd/20261126T120000-7 etcd@3.5.6 --add-to claims.yaml
      splitbrain verify redis:sync=always
    """
    from splitbrain.harness.batch.attempts import Attempts, workers_for
    from splitbrain.harness.batch.failure_identity import KnownFailure
    from splitbrain.harness.documents.run_directory import RunFolder
    from splitbrain.harness.failures import new_build
    from splitbrain.harness.failures.terminal import AttemptsProgress
    from splitbrain.harness.failures.verify import Verification
    from splitbrain.harness.plans import stored
    from splitbrain.harness.plans.experiment import resolve, secrets_of
    from splitbrain.harness.plans.targets import PROGRAM
    from splitbrain.harness.running.admission import admit
    from splitbrain.harness.terminal.progress import probed_plan

    folder = RunFolder.find(run)
    failure, plan = KnownFailure.of(folder, claim, "verify"), stored.plan_to_repeat(folder)
    budget_s, cpu_budget_s = limit_s(budget), limit_s(cpu_budget)
    others = failure.others_in(plan)
    named = new_build.target_to_test(plan, target, is_portable=claims is not None)
    with new_build.recorded_variables(plan, named) as unset:
        build = new_build.build_of(failure.checked_by(plan), named)
        admit(resolve(build))
        build = probed_plan(build, runs_root)
        verification = Verification(folder, failure, build, confidence)
        if note := new_build.unrecorded_options(folder, plan, named, build):
            verification.notes.append(note)
        if note := new_build.changed_test(folder, plan):
            verification.notes.append(note)
        if not target and PROGRAM in plan.target.options:
            verification.notes.append("the target file is not read again; if you edit it, name it as TARGET")
        if used := [name for name in unset if name in secrets_of(build).names]:
            verification.notes.append(f"variables that are not set kept their values from the run: {', '.join(used)}")
        try:
            with (
                AttemptsProgress("verifying", lambda: verification.activity, budget_s, cpu_budget_s) as progress,
                Attempts(workers_for(build, jobs, ray), failure, progress.tell, others=others) as pool,
            ):
                verification.run(pool, budget_s, cpu_budget_s)
        except KeyboardInterrupt:
            verification.obstacle = verification.obstacle or "the command was interrupted"
            document = verification.to_json() | {"exit_code": 128 + signal.SIGINT}
            _show(document, as_json)
            raise
        regression = _add(claims, verification, named, others) if claims else ""
        failing = verification.failing if verification.tried else None
        report = _report(failing, pool, runs_root) if failing else ""
        if failing and not report:
            verification.notes.append("the budget left no time for a report of the failing run")
        document = verification.to_json()
        if regression:
            document["regression"] = regression
        if report:
            document["report"] = report
    _show(document, as_json)
    return verification.verdict.exit_code


def _report(failing: Plan, pool: Attempts, runs_root: Path) -> str:
    """Saves a run of a failing plan, and returns the path of its report, or "" if the budget has no room for it."""
    from splitbrain.harness.failures import findings

    pool.budget.release()
    outcome = findings.save_final_run(failing, pool.budget, runs_root)
    return str(outcome.folder.report) if outcome else ""


def _show(document: VerifyDocument, as_json: bool) -> None:
    if as_json:
        echo(json.dumps(document))
    else:
        say(_text(document))


def _text(document: VerifyDocument) -> str:
    from splitbrain.harness.basics.text import printable

    files = [f"{name}: {document[name]}" for name in ("regression", "report") if name in document]
    headline = f"{document['conclusion']}: {printed_checker_name(document['claim'])}"
    return "\n  ".join(map(printable, (headline, *document["lines"], *files)))


def _add(claims: Path, verification: Verification, target: Json, others: list[Json]) -> str:
    """Adds the regression test, and returns where it is. Without a plan that is known to fail, adds only a note."""
    from splitbrain.harness.failures import new_build
    from splitbrain.harness.gate import claims_file
    from splitbrain.harness.plans.stored import StandIns

    rate = verification.old
    if rate is None or not rate.failed or (verification.obstacle and not verification.tried):
        verification.notes.append(f"no regression test was added to {claims}")
        return ""
    plan = rate.plan_of(verification.build).model_copy(update={"expect": others})
    plan = verification.passable(plan)
    described = verification.build.target.options
    stand_ins = StandIns([described])
    target = new_build.requiring_variables(stand_ins.in_target(target, described), verification.build)
    with stand_ins.being_set():
        id = claims_file.add(claims, verification.failure, plan, target, rate.runs_to_recur(verification.confidence))
    if stand_ins.variables:
        verification.notes.append(f"the regression test holds no password: {stand_ins.advice}")
    return f"{id} in {claims}"
