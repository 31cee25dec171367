"""Carries the counts of a sweep of requests from its runs to the account, and from there to later plans."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Any

from splitbrain.harness.batch.campaign._search.experiments import Disturbance, Place, PlaceKind
from splitbrain.harness.contracts._draws.requests import FAMILY_OF, NODES
from splitbrain.harness.running.planning.plan import Plan, PluginSpec


def hits(request_kinds: Iterable[Mapping[str, Any]], roles: Collection[str]) -> dict[Disturbance, int]:
    """Returns how often a run hit each kind of request with each behaviour, or 0. `roles` are those of the system."""
    counts = {}
    for kind in request_kinds:
        ends = (kind["caller"], kind["callee"])
        caller, callee = ("" if end == NODES and end not in roles else end for end in ends)
        place = Place(PlaceKind.REQUEST, caller, callee, kind["request"])
        for behaviour, times in kind["hits"].items():
            counts[Disturbance(FAMILY_OF[behaviour], behaviour, place)] = times
    return counts


def with_earlier_hits(plan: Plan, earlier: Mapping[Disturbance, int]) -> Plan:
    """Returns a plan whose sweeps begin with the pairs that earlier runs have hit least."""

    def informed(nemesis: PluginSpec) -> PluginSpec:
        by_place: dict[Place, dict[str, int]] = {}
        for disturbance, times in earlier.items():
            if disturbance.family == nemesis.name and times:
                by_place.setdefault(disturbance.place, {})[disturbance.variant] = times
        tried = [_row(place, counts) for place, counts in sorted(by_place.items())]
        return PluginSpec(name=nemesis.name, options=nemesis.options | {"tried": tried}) if tried else nemesis

    return plan.model_copy(update={"nemeses": list(map(informed, plan.nemeses))})


def _row(place: Place, counts: Mapping[str, int]) -> dict[str, Any]:
    ends = {"caller": place.role or NODES, "callee": place.callee or NODES}
    return ends | {"request": place.name, "hits": dict(sorted(counts.items()))}
