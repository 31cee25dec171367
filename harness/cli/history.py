"""The `splitbrain history` command, and the helpers with which it and `check` locate and read a history file."""

import sys
from pathlib import Path
from typing import TYPE_CHECKING

import click

from splitbrain.harness.cli.options import run_argument, stored_runs_option

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History


# Helpers that locate a run's history file and print notes about how the file was read.


def is_run(path: Path) -> bool:
    """Returns whether `path` is a run directory or a file in a run directory."""
    return ((path if path.is_dir() else path.parent) / "plan.yaml").is_file()


def history_of(path: Path) -> Path:
    """Returns the run's history file if `path` is a run directory. Otherwise returns `path`."""
    if not (path.is_dir() and is_run(path)):
        return path
    from splitbrain.harness.documents.run_directory import RunFolder

    return RunFolder.find(path).history


def model_and_level(path: Path, model: str | None, level: str | None) -> tuple[str | None, str | None]:
    """Returns the model and the consistency level to check.

    For the results of a Maelstrom or etcd test, a missing `model` or `level` is taken from the test's own settings, and
    a note is printed.
    """
    from splitbrain.harness.verdicts.models import WORKLOADS, StoredTest

    is_open = model is None or (level is None and WORKLOADS.get(model, model) in ("list-append", "rw-register"))
    test = StoredTest.of(path) if is_open and not is_run(path) else None
    if test is None:
        return model, level
    model, level = model or test.workload, level or test.level()
    print_notes(path, [f"checked as the workload {test.workload}" + (f", at the level {level}" if level else "")])
    return model, level


def reading_notes(history: History) -> list[str]:
    """Returns one note for each correction that was made to the history, plus a note if its file was truncated."""
    cut = ["the end of the file is missing: it was read up to the last complete event"] if history.truncated else []
    return [*history.notes, *cut]


def print_notes(path: Path, notes: list[str]) -> None:
    from splitbrain.harness.terminal.output import echo
    from splitbrain.harness.terminal.show import bare

    for note in notes:
        echo(f"note: {bare(path)}: {bare(note)}", err=True)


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
    from splitbrain.harness.history.history import History
    from splitbrain.harness.terminal import output

    file = history_of(run)
    history = History.read(file)
    print_notes(file, reading_notes(history))
    for chunk in history.text(form):
        sys.stdout.buffer.write(chunk)
        if output.unread():
            break
