"""Handling of typographic dashes and of integers such as `1e3`, which click would misinterpret or reject."""

from __future__ import annotations

import unicodedata
from collections.abc import Iterator, Sequence
from itertools import takewhile

import click

from splitbrain.harness.contracts.units import number_in

_OTHER_DASHES = "\N{MINUS SIGN}\N{SOFT HYPHEN}\N{HYPHEN BULLET}\N{MODIFIER LETTER MINUS SIGN}"
"""Dash-like characters that Unicode does not classify as dash punctuation."""


def refuse_typographic_dashes(words: Sequence[str]) -> None:
    """Raises `click.UsageError` for an option written with typographic dashes. Ignores arguments after `--`."""
    for word in _before_separator(words):
        name = word.partition("=")[0]
        dashes = [char for char in name if char != "-" and _is_dash(char)]
        if dashes and _is_dash(name[0]):
            dash = f"{unicodedata.name(dashes[0]).lower()} (U+{ord(dashes[0]):04X})"
            meant = "".join("-" if _is_dash(char) else char for char in name).lstrip("-")
            hyphens = "-" if len(meant) == 1 else "--"
            raise click.UsageError(
                f"{word!r} contains a non-ASCII dash, {dash}: type {hyphens}{meant} with ASCII hyphens"
            )


def with_plain_integers(command: click.Command, words: Sequence[str]) -> list[str]:
    """Rewrites exponent notation in the values of integer options, so that `--seeds 1e3` becomes `--seeds 1000`."""
    names = set(_integer_options(command))
    plain = list(words)
    for place, word in enumerate(_before_separator(words)):
        name, equals, value = word.partition("=")
        if place and words[place - 1] in names:
            plain[place] = _integer(word)
        elif equals and name in names:
            plain[place] = f"{name}={_integer(value)}"
    return plain


def _before_separator(words: Sequence[str]) -> Iterator[str]:
    return takewhile(lambda word: word != "--", words)


def _is_dash(char: str) -> bool:
    return unicodedata.category(char) == "Pd" or char in _OTHER_DASHES


def _integer_options(command: click.Command) -> Iterator[str]:
    for option in command.params:
        if isinstance(option, click.Option) and isinstance(option.type, click.types.IntParamType) and not option.count:
            yield from option.opts
    for inner in command.commands.values() if isinstance(command, click.Group) else ():
        yield from _integer_options(inner)


def _integer(word: str) -> str:
    number = number_in(word)
    return str(number) if isinstance(number, int) else word
