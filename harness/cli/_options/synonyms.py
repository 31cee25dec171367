"""The words that people guess for commands, options and kinds of plugin, and what they mean."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

import click

KINDS = {
    **dict.fromkeys(("faults", "fault", "nemesis"), "nemeses"),
    **dict.fromkeys(("claims", "claim", "expect", "expectations", "checker"), "checkers"),
    **{kind: f"{kind}s" for kind in ("target", "workload", "cluster", "protocol", "bug")},
}

OPTIONS = {
    **dict.fromkeys(("--fault", "--faults", "--nemeses"), ("--nemesis",)),
    "--fault-interval": ("--interval", "--nemesis-interval"),
    "--claim": ("--expect", "--only"),
    "--claims": ("--expect", "--claim"),
    "--duration": ("--time", "--time-limit", "--budget"),
}
"""The options that a guess can mean. It means the one that the command has, unless the command has the guess itself."""

_GUIDES = {"nemeses": "faults", **dict.fromkeys(("checkers", "workloads", "clusters", "protocols"), "api")}
"""The page of the manual that shows how to write each kind of plugin for which there is no starter."""


def with_declared_command(words: Sequence[str]) -> list[str]:
    """Spells out the command at the start of a command line. Raises `click.UsageError` for `new fault` and its like."""
    match words:
        case ["help", *rest]:
            return with_declared_command([*rest, "--help"]) if rest else ["--help"]
        case ["new" | "init", "target", *rest]:
            return ["new", "target", *rest]
        case ["new" | "init", kind, *_] if guide := _GUIDES.get(KINDS.get(kind, kind)):
            raise click.UsageError(
                "only a target has a starter, which includes a claims file. "
                f"See `splitbrain list {kind}` for what is installed, or `splitbrain docs {guide}` to write your own."
            )
        case ["new" | "init", *rest]:
            return ["new", "target", *rest]
    return list(words)


def with_declared_options(command: click.Command, words: Sequence[str]) -> list[str]:
    """Replaces the guessed options among a command's words. Raises `click.UsageError` if one is ambiguous."""
    options = {name: option for option in command.params if isinstance(option, click.Option) for name in option.opts}
    replaced: list[str] = []
    rest = list(words)
    while rest and rest[0] != "--" and (rest[0].startswith("-") or command.allow_interspersed_args):
        name, equals, value = rest.pop(0).partition("=")
        name = _declared(name, options)
        replaced.append(name + equals + value)
        if name in options and not options[name].is_flag and not equals:
            replaced += rest[: options[name].nargs]  # a value may look like an option
            del rest[: options[name].nargs]
    if rest and isinstance(command, click.Group) and rest[0] in command.commands:
        return [*replaced, rest[0], *with_declared_options(command.commands[rest[0]], rest[1:])]
    return replaced + rest


def _declared(name: str, options: Mapping[str, click.Option]) -> str:
    meanings = [] if name in options else [meaning for meaning in OPTIONS.get(name, ()) if meaning in options]
    if len(meanings) > 1:
        choices = "".join(f"\n  {meaning}: {options[meaning].help}" for meaning in meanings)
        raise click.UsageError(f"{name} is ambiguous for this command. Use one of these:{choices}")
    return meanings[0] if meanings else name
