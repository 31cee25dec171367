# mypy: disallow-any-explicit
"""The form of a series of runs in which each depends on the earlier ones: a generator of plans.

It yields what to run next, receives the result, and returns what it has found out. It starts no run itself, so it knows
nothing of workers, budgets and records, and a test can send it any results.
"""

from __future__ import annotations

from collections.abc import Callable, Generator
from typing import cast

from splitbrain.harness.contracts.errors import UsageError


def conduct[Step, Result, Finding](
    steps: Generator[Step, Result, Finding], execute: Callable[[Step], Result]
) -> Finding:
    """Executes each step of an experiment, and returns its finding. A plan that cannot run raises inside it."""
    try:
        step = next(steps)
        while True:
            try:
                result = execute(step)
            except UsageError as problem:
                step = steps.throw(problem)
            else:
                step = steps.send(result)
    except StopIteration as end:
        return cast("Finding", end.value)
