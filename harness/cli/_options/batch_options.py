"""The options of the commands that execute many runs."""

from __future__ import annotations

import math
from collections.abc import Callable

import click

from splitbrain.harness.cli._options.options import Command


def batch_options(budget: str | None = None, scope: str = "", shown: str = "") -> Callable[[Command], Command]:
    """Adds `--jobs`, `--budget` and `--cpu-budget`.

    `budget` is the default of `--budget`, and `scope` is a sentence that says to what the budgets apply. `shown`
    describes a default that the command chooses by itself.
    """
    options = (
        click.option("--jobs", type=click.IntRange(1), help="Number of parallel runs.  [default: number of cores]"),
        click.option(
            "--budget",
            metavar="DURATION",
            default=budget,
            help=f"Wall time that the command may take. {scope} [default: {shown or budget or 'no limit'}]",
        ),
        click.option(
            "--cpu-budget",
            metavar="DURATION",
            help="CPU time that the command may use, such as 300s. "
            f"Real nodes may not count. {scope} [default: no limit]",
        ),
    )

    def add(command: Command) -> Command:
        for option in reversed(options):
            command = option(command)
        return command

    return add


def limit_s(duration: str | None) -> float:
    """Returns the value of `--budget` or `--cpu-budget` in seconds. Raises `UsageError`."""
    from splitbrain.harness.contracts.units import duration_s

    return math.inf if duration is None else duration_s(duration)
