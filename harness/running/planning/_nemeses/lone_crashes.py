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


def with_short_crashes(plan: Plan, target: Target) -> Plan:
    """Returns the plan from which the nemeses are made. Any timing that the plan states is kept."""
    is_program = not isinstance(getattr(target, "service", None), NodeService)
    is_lone_server = plan.nodes == 1 and plan.cluster.name == "sim" and is_program
    if not (plan.systematic_crashes and is_lone_server) or plan.timed_faults:
        return plan
    crashes = [fault for fault in plan.nemeses if fault.name in _CRASHES]
    if len(crashes) < 2 or any(fault.options.keys() & _TIMING for fault in crashes):
        return plan
    nemeses = [
        PluginSpec(name=fault.name, options=fault.options | {LASTS: DOWNTIME_S}) if fault in crashes else fault
        for fault in plan.nemeses
    ]
    return plan.model_copy(update={"nemeses": nemeses})
