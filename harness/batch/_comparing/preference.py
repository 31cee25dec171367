# mypy: disallow-any-explicit
"""Ranks the targets that meet a need by their service on the majority side, which no guarantee requires to stop."""

from __future__ import annotations

from dataclasses import dataclass
from statistics import fmean

from splitbrain.harness.batch._comparing import availability, cells
from splitbrain.harness.batch._comparing.figure import NOISE, extremes_at
from splitbrain.harness.batch._comparing.regions import ASKED_MIN
from splitbrain.harness.contracts._documents.comparison import TargetFigures, Targets


@dataclass(frozen=True, slots=True)
class Service:
    """The `share` of the reads or of the writes that the majority side served, and its range in single runs."""

    requests: str
    share: float
    lowest: float
    highest: float

    @property
    def text(self) -> str:
        return f"{cells.percent(self.share)} of {self.requests}"


def outranked(targets: Targets) -> dict[str, Service]:
    """Returns the targets that served clearly less than another, each with its worst service."""
    services = {label: service for label, column in targets.items() if (service := _worst_service(column))}
    best = max((service.lowest for service in services.values()), default=0)
    return {label: service for label, service in services.items() if service.highest * NOISE < best}


def _worst_service(column: TargetFigures) -> Service | None:
    """Keeps reads and writes apart, because many served reads would hide that every write was refused."""
    services = [
        _service(column, requests, kinds)
        for requests, kinds in availability.grouped(column["sides"]["majority"]).items()
        if sum(counts["asked"] for counts in kinds.values()) >= ASKED_MIN
    ]
    return min(services, key=lambda service: service.share, default=None)


def _service(column: TargetFigures, requests: str, kinds: availability.Kinds) -> Service:
    weights = [counts["asked"] for counts in kinds.values()]
    ranges = [extremes_at(column, "sides", "majority", kind, "share") or (0, 1) for kind in kinds]
    lowest, highest = (fmean(ends, weights) for ends in zip(*ranges, strict=True))
    return Service(requests, availability.added(list(kinds.values()))["share"], lowest, highest)
