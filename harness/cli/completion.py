"""Shell completion for plugin names, planted bugs and runs, and the `splitbrain completion` command.

Every completion starts a new process, so imports are kept to a minimum. Plugin names come from package metadata,
without loading the plugins.
"""

from collections.abc import Callable
from pathlib import Path

import click
from click import Context, Parameter
from click.shell_completion import CompletionItem, get_completion_class

from splitbrain.harness.terminal.output import echo

Complete = Callable[[Context, Parameter, str], list[CompletionItem]]

RUNS_MAX = 100
"""The maximum number of run directories that shell completion offers. The most recent runs come first."""

OWN_CLIENTS = ("http", "json-lines", "python")
"""The kinds of client that `splitbrain new target` writes. The other kinds are protocols."""


def names(kind: str) -> Complete:
    """Returns a shell completion function for the plugin names of the given kind.

    If `kind` is "targets" and no plugin matches, the function completes file names.
    """

    def complete(context: Context, parameter: Parameter, incomplete: str) -> list[CompletionItem]:
        found = [CompletionItem(name) for name in _installed(kind) if name.startswith(incomplete)]
        return found or ([CompletionItem(incomplete, type="file")] if kind == "targets" else [])

    return complete


def names_with_commas(kind: str) -> Complete:
    """Returns a completer for the last name in a comma-separated list of plugins."""

    def complete(context: Context, parameter: Parameter, incomplete: str) -> list[CompletionItem]:
        before, comma, last = incomplete.rpartition(",")
        given = before.split(",")
        return [
            CompletionItem(before + comma + name)
            for name in _installed(kind)
            if name.startswith(last) and name not in given
        ]

    return complete


def bugs(context: Context, parameter: Parameter, incomplete: str) -> list[CompletionItem]:
    """Completes the value of `--bug` with the planted bugs of the target on the command line."""
    from splitbrain.harness.basics import plugins
    from splitbrain.harness.contracts.target import Target

    # When an option still lacks its value, click leaves the positional arguments unparsed in `args`.
    words = [context.params.get("target"), *(context.params.get("targets") or ()), *context.args]
    target = next((word for word in words if word in _installed("targets")), None)
    found = plugins.adapted(plugins.load("targets", target)(), Target).bugs if target else ()
    return [CompletionItem(bug.name, help=bug.story) for bug in found if bug.name.startswith(incomplete)]


def runs(context: Context, parameter: Parameter, incomplete: str) -> list[CompletionItem]:
    """Offers run directories as shell completions. Offers file names instead if no run matches."""
    root = Path(context.params.get("runs_root") or "runs")
    found = sorted(root.glob("*/*/plan.yaml"), key=lambda file: file.parent.name, reverse=True)
    folders = [str(file.parent) for file in found if str(file.parent).startswith(incomplete)]
    return [CompletionItem(folder) for folder in folders[:RUNS_MAX]] or [CompletionItem(incomplete, type="file")]


def clients(context: Context, parameter: Parameter, incomplete: str) -> list[CompletionItem]:
    return [CompletionItem(kind) for kind in client_kinds() if kind.startswith(incomplete)]


def client_kinds() -> list[str]:
    """Returns the values that `--client` accepts."""
    from splitbrain.harness.basics import plugins

    return [*OWN_CLIENTS, *plugins.names("protocols")]


def _installed(kind: str) -> list[str]:
    from splitbrain.harness.basics import plugins
    from splitbrain.harness.basics.plugins import printed_checker_name

    return [printed_checker_name(name) for name in plugins.names(kind)]


@click.command("completion")
@click.argument("shell", type=click.Choice(["bash", "zsh", "fish"]))
@click.pass_context
def command(context: click.Context, shell: str) -> None:
    """Print a script that enables completion of commands, options and names in SHELL.

    \b
    Examples:
      source <(splitbrain completion bash)       # in ~/.bashrc
      source <(splitbrain completion zsh)        # in ~/.zshrc
      splitbrain completion fish | source        # in ~/.config/fish/config.fish
    """
    made = get_completion_class(shell)
    assert made is not None, "click supports these shells"
    echo(made(context.find_root().command, {}, "splitbrain", "_SPLITBRAIN_COMPLETE").source())
