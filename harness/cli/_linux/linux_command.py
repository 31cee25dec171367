"""The `splitbrain linux` command."""

from __future__ import annotations

from pathlib import Path

import click

from splitbrain.harness.cli._linux.starting import launch
from splitbrain.harness.contracts import _placement


@click.command("linux", context_settings={"allow_interspersed_args": False})
@click.option(
    "--cluster",
    type=click.Choice(_placement.CLUSTERS),
    metavar="NAME",
    default="sim",
    show_default=True,
    help="Give the container the privileges of this cluster. splitbrain's own commands get what they need.",
)
@click.argument("words", metavar="COMMAND...", nargs=-1, required=True, type=click.UNPROCESSED)
def command(cluster: str, words: tuple[str, ...]) -> int:
    """Run COMMAND in a Linux container that has splitbrain, pytest and the current project.

    COMMAND is one of splitbrain's commands, or any program. The exit code is that of COMMAND. This needs a Docker
    engine, and builds an image on first use. On macOS, splitbrain's commands do this by themselves if they need Linux.
    See docs/platforms.md.

    \b
    Examples:
      splitbrain linux pytest tests/faults
      splitbrain linux --cluster docker doctor
      splitbrain linux bash
    """
    if _placement.is_launched():
        raise click.UsageError("this is already the Linux container: run the command directly")
    root = click.get_current_context().find_root()
    assert isinstance(root.command, click.Group)
    if Path(words[0]).name == "splitbrain":
        words = ("splitbrain", *words[1:])
    elif words[0] in root.command.list_commands(root):
        words = ("splitbrain", *words)
    return launch(words, _placement.Needs(cluster))
