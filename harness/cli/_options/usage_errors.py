# mypy: disallow-any-explicit
"""Prints a usage error: as text for a person, and with `--json` also as the command's one document."""

from __future__ import annotations

import io
import json
from collections.abc import Sequence
from itertools import takewhile
from typing import TYPE_CHECKING

import click

from splitbrain.harness.cli import output
from splitbrain.harness.cli._help import examples_of
from splitbrain.harness.contracts.errors import PlanError, UsageError
from splitbrain.harness.running.planning._secrets.password_patterns import redacted

if TYPE_CHECKING:
    from splitbrain.harness.contracts._documents.listings import UsageErrorDocument

_EXAMPLES_SHOWN = 2


def report(problem: click.ClickException | UsageError, words: Sequence[str]) -> None:
    """Prints the error of the command line `splitbrain WORDS`. Its options may never have been parsed."""
    output.echo(redacted(_text(problem)), err=True)
    if "--json" in takewhile(lambda word: word != "--", words) and not output._has_printed():
        output.echo(json.dumps(_document(problem)))


def _text(problem: click.ClickException | UsageError) -> str:
    if isinstance(problem, UsageError):
        return f"splitbrain: {problem}"
    problem.show(shown := io.StringIO())
    lines = shown.getvalue().splitlines()
    if isinstance(problem, click.MissingParameter) and problem.ctx and (examples := examples_of(problem.ctx.command)):
        lines += ["", "Examples:", *(f"  {example}" for example in examples[:_EXAMPLES_SHOWN])]
    return "\n".join(lines)


def _document(problem: click.ClickException | UsageError) -> UsageErrorDocument:
    message = str(problem) if isinstance(problem, UsageError) else problem.format_message()
    document: UsageErrorDocument = {"error": redacted(message), "exit_code": UsageError.exit_code}
    if isinstance(problem, PlanError) and problem.file:
        document["file"] = redacted(problem.file)
        if problem.line:
            document["line"] = problem.line
    return document
