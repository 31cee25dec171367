"""The cheap first run of a known limit. One violation decides such a claim, and most show at once."""

from __future__ import annotations

from splitbrain.harness.batch._gate import choices
from splitbrain.harness.batch._gate.stated import Stated
from splitbrain.harness.running.planning._resolving.factories import make
from splitbrain.harness.running.planning.plan import Plan, PluginSpec

_TIME_SHARE = 0.25
"""A quarter of the default load includes the first fault."""

_RATE_SHARE = 0.1
"""A tenth of the usual rate is the lowest that the search gives any claim."""


def cheaper_plan(stated: Stated) -> Plan | None:
    """Returns the claim's plan with a shorter or a lighter load, if the claim allows either.

    A threshold, such as a share of the requests, refers to faults of the usual length, so its load is only lighter.
    """
    plan = stated.plan
    if not (stated.fixes_faults or stated.paced or stated.expect.measures_time or "time" in stated.fields):
        return plan.model_copy(update={"time": plan.time * _TIME_SHARE})
    rate = getattr(make("workloads", plan.workload, concurrency=plan.concurrency), "rate", None)
    if not rate or "time" in stated.fields:  # a claim that states its time is usually short already
        return None
    workload = PluginSpec(name=plan.workload.name, options={**plan.workload.options, "rate": rate * _RATE_SHARE})
    lighter = choices.plan_of(plan.model_copy(update={"workload": workload}), stated)
    return None if lighter == plan else lighter
