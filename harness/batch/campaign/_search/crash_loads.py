"""Chooses the load of each run of a sweep of crash points, from what the previous run has shown.

The values grow from run to run, because a store treats small records, pages and megabytes in different ways. The keys
are few while a store should collect garbage, and many while its files should grow.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace
from typing import NamedTuple

from splitbrain.harness.batch.campaign._search.schedule import Load
from splitbrain.harness.batch.campaign._search.value_sizes import PAGES, SIZES
from splitbrain.harness.contracts._draws.points import shows_compaction, shows_growth

_RATE_OF_LARGE = 100
"""The highest request rate from `PAGES` on. Files still grow fast enough to be extended, rotated and compacted."""


class CrashLoad(NamedTuple):
    """The load of one run. `step` counts the changes of the values, which begin again after the largest size."""

    step: int = 0
    has_many_keys: bool = False

    def after(self, points: Collection[str]) -> CrashLoad:
        """Returns the load that follows a run with this one, which passed `points`."""
        has_grown, has_compacted = any(map(shows_growth, points)), any(map(shows_compaction, points))
        if has_grown and has_compacted:
            return CrashLoad(self.step + 1, not self.has_many_keys)
        return CrashLoad(self.step + 1, has_many_keys=not has_grown)

    def applied_to(self, load: Load, size: int | None) -> Load:
        """Returns a schedule's load with these keys. `size` is a position in `SIZES`, or None for integers."""
        load = replace(load, has_many_keys=self.has_many_keys)
        if size is None:
            return load
        rates = [min(rate, _RATE_OF_LARGE) for rate in load.rates] if size >= PAGES else load.rates
        return replace(load, sizes=SIZES[size], rates=rates)
