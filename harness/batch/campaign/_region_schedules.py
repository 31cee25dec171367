"""The fault schedules of a campaign with regions: each cuts off, loses or slows down a whole region."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import combinations

from splitbrain.harness.batch.campaign.schedules import Schedule, fault
from splitbrain.harness.contracts.workload import LOST_WRITES


def of_regions(regions: Sequence[str]) -> list[Schedule]:
    """Returns the track of schedules for the named regions. It is empty if there are fewer than two."""
    if len(regions) < 2:
        return []
    any_region = [[region] for region in regions]
    outages = [fault(family, targets=any_region) for family in ("kill", "power")]
    schedules = [
        Schedule("region-cut-off", [[fault("partition", targets=any_region)]]),
        Schedule("region-lost", [outages], symptom=LOST_WRITES),
        Schedule("region-slow", [[fault("packet", targets=any_region, behaviours=["delay", "loss"])]]),
    ]
    if len(regions) > 2:  # the other regions still reach both ends
        links = [{region: [other], other: [region]} for region, other in combinations(regions, 2)]
        schedules.append(Schedule("link-between-regions", [[fault("partition", grudges=links)]]))
    return schedules
