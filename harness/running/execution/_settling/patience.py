"""What a run waits for after the last heal, and for how long."""

from __future__ import annotations

from splitbrain.harness.contracts.claims import Claim
from splitbrain.harness.contracts.faults import phases
from splitbrain.harness.contracts.history import History
from splitbrain.harness.running.planning._resolving.experiment import Experiment
from splitbrain.harness.running.planning._resolving.time_to_recover import time_to_recover_s


def patience_s(experiment: Experiment) -> float:
    """Returns the time that a run allows. It is 0 if the plan turns the wait off."""
    return time_to_recover_s(experiment.plan, experiment.target)


def claims_on_replicas(experiment: Experiment) -> list[Claim]:
    """Returns the claims for which a run waits until the nodes' own copies are equal."""
    claims = experiment.claims if patience_s(experiment) else ()
    return [claim for claim in claims if claim.expect.name == "replicas-agree"]


def time_for_replicas_s(experiment: Experiment, history: History) -> float:
    """Returns the patience that is left for the nodes' own copies to become equal, or 0 if the run does not wait.

    The comparison is a measurement even if no claim judges it.
    """
    waited_ns = history[len(history) - 1].time - phases(history)["settle"].time
    return max(patience_s(experiment) - waited_ns / 1e9, 0)
