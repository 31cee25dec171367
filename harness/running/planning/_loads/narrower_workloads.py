"""Runs `read-write` on a target that has a client only for `register`, of which `read-write` is a special case."""

from __future__ import annotations

from splitbrain.harness.contracts.target import Target
from splitbrain.harness.running.planning.plan import Plan, PluginSpec

_NARROW, _WIDE = "read-write", "register"
_MIX = {"read": 1, "write": 1}


def can_run(target: Target, workload: str) -> bool:
    return workload in target.workloads or (workload == _NARROW and _WIDE in target.workloads)


def widened(plan: Plan, target: Target) -> Plan:
    """Returns the plan with a workload for which the target has a client, and which sends the same requests."""
    name = plan.workload.name
    if name in target.workloads or not can_run(target, name):
        return plan
    return plan.model_copy(update={"workload": PluginSpec(name=_WIDE, options={"mix": _MIX} | plan.workload.options)})
