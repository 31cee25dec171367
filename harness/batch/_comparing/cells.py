"""Formats the figures of a comparison with their spread, alike for terminals, Markdown and the page."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any

from splitbrain.harness.batch._comparing.regions import ASKED_MIN, operation_order

Figures = Mapping[str, Any]

NOT_MEASURED = "not measured"
DASH = "\N{EN DASH}"

DIFFERENCE_MIN = 0.1
"""Shares of different operations are shown separately if they differ by this much."""


def at(figures: Any, *path: str) -> Any:
    """Returns the value at a path of keys, or None if there is none."""
    for key in path:
        figures = figures.get(key) if isinstance(figures, Mapping) else None
    return figures


def spread(figures: Figures, path: Sequence[str], text: Callable[[float], str]) -> str:
    """Formats the lowest and the highest value of the runs. Returns an empty string if they look the same."""
    extremes = at(figures, "spread", *path)
    if not extremes or text(extremes["min"]) == text(extremes["max"]):
        return ""
    return f"{text(extremes['min'])}{DASH}{text(extremes['max'])}"


def beside(value: str, remark: str) -> str:
    return f"{value} ({remark})" if remark else value


def digits(number: float) -> str:
    """Formats a number with three significant digits, and without an exponent."""
    return f"{number:,.{2 if number < 9.995 else 1 if number < 99.95 else 0}f}"


def points(share: float) -> str:
    """Formats a share as percentage points. Only 0 and 1 are rounded to 0.0 and 100.0."""
    return f"{100 * share if share in (0, 1) else min(max(100 * share, 0.1), 99.9):.1f}"


def duration(seconds: float) -> str:
    return f"{digits(seconds * 1e3)} ms" if seconds < 0.9995 else f"{digits(seconds)} s"


def time_spread(figures: Figures, *path: str) -> str:
    """Formats the spread of a time with its units. The name of the field ends in its unit, `_ms` or `_s`."""
    unit_s = 1e-3 if path[0].endswith("_ms") else 1
    return spread(figures, path, lambda number: duration(number * unit_s))


def share(figures: Figures, *path: str) -> str:
    value = at(figures, *path)
    return NOT_MEASURED if value is None else beside(f"{points(value)} %", spread(figures, path, points))


def count(figures: Figures, *path: str) -> str:
    value = at(figures, *path)
    return NOT_MEASURED if value is None else beside(f"{value:,}", per_run(figures, *path))


def per_run(figures: Figures, *path: str) -> str:
    """Formats the spread of a count, which is a total of all runs."""
    extremes = at(figures, "spread", *path)
    if len(figures.get("seeds", ())) < 2 or not extremes or not extremes["max"]:
        return ""
    return f"{spread(figures, path, '{:,}'.format) or format(extremes['max'], ',')} a run"


def refused(figures: Figures, noun: str) -> str:
    """Formats the spread of the requests that were refused or left unanswered."""
    of_runs = [at(run, "refusals", noun) for run in figures.get("runs", ())]
    numbers = [counts["refused"] + counts["unanswered"] for counts in of_runs if counts]
    return f"{min(numbers):,}{DASH}{max(numbers):,} a run" if len(set(numbers)) > 1 else ""


def median(figures: Figures, *path: str) -> str:
    """Formats the median of the latencies at `path`."""
    value = at(figures, *path, "p50")
    return NOT_MEASURED if value is None else beside(digits(value), spread(figures, (*path, "p50"), digits))


def served(figures: Figures, region: str, period: str) -> str:
    """Formats the share of a region's requests that was served in a period, `cut_off` or `during_faults`."""
    counts = at(figures, "regions", region, period)
    if counts is None:
        return NOT_MEASURED
    if not counts["asked"]:
        return DASH
    return ", ".join(filter(None, [share(figures, "regions", region, period, "share"), differing(counts)]))


def differing(counts: Figures) -> str:
    """Formats the share of each operation, if the shares differ."""
    shares = {f: of_f["share"] for f, of_f in counts["by_f"].items()}
    if not shares or max(shares.values()) - min(shares.values()) < DIFFERENCE_MIN:
        return ""
    return ", ".join(f"{f} {100 * value:.0f} %" for f, value in shares.items())


def region_names(targets: Iterable[Figures]) -> list[str]:
    return list(dict.fromkeys(region for figures in targets for region in figures.get("regions") or ()))


def latency_paths(targets: Iterable[Figures]) -> dict[str, tuple[str, ...]]:
    """Returns the path of the latencies of each region. Without regions, the name of the only path is empty."""
    regions = region_names(targets)
    return {name: ("regions", name, "latency_ms") for name in regions} if regions else {"": ("latency_ms_by_f",)}


def operations(targets: Iterable[Figures]) -> list[str]:
    """Returns the kinds of operation whose latency was measured."""
    return sorted({f for figures in targets for f in figures.get("latency_ms_by_f") or ()}, key=operation_order)


def unserved_when_calm(label: str, figures: Figures) -> str:
    """Says which operations mostly failed without faults, so that their median latency describes the exceptions."""
    regions = figures.get("regions") or {}
    places = {f" in {name}": at(region, "calm") for name, region in regions.items()}
    shares = [
        f"{points(of_f['share'])} % of the {f} requests{place}"
        for place, counts in (places or {"": at(figures, "served", "calm")}).items()
        for f, of_f in (at(counts, "by_f") or {}).items()
        if of_f["asked"] >= ASKED_MIN and 2 * of_f["served"] < of_f["asked"]
    ]
    return f"Even without faults, {label} served only {', '.join(shares)}." if shares else ""


def notes(targets: Mapping[str, Figures]) -> Iterator[str]:
    """Yields what a reader must know about the figures."""
    runs = max((len(figures.get("seeds", ())) for figures in targets.values()), default=0)
    planned = max((figures.get("seeds_planned", runs) for figures in targets.values()), default=0)
    if runs < planned:
        yield f"The budget ended after {runs} of {planned} seeds. Every target ran with the same seeds."
    if runs > 1:
        yield (
            f"Each target ran with {runs} seeds. Counts are totals, times are worst cases, and latencies are medians "
            "of the runs. Each range gives the lowest and the highest run."
        )
    yield from dict.fromkeys(limit for figures in targets.values() for limit in figures.get("limits", ()))
    for label, figures in targets.items():
        if unserved := unserved_when_calm(label, figures):
            yield f"{unserved} Latencies leave out the others."
        has_shares = figures.get("regions") or at(figures, "availability", "minority") is not None
        if not has_shares and at(figures, "served", "during_faults", "asked"):
            yield f"{label} served {share(figures, 'served', 'during_faults', 'share')} of the requests during faults."
        if figures.get("undecided"):
            yield f"{label}: {figures['strongest_model']} was neither confirmed nor refuted."
        if unconfirmed := figures.get("unconfirmed_faults"):
            yield f"{label}: the effect of {unconfirmed} of the faults is indeterminate; they are left out."
