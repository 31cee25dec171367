"""Shortens the crashes of a single simulated server that has several kinds of them.

By default, each nemesis keeps its node down for half of the time, in which the faults of the others are skipped. A
short run would often have its only kill while the power is off. A lone server's downtime itself tests nothing.
"""

from __future__ import annotations

from splitbrain.harness.contracts.service import NodeService
from splitbrain.harness.contracts.target import Target
from splitbrain.harness.running.planning._nemeses.retiming import DOWNTIME_S, LASTS
from splitbrain.harness.running.planning.plan import Plan, PluginSpec

_CRASHES = frozenset({"kill", "power"})
_TIMING = frozenset({"interval", LASTS, "when", "turns", "trigger"})


def has_lone_crashes(plan: Plan) -> bool:
    """Returns whether a single simulated node has several kinds of crash, whose timing the plan leaves open."""
    if plan.nodes != 1 or plan.cluster.name != "sim" or plan.timed_faults:
        return False
    crashes = [fault for fault in plan.nemeses if fault.name in _CRASHES]
    return len(crashes) > 1 and not any(fault.options.keys() & _TIMING for fault in crashes)


def with_short_crashes(plan: Plan, target: Target) -> Plan:
    """Returns the plan from which the nemeses are made. Any timing that the plan states is kept."""
    is_program = not isinstance(getattr(target, "service", None), NodeService)
    if not (is_program and has_lone_crashes(plan)):
        return plan
    nemeses = [
        PluginSpec(name=fault.name, options=fault.options | {LASTS: DOWNTIME_S}) if fault.name in _CRASHES else fault
        for fault in plan.nemeses
    ]
    return plan.model_copy(update={"nemeses": nemeses})
