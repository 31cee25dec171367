# mypy: disallow-any-explicit
"""Lists what a pass must not hide: the exits that restart policies excused, and the limits of the simulator."""

from __future__ import annotations

from collections.abc import Sequence

from splitbrain.harness.batch.campaign._isolation import system_of
from splitbrain.harness.batch.campaign._recording.run import Run
from splitbrain.harness.contracts._documents.campaign import ExcusedExits, RefusedFeatures


def excused_exits(runs: Sequence[Run]) -> list[ExcusedExits]:
    """Returns an item for each node and error, the most frequent first."""
    items: dict[tuple[str, ...], ExcusedExits] = {}
    for run in runs:
        for exits in run.exits:
            first: ExcusedExits = {
                "target": system_of(run),
                "node": exits.node,
                "error": exits.error,
                "exits": 0,
                "runs": 0,
                "first_seed": run.seed,
            }
            item = items.setdefault((first["target"], *exits.kind), first)
            item["exits"] += exits.times
            item["runs"] += 1
    return sorted(items.values(), key=lambda item: -item["exits"])


def refused_features(runs: Sequence[Run]) -> list[RefusedFeatures]:
    """Returns an item for each target to which the simulator has refused something."""
    by_target: dict[str, set[str]] = {}
    for run in runs:
        by_target.setdefault(system_of(run), set()).update(run.refused)
    return [{"target": target, "features": sorted(features)} for target, features in by_target.items() if features]
