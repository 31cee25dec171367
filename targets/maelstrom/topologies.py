"""Neighbour graphs for the `topology` message that nodes receive at the start of a broadcast workload."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping, Sequence

Nodes = Sequence[str]
Topology = Mapping[str, Sequence[str]]


def line(nodes: Nodes) -> Topology:
    return {
        node: [*nodes[max(0, place - 1) : place], *nodes[place + 1 : place + 2]] for place, node in enumerate(nodes)
    }


def grid(nodes: Nodes) -> Topology:
    side = math.isqrt(len(nodes) - 1) + 1

    def around(place: int) -> list[int]:
        row, column = divmod(place, side)
        beside = [place + 1] * (column + 1 < side) + [place - 1] * (column > 0)
        return [place + side, *([place - side] * (row > 0)), *beside]

    return {node: [nodes[other] for other in around(place) if other < len(nodes)] for place, node in enumerate(nodes)}


def total(nodes: Nodes) -> Topology:
    """Connects every node to every other node."""
    return {node: [other for other in nodes if other != node] for node in nodes}


def tree(branches: int) -> Callable[[Nodes], Topology]:
    """Returns a function that connects the nodes in a tree. The first node is the root.

    Each node has up to `branches` children.
    """

    def arranged(nodes: Nodes) -> Topology:
        def around(place: int) -> list[str]:
            above = [nodes[(place - 1) // branches]] if place else []
            return above + list(nodes[place * branches + 1 : (place + 1) * branches + 1])

        return {node: around(place) for place, node in enumerate(nodes)}

    return arranged


TOPOLOGIES: Mapping[str, Callable[[Nodes], Topology]] = {
    "line": line,
    "grid": grid,
    "tree": tree(2),
    "tree2": tree(2),
    "tree3": tree(3),
    "tree4": tree(4),
    "total": total,
}
