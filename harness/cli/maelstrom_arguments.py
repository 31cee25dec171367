"""Argument parsing for `maelstrom test`. Mistyped options are rejected instead of passed to the node program."""

from __future__ import annotations

import re
import shlex

import click

from splitbrain.harness.cli._help import GroupedCommand
from splitbrain.harness.cli.output import echo
from splitbrain.harness.running.planning._secrets import literal_secrets

FAULTS = ("partition", "kill", "pause", "clock", "packet")

_WORD = re.compile(r"(?P<lead>\W*)(?P<name>[^\s=]*)")


class PassesArguments(GroupedCommand):
    """A click command that passes its extra arguments (`args`) to another program.

    Arguments after `--` are always passed. As in Maelstrom, other positional arguments are also passed, unless they
    look like a mistake. The command prints a note if it passes an argument that the user may not have meant for the
    program.
    """

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        explicit = args[args.index("--") + 1 :] if "--" in args else []
        rest = super().parse_args(ctx, args)
        if ctx.resilient_parsing:
            return rest
        words = ctx.params["args"]
        stray = words[: max(0, len(words) - len(explicit))]
        for word in stray:
            if hint := self._hint(word):
                message = f"unexpected argument {word!a}: {hint}, or put it after -- if it is for the program"
                raise click.UsageError(message, ctx)
        if stray or any(map(self._option, explicit)):
            shown = literal_secrets.replaced(list(words), lambda _secret, _location: "***")
            echo(f"splitbrain: passing these arguments to the node program: {shlex.join(shown)}", err=True)
        return rest

    def _hint(self, word: str) -> str:
        """Returns a suggested correction if the argument looks mistyped, and otherwise an empty string."""
        if option := self._option(word):
            return f"write {option}"
        if set(word.strip(",").split(",")) <= set(FAULTS):
            return "separate the faults of --nemesis by commas, without spaces"
        if re.match(r"[^\w./]*-", word):
            return "start an option with two hyphens, and nothing before them"
        return ""

    def _option(self, word: str) -> str | None:
        """Returns the long option that `word` was meant to be, or None. Leading punctuation in `word` is ignored."""
        match = _WORD.match(word)
        assert match is not None, "the pattern matches the empty string"
        option = "--" + re.sub(r"[\W_]", "-", match["name"]).lower()
        is_path = "/" in word.partition("=")[0] or "." in match["lead"]
        return option if not is_path and any(option in known.opts for known in self.params) else None
