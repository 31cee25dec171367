# mypy: disallow-any-explicit
"""The `splitbrain shrink` command."""

from pathlib import Path

import click

from splitbrain.harness.cli.options import (
    batch_options,
    claim_option,
    json_option,
    limit_s,
    ray_option,
    run_argument,
    runs_option,
    tries_option,
)

REPEATS, REPEATS_MAX = 3, 100
"""The default and the maximum for `--repeat`. That option sets how many times each plan runs on a real cluster."""


@click.command("shrink")
@run_argument(needs_failure=True)
@claim_option
@tries_option(200)
@batch_options("5m")
@ray_option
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
    ray: str | None = None,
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
    from splitbrain.harness.basics.errors import UsageError
    from splitbrain.harness.batch.budget import Budget
    from splitbrain.harness.batch.failure_identity import KnownFailure
    from splitbrain.harness.documents.run_directory import RunFolder
    from splitbrain.harness.failures.shrink import Shrinker

    folder = RunFolder.find(run)
    failure = KnownFailure.of(folder, claim, "shrink")
    shrinker = Shrinker(folder, failure, tries, Budget(limit_s(budget), limit_s(cpu_budget)), repeat or REPEATS)
    if shrinker.is_simulated and repeat is not None:
        raise UsageError(f"--repeat applies only to real clusters, but {run} is a simulated run")
    try:
        shrinker.search(jobs, clients, ray)
        outcome = shrinker.saved_run(runs_root)
    except KeyboardInterrupt:
        shrinker.show_plan(as_json, is_interrupted=True)
        raise
    if outcome is None:
        shrinker.check_recurrence()
        shrinker.show_plan(as_json)
        return 1
    shrinker.show_run(outcome, as_json)
    return outcome.verdict.exit_code
