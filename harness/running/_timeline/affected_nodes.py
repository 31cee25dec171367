"""Descriptions of the nodes that a fault affected, such as the sides of a partition."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any

GROUPS_MAX = 12


def affected(resolved: Mapping[str, Any], measured: Mapping[str, Any]) -> list[str]:
    """Returns the nodes that a fault's `resolved` names, or else the nodes on which evidence was `measured`."""
    return sorted(map(str, resolved.get("drops") or resolved.get("nodes") or measured))


def describe(resolved: Mapping[str, Any], hit: Sequence[str]) -> str:
    """Describes the nodes that a fault affected.

    A partition is described as `n3 | n1, n2` or as `n1, n2 receive nothing from n3`. For any other fault, the result is
    a list of node names.
    """
    drops = resolved.get("drops")
    if not isinstance(drops, Mapping) or not all(isinstance(sources, list | tuple) for sources in drops.values()):
        return _names(hit) or "no node"
    blocked = {str(node): frozenset(map(str, sources)) for node, sources in drops.items() if sources}
    if sides := sides_of(blocked):
        return " | ".join(_names(side) for side in sides[:GROUPS_MAX])
    groups: dict[frozenset[str], list[str]] = {}
    for node, sources in sorted(blocked.items()):
        groups.setdefault(sources, []).append(node)
    return "; ".join(
        f"{_names(nodes)} {'receives' if len(nodes) == 1 else 'receive'} nothing from {_names(sorted(sources))}"
        for sources, nodes in list(groups.items())[:GROUPS_MAX]
    )


def sides_of(blocked: Mapping[str, Collection[str]]) -> list[list[str]]:
    """Returns the sides of a partition, smallest first, or an empty list if the nodes do not form disjoint groups."""
    nodes = sorted(set(blocked).union(*blocked.values()))
    sides: dict[frozenset[str], list[str]] = {}
    for node in nodes:
        sides.setdefault(frozenset(nodes).difference(blocked.get(node, ())), []).append(node)
    whole = all(peers == frozenset(side) for peers, side in sides.items())
    return sorted(sides.values(), key=lambda side: (len(side), side)) if whole and len(sides) > 1 else []


def _names(nodes: Sequence[str]) -> str:
    shown = ", ".join(node if len(node) <= 40 else f"{node[:40]}…" for node in nodes[:GROUPS_MAX])
    return f"{shown} and {len(nodes) - GROUPS_MAX} more" if len(nodes) > GROUPS_MAX else shown
