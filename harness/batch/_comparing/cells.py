"""Formats the figures of a comparison with their spread, alike for terminals, Markdown and the page."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any

from splitbrain.harness.batch._comparing.figure import Figure
from splitbrain.harness.batch._comparing.figure import at as at
from splitbrain.harness.batch._comparing.finding import Finding
from splitbrain.harness.batch._comparing.regions import ASKED_MIN, operation_order
from splitbrain.harness.batch._comparing.rules import STRICT_MODELS, name_of
from splitbrain.harness.batch._comparing.wording import digits as digits
from splitbrain.harness.batch._comparing.wording import duration as duration

Figures = Mapping[str, Any]

NOT_MEASURED = "not measured"
DASH = "\N{EN DASH}"

DIFFERENCE_MIN = 0.1
"""Shares of different operations are shown separately if they differ by this much."""


def spread(figures: Figures, path: Sequence[str], text: Callable[[float], str]) -> str:
    """Formats the lowest and the highest value of the runs. Returns an empty string if they look the same."""
    extremes = at(figures, "spread", *path)
    if not extremes or text(extremes["min"]) == text(extremes["max"]):
        return ""
    return f"{text(extremes['min'])}{DASH}{text(extremes['max'])}"


def beside(value: str, remark: str) -> str:
    return f"{value} ({remark})" if remark else value


def points(share: float) -> str:
    """Formats a share as percentage points. Only 0 and 1 are rounded to 0.0 and 100.0."""
    return f"{100 * share if share in (0, 1) else min(max(100 * share, 0.1), 99.9):.1f}"


def percent(share: float) -> str:
    """Formats a share as a whole percentage. Only 0 and 1 are rounded to 0 and 100."""
    return f"{100 * share if share in (0, 1) else min(max(100 * share, 1), 99):.0f} %"


def time_spread(figures: Figures, *path: str) -> str:
    """Formats the spread of a time with its units. The name of the field ends in its unit, `_ms` or `_s`."""
    unit_s = 1e-3 if path[0].endswith("_ms") else 1
    return spread(figures, path, lambda number: duration(number * unit_s))


def share(figures: Figures, *path: str) -> str:
    value = at(figures, *path)
    return NOT_MEASURED if value is None else beside(f"{points(value)} %", spread(figures, path, points))


def count(figures: Figures, *path: str) -> str:
    return beside(Figure.of(figures, *path).text(), per_run(figures, *path))


def time(figures: Figures, field: str, nothing: str = "at once") -> str:
    """Formats a time without its spread. The name of the field ends in its unit, `_ms` or `_s`."""
    unit_s = 1e-3 if field.endswith("_ms") else 1
    return Figure.of(figures, field).text(lambda number: duration(number * unit_s), nothing)


def conditions(figures: Figures, field: str) -> str:
    """Returns the conditions under which a field was measured. The results of earlier releases have none."""
    return str(at(figures, "conditions", field) or "")


def common_conditions(targets: Iterable[Figures], field: str) -> str:
    """Returns the conditions under which a field was measured for most of the targets."""
    known = [conditions(figures, field) for figures in targets if conditions(figures, field)]
    return max(known, key=known.count, default="")


def other_conditions(figures: Figures, field: str, common: str) -> str:
    """Returns the conditions under which one target's field was measured, if they are not the `common` ones."""
    return "" if conditions(figures, field) == common else conditions(figures, field)


def model(figures: Figures) -> str:
    """Formats the strongest model that was not refuted. A question mark says that it was not tested either."""
    name, models = figures["strongest_model"], figures.get("models")
    if name is None:
        return "not tested" if models == {} else "none"
    is_highest_checked = name not in STRICT_MODELS and name == next(iter(models or ()), None)
    return f"{name}{'?' if model_doubt(figures) else ''}{', no stronger one tested' if is_highest_checked else ''}"


def model_workload(figures: Figures) -> str:
    """Returns the workload that tested the strongest model."""
    return str(figures.get("model_workload") or figures["workload"])


