"""Finds the nodes that an entry of a script names, also after a service was scaled.

A name is that of a node, or else that of a role, which stands for all its nodes. An entry that named the only node of
`store` therefore hits `store-1` and `store-2` once the service has two replicas. In the other direction, `store-1`
stands for `store` once that is the only replica.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from splitbrain.harness.contracts.system import System
from splitbrain.harness.running.planning._regions import GROUPS, is_list_of_names

_LISTS_OF_NODES = ("callers", "callees", "primaries")


def with_present_nodes(options: Mapping[str, Any], system: System) -> dict[str, Any]:
    """Returns options or a draw with the system's node names. Unknown names are left for the nemesis to reject."""
    present = dict(options)
    for name, value in options.items():
        if name == "targets":
            present[name] = _targets(value, system)
        elif name in _LISTS_OF_NODES and is_list_of_names(value):
            present[name] = _nodes(value, system)
        elif name == "grudges" and isinstance(value, list):
            present[name] = [_grudge(grudge, system) for grudge in value]
        elif name == "grudges":
            present[name] = _grudge(value, system)
    return present


def nodes_called(name: str, system: System) -> list[str]:
    """Returns the nodes for which a name stands, if any."""
    if name in system.names:
        return [name]
    if name and name in system.roles:
        return system.roles[name]
    service, _, number = name.rpartition("-")
    return [service] if number.isdecimal() and service in system.names else []


def _targets(value: Any, system: System) -> Any:
    if isinstance(value, str):
        return value if value in GROUPS else nodes_called(value, system) or value
    if is_list_of_names(value) and not any(name in GROUPS for name in value):
        return _nodes(value, system)
    return [_targets(choice, system) for choice in value] if isinstance(value, list) else value


def _nodes(names: Sequence[str], system: System) -> list[str]:
    return list(dict.fromkeys(node for name in names for node in nodes_called(name, system) or [name]))


def _grudge(grudge: Any, system: System) -> Any:
    if not isinstance(grudge, Mapping) or not all(map(is_list_of_names, grudge.values())):
        return grudge
    drops: dict[str, list[str]] = {}
    for name, senders in grudge.items():
        for receiver in _nodes([str(name)], system):
            drops[receiver] = _nodes([*drops.get(receiver, ()), *senders], system)
    return drops
