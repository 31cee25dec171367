"""The finding of a comparison in plain words: its headline, and the costs that its picture does not show."""

from __future__ import annotations

from collections.abc import Iterator, Sequence, Set
from typing import TYPE_CHECKING

from splitbrain.harness.batch._comparing import availability, cells
from splitbrain.harness.batch._comparing.figure import Figure
from splitbrain.harness.batch._comparing.finding import Finding
from splitbrain.harness.batch._comparing.wording import counted, duration, is_loss, is_staleness, listed, losses
from splitbrain.harness.contracts._documents.comparison import Harm
from splitbrain.reports._headlines import few
from splitbrain.reports.text import brief

if TYPE_CHECKING:
    from splitbrain.reports.compare import ComparisonRow

_CLAUSES_MAX = 3
"""A headline with more would push the picture off the first screen, so it groups the targets by their labels."""

_OLD_DATA = "returned old data"

_STANCES = {
    "CP": "stayed consistent but turned clients away",
    "AP": "kept answering",
    "neither": "failed at consistency and at service",
    "outage": "had an outage",
    None: "could not be classified",
}


def headline(rows: Sequence[ComparisonRow]) -> list[str]:
    """Returns the clauses that say what each target kept and gave up. Targets that behaved alike share one."""
    if not rows:
        return ["No target was measured"]
    is_about_partitions = any(map(_was_cut_by_plan, rows))
    describe = _under_partitions if is_about_partitions else _without_partitions
    alike: dict[str, list[str]] = {}
    for row in rows:
        alike.setdefault(describe(row) if _was_measured(row) else "could not be measured", []).append(row.target)
    if is_about_partitions and len(alike) > _CLAUSES_MAX:
        clauses = list(_by_stance(rows))
    else:
        clauses = [f"{few(targets, 'store')} {words}" for words, targets in alike.items()]
    return [f"When the network split, {clauses[0]}", *clauses[1:]] if is_about_partitions else clauses


def _was_cut_by_plan(row: ComparisonRow) -> bool:
    """If only extra runs had partitions, the user has asked about other faults."""
    if runs := row.measured.get("runs"):
        return any(run["availability"]["minority"] is not None for run in runs)
    return row.available_minority is not None


def _by_stance(rows: Sequence[ComparisonRow]) -> Iterator[str]:
    for stance, words in _STANCES.items():
        if alike := [row for row in rows if row.stance == stance]:
            have_all_paid = stance == "AP" and all(_OLD_DATA in _harm(row, needs_partition=True) for row in alike)
            yield f"{few((row.target for row in alike), 'store')} {words}" + f" but {_OLD_DATA}" * have_all_paid


def _was_measured(row: ComparisonRow) -> bool:
    return (row.run is not None or row.has_findings) and row.measured.get("models", {}) is not None


def _under_partitions(row: ComparisonRow) -> str:
    harm = _harm(row, needs_partition=True)
    if row.stance == "AP" and harm:
        return f"kept answering but {harm}"
    if row.stance == "CP" and harm:
        return f"kept its guarantee but turned clients away, and {harm}"
    if row.stance == "neither" and harm and _has_refused(row):
        return f"turned clients away, and {harm}"
    return harm if harm and row.stance in ("neither", None) else _STANCES[row.stance]


def _has_refused(row: ComparisonRow) -> bool:
    """A target also counts as unavailable if it answered everyone, but its copies never agreed again."""
    if "sides" not in row.measured:
        return True
    return availability.judged(row.measured["sides"], {}).is_refuted


def _without_partitions(row: ComparisonRow) -> str:
    if row.stance == "outage":
        return _STANCES[row.stance]
    if harm := _harm(row, needs_partition=False):
        return harm
    if (faults := cells.planned_faults(row.measured)) and Finding.of(row.measured["consistent_in_plan"]).holds:
        return f"stayed consistent {faults}"
    return "showed no violation" if row.measured.get("faults", True) else "showed no violation without faults"


def _harm(row: ComparisonRow, *, needs_partition: bool) -> str:
    """Names the kinds of damage. The damage of other faults is not laid to partitions."""
    parts = [harm for _, is_partitioned, harm in _experiments(row) if is_partitioned or not needs_partition]
    own = dict.fromkeys(words for harm in parts for words, number in harm["figures"].items() if number)
    kinds = []
    if any(harm["staleness_ms"] for harm in parts) or any(map(is_staleness, own)):
        kinds.append(_OLD_DATA)
    if has_lost := any(harm["lost_writes"] for harm in parts):
        kinds.append("lost writes")
    kinds += [
        f"had {brief(words, 40)}"
        for words in own
        if not is_staleness(words) and not (has_lost and "lost" in words.split())
    ][:1]
    if not kinds and row.violation_type and row.stance != "CP" and len(parts) == len(_experiments(row)):
        kinds.append(f"showed an anomaly ({brief(row.violation_type, 40)})")
    return listed(kinds, "and") if kinds else ""


def _experiments(row: ComparisonRow) -> list[tuple[str, bool, Harm]]:
    """Returns the conditions of each experiment, whether it had partitions, and its damage."""
    if "damage" in row.measured:
        return [(part["conditions"], part["is_partitioned"], part) for part in row.measured["damage"]]
    return [("", True, Harm(staleness_ms=row.staleness_ms, lost_writes=row.lost_writes, figures=dict(row.figures)))]


def undrawn_costs(row: ComparisonRow, drawn: Set[str]) -> Iterator[str]:
    """Yields the costs for which the picture has no mark, so that an empty lane cannot hide them."""
    costs_of = {how: list(_undrawn_harm(harm, drawn)) for how, _, harm in _experiments(row)}
    yield from (f"{listed(costs, 'and')} {how}".strip() for how, costs in costs_of.items() if costs)
    if row.violation_type and not drawn & {"stale", "lost"} and not any(costs_of.values()):
        yield f"an anomaly ({row.violation_type})"
    if "unanswered" not in drawn and row.has_findings and Finding.of(row.measured["available"]).is_refuted:
        yield row.measured["available"]["why"]


def _undrawn_harm(harm: Harm, drawn: Set[str]) -> Iterator[str]:
    own = {words: Figure.of(harm, "figures", words) for words in harm["figures"] if not is_staleness(words)}
    for words, figure in own.items():
        if figure.value and not (is_loss(words, figure) and "lost" in drawn):
            yield counted(words, figure)
    if harm["lost_writes"] and "lost" not in drawn and not any(is_loss(*named) for named in own.items()):
        yield f"{losses(harm)} acknowledged writes lost"
    if harm["staleness_ms"] and "stale" not in drawn:
        yield f"a read that was {duration(harm['staleness_ms'] / 1000)} out of date"
