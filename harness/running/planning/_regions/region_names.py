"""Replaces the names of regions with their nodes in the options of a nemesis, so that no nemesis knows of regions."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from splitbrain.harness.contracts._layout import Layout
from splitbrain.harness.contracts._validation import as_list
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.faults.description import installed_description
from splitbrain.harness.contracts.suggestions import did_you_mean, listed
from splitbrain.harness.contracts.system import System
from splitbrain.harness.running.planning._regions.regions import GROUPS
from splitbrain.harness.running.planning.plan import PluginSpec

_LISTS_OF_NODES = ("roles", "spare", "callers", "callees")


def with_nodes(nemesis: PluginSpec, layout: Layout, system: System) -> PluginSpec:
    """Returns a nemesis with nodes in place of regions. Invalid options are left for the nemesis to reject.

    In `targets`, a region stands for its nodes that the nemesis may affect. Raises `UsageError` if it has none.
    """
    if not layout:
        return nemesis
    options = _expanded(nemesis.name, nemesis.options, layout, system)
    if isinstance(turns := options.get("turns"), list):
        shared = {name: nemesis.options[name] for name in ("roles", "spare", "targets") if name in options}
        options["turns"] = [
            _expanded(nemesis.name, shared | turn, layout, system) if isinstance(turn, dict) else turn for turn in turns
        ]
    return nemesis.model_copy(update={"options": options})


def _expanded(family: str, options: Mapping[str, Any], layout: Layout, system: System) -> dict[str, Any]:
    for option in ("targets", "grudges", *_LISTS_OF_NODES):
        for word in _words(options.get(option)):
            is_known = word in layout.regions or word in GROUPS or system.select([word])
            if not is_known and (hint := did_you_mean(word, layout.regions)):
                regions = f"the regions are {listed(layout.regions)}"
                raise UsageError(f"{family}: {option}: there is no region, role or node {word!r}: {hint}{regions}")
    expanded = dict(options)
    for name in _LISTS_OF_NODES:
        if name in options:
            expanded[name] = _nodes(options[name], layout)
    if "targets" in options:
        expanded["targets"] = _targets(options["targets"], _exposed(family, expanded, layout, system))
        if _has_empty_choice(expanded["targets"]) and not _has_empty_choice(options["targets"]):
            raise UsageError(
                f"{family}: targets: {options['targets']!r} names a region in which the nemesis may affect no node: "
                "its nodes are spared, or have other roles"
            )
    if "grudges" in options:
        exposed, grudges = _exposed(family, expanded, layout, system), options["grudges"]
        is_list = isinstance(grudges, list)
        expanded["grudges"] = [_grudge(grudge, exposed) for grudge in grudges] if is_list else _grudge(grudges, exposed)
    return expanded


def _words(value: Any) -> list[str]:
    """Returns the names in an option, at any depth."""
    if isinstance(value, Mapping):
        return _words([*value, *value.values()])
    if isinstance(value, list | tuple):
        return [word for item in value for word in _words(item)]
    return [value] if isinstance(value, str) else []


def _exposed(family: str, options: Mapping[str, Any], layout: Layout, system: System) -> Layout:
    """Returns the layout without the nodes that the system or the options `roles` and `spare` exempt from a fault."""
    kinds = (family, *installed_description(family).like)
    wanted = system.select(as_list(options.get("roles") or system.names))
    spared = system.select(as_list(options.get("spare") or []))
    exposed = {name for name in wanted if name not in spared and not any(map(system.node(name).is_spared, kinds))}
    return Layout({region: [node for node in nodes if node in exposed] for region, nodes in layout.regions.items()})


def _has_empty_choice(targets: Any) -> bool:
    return isinstance(targets, list) and (not targets or [] in targets)


def _nodes(value: Any, layout: Layout) -> Any:
    """Expands a name or a list of names."""
    if isinstance(value, str):
        return list(layout.regions[value]) if value in layout.regions else value
    if not is_list_of_names(value):
        return value
    return list(dict.fromkeys(node for name in value for node in layout.regions.get(name, [name])))


def _targets(value: Any, layout: Layout) -> Any:
    """Expands `targets`. A list of names is one choice, and any other list holds alternatives."""
    is_one_choice = is_list_of_names(value) and not any(name in GROUPS for name in value)
    if is_one_choice or not isinstance(value, list | tuple):
        return _nodes(value, layout)
    return [_nodes(choice, layout) for choice in value]


def _grudge(grudge: Any, layout: Layout) -> Any:
    """Expands both sides of a map from receivers to the senders whose messages they drop."""
    if not isinstance(grudge, Mapping) or not all(map(is_list_of_names, grudge.values())):
        return grudge
    drops: dict[str, list[str]] = {}
    for receivers, senders in grudge.items():
        for receiver in layout.regions.get(receivers, [receivers]):
            drops[receiver] = _nodes([*drops.get(receiver, ()), *senders], layout)
    return drops


def is_list_of_names(value: Any) -> bool:
    return isinstance(value, list | tuple) and all(isinstance(name, str) for name in value)