def model_doubt(figures: Figures) -> str:
    """Returns why the strongest model that was not refuted is untested, if it is."""
    return str(at(figures, "model_results", figures["strongest_model"], "why") or figures.get("undecided") or "")


def consistency(figures: Figures) -> str:
    return f"{name_of(figures['rule'])}: {Finding.of(figures, 'consistent').word}"


def kept(figures: Figures) -> str:
    """Formats the result of an application's invariant, or else the strongest model."""
    return consistency(figures) if at(figures, "rule", "is_invariant") else model(figures)


def side(figures: Figures, name: str) -> str:
    """Formats the share that was served on one side of the partitions, with that of each kind if they differ."""
    kinds = differing({"by_f": at(figures, "sides", name) or {}})
    return ", ".join(filter(None, [share(figures, "availability", name), kinds]))


def extra_runs(targets: Mapping[str, Figures]) -> list[list[str]]:
    """Returns the headings and the rows of the table of extra runs, or no rows at all if there were none."""
    rows = [
        [
            label,
            f"{run['workload']}, {run['experiment']}",
            _extra_result(run),
            count(run, "lost_writes"),
            time(run, "staleness_ms", "never stale"),
        ]
        for label, figures in targets.items()
        for run in figures.get("extra_runs", ())
    ]
    return [["target", "extra run", "result", "writes lost", "stalest read"], *rows] if rows else []


def _extra_result(run: Figures) -> str:
    if run["problem"]:
        return f"error: {run['problem']}"
    facts = [at(run, "violation", "type") or "no violation found"]
    if run["outage"]:
        facts.append("outage")
    elif not run["violation"] and run["undecided"]:
        facts.append(f"undecided: {run['undecided']}")
    elif not run["violation"] and run["gap"] and run["cuts_each_node"]:
        facts.append(f"not a test: {run['gap']}")
    return "; ".join(facts)


def reasons(targets: Mapping[str, Figures], field: str) -> list[tuple[str, str, str]]:
    """Groups the entries of `conditions`, `unmeasured` or `lower_bounds` by reason, as (figures, targets, reason)."""
    grouped: dict[tuple[str, str], list[str]] = {}
    for label, figures in targets.items():
        by_reason: dict[str, list[str]] = {}
        for name, why in figures.get(field, {}).items():
            by_reason.setdefault(why, []).append(name)
        for why, names in by_reason.items():
            grouped.setdefault((", ".join(names), why), []).append(label)
    return [(names, ", ".join(labels), why) for (names, why), labels in grouped.items()]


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


def _conditions_notes(targets: Mapping[str, Figures]) -> Iterator[str]:
    groups = reasons(targets, "conditions")
    if len({how for _, _, how in groups}) == 1:
        yield f"Unless its name says otherwise, every figure was measured in runs {groups[0][2]}."
    else:
        yield from (f"measured in runs {how}: {names} of {labels}." for names, labels, how in groups)


def budget_note(targets: Mapping[str, Figures]) -> str:
    """Says how many seeds ran, if a budget left some out."""
    runs = _seeds_run(targets)
    planned = max((figures.get("seeds_planned", runs) for figures in targets.values()), default=0)
    if runs >= planned:
        return ""
    return f"The budget ended after {runs} of {planned} seeds. Every target ran with the same seeds."


def _seeds_run(targets: Mapping[str, Figures]) -> int:
    return max((len(figures.get("seeds", ())) for figures in targets.values()), default=0)


def notes(targets: Mapping[str, Figures]) -> Iterator[str]:
    """Yields what a reader must know about the figures."""
    yield from _conditions_notes(targets)
    for field, words in (("unmeasured", NOT_MEASURED), ("lower_bounds", "lower bound")):
        yield from (f"{words}: {names} of {labels}: {why}." for names, labels, why in reasons(targets, field))
    runs = _seeds_run(targets)
    if budget := budget_note(targets):
        yield budget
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
        if doubt := model_doubt(figures):
            yield f"{label}: {figures['strongest_model']} was neither confirmed nor refuted: {doubt}."
        if unconfirmed := figures.get("unconfirmed_faults"):
            yield f"{label}: the effect of {unconfirmed} of the faults is indeterminate; they are left out."
