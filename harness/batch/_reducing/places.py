# mypy: disallow-any-explicit
"""Finds the one stall or split that a failure needs.

A run that keeps only its first stalls or splits is unchanged until the next one would be due. A bisection therefore
ends with two runs that differ in a single one, and of which only one fails.
"""

from __future__ import annotations

from collections.abc import Callable

from splitbrain.harness.batch._known_failures.attempts import Attempt
from splitbrain.harness.batch._reducing.conditions import with_options
from splitbrain.harness.contracts._abilities.noise import Place
from splitbrain.harness.running.planning.plan import Plan

Replay = Callable[[Plan], Attempt | None]
"""Runs a plan, or returns None if the budget has no room for it."""


def needed_place(plan: Plan, option: str, replay: Replay) -> Place | None:
    """Returns the last stall or split with which a plan fails, if the replay without it did not fail."""
    failing = replay(plan)
    if failing is None or not failing.shows_failure or option not in failing.noise:
        return None
    without: Attempt | None = None
    # The first replay had no limit, so it has not described its last stall or split.
    too_few, enough = -1, failing.noise[option]["count"] + 1
    while enough - too_few > 1:
        middle = (too_few + enough) // 2
        if (attempt := replay(with_options(plan, {option: middle}))) is None:
            return None
        if attempt.shows_failure:
            failing, enough = attempt, middle
        else:
            without, too_few = attempt, middle
    return failing.noise[option]["last"] if without and without.shows_absence else None
