# mypy: disallow-any-explicit
"""Counts the outcomes at crash points. An outcome is tried once any claim was judged after it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from splitbrain.harness.batch.campaign._search.account import State, Tally
from splitbrain.harness.batch.campaign._search.experiments import Disturbance, Experiment, PlaceKind
from splitbrain.harness.contracts._documents.experiments import AccountDocument, CrashPoint, CrashPoints
from splitbrain.harness.contracts._draws.points import Extent


def crash_points(tallies: Mapping[Experiment, Tally]) -> CrashPoints | None:
    """Returns the item `crash_points` of an account's JSON, or None if no sweep has revealed a point."""
    tried = {experiment.disturbance for experiment, tally in tallies.items() if tally.state is not State.UNTRIED}
    return counted_points({experiment.disturbance: experiment.disturbance in tried for experiment in tallies})


def counted_points(hits: Mapping[Disturbance, int]) -> CrashPoints | None:
    """Counts those of some disturbances that are at crash points. Returns None if there is none."""
    outcomes = [outcome for outcome in hits if outcome.place.kind is PlaceKind.CRASH_POINT]
    if not outcomes:
        return None
    if any(outcome.family == "power" and outcome.outcome for outcome in outcomes):
        # The power losses in the record of an earlier release had random outcomes, which no sweep tries any more.
        outcomes = [outcome for outcome in outcomes if outcome.family != "power" or outcome.outcome]
    outcomes.sort(key=lambda outcome: (outcome.place, outcome))
    extent = Extent.of([(outcome.place.name, hits[outcome] > 0) for outcome in outcomes])
    return {
        "total": extent.total,
        "tried": extent.tried,
        "has_first_start": extent.has_first_start,
        "has_compaction": extent.has_compaction,
        "untried": [_described(outcome) for outcome in outcomes if not hits[outcome]],
    }


def _described(outcome: Disturbance) -> CrashPoint:
    place = outcome.place
    fault = f"{outcome.family} ({outcome.outcome})" if outcome.outcome else outcome.family
    return {
        "role": place.role,
        "point": place.name,
        "fault": outcome.family,
        "outcome": outcome.outcome,
        "text": f"{place}: {fault}",
    }


def points_tried(accounts: Iterable[AccountDocument]) -> str:
    """Says how many outcomes were tried, given items of the JSON's `experiments`. Returns "" if none is known."""
    counts = [points for account in accounts if (points := account.get("crash_points"))]
    return points_in_words(*counts) if counts else ""


def points_in_words(*counts: CrashPoints) -> str:
    tried, total = (sum(count[name] for count in counts) for name in ("tried", "total"))
    has_first_start = all(count.get("has_first_start") for count in counts)
    has_compaction = all(count.get("has_compaction") for count in counts)
    return str(Extent(tried, total, has_first_start, has_compaction))
