# mypy: disallow-any-explicit
"""The form of a series of runs in which each depends on the earlier ones: a generator of plans.

It yields what to run next, receives the result, and returns what it has found out. It starts no run itself, so it knows
nothing of workers, budgets and records, and a test can send it any results.
"""

from __future__ import annotations

from collections.abc import Callable, Generator
from typing import TypeVar, cast

from splitbrain.harness.contracts.errors import UsageError

_Step = TypeVar("_Step")
_Result = TypeVar("_Result")
_Finding = TypeVar("_Finding")


def conduct(steps: Generator[_Step, _Result, _Finding], execute: Callable[[_Step], _Result]) -> _Finding:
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
        return cast("_Finding", end.value)
