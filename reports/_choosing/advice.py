"""Answers "which should we choose?" for the two needs that exclude each other, from the figures alone."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from splitbrain.harness.batch._comparing import cells

Targets = Mapping[str, Mapping[str, Any]]


@dataclass(frozen=True, slots=True)
class Choice:
    """A need, the targets that met it in every run, and what they cost."""

    need: str
    answer: str
    costs: Sequence[str]


def choices(targets: Targets, consistent: Sequence[str], available: Sequence[str]) -> list[Choice]:
    """Returns the advice. `consistent` and `available` are the labels of the targets that met each need."""
    if not targets:
        return []
    consistent = [label for label in consistent if label in targets]
    available = [label for label in available if label in targets]
    found = [
        Choice(
            "If the data must stay consistent",
            _among(consistent, "no run showed a violation") or "No target stayed linearizable or serializable.",
            [
                *_unserved(targets, consistent),
                *_fastest({label: targets[label] for label in consistent}),
                *_outages(targets, consistent),
            ],
        )
    ]
    if any(cells.at(figures, "availability", "minority") is not None for figures in targets.values()):
        answer = _among(available, "both sides were served") or "No target served both sides of the partitions."
        costs = [f"{label}: {_harm(targets[label])}." for label in available]
        found.append(Choice("If clients must be served while they are cut off", answer, costs))
        others = [label for label in targets if label not in (*consistent, *available)]
        if judged := [label for label in others if not _doubt(targets[label])]:
            costs = [f"{label}: {_minority(targets[label])}{_harm(targets[label])}." for label in judged]
            found.append(Choice("In between", "These gave up some of each.", costs))
        if doubts := [f"{label}: {_doubt(targets[label])}." for label in others if label not in judged]:
            found.append(Choice("Undecided", "The runs do not show what these give up.", doubts))
    return found


def _doubt(figures: Mapping[str, Any]) -> str:
    """Returns why the runs cannot show that a target gave up both consistency and availability, if they cannot."""
    if cells.at(figures, "availability", "minority") is None:
        return str(cells.at(figures, "unmeasured", "availability.minority") or "the minority side was not measured")
    return str(figures["undecided"]) if figures.get("undecided") and not figures.get("violation") else ""


def _among(labels: Sequence[str], reason: str) -> str:
    if not labels:
        return ""
    *others, last = labels
    return f"Choose {', '.join(others)}{' or ' if others else ''}{last}: {reason}."


def _unserved(targets: Targets, labels: Sequence[str]) -> Iterator[str]:
    return filter(None, (cells.unserved_when_calm(label, targets[label]) for label in labels))


def _fastest(targets: Targets) -> Iterator[str]:
    """Names the target with the lowest sum of median latencies, in each region or overall."""
    operations = cells.operations(targets.values())
    for region, path in cells.latency_paths(targets.values()).items():
        place = f"In {region}" if region else "Without faults"
        medians = {label: [cells.at(of, *path, f, "p50") for f in operations] for label, of in targets.items()}
        complete = {label: times for label, times in medians.items() if times and None not in times}
        if complete:
            _, label = min((sum(times), label) for label, times in complete.items())
            times = ", ".join(f"{f} {cells.digits(ms)} ms" for f, ms in zip(operations, complete[label], strict=True))
            yield f"{place}, {label} {'is the fastest' if len(complete) > 1 else 'takes'}: {times}."


def _outages(targets: Targets, labels: Sequence[str]) -> Iterator[str]:
    for region in cells.region_names(targets.values()):
        shares = [cells.at(targets[label], "regions", region, "cut_off", "share") for label in labels]
        known = [share for share in shares if share is not None]
        if known and max(known) < 1:
            served = f"at most {cells.points(max(known))} %" if any(known) else "none"
            yield f"While {region} was cut off, {served} of its requests were served."


def _minority(figures: Mapping[str, Any]) -> str:
    share = cells.at(figures, "availability", "minority")
    return "" if share is None else f"{cells.points(share)} % served on the minority side; "


def _harm(figures: Mapping[str, Any]) -> str:
    stale, late_ms = cells.at(figures, "stale_reads", "share"), figures.get("staleness_ms")
    late = f", by up to {cells.duration(late_ms / 1e3)}" if late_ms else ""
    parts = [f"{cells.points(stale)} % of the reads were stale{late}"] if stale else []
    counts = {"acknowledged writes lost": figures.get("lost_writes"), **(figures.get("figures") or {})}
    parts += [f"{words}: {number:,}" for words, number in counts.items() if number and words != "stale reads"]
    return "; ".join(parts) or f"it kept {figures.get('strongest_model') or 'no model'}"
