"""The `splitbrain compare` command."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import click

from splitbrain.harness.cli._help import GroupedCommand
from splitbrain.harness.cli._options.batch_options import batch_options
from splitbrain.harness.cli._options.options import comparison_options, json_option, runs_option
from splitbrain.harness.cli.completion import names


@click.command("compare", cls=GroupedCommand)
@click.argument("targets", nargs=-1, metavar="TARGET...", shell_complete=names("targets"))
@click.option("--all", "every", is_flag=True, help="Compare all installed targets that run in the simulator.")
@comparison_options
@click.option(
    "--seeds",
    type=click.IntRange(1, 1000),
    help="Number of runs of each target, with consecutive seeds.  [default: 3 in the simulator without --seed, else 1]",
)
@click.option(
    "--no-extra-runs",
    is_flag=True,
    help='Make only the runs of the plan. A label that needs further runs then says "not tested".',
)
@batch_options(scope="A seed counts only if every target has finished it.")
@click.option(
    "--markdown",
    "markdown_file",
    type=click.Path(dir_okay=False, path_type=Path),
    help="Also write the table to this Markdown file, replacing its previous table.",
)
@click.option(
    "--csv",
    "csv_file",
    type=click.Path(dir_okay=False, path_type=Path),
    help="Also write every figure to this CSV file.",
)
@click.option("--verbose", is_flag=True, help="Print every figure, the extra runs and the notes.")
@runs_option
@json_option
def command(targets: tuple[str, ...], plan_file: Path | None, runs_root: Path, **given: Any) -> int:
    """Test several TARGETs under the same load and faults, and compare their consistency and availability.

    A TARGET is a compose file, a target file or a name, optionally followed by :OPTION=VALUE,... The option `label`
    names it in the results. Without TARGETs, the plan's `contenders` are compared.

    Unless the plan or --nemesis chooses the faults, the leader and then each node is cut off from the others.
    `--nemesis none` compares without faults. With several workloads, one city is cut off from another instead, and
    the output says for each workload which target to choose, and what that costs.

    Violations do not fail the command. The exit code is 0 if all targets were measured, 3 if a target served no
    request or the budget left it no run, and 4 if a target could not be measured.

    \b
    Examples:
      splitbrain compare raft multi-leader
      splitbrain compare raft multi-leader --workload bank,checkout,timeline,dns
      splitbrain compare quorum:n=5,r=3,w=3 quorum:n=5,r=1,w=1 raft --plan regions.yaml --seeds 10
      splitbrain compare old/compose.yaml:label=before new/compose.yaml:label=after --nemesis kill
      splitbrain compare --all --seed 7
    """
    from splitbrain.harness.cli._comparing.compare import compare

    return compare(targets, plan_file, runs_root, **given)
