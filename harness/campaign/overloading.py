# mypy: disallow-any-explicit
"""Runs the search for a tipping point (`harness.search.overload`) as a part of a campaign."""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from math import isinf

from splitbrain.harness.campaign.runner import Invocation
from splitbrain.harness.contracts.checker import NO_CLAIM
from splitbrain.harness.documents.campaign import OverloadResult
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.factories import make
from splitbrain.harness.plans.loads import Offer
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.search import overload
from splitbrain.harness.search.experiments import Attempt, Disturbance, FaultCount, Place, PlaceKind
from splitbrain.harness.search.goals import Seeds
from splitbrain.harness.search.overload import Gauge, Reading, Search, Step, Trigger, share_claims
from splitbrain.harness.search.record import ClaimKey, Recorder
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.search.space import Bounds, expanded_families, has_capacity

_SCHEDULE = "overload"


def subjects_of(spec: PluginSpec, bounds: Bounds) -> list[overload.Subject]:
    """Returns a subject for each claim about a share, or else one if the target has a capacity. Raises `UsageError`."""
    target = make("targets", spec)
    offer = Offer.of(spec, target)
    workloads = list(map(offer.named, bounds.workloads)) or offer.workloads
    families = None if bounds.families is None else expanded_families(bounds.families)
    nodes = bounds.nodes or offer.nodes_needed
    fields = {
        "target": spec,
        "cluster": bounds.cluster,
        "regions": bounds.regions,
        **({"nodes": nodes} if nodes else {}),
    }

    def subject(workload: str) -> overload.Subject:
        plan = Plan.build(fields | {"workload": workload, "expect": [NO_CLAIM], "seed": 0})
        return overload.Subject(resolve(plan), families=families)

    claims = [claim for claim in share_claims(offer.claims) if claim.workload in workloads]
    if claims:
        return [replace(subject(claim.workload), claim=claim) for claim in claims]
    candidates = map(subject, workloads) if has_capacity(target, nodes) else ()
    return [candidate for candidate in candidates if candidate.has_rate and candidate.triggers()][:1]


def without_triggers(bounds: Bounds) -> Bounds:
    """Returns the bounds of the other runs, which have neither a capacity nor fixed arrivals."""
    if bounds.families is None:
        return bounds
    return replace(bounds, families=tuple(name for name in bounds.families if name not in ("limits", "surge")))


def claims_of(subjects: Sequence[overload.Subject]) -> list[ClaimKey]:
    """Returns the claims without which the campaign does not pass."""
    plans = [(subject.experiment.plan, subject.claim_id) for subject in subjects if subject.triggers()]
    return [(plan.target.name, plan.workload.name, claim) for plan, claim in plans]


class Overloading:
    """Executes the runs of the searches, and records their results. A run that judges a claim uses up a seed."""

    def __init__(self, runner: Invocation, recorder: Recorder, seeds: Seeds) -> None:
        self._runner = runner
        self._recorder = recorder
        self._seeds = seeds

    def search(self, subjects: Sequence[overload.Subject], *, is_whole_campaign: bool) -> None:
        """Unless the campaign has no other claims, half of its runs are left to those."""
        runs = self._seeds.left
        reserved = 0 if is_whole_campaign or isinf(runs) else runs // 2
        for subject in subjects:
            search, plan = Search(subject, partial(self._execute, subject, reserved)), subject.experiment.plan
            result: OverloadResult = {
                "target": plan.target.name,
                "workload": plan.workload.name,
                "claim": subject.claim_id,
                "capacity": subject.capacities,
                **search.tipping_point().to_json(),
            }
            self._recorder.append({"profile": {"overload": result}})
            if is_whole_campaign and subject is subjects[-1] and not any(run.failures for run in self._runner.ended):
                search.repeat()

    def _execute(self, subject: overload.Subject, reserved: float, step: Step) -> Reading | None:
        if self._seeds.left <= reserved:
            return None
        plan, accounted = step.plan, None
        if step.claimed:
            plan = plan.model_copy(update={"seed": self._seeds.next})
            accounted = partial(self._accounted, subject.claim_id, step.claimed)
        return self._runner.execute(plan, Gauge, accounted)

    def _accounted(self, claim: str, trigger: Trigger, run: Run) -> Run:
        self._seeds.take()
        place = Place() if trigger.role is None else Place(PlaceKind.ROLE, trigger.role)
        count = FaultCount.of(Disturbance(trigger.family, _SCHEDULE, place), times=len(run.applied), is_aimed=True)
        return replace(run, schedule=_SCHEDULE, attempt=Attempt.of(0, [claim], [count]))
