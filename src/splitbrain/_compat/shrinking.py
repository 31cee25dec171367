"""The function with which earlier releases tried a smaller plan."""

from __future__ import annotations

from splitbrain.harness.batch._known_failures.attempts import try_plan
from splitbrain.harness.running.planning.plan import Plan


def failed_faults(plan: Plan) -> list[str] | None:
    """Runs a plan. Returns the ids of the injected faults if the run violates a claim, and None otherwise."""
    result = try_plan(plan)
    return result.injected if result.failed else None
