"""Describes the faults of a run as the entries of a script, which name the nodes that they hit.

A seed selects nodes by their position, so it hits another service once the services are reordered or one is added.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from splitbrain.harness.contracts import plugins
from splitbrain.harness.contracts._draws.clients import clients_of
from splitbrain.harness.contracts._draws.parameters import FOLLOWERS, LED, OPERATED, PRIMARIES
from splitbrain.harness.contracts.faults.description import installed_description
from splitbrain.harness.contracts.nemesis import ROLES
from splitbrain.harness.contracts.option_signatures import options_of
from splitbrain.harness.contracts.system import System
from splitbrain.harness.running.planning._nemeses.aiming import SPARE, TURNS
from splitbrain.harness.running.planning._nemeses.retiming import LASTS
from splitbrain.harness.running.planning._script import draws, single_hits
from splitbrain.harness.running.planning._script.entries import Entry, by_id, number_of
from splitbrain.harness.running.planning.plan import Plan

Span = Mapping[str, Any]
"""An entry of faults.jsonl."""

_Drops = Mapping[str, Sequence[str]]


def entry_of(span: Span, plan: Plan, system: System, at_s: float, lasts_s: float) -> Entry:
    """Returns the entry that repeats a fault of a run of `plan`."""
    if single_hits.is_hit(span):
        return single_hits.entry_of(span, plan)
    family, options = span["family"], _options_of(span["id"], span["family"], plan)
    if LASTS in options and LASTS not in _accepted(family):  # the entry has its own duration
        del options[LASTS]
    draw = draws.to_record(span.get("draw") or {})
    if naming := _naming(span, options, system):
        leaders = naming.pop(PRIMARIES, None)
        draw |= {PRIMARIES: leaders} if leaders else {}
        options = {name: value for name, value in (options | naming).items() if value is not None}
    entry = by_id(plan.script).get(span["id"])
    return Entry.of(family, options, at_s=at_s, lasts_s=lasts_s, until=entry and entry.until, draw=draw or None)


def _options_of(id: str, family: str, plan: Plan) -> dict[str, Any]:
    """Returns all the options that a fault has in a plan."""
    options = next((dict(part.options) for part in plan.nemeses if part.name == family), {})
    if turns := options.pop(TURNS, None):
        options |= turns[(number_of(id) - 1) % len(turns)]
    entry = by_id(plan.script).get(id)
    return options | entry.options if entry else options


def _accepted(family: str) -> set[str]:
    return {option.name for option in options_of(plugins.load("nemeses", family))}


def _naming(span: Span, options: Mapping[str, Any], system: System) -> dict[str, Any]:
    """Returns the options that select the nodes of a fault again. None removes an option."""
    draw, resolved = span.get("draw") or {}, span.get("resolved") or {}
    accepted = _accepted(span["family"])
    if {"callers", "callees"} <= accepted:
        return _dependency(resolved)
    if "targets" not in accepted or draw.get("targets") == OPERATED:
        return {}
    only_targets = {"grudges": None} if "grudges" in accepted else {}
    if draw.get("targets") == "all" or isinstance(draw.get("targets"), list):
        return {"targets": draw["targets"]} | only_targets
    exposed = _exposed(span["family"], options, system)
    if "grudges" in accepted and not clients_of(resolved):  # with the clients, the two sides are not alike
        return _partition(draw, resolved.get("drops") or {}, options, exposed, system)
    hit = list(resolved.get("nodes") or ())
    if not hit or not set(hit) <= set(exposed):  # such as an operator command, which names its own node
        return {}
    return _targets(draw.get("targets"), hit, system)


def _dependency(resolved: Mapping[str, Any]) -> dict[str, Any]:
    if "caller" in resolved:
        return {"callers": [resolved["caller"]], "callees": [resolved["callee"]]}
    return {end: resolved[end].split(", ") for end in ("callers", "callees") if end in resolved}


def _exposed(family: str, options: Mapping[str, Any], system: System) -> list[str]:
    """Returns the nodes that a fault with these options may name."""
    kinds = (family, *installed_description(family).like)
    spared = system.select(_listed(options.get(SPARE)))
    wanted = system.select(_listed(options.get(ROLES))) or system.names
    allowed = (node.name for node in system.nodes if not any(map(node.is_spared, kinds)))
    return [name for name in allowed if name in wanted and name not in spared]


def _listed(names: Any) -> list[str]:
    return names if isinstance(names, list) else [names] if names else []


def _targets(group: Any, hit: list[str], system: System) -> dict[str, Any]:
    """Names the nodes. A fault on the leader of several replicas follows that leader, which changes from run to run.

    The nodes that counted as the leaders are recorded too, for a system that reports none.
    """
    roles = list(dict.fromkeys(system.node(node).role for node in hit))
    others = [node for role in roles for node in system.roles.get(role, ()) if node not in hit]
    if group not in LED or not others:
        return {"targets": hit}
    within = {ROLES: roles} if len(system.roles) > 1 else {}
    return {"targets": group, PRIMARIES: others if group == FOLLOWERS else hit} | within


def _partition(
    draw: Mapping[str, Any], drops: _Drops, options: Mapping[str, Any], exposed: Sequence[str], system: System
) -> dict[str, Any]:
    """Names the nodes that were cut off, so that a new service is cut off from them too, or else lists the links."""
    if not drops:
        return {}
    group = draw.get("targets") or draw.get("grudge")
    is_among_all = "targets" in draw or not options.get(ROLES)  # otherwise the other roles stay connected to both sides
    sides = [side for side in _two_sides(drops) if set(side) <= set(exposed)] if is_among_all else []
    if not sides:
        return {"targets": None, "grudges": [dict(drops)]}
    # Isolating the followers cuts the same links as isolating their leader, and the leader's side is the smaller one.
    return _targets(PRIMARIES if group == FOLLOWERS else group, sides[0], system) | {"grudges": None}


def _two_sides(drops: _Drops) -> list[list[str]]:
    """Returns the sides of a partition that splits its nodes in two, the smaller first. Other shapes have none."""
    far = list(next(iter(drops.values())))
    near = [node for node in drops if node not in far]
    split = dict.fromkeys(near, frozenset(far)) | dict.fromkeys(far, frozenset(near))
    is_split = split == {node: frozenset(senders) for node, senders in drops.items()}
    return sorted([near, far], key=len) if is_split else []
