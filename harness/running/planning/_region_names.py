"""Replaces the names of regions with their nodes in the options of a nemesis, so that no nemesis knows of regions."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from splitbrain.harness.contracts._layout import Layout
from splitbrain.harness.running.planning._regions import GROUPS

_LISTS_OF_NODES = ("roles", "spare", "callers", "callees")


def with_nodes(options: Mapping[str, Any], layout: Layout) -> dict[str, Any]:
    """Returns the options of a nemesis with nodes in place of regions. Invalid values are left for it to reject."""
    if not layout:
        return dict(options)
    return {name: _option(name, value, layout) for name, value in options.items()}


def _option(name: str, value: Any, layout: Layout) -> Any:
    if name == "targets":
        return _targets(value, layout)
    if name in _LISTS_OF_NODES:
        return _nodes(value, layout)
    if name == "grudges":
        return [_grudge(grudge, layout) for grudge in value] if isinstance(value, list) else _grudge(value, layout)
    if name == "turns" and isinstance(value, list):
        return [with_nodes(turn, layout) if isinstance(turn, Mapping) else turn for turn in value]
    return value


def _nodes(value: Any, layout: Layout) -> Any:
    """Expands a name or a list of names."""
    if isinstance(value, str):
        return list(layout.regions[value]) if value in layout.regions else value
    if not _is_list_of_names(value):
        return value
    return list(dict.fromkeys(node for name in value for node in layout.regions.get(name, [name])))


def _targets(value: Any, layout: Layout) -> Any:
    """Expands `targets`. A list of names is one choice, and any other list holds alternatives."""
    is_one_choice = _is_list_of_names(value) and not any(name in GROUPS for name in value)
    if is_one_choice or not isinstance(value, list | tuple):
        return _nodes(value, layout)
    return [_nodes(choice, layout) for choice in value]


def _grudge(grudge: Any, layout: Layout) -> Any:
    """Expands both sides of a map from receivers to the senders whose messages they drop."""
    if not isinstance(grudge, Mapping) or not all(map(_is_list_of_names, grudge.values())):
        return grudge
    drops: dict[str, list[str]] = {}
    for receivers, senders in grudge.items():
        for receiver in layout.regions.get(receivers, [receivers]):
            drops[receiver] = _nodes([*drops.get(receiver, ()), *senders], layout)
    return drops


def _is_list_of_names(value: Any) -> bool:
    return isinstance(value, list | tuple) and all(isinstance(name, str) for name in value)
