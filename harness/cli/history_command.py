"""The `splitbrain history` command."""

from __future__ import annotations

import sys
from pathlib import Path

import click

from splitbrain.harness.cli._options.options import stored_runs_option
from splitbrain.harness.cli._options.run_argument import run_argument


@click.command("history")
@run_argument()
@stored_runs_option
@click.option(
    "--format",
    "form",
    type=click.Choice(["jsonl", "edn", "csv"]),
    default="jsonl",
    show_default=True,
    help="Format of the output.",
)
def command(run: Path, form: str) -> None:
    """Print the history of RUN, by default the latest, to standard output.

    RUN is a run directory of splitbrain or Jepsen, or a history file in any supported format.
    """
    from splitbrain.harness.cli import output
    from splitbrain.harness.cli.history_files import history_of, notes, tell
    from splitbrain.harness.contracts.history import History

    file = history_of(run)
    history = History.read(file)
    tell(file, notes(history))
    for chunk in history.text(form):
        sys.stdout.buffer.write(chunk)
        if output.unread():
            break
