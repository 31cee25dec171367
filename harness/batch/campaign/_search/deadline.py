"""The time within which a campaign expects a system to recover, unless the user sets `--recovery`."""

from __future__ import annotations

from splitbrain.harness.running.planning.plan import Plan

_DEADLINE_S = 90.0
"""A minute is a common timeout, for example of Redis's replication and of nginx. A correct system whose peer vanished
at the last moment needs one such timeout to notice, and then time to reconnect and to catch up."""

_RECOVERIES = 10
"""A target gets at least this many times its declared recovery time to recover from all faults."""


def default_recovery_s(declared_s: float | None) -> float:
    """Returns the deadline after the last heal. `declared_s` is the target's usual recovery time, if it has one."""
    return max(_DEADLINE_S, _RECOVERIES * (declared_s or 0))


def with_deadline(plan: Plan, declared_s: float | None) -> Plan:
    """Returns the plan with the default deadline as its `recovery`, unless its schedule has set one."""
    return plan.model_copy(update={"recovery": plan.recovery or max(default_recovery_s(declared_s), 2 * plan.settle)})
