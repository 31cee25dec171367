"""The time that a system gets after the last heal, before a write counts as lost or replicas as divergent."""

from __future__ import annotations

from splitbrain.harness.contracts.claims import Claim
from splitbrain.harness.contracts.faults import phases
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.optional_attributes import OfTarget
from splitbrain.harness.running.planning._resolving.experiment import Experiment
from splitbrain.harness.running.planning.plan import Plan

_PATIENCE_S = 90.0
"""A minute is a common timeout, for example of Redis's replication and of nginx. A correct system whose peer vanished
at the last moment needs one such timeout to notice, and then time to reconnect and to catch up."""

_RECOVERIES = 10
"""A target gets at least this many times its declared recovery time to recover from all faults."""


def default_patience_s(declared_s: float | None, settle_s: float = 0) -> float:
    """Returns the time for a plan that states none. `declared_s` is the target's usual recovery time, if it has one."""
    return max(_PATIENCE_S, _RECOVERIES * (declared_s or 0), 2 * settle_s)


def is_patient(plan: Plan) -> bool:
    """Returns whether a run repeats its final observations. The stored plans of earlier releases do not."""
    return plan.patience != 0


def patience_s(experiment: Experiment) -> float:
    """Returns the time that a run allows. It is 0 if the plan turns the wait off."""
    plan = experiment.plan
    if plan.patience is None and not plan.recovery:
        return default_patience_s(OfTarget(experiment.target).recovery_s, plan.settle)
    return plan.patience or plan.recovery


def claims_on_replicas(experiment: Experiment) -> list[Claim]:
    """Returns the claims for which a run waits until the nodes' own copies are equal."""
    claims = experiment.claims if is_patient(experiment.plan) else ()
    return [claim for claim in claims if claim.expect.name == "replicas-agree"]


def time_for_replicas_s(experiment: Experiment, history: History) -> float:
    """Returns the patience that is left for the nodes' own copies to become equal, or 0 if no claim compares them."""
    if not claims_on_replicas(experiment):
        return 0.0
    waited_ns = history[len(history) - 1].time - phases(history)["settle"].time
    return max(patience_s(experiment) - waited_ns / 1e9, 0)
