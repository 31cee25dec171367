# mypy: disallow-any-explicit
"""A number of a comparison that knows whether it was measured, is a lower bound, or was not measured."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum

from splitbrain.harness.contracts._documents.comparison import Harm, SeedFigures, TargetFigures
from splitbrain.harness.contracts._documents.fields import Json, JsonObject

NOISE = 1.1
"""The factor by which figures must differ beyond their ranges. A single run has no range, but varies about as much."""


class Certainty(StrEnum):
    MEASURED = "measured"
    LOWER_BOUND = "lower bound"
    NOT_MEASURED = "not measured"


@dataclass(frozen=True, slots=True)
class Figure:
    """`why` says why there is no value, or why the true value may be greater. A measured figure has no such reason."""

    value: float | None
    why: str = ""

    @property
    def certainty(self) -> Certainty:
        if self.value is None:
            return Certainty.NOT_MEASURED
        return Certainty.LOWER_BOUND if self.why else Certainty.MEASURED

    @classmethod
    def of(cls, column: JsonObject, *path: str) -> Figure:
        """Reads a figure of a target's results. The reason for a group, such as `latency_ms.calm`, covers its parts."""
        value = number_at(column, *path)
        reasons = object_at(column, "unmeasured" if value is None else "lower_bounds")
        names = (".".join(path[:length]) for length in range(len(path), 0, -1))
        why = next((str(reasons[name]) for name in names if name in reasons), "")
        if value is None:
            return cls(None, why or str(column.get("problem") or "the runs had no such request"))
        return cls(value, why)

    @classmethod
    def pooled(cls, of_runs: Sequence[Figure], combine: Callable[[list[float]], float]) -> Figure:
        """Returns a total or a maximum. It is a lower bound unless every run measured its part."""
        values = [figure.value for figure in of_runs if figure.value is not None]
        if not values:
            return of_runs[0]
        bounds = [figure.why for figure in of_runs if figure.certainty is Certainty.LOWER_BOUND]
        missing = [f"a run did not measure it: {figure.why}" for figure in of_runs if figure.value is None]
        return cls(combine(values), next(iter(bounds + missing), ""))

    def at_least(self, why: str) -> Figure:
        """Returns a measured figure as a lower bound, if there is a reason. Any other figure keeps its own reason."""
        return Figure(self.value, self.why or why)

    def text(self, formatted: Callable[[float], str] = "{:,}".format, zero: str = "0") -> str:
        if self.value is None:
            return Certainty.NOT_MEASURED.value
        if self.certainty is Certainty.LOWER_BOUND:
            return f"at least {formatted(self.value)}" if self.value else "none seen"
        return formatted(self.value) if self.value else zero


def as_fields(measures: Mapping[str, Figure], counts: Mapping[str, Figure]) -> SeedFigures:
    """Returns the JSON fields from which `Figure.of` reads the standard measures and a workload's own counts."""
    own = SeedFigures(
        failovers=measures["failovers"].value,
        outage_s=measures["outage_s"].value,
        recovery_s=measures["recovery_s"].value,
        convergence_s=measures["convergence_s"].value,
    )
    return {**own, **as_harm(measures, counts)}


def as_harm(measures: Mapping[str, Figure], counts: Mapping[str, Figure]) -> Harm:
    """Returns the fields about staleness and losses, and the reasons for all the given figures."""
    named = {**measures, **{f"figures.{words}": figure for words, figure in counts.items()}}

    def reasons(certainty: Certainty) -> dict[str, str]:
        return {name: figure.why for name, figure in named.items() if figure.certainty is certainty}

    return {
        "staleness_ms": measures["staleness_ms"].value,
        "lost_writes": measures["lost_writes"].value,
        "acknowledged_writes": measures["acknowledged_writes"].value,
        "figures": {words: figure.value for words, figure in counts.items()},
        "unmeasured": reasons(Certainty.NOT_MEASURED),
        "lower_bounds": reasons(Certainty.LOWER_BOUND),
    }


def at(figures: Json, *path: str) -> Json:
    """Returns the value at a path of keys, or None if there is none."""
    for key in path:
        figures = figures.get(key) if isinstance(figures, Mapping) else None
    return figures


def number_at(figures: Json, *path: str) -> float | None:
    value = at(figures, *path)
    return value if isinstance(value, int | float) else None


def object_at(figures: Json, *path: str) -> JsonObject:
    value = at(figures, *path)
    return value if isinstance(value, Mapping) else {}


def extremes_at(figures: TargetFigures, *path: str) -> tuple[float, float] | None:
    """Returns the lowest and the highest value that a figure had in single runs."""
    lowest, highest = (number_at(figures, "spread", *path, end) for end in ("min", "max"))
    return None if lowest is None or highest is None else (lowest, highest)
