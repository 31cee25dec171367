"""The examples in a command's help text, which come before its details."""

from __future__ import annotations

import inspect

import click

_HEADING = "\b\nExamples:\n"
"""The start of their paragraph. click does not wrap a paragraph that begins with a backspace."""


def opening_and_details(command: click.Command) -> tuple[str, str]:
    """Splits a help text into its first paragraph with the examples, and everything else."""
    summary, *paragraphs = inspect.cleandoc(command.help or "").split("\n\n")
    examples = [paragraph for paragraph in paragraphs if paragraph.startswith(_HEADING)]
    details = [paragraph for paragraph in paragraphs if paragraph not in examples]
    return "\n\n".join([summary, *examples]), "\n\n".join(details)


def put_examples_first(command: click.Command) -> None:
    """Moves the examples of a command and of its subcommands behind their first paragraphs."""
    command.help = "\n\n".join(filter(None, opening_and_details(command)))
    for inner in command.commands.values() if isinstance(command, click.Group) else ():
        put_examples_first(inner)


def examples_of(command: click.Command) -> list[str]:
    opening, _ = opening_and_details(command)
    return [line.strip() for line in opening.partition(_HEADING)[2].splitlines()]
