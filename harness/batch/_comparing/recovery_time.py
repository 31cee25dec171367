# mypy: disallow-any-explicit
"""The time that a contender usually needs after a heal. It paces the cuts, and separates recovery from calm."""

from __future__ import annotations

from splitbrain.harness.batch.campaign._search.plans import RECOVERY_S
from splitbrain.harness.contracts.optional_attributes import OfTarget
from splitbrain.harness.running.planning._resolving.experiment import Experiment

_ROUND_TRIPS_PER_RECOVERY = 10
"""Election timeouts are commonly set to ten round trips."""


def usual_recovery_s(contender: Experiment) -> float:
    """Returns the unit of the durations. It is also the timeout, so it is never below the user's."""
    for_distance_s = _ROUND_TRIPS_PER_RECOVERY * contender.layout.longest_round_trip_s
    return max(OfTarget(contender.target).recovery_s or 0, RECOVERY_S, for_distance_s, contender.plan.timeout)
