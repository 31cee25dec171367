"""What the search learns from one run."""

from __future__ import annotations

from dataclasses import dataclass

from splitbrain.harness.contracts.faults import load_end_ns, phases
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging._overload import Interval, Service, Traffic, overload_evidence, warmed_up
from splitbrain.harness.judging.answers import client_answers
from splitbrain.harness.running._launch.run import Outcome
from splitbrain.harness.running.planning._resolving.experiment import Experiment

_TOLERATED = 0.01
"""The share of the requests that a system may drop at a load that counts as served."""


@dataclass(frozen=True, slots=True)
class Reading:
    """The result of a run.

    Attributes:
        verdict: Whether the system recovered from the trigger or, without one, served the load.
        utilization: The share of the time for which the busiest node with a capacity was busy.
        start_s: The time that the system took to start.
        recovery_s: The time after the trigger until the service was back.
        cause: What was seen to delay it.
    """

    verdict: Verdict
    utilization: float = 0.0
    start_s: float = 0.0
    recovery_s: float = 0.0
    cause: str = ""


@dataclass(slots=True)
class Gauge:
    """The `Observer` of the search's runs."""

    experiment: Experiment

    def seen(self, outcome: Outcome) -> Reading:
        history, epoch = outcome.history, outcome.folder.epoch()
        if outcome.problem or history is None or epoch is None:
            return Reading(Verdict.ERROR)
        if self.experiment.nemeses:
            claim = outcome.claims[0]
            share = claim.stats.get("share", {})
            return Reading(claim.verdict, recovery_s=share.get("worst_s") or 0.0, cause=share.get("worst_cause", ""))
        service, traffic = Service(client_answers(history)), Traffic.of(history)
        load = Interval(phases(history)["load"].time, load_end_ns(history))
        warm = warmed_up(service, load)
        is_served = service.served(warm) and not overload_evidence(history, service, load, tolerated=_TOLERATED)
        busy = [traffic.utilization(node, warm) for node in traffic.capacity] if traffic else []
        return Reading(Verdict.PASS if is_served else Verdict.FAIL, max(busy, default=0), epoch.cluster_ns / 1e9)
