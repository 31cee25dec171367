"""The `splitbrain new` command."""

from __future__ import annotations

from pathlib import Path

import click
from click.core import ParameterSource

from splitbrain.harness.cli._prose import say
from splitbrain.harness.contracts import plugins
from splitbrain.harness.contracts.suggestions import no_such

_OWN_CLIENTS = ("http", "json-lines", "python")


@click.group("new")
def command() -> None:
    """Generate starter files."""


@command.command("target")
@click.argument("name", required=False)
@click.option(
    "--kind",
    type=click.Choice(["http", "tcp", "job-queue"]),
    default="http",
    show_default=True,
    help="Kind of system: `http` for a key-value store over HTTP, `tcp` for a server with its own protocol or client "
    "library, or `job-queue` for a broker with workers. The last two get a client class in Python, and no fault test.",
)
@click.option(
    "--language",
    type=click.Choice(["go", "rust", "java", "node", "python"]),
    default="python",
    show_default=True,
    help="Language of the server, of the first fault test, and of the client if --client is json-lines. With --from or "
    "--command, the fault test is written only if you give this option.",
)
@click.option(
    "--client",
    metavar="KIND",
    shell_complete=lambda _context, _option, typed: [kind for kind in _client_kinds() if kind.startswith(typed)],
    default="http",
    show_default=True,
    help="Kind of client: `http` for requests declared in the target file, `json-lines` for a program that reads "
    "operations and writes results, `python` for a class, or the protocol of your database, such as `postgresql`.",
)
@click.option(
    "--command",
    "own",
    metavar="COMMAND",
    help="Command that starts your existing server, such as './server --listen {address}:{port}'.",
)
@click.option(
    "--from",
    "compose",
    type=click.Path(path_type=Path),
    metavar="FILE",
    help="Compose file that starts your existing system. NAME then defaults to fault-test.",
)
def target(
    name: str | None, language: str, client: str, own: str | None, compose: Path | None = None, kind: str = "http"
) -> int:
    """Create a directory NAME with a server, a target file, a claims file, a CI job and a first fault test.

    \b
    Examples:
      splitbrain new target kv --language go
      splitbrain new target kv --command './server --listen {address}:{port}' --client python
      splitbrain new target mq --kind tcp --command './server --listen {address}:{port}'
      splitbrain new target jobs --kind job-queue
      splitbrain new target --from compose.yaml
      splitbrain new target --from compose.yaml --language java
      splitbrain new target --from compose.yaml --client postgresql

    The word `target` may be left out, and `init` is another name for `new`.
    """
    from splitbrain.harness.cli.new_target import write, write_for_compose

    if client not in _client_kinds():
        raise click.BadParameter(no_such("client", client, _client_kinds()), param_hint="'--client'")
    if kind != "http":
        _check_options_of(kind, language, client, own, compose)
    if client not in _OWN_CLIENTS and compose is None and own is None:
        raise click.UsageError(f"--client {client} needs your own server: add --from or --command")
    with_test = _is_given("language") or (compose is None and own is None)
    if compose is not None:
        if own is not None:
            raise click.UsageError("--from and --command cannot be combined: each specifies how to start the system")
        chosen = client if _is_given("client") else None
        say(write_for_compose(Path(name or "fault-test"), compose, language, chosen, with_test=with_test))
    elif name is None:
        raise click.MissingParameter(param_hint="'NAME'", param_type="argument")
    else:
        say(write(Path(name), language, client, own, with_test=with_test, kind=kind))
    return 0


def _check_options_of(kind: str, language: str, client: str, own: str | None, compose: Path | None) -> None:
    """Raises `click.UsageError` for an option that a kind of system with a client class cannot follow."""
    if compose is not None:
        raise click.UsageError(f"--kind {kind} cannot start a compose file: for a client class, use --client python")
    if language != "python":
        raise click.UsageError(
            f"--kind {kind} writes Python, although it tests programs in any language: leave out --language. "
            f"For a client in {language}, use --client json-lines instead of --kind"
        )
    if _is_given("client") and client != "python":
        raise click.UsageError(f"--kind {kind} writes its own client: leave out --client")
    if kind == "job-queue" and own is not None:
        raise click.UsageError(
            "a job queue has a command for its broker and one for its workers: leave out --command, "
            "and enter both in the new target file"
        )


def _client_kinds() -> list[str]:
    return [*_OWN_CLIENTS, *plugins.names("protocols")]


def _is_given(option: str) -> bool:
    return click.get_current_context().get_parameter_source(option) is not ParameterSource.DEFAULT
