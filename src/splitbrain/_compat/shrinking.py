"""The functions with which earlier releases tried and read a smaller plan, and their limits on shrinking."""

from __future__ import annotations

import math
import time
from collections.abc import Callable
from dataclasses import dataclass, field

from splitbrain.harness.batch._known_failures.attempts import try_plan
from splitbrain.harness.batch._known_failures.known_failure import KnownFailure
from splitbrain.harness.batch._reducing.stored_reduction import SHRUNK
from splitbrain.harness.running.planning.plan import Plan, load
from splitbrain.harness.running.run_directory import RunFolder


@dataclass(slots=True)
class Limits:
    """The limits on shrinking: the number of attempts, the wall time and the CPU time.

    On a nondeterministic cluster, each plan runs up to `repeats` times. `used_cpu_s` returns the CPU time so far.
    """

    tries: int
    seconds: float
    repeats: int = 1
    made: int = 0
    cpu_seconds: float = math.inf
    used_cpu_s: Callable[[], float] = lambda: 0.0
    _began: float = field(default_factory=time.monotonic)

    @property
    def reached(self) -> bool:
        is_late = time.monotonic() - self._began >= self.seconds
        return self.made >= self.tries or is_late or self.used_cpu_s() >= self.cpu_seconds


def failed_faults(plan: Plan) -> list[str] | None:
    """Runs a plan. Returns the ids of the injected faults if the run violates a claim, and None otherwise."""
    result = try_plan(plan)
    return result.injected if result.failed else None


def kept_shrunk(folder: RunFolder, failure: KnownFailure) -> Plan | None:
    """Returns the smallest plan that was found for a failure of a run, if any. Raises `PlanError`."""
    plan = load(folder.path / SHRUNK) if (folder.path / SHRUNK).is_file() else None
    return plan if plan and plan.expect == [failure.expect] else None
