# mypy: disallow-any-explicit
"""The `splitbrain list` command."""

import json
import shutil
from collections.abc import Iterable
from pathlib import Path
from typing import TYPE_CHECKING

import click

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.errors import HarnessError, UsageError
from splitbrain.harness.basics.plugins import printed_checker_name
from splitbrain.harness.cli import usage
from splitbrain.harness.cli.options import json_option
from splitbrain.harness.terminal.output import echo, say

if TYPE_CHECKING:
    from splitbrain.harness.documents.commands import PlantedBug, PlantedBugsDocument, PluginNamesDocument

_KINDS = [kind for kind in plugins.KINDS if kind not in ("reports", "outputs")]

_MEANINGS = {
    "targets": "systems to test",
    "workloads": "what the clients do",
    "nemeses": "faults to inject",
    "checkers": "guarantees to check",
    "clusters": "where the nodes run",
    "protocols": "built-in clients for your servers",
}

WIDTH_MAX = 120


class _KindArgument(click.Argument):
    """A choice that also accepts the synonyms of a kind."""

    def type_cast_value(self, ctx: click.Context, value: object) -> object:
        return super().type_cast_value(ctx, usage.KIND_SYNONYMS.get(value, value) if isinstance(value, str) else value)


@click.command("list")
@click.argument("kind", cls=_KindArgument, required=False, type=click.Choice([*_KINDS, "bugs"]))
@click.argument("name", required=False)
@json_option
@click.option(
    "--markdown",
    "folder",
    type=click.Path(file_okay=False, path_type=Path),
    help="Write the full reference to this directory, one page per kind.",
)
def command(kind: str | None, name: str | None, as_json: bool, folder: Path | None) -> None:
    """List installed plugins: all names, a summary of each plugin of one KIND, or the details of one NAME.

    \b
    Examples:
      splitbrain list faults
      splitbrain list faults partition
      splitbrain list bugs raft

    `faults` is another name for `nemeses`, and `claims` for `checkers`.
    """
    if folder is not None:
        _write(folder, kind, as_json)
    elif kind == "bugs":
        _bugs(name, as_json)
    elif kind and name:
        _entry(kind, name, as_json)
    elif as_json:
        document: PluginNamesDocument = {each: plugins.names(each) for each in ([kind] if kind else _KINDS)}
        echo(json.dumps(document))
    elif kind == "targets":
        _targets()
    elif kind:
        from splitbrain.harness.cli import reference

        _columns(
            (printed_checker_name(each), reference.plugin_summary(kind, each)) for each in reference.plugin_names(kind)
        )
    else:
        for each in _KINDS:
            say(f"{each} ({_MEANINGS[each]}): {', '.join(map(printed_checker_name, plugins.names(each)))}")
        say("`splitbrain list KIND` describes each of them, as in `splitbrain list faults`.")


def _write(folder: Path, kind: str | None, as_json: bool) -> None:
    from splitbrain.harness.cli import reference_pages

    if kind or as_json:
        raise UsageError("--markdown covers every kind of plugin, and cannot be combined with a KIND or --json")
    for page in reference_pages.write_pages(folder):
        echo(str(page))


def _entry(kind: str, name: str, as_json: bool) -> None:
    from splitbrain.harness.cli import reference

    entry = reference.describe_plugin(kind, _as_spelled(name, reference.plugin_names(kind)))
    if as_json:
        echo(json.dumps(entry.to_json(), default=str))
        return
    echo(reference.terminal_text(entry, _width()))


def _as_spelled(name: str, names: Iterable[str]) -> str:
    """Returns the installed spelling of a name. Some plugins separate words with `-`, and others with `_`."""
    matches = [each for each in names if each.replace("_", "-") == name.replace("_", "-")]
    return matches[0] if len(matches) == 1 else name


def _targets() -> None:
    from splitbrain.harness.cli import reference

    names = reference.plugin_names("targets")
    stores = [name for name in names if reference.is_teaching_store(name)]
    echo("Real systems:")
    _columns((name, reference.plugin_summary("targets", name)) for name in names if name not in stores)
    echo("\nTeaching stores:")
    _columns((name, reference.plugin_summary("targets", name)) for name in stores)


def _bugs(target: str | None, as_json: bool) -> None:
    from splitbrain.harness.cli import reference

    found: dict[str, list[PlantedBug]] = {}
    for name in [target] if target else plugins.names("targets"):
        try:
            found[name] = reference.describe_plugin("targets", name).facts.get("bugs", [])
        except HarnessError as problem:
            if target:
                raise
            echo(f"splitbrain: {problem}", err=True)
    if as_json:
        document: PlantedBugsDocument = {
            "bugs": {
                name: {bug["name"]: {"story": bug["story"], "shows_as": bug["shows_as"]} for bug in bugs}
                for name, bugs in found.items()
                if bugs
            }
        }
        echo(json.dumps(document))
        return
    if target and not found[target]:
        echo(f"{target} has no bugs to plant")
    width = max(map(len, found), default=0)
    _columns((f"{name:<{width}}  {bug['name']}", bug["story"]) for name, bugs in found.items() for bug in bugs)


def _columns(rows: Iterable[tuple[str, str]]) -> None:
    """Prints each name with its text. A pipe gets one line for each, so that the output works with grep."""
    known = list(rows)
    first = max((len(name) for name, _ in known), default=0)
    for name, text in known:
        say(f"{name:<{first}}  {text}".rstrip(), column=first + 2)


def _width() -> int:
    return min(shutil.get_terminal_size().columns, WIDTH_MAX)
