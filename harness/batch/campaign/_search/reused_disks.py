# mypy: disallow-any-explicit
"""Lets a plan whose subject is not the first start begin with the disks of an earlier one."""

from __future__ import annotations

from splitbrain.harness.batch.campaign._profiling.profile import Profile
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace
from splitbrain.harness.contracts._draws.points import TRIGGER
from splitbrain.harness.running.planning._disk_reuse import BEFORE_SETUP
from splitbrain.harness.running.planning.plan import Plan


def with_reused_disks(space: SearchSpace, profile: Profile, plan: Plan) -> Plan:
    """Returns the plan with reused disks, if the target asks for them or a trial has shown that they work."""
    if space.reuses_disks:
        return plan.model_copy(update={"reuse_disks": True})
    # Another number of nodes, or a variant of the target, has a first start of its own, which nobody has tried.
    is_as_tried = plan.nodes == profile.reusing_nodes and plan.target.options == space.target.options
    if space.may_reuse_disks and is_as_tried and not _tests_first_start(plan):
        return plan.model_copy(update={"reuse_disks": BEFORE_SETUP})
    return plan


def _tests_first_start(plan: Plan) -> bool:
    """Returns whether a plan hits a single server's first start, or may lose the files that a start has not synced."""
    if plan.nodes == 1 and any(TRIGGER in fault.options for fault in plan.nemeses):
        return True
    faults = [(fault.name, fault.options) for fault in plan.nemeses]
    faults += [(entry.family, entry.options) for entry in plan.script]
    return any(family == "power" and not options.get("sync_setup") for family, options in faults)
