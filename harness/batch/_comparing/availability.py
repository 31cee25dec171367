# mypy: disallow-any-explicit
"""Judges availability for each kind of operation, from the field `sides` of a target's runs."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from splitbrain.harness.batch._comparing.finding import Finding, Status
from splitbrain.harness.batch._comparing.regions import ASKED_MIN, is_write
from splitbrain.harness.batch._comparing.wording import listed
from splitbrain.harness.contracts._documents.comparison import Share

Kinds = Mapping[str, Share]
"""The numbers of `asked` and `served` requests of each kind, and the `share` that was served."""

AVAILABLE_MIN = 0.9
"""The share of each kind of operation that an available target serves on each side of a partition."""

PLACES = {"minority": "while cut off", "majority": "on the majority side"}


def judged(sides: Mapping[str, Kinds], nouns: Mapping[str, str]) -> Finding:
    """Returns whether both sides were served. `nouns` has an application's names for its kinds of operation."""
    lacking = {side: _lacking(sides[side]) for side in PLACES}
    refusing = [side for side, kinds in lacking.items() if _asked(kinds) >= ASKED_MIN]
    if refusing:
        parts = [f"{PLACES[side]}, {_refusals(sides[side], lacking[side], nouns)}" for side in refusing]
        return Finding(Status.REFUTED, "; ".join(parts))
    cut_off = sides["minority"]
    if not cut_off:
        return Finding(Status.UNTESTED, "no request was sent to a node that was certainly cut off")
    writes = {kind: counts for kind, counts in cut_off.items() if is_write(kind)}
    if _asked(writes) < ASKED_MIN or any(lacking.values()) or sides["majority"].keys() - cut_off.keys():
        return Finding(Status.UNTESTED, "too few requests of some kind were sent during partitions")
    return Finding(Status.TESTED)


def total(of_runs: Sequence[Mapping[str, Kinds]]) -> dict[str, dict[str, Share]]:
    """Adds up the field `sides` of several runs."""
    return {
        side: {
            kind: added([sides[side][kind] for sides in of_runs if kind in sides[side]])
            for kind in dict.fromkeys(kind for sides in of_runs for kind in sides[side])
        }
        for side in ("majority", "minority")
    }


def reads_and_writes(kinds: Kinds) -> Kinds:
    """Reduces the kinds of one side to `reads` and `writes`."""
    return {name: added(list(group.values())) for name, group in grouped(kinds).items()}


def grouped(kinds: Kinds) -> dict[str, Kinds]:
    """Divides the kinds of one side into `reads` and `writes`."""
    groups = {
        "reads": {kind: counts for kind, counts in kinds.items() if not is_write(kind)},
        "writes": {kind: counts for kind, counts in kinds.items() if is_write(kind)},
    }
    return {name: group for name, group in groups.items() if group}


def added(parts: Sequence[Share]) -> Share:
    asked = sum(counts["asked"] for counts in parts)
    served = sum(counts["served"] for counts in parts)
    return {"asked": asked, "served": served, "share": round(served / asked, 6)}


def _lacking(kinds: Kinds) -> Kinds:
    return {kind: counts for kind, counts in kinds.items() if counts["share"] < AVAILABLE_MIN}


def _asked(kinds: Kinds) -> int:
    return sum(counts["asked"] for counts in kinds.values())


def _refusals(kinds: Kinds, lacking: Kinds, nouns: Mapping[str, str]) -> str:
    names = {kind: nouns.get(kind, f"{kind} requests") for kind in kinds}
    served = [names[kind] for kind in kinds if kind not in lacking]
    unserved = [f"{of['asked'] - of['served']:,} of {of['asked']:,} {names[kind]}" for kind, of in lacking.items()]
    refused = f"refused or left unanswered {listed(unserved, 'and')}"
    if not served:
        return f"it {refused}"
    only = "" if any(counts["served"] for counts in lacking.values()) else "only "
    return f"it served {only}{listed(served, 'and')}, and {refused}"
