"""Nemesis packages: names that stand for several fault families in a plan.

    nemeses: [standard]                             # partition, kill, pause, clock
    nemeses: [{name: all, interval: 5s}, {name: kill, targets: majority}]

The options of a package apply to each member, unless the plan has a separate entry for that member. `all` selects every
installed family that the cluster and the target support. If the plan has no expectations, `all` selects only the
families that the target's claims cover. A family that is injected only on request is selected only if a claim lists it.
The stored plan lists the individual families, so that the run can be replayed on another machine.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from typing import Any

from splitbrain.harness.contracts import plugins
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.errors import UnknownName, Unsupported, UsageError
from splitbrain.harness.contracts.faults.description import covered, installed_description
from splitbrain.harness.contracts.nemesis import ChecksNodes, MeetsTarget, TooFewNodes
from splitbrain.harness.contracts.service import system_of
from splitbrain.harness.contracts.suggestions import no_such
from splitbrain.harness.contracts.target import Target
from splitbrain.harness.running.planning._loads.offer import Offer
from splitbrain.harness.running.planning._nemeses.aiming import aimed
from splitbrain.harness.running.planning._regions import layout_of, with_nodes
from splitbrain.harness.running.planning.plan import Plan, PluginSpec

PACKAGES: Mapping[str, tuple[str, ...]] = {
    "standard": ("partition", "kill", "pause", "clock"),
    "process": ("kill", "pause"),
    "network": ("partition", "packet"),
    "storage": ("disk", "power"),
}

ALL = "all"

Make = Callable[[str, Any], Any]


def check_names(plan: Plan) -> None:
    """Raises `UnknownName` if a nemesis of the plan is neither installed nor a package."""
    known = {*plugins.names("nemeses"), *PACKAGES, ALL}
    if unknown_names := [part.name for part in plan.nemeses if part.name not in known]:
        raise UnknownName(no_such("nemesis", unknown_names[0], known))


def expand(plan: Plan, target: Target, cluster: type[Cluster], make: Make) -> Plan:
    """Returns the plan with each nemesis package replaced by its members.

    Raises `UnknownName` for an unknown nemesis, and `UsageError` if a member rejects an option or if `all` selects no
    family.
    """
    check_names(plan)
    if not any(part.name in PACKAGES or part.name == ALL for part in plan.nemeses):
        return plan
    alone = {part.name: part for part in plan.nemeses if part.name not in PACKAGES and part.name != ALL}
    parts: dict[str, PluginSpec] = {}
    for part in plan.nemeses:
        if part.name == ALL:
            members: Collection[str] = _possible(part, plan, target, cluster, make)
        else:
            members = PACKAGES.get(part.name, (part.name,))
        for name in members:
            parts.setdefault(name, alone.get(name) or part.model_copy(update={"name": name}))
    return plan.model_copy(update={"nemeses": list(parts.values())})


def _possible(part: PluginSpec, plan: Plan, target: Target, cluster: type[Cluster], make: Make) -> list[str]:
    capabilities = cluster.probe()
    claims = Offer.of(plan.target, target).claims_for(plan.workload.name)
    claimed = {family for claim in claims for family in covered(claim.nemeses)}
    system = system_of(target, plan.node_names)
    layout = layout_of(plan.regions, system, needs_round_trips=False)
    found = []
    for name in plugins.names("nemeses"):
        description = installed_description(name)
        if plan.nodes < description.nodes_min or (name not in claimed and (description.on_request or not plan.expect)):
            continue
        member = with_nodes(part.model_copy(update={"name": name}), layout, system)
        nemesis = aimed(make("nemeses", member), system, member.options)
        if any(capabilities.get(need, "unknown") for need in nemesis.needs) or not _applies(nemesis, target, plan):
            continue
        found.append(name)
    if not found:
        raise UsageError(
            f"`nemeses: all` selects nothing: none of the faults that {plan.cluster.name} supports is covered by "
            f"a claim of {target.name}; see `splitbrain doctor`, or set `expect`"
        )
    return found


def _applies(nemesis: Any, target: Target, plan: Plan) -> bool:
    try:
        if isinstance(nemesis, MeetsTarget):
            nemesis.meet(target)
        if isinstance(nemesis, ChecksNodes):
            nemesis.check_nodes(plan.node_names)
    except Unsupported, TooFewNodes:
        return False
    return True
