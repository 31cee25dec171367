"""Carries the counts of a sweep of requests from its runs to the account, and from there to later plans."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any

from splitbrain.harness.batch.campaign._search.experiments import Disturbance, Place, PlaceKind
from splitbrain.harness.contracts._draws.requests import FAMILY_OF, NODES
from splitbrain.harness.running.planning.plan import Plan, PluginSpec


def hits(request_kinds: Iterable[Mapping[str, Any]], roles: Collection[str]) -> dict[Disturbance, int]:
    """Returns how often a run hit each kind of request with each behaviour, or 0. `roles` are those of the system."""
    return {
        Disturbance(FAMILY_OF[behaviour], behaviour, _place_of(kind, roles)): times
        for kind in request_kinds
        for behaviour, times in kind["hits"].items()
    }


def rare_places(reported: Sequence[Mapping[str, Any]], roles: Collection[str]) -> tuple[Place, ...]:
    """Returns the rare kinds in a simulator's report: those that change data first, then the rarest and the latest."""
    rare = [kind for kind in reversed(reported) if kind.get("is_rare")]
    rare.sort(key=lambda kind: (not kind["changes_data"], kind["seen"]))
    return tuple(_place_of(kind, roles) for kind in rare)


def with_earlier_hits(plan: Plan, earlier: Mapping[Disturbance, int]) -> Plan:
    """Returns a plan whose sweeps begin with the pairs that earlier runs have hit least."""
    made = {disturbance: times for disturbance, times in earlier.items() if times}
    for nemesis in plan.nemeses:
        if tried := rows(made, nemesis.name):
            plan = with_options(plan, nemesis.name, tried=tried)
    return plan


def with_options(plan: Plan, family: str, **options: Any) -> Plan:
    """Returns a plan in which one nemesis has further options."""
    nemeses = [
        PluginSpec(name=family, options=nemesis.options | options) if nemesis.name == family else nemesis
        for nemesis in plan.nemeses
    ]
    return plan.model_copy(update={"nemeses": nemeses})


def rows(counts: Mapping[Disturbance, int], family: str) -> list[dict[str, Any]]:
    """Returns the hits of a fault family as its option `tried`."""
    by_place: dict[Place, dict[str, int]] = {}
    for disturbance, times in sorted(counts.items()):
        if disturbance.family == family:
            by_place.setdefault(disturbance.place, {})[disturbance.variant] = times
    return [kind_of(place) | {"hits": of_place} for place, of_place in sorted(by_place.items())]


def kind_of(place: Place) -> dict[str, Any]:
    """Returns the fields by which a sweep names a kind of request."""
    return {"caller": place.role or NODES, "callee": place.callee or NODES, "request": place.name}


def _place_of(kind: Mapping[str, Any], roles: Collection[str]) -> Place:
    caller, callee = ("" if end == NODES and end not in roles else end for end in (kind["caller"], kind["callee"]))
    return Place(PlaceKind.REQUEST, caller, callee, kind["request"])
