"""Handling of repeated options, for which click would silently keep only the last value."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

import click


class CommaList(click.Option):
    """An option that takes a comma-separated list. Repeats add up: `--nemesis a --nemesis b` equals `--nemesis a,b`."""

    def add_to_parser(self, parser: Any, ctx: click.Context) -> None:
        parser.add_option(obj=self, opts=self.opts, dest=self.name, action="append")

    def type_cast_value(self, ctx: click.Context, value: Any) -> Any:
        if isinstance(value, list):
            items: list[str] = []
            for occurrence in value:
                items += [item for item in occurrence.split(",") if item not in items]
            value = ",".join(items)
        return super().type_cast_value(ctx, value)


def refuse_conflicts(command: click.Command, words: Sequence[str], context: click.Context) -> None:
    """Raises `click.UsageError` if a single-valued option is repeated with different values. Also checks subcommands.

    All other errors are left to the command's own parser.
    """
    options = [option for option in command.params if isinstance(option, click.Option)]
    spellings = [(option, name) for option in options for name in (*option.opts, *option.secondary_opts)]
    # Copies of the options that collect every occurrence.
    collectors = [
        click.Option([name, f"p{place}"], count=True)
        if option.is_flag or option.count
        else click.Option([name, f"p{place}"], multiple=True, nargs=option.nargs)
        for place, (option, name) in enumerate(spellings)
    ]
    parsed = click.Command(command.name, params=[*collectors], add_help_option=False).make_context(
        command.name,
        list(words),
        resilient_parsing=True,
        ignore_unknown_options=True,
        allow_extra_args=True,
        allow_interspersed_args=command.allow_interspersed_args,
    )
    first: dict[str | None, tuple[object, str]] = {}
    for place, (option, name) in enumerate(spellings):
        for value, typed in _occurrences(option, name, parsed.params[f"p{place}"]):
            earlier, typed_earlier = first.setdefault(option.name, (value, typed))
            if value != earlier:
                raise click.UsageError(f"{typed_earlier} and {typed} conflict: give only one of them")
    if isinstance(command, click.Group) and parsed.args and (inner := command.get_command(context, parsed.args[0])):
        refuse_conflicts(inner, parsed.args[1:], context)


def _occurrences(option: click.Option, name: str, collected: Any) -> Iterator[tuple[object, str]]:
    """Yields the value and the original text of each use of an option. Yields nothing for a repeatable option."""
    if not collected or option.multiple or option.count or isinstance(option, CommaList):
        return
    if option.is_flag:
        yield (option.flag_value, name in option.secondary_opts), name
    else:
        yield from ((value, f"{name} {value}") for value in collected)
