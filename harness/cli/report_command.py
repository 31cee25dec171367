"""The `splitbrain report` command."""

from __future__ import annotations

from pathlib import Path

import click

from splitbrain.harness.cli.completion import runs
from splitbrain.harness.cli.output import echo


@click.command("report")
@click.argument("run", type=click.Path(exists=True, path_type=Path), shell_complete=runs)
@click.option("--kind", default="html", show_default=True, help="Kind of report.")
@click.option(
    "--embed-ops-max",
    type=click.IntRange(min=1),
    help="Maximum operations in the HTML timeline; operations near violations are kept.  [default: 2000000]",
)
def command(run: Path, kind: str, embed_ops_max: int | None) -> None:
    """Regenerate the report of RUN from the files in its directory, and print the report's path."""
    from splitbrain.harness.contracts import plugins
    from splitbrain.harness.running.run_directory import RunFolder

    if embed_ops_max is not None and kind != "html":
        raise click.UsageError(f"--embed-ops-max applies only to --kind html, not to {kind}")
    options = {} if embed_ops_max is None else {"embed_ops_max": embed_ops_max}
    echo(str(plugins.load("reports", kind)(RunFolder.find(run).path, **options)))
