"""The `linux` command, and what other commands need in order to move into the container of `harness.launcher`.

It also has what `doctor` says about platforms. The README and docs/install.md make the same claims.
"""

import platform
import sys
from collections.abc import Callable, Sequence
from itertools import pairwise
from pathlib import Path
from typing import Any

import click

from splitbrain.harness.basics import arch, invocation
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.invocation import Needs
from splitbrain.harness.launcher.moving import Mover
from splitbrain.harness.terminal.output import echo

_READING = ("new", "lint", "report", "serve", "logs", "history", "check", "docs", "list", "doctor", "clean")
"""The commands that may resolve a plan without executing it."""


def launch(argv: Sequence[str], needs: Needs) -> int:
    """Runs a command in a container, with the privileges of any cluster that its options name."""
    from splitbrain.harness.launcher.launch import run

    for option, value in pairwise(part for word in argv for part in word.split("=", 1)):
        if option in ("--cluster", "--splitbrain-cluster") and value in invocation.LINUX_CLUSTERS:
            needs |= Needs(value)
    return run(argv, needs, lambda text: echo(f"splitbrain: {text}", err=True))


def here_or_in_linux(words: Sequence[str], invoke: Callable[[], Any]) -> Any:
    """Invokes the command `splitbrain WORDS`, and starts it again in a container if it turns out to need one."""
    try:
        with invocation.listening_for_needs(Mover(executes_runs=words[0] not in _READING)):
            return invoke()
    except invocation.Move as move:
        if invocation.is_launched():  # the launcher knows what is needed, and ignores this status
            return UsageError.exit_code
        echo(f"splitbrain: {move.reason}; running it in a Linux container", err=True)
        needs = move.needs
    return launch(["splitbrain", *words], needs)


def platform_note() -> str:
    """Names this platform, and says how far splitbrain was tested on it."""
    system = "macOS" if sys.platform == "darwin" else platform.system()
    here = f"This is {system} on {arch.HOST_NAME}"
    if invocation.is_launched():
        return f"{here}, in the container of `splitbrain linux`, which is tested only on x86-64 Linux."
    if sys.platform != "linux":
        check = "splitbrain linux --cluster docker doctor"
        return f"{here}, which is not tested. Commands that need Linux run in a container; check it with `{check}`."
    if "microsoft" in platform.release().lower():
        return f"{here} in WSL 2, which is not tested."
    return f"{here}, which is tested{'' if arch.HOST_NAME == 'x86-64' else ' only under emulation'}."


@click.command("linux", context_settings={"allow_interspersed_args": False})
@click.option(
    "--cluster",
    type=click.Choice(invocation.LINUX_CLUSTERS),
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
    See docs/install.md.

    \b
    Examples:
      splitbrain linux pytest tests/nemeses/on_clusters
      splitbrain linux --cluster docker doctor
      splitbrain linux bash
    """
    if invocation.is_launched():
        raise click.UsageError("this is already the Linux container: run the command directly")
    root = click.get_current_context().find_root()
    assert isinstance(root.command, click.Group)
    if Path(words[0]).name == "splitbrain":
        words = ("splitbrain", *words[1:])
    elif words[0] in root.command.list_commands(root):
        words = ("splitbrain", *words)
    return launch(words, invocation.Needs(cluster))
