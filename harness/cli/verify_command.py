"""The `splitbrain verify` command."""

from __future__ import annotations

import json
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from splitbrain.harness.cli.completion import names, runs
from splitbrain.harness.cli.options import json_option, runs_option
from splitbrain.harness.cli.output import echo

if TYPE_CHECKING:
    from splitbrain.harness.batch.verify.verification import Verification
    from splitbrain.harness.running.planning.plan import Plan, PluginSpec


@click.command("verify")
@click.argument("run", type=click.Path(exists=True, path_type=Path), shell_complete=runs)
@click.argument("target", required=False, shell_complete=names("targets"))
@click.option("--claim", metavar="ID", help="Claim whose violation was fixed.  [default: the first violated]")
@click.option(
    "--confidence",
    type=click.FloatRange(0.5, 0.9999),
    default=0.95,
    show_default=True,
    help="Confidence that is required to call the failure fixed.",
)
@click.option(
    "--budget", metavar="DURATION", default="15m", show_default=True, help="Start no more runs after this time."
)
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
) -> int:
    """Tell whether TARGET has fixed the failure of RUN.

    Measures how often variations of the shrunk plan fail on the old build, and stores that rate with the run. Then runs
    the new build often enough to conclude. TARGET defaults to the run's target as it is now. If a change replaces the
    old build, run this command or `explain` once before the change.

    The exit code is 0 for "fixed", 1 for "still failing", and 3 for "not enough evidence".

    \b
    Examples:
      splitbrain verify runs/shop/20261126T120000-7
      splitbrain verify runs/etcd/20261126T120000-7 etcd@3.5.6 --add-to claims.yaml
      splitbrain verify runs/redis/20261126T120000-7 redis:sync=always
    """
    from splitbrain.harness.batch.attempts import attempts, jobs_for
    from splitbrain.harness.batch.known_failure import KnownFailure
    from splitbrain.harness.batch.verify.verification import Verification
    from splitbrain.harness.cli.attempts_progress import AttemptsProgress
    from splitbrain.harness.contracts.foreign_text import printable
    from splitbrain.harness.contracts.units import duration_s
    from splitbrain.harness.running.planning import plan_file, target_files
    from splitbrain.harness.running.planning.experiment import admit, resolve
    from splitbrain.harness.running.planning.plan import PluginSpec
    from splitbrain.harness.running.run import execute
    from splitbrain.harness.running.run_directory import RunFolder

    folder = RunFolder.find(run)
    failure, plan, budget_s = KnownFailure.of(folder, claim, "verify"), plan_file.to_repeat(folder), duration_s(budget)
    named = _new_target(plan, target, is_portable=claims is not None)
    new = PluginSpec.of(target_files.expanded(named, Path.cwd()))
    packages = plan.packages if _release(new) == _release(plan.target) else []
    build = plan.model_copy(update={"target": new, "packages": packages})
    admit(resolve(failure.checked_by(build)))
    verification = Verification(folder, failure, build, confidence)
    with (
        AttemptsProgress("verifying", lambda: verification.stage, budget_s) as progress,
        attempts(jobs_for(plan), failure, progress.tell) as pool,
    ):
        verification.run(pool, budget_s)
    more = {"regression": _add(claims, verification, named)} if claims and verification.needed else {}
    if verification.failing and verification.tried:
        more["report"] = str(execute(resolve(verification.failing), runs_root).folder.report)
    if as_json:
        echo(json.dumps(verification.to_json() | more))
    else:
        lines = (*verification.lines(), *(f"{name}: {value}" for name, value in more.items()))
        echo("\n  ".join(map(printable, (f"{verification.conclusion}: {failure.claim}", *lines))))
    return verification.verdict.exit_code


def _new_target(plan: Plan, given: str | None, *, is_portable: bool) -> Any:
    """Returns the target to test, as written in a plan.

    A compose file is read again, because a plan pins its images. Another version or setting of the run's target keeps
    the run's other options, because the failure may depend on them.
    """
    from splitbrain.harness.contracts.errors import UsageError
    from splitbrain.harness.running.planning import documents
    from splitbrain.harness.running.planning._spellings import target_and_options
    from splitbrain.harness.running.planning.plan import PluginSpec
    from splitbrain.harness.running.planning.target_files import COMPOSE, definition

    options = plan.target.options
    if not given:
        if COMPOSE in options:
            return options[COMPOSE]["files"][-1]
        if is_portable and definition(options):
            raise UsageError("--add-to needs the target file: splitbrain verify RUN TARGET --add-to CLAIMS.yaml")
        return plan.target.plain()
    try:
        name, named = target_and_options(documents.parse(given, "TARGET").value if given.startswith("{") else given)
    except ValueError as problem:
        raise UsageError(f"invalid TARGET {given!r}: {problem}") from None
    new = PluginSpec(name=name, options=named)
    if definition(options) or _release(new)[0] != _release(plan.target)[0]:
        return new.plain()
    name, version = _release(new if _release(new)[1] else plan.target)
    kept = {key: value for key, value in options.items() if key != "bug"} | new.options
    return PluginSpec(name=name, options=kept | ({"version": version} if version else {})).plain()


def _release(target: PluginSpec) -> tuple[str, Any]:
    """Returns the name of a target, and the version that it asks for, if any."""
    name, _, version = target.name.partition("@")
    return name, version or target.options.get("version")


def _add(claims: Path, verification: Verification, target: Any) -> str:
    from splitbrain.harness.batch.verify import regression

    assert verification.old is not None, "the old rate is known"
    plan = verification.old.plan_of(verification.build)
    id = regression.add(
        claims, verification.failure, plan, target, verification.old.runs_to_recur(verification.confidence)
    )
    return f"{id} in {claims}"
