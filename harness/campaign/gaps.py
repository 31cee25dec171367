# mypy: disallow-any-explicit
"""Summarizes the untried experiments of an account, which may be thousands, and describes each gap.

An experiment belongs to the widest gap that contains it, such as "no run has judged this claim under a clock fault".
"""

from collections import Counter
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from enum import StrEnum
from functools import partial

from splitbrain.harness.basics.plugins import printed_checker_name
from splitbrain.harness.documents.campaign import (
    GapDocument,
)
from splitbrain.harness.search.candidates import State, Tally
from splitbrain.harness.search.experiments import Experiment, PlaceKind

NO_FAULTS = "no faults"


class GapKind(StrEnum):
    """What no run has tried, from the widest statement to the narrowest."""

    FAULT = "fault"
    CLAIM = "claim"
    CLAIM_UNDER_FAULT = "claim-under-fault"
    VARIANT = "variant"
    CLAIM_UNDER_VARIANT = "claim-under-variant"
    PLACE = "place"
    REQUEST = "request"
    CRASH_POINT = "crash-point"
    COMBINATION = "combination"


_Names = tuple[str, str, str]
"""A claim, a fault and a place in words. Those about which a gap says nothing are empty."""


def gaps(experiments: Mapping[Experiment, Tally]) -> list[GapDocument]:
    """Returns the gaps of an account, the widest first."""
    label = claim_labels(experiments)
    tried = [experiment for experiment, tally in experiments.items() if tally.state is not State.UNTRIED]
    untried = [experiment for experiment, tally in experiments.items() if tally.state is State.UNTRIED]
    found = []
    for kind, name in _statements(label).items():
        disproved = set(map(name, tried)) | ({_EVERYWHERE} if kind in _OF_PLACES else set())
        if kind is GapKind.PLACE:
            disproved |= _disturbed_dependencies(tried)
        found += _merged(kind, Counter(names for names in map(name, untried) if names not in disproved))
        untried = [experiment for experiment in untried if name(experiment) in disproved]
    return found + ([_gap(GapKind.COMBINATION, [], len(untried))] if untried else [])


def claim_labels(experiments: Iterable[Experiment]) -> dict[tuple[str, str], str]:
    """Names each claim, by its workload and its ID. The name includes the workload if the claim has several."""
    claims = dict.fromkeys((experiment.workload, experiment.claim) for experiment in experiments)
    workloads = Counter(claim for _, claim in claims)
    return {(workload, id): id if workloads[id] == 1 else f"{id} in {workload}" for workload, id in claims}


_OF_PLACES = (GapKind.PLACE, GapKind.REQUEST, GapKind.CRASH_POINT)

_OF_SWEPT = {PlaceKind.REQUEST: GapKind.REQUEST, PlaceKind.CRASH_POINT: GapKind.CRASH_POINT}

_EVERYWHERE: _Names = ("", "", "")


def _statements(label: Mapping[tuple[str, str], str]) -> dict[GapKind, Callable[[Experiment], _Names]]:
    def claim(experiment: Experiment) -> str:
        return label[experiment.workload, experiment.claim]

    def family(experiment: Experiment) -> str:
        return experiment.disturbance.family or NO_FAULTS

    def place(kind: GapKind, experiment: Experiment) -> _Names:
        at = experiment.disturbance.place
        is_meant = at.kind is not PlaceKind.SYSTEM and _OF_SWEPT.get(at.kind, GapKind.PLACE) is kind
        return ("", "", str(at)) if is_meant else _EVERYWHERE

    return {
        GapKind.FAULT: lambda experiment: ("", family(experiment), ""),
        GapKind.CLAIM: lambda experiment: (claim(experiment), "", ""),
        GapKind.CLAIM_UNDER_FAULT: lambda experiment: (claim(experiment), family(experiment), ""),
        GapKind.VARIANT: lambda experiment: ("", experiment.disturbance.fault, ""),
        GapKind.CLAIM_UNDER_VARIANT: lambda experiment: (claim(experiment), experiment.disturbance.fault, ""),
        **{kind: partial(place, kind) for kind in _OF_PLACES},
    }


def _disturbed_dependencies(tried: Iterable[Experiment]) -> set[_Names]:
    """Returns the dependencies on which a kind of request was disturbed."""
    links = {experiment.disturbance.place for experiment in tried if experiment.disturbance.place.is_link}
    return {("", "", str(link._replace(kind=PlaceKind.DEPENDENCY, name=""))) for link in links}


def _merged(kind: GapKind, counts: Mapping[_Names, int]) -> list[GapDocument]:
    """Returns one gap for all claims that lack the same faults and places."""
    by_claim: dict[str, GapDocument] = {}
    for (claim, fault, place), number in sorted(counts.items()):
        gap = by_claim.setdefault(claim, _gap(kind, [claim] if claim else [], 0))
        gap["faults"] += [fault] if fault else []
        gap["places"] += [place] if place else []
        gap["experiments"] += number
    merged: dict[Hashable, GapDocument] = {}
    for gap in by_claim.values():
        first = merged.setdefault((tuple(gap["faults"]), tuple(gap["places"])), gap)
        if first is not gap:
            first["claims"] += gap["claims"]
            first["experiments"] += gap["experiments"]
    return list(merged.values())


def _gap(kind: GapKind, claims: list[str], experiments: int) -> GapDocument:
    return {"kind": kind.value, "claims": claims, "faults": [], "places": [], "experiments": experiments}


_GAPS = {
    GapKind.FAULT: "{faults}, with any claim",
    GapKind.CLAIM: "{claims}, under any fault",
    GapKind.CLAIM_UNDER_FAULT: "{claims} under {faults}",
    GapKind.VARIANT: "{faults}, with any claim",
    GapKind.CLAIM_UNDER_VARIANT: "{claims} under {faults}",
    GapKind.PLACE: "any fault that is aimed at {places}",
    GapKind.REQUEST: "any fault that is aimed at {requests}",
    GapKind.CRASH_POINT: "any fault at {points:,} of the crash points",
    GapKind.COMBINATION: "some combinations of a claim, a fault and a place",
}


def describe_gap(gap: GapDocument, names_max: int) -> str:
    """Returns what a gap leaves untried. Longer lists than `names_max` are cut, but every fault family is named."""
    measured = f" (measured, but not searched: {', '.join(gap['measured'])})" if "measured" in gap else ""
    untried = _GAPS[GapKind(gap["kind"])].format(
        claims=_listed([printed_checker_name(claim) for claim in gap["claims"]], names_max),
        faults=_faults(gap["faults"], names_max),
        places=_listed(gap["places"], names_max),
        points=len(gap["places"]),
        requests=_requests(gap["places"]),
    )
    return untried + measured


def _faults(names: Sequence[str], names_max: int) -> str:
    families = dict.fromkeys(name.partition(" (")[0] for name in names)
    if len(names) > max(names_max, len(families)):
        return f"{len(names):,} variants of {', '.join(families)}"
    return ", ".join("a load without faults" if name == NO_FAULTS else name for name in names)


def _requests(names: Sequence[str]) -> str:
    examples = " and ".join(names[:2])
    return f"{len(names):,} kinds of request, such as {examples}" if names[2:] else examples


def _listed(names: Sequence[str], names_max: int) -> str:
    more = len(names) - names_max
    return ", ".join(names) if more <= 1 else f"{', '.join(names[:names_max])} and {more:,} more"
