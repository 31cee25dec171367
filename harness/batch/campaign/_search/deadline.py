"""The time within which a campaign expects a system to recover, unless the user sets `--recovery`."""

from __future__ import annotations

from splitbrain.harness.running.planning._resolving.time_to_recover import default_patience_s
from splitbrain.harness.running.planning.plan import Plan


def with_deadline(plan: Plan, declared_s: float | None) -> Plan:
    """Returns the plan with the default patience as its `recovery`, unless its schedule has set one."""
    return plan.model_copy(update={"recovery": plan.recovery or default_patience_s(declared_s, plan.settle)})
