"""The `splitbrain gate` command."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import click

from splitbrain.harness.cli._help import GroupedCommand
from splitbrain.harness.cli._options.batch_options import batch_options
from splitbrain.harness.cli._options.options import json_option, quota_option, ray_option, runs_option
from splitbrain.harness.cli.completion import names


@click.command("gate", cls=GroupedCommand)
@click.argument("claims_file", type=click.Path(path_type=Path), metavar="CLAIMS.yaml")
@batch_options()
@ray_option
@quota_option
@click.option(
    "--cluster", metavar="NAME", shell_complete=names("clusters"), help="Run the claims on this cluster instead."
)
@click.option(
    "--seed",
    type=click.IntRange(0, (1 << 62) - 1),
    metavar="N",
    help="Begin with this seed instead, to try other runs.",
)
@click.option("--only", multiple=True, metavar="ID", help="Check only this claim, or this case of one. Repeatable.")
@click.option(
    "--baseline", type=click.Path(path_type=Path), help="File of known violations, which do not fail the gate."
)
@click.option(
    "--update-baseline", is_flag=True, help="Add new violations to the baseline, and remove those that no longer occur."
)
@click.option(
    "--strict-baseline", is_flag=True, help="Fail if a known violation no longer occurs, has expired or has no reason."
)
@click.option(
    "--inconclusive",
    type=click.Choice(["fail", "warn"]),
    default="fail",
    show_default=True,
    help="Exit code for inconclusive claims: 3 (fail), or 0 with a warning (warn).",
)
@click.option("--junit", type=click.Path(dir_okay=False, path_type=Path), help="Write the results as JUnit XML.")
@click.option("--sarif", type=click.Path(dir_okay=False, path_type=Path), help="Write the violations as SARIF 2.1.0.")
@click.option("--markdown", type=click.Path(dir_okay=False, path_type=Path), help="Write a summary in Markdown.")
@click.option(
    "--github/--no-github",
    default=None,
    help="Print annotations and write a job summary for GitHub Actions.  [default: on in GitHub jobs]",
)
@click.option("--keep-all", is_flag=True, help="Save every passing run, not only one for each claim.")
@runs_option
@json_option
def command(claims_file: Path, budget: str | None, jobs: int | None, as_json: bool, **given: Any) -> int:
    """Check all claims in CLAIMS.yaml, each with several runs in parallel.

    The search of `campaign` chooses whatever a claim leaves open. A claim fails at its first counterexample, and that
    run is saved. Later gates try the failure again until it is gone. The exit code is 0 if all claims hold, 1 if one
    was violated, 3 if one was inconclusive, and 4 if splitbrain or its environment failed.

    \b
    Examples:
      splitbrain gate claims.yaml
      splitbrain gate claims.yaml --budget 10m --junit junit.xml
      splitbrain gate claims.yaml --cluster docker --seed 5000
      splitbrain gate claims.yaml --baseline known.yaml --update-baseline
    """
    from splitbrain.harness.cli.gate import run_gate

    return run_gate(claims_file, budget, jobs, as_json, **given)
