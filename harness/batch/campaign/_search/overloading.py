# mypy: disallow-any-explicit
"""Runs the search for a tipping point (`harness.batch._overload`) as the first part of a campaign."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from math import isinf

from splitbrain.harness.batch._overload import Gauge, Reading, Search, Step, Subject, Trigger, share_claims
from splitbrain.harness.batch.campaign._recording.call import ClaimKey
from splitbrain.harness.batch.campaign._recording.record import Recorder
from splitbrain.harness.batch.campaign._recording.run import Run
from splitbrain.harness.batch.campaign._search.experiments import Disturbance, Place, PlaceKind
from splitbrain.harness.batch.campaign._search.search_space import Bounds, expanded_families, has_capacity
from splitbrain.harness.batch.campaign._search.stored import Attempt, FaultCount
from splitbrain.harness.batch.campaign.runner import Runner
from splitbrain.harness.contracts._documents.campaign import OverloadResult
from splitbrain.harness.contracts._no_claim import NO_CLAIM
from splitbrain.harness.running.planning._loads.offer import Offer
from splitbrain.harness.running.planning._resolving.experiment import resolve
from splitbrain.harness.running.planning._resolving.factories import make
from splitbrain.harness.running.planning.plan import Plan, PluginSpec

_SCHEDULE = "overload"


def subjects_of(spec: PluginSpec, bounds: Bounds) -> list[Subject]:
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

    def subject(workload: str) -> Subject:
        plan = Plan.build(fields | {"workload": workload, "expect": [NO_CLAIM], "seed": 0})
        return Subject(resolve(plan), families=families)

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


def claims_of(subjects: Sequence[Subject]) -> list[ClaimKey]:
    """Returns the claims without which the campaign does not pass."""
    plans = [(subject.experiment.plan, subject.claim_id) for subject in subjects if subject.triggers()]
    return [(plan.target.name, plan.workload.name, claim) for plan, claim in plans]


class Overloading:
    """Executes the runs of the searches, and records their results. A run that judges a claim uses up a seed."""

    def __init__(self, runner: Runner, recorder: Recorder, seeds: Iterator[int]) -> None:
        self._runner = runner
        self._recorder = recorder
        self._seeds = seeds

    def search(self, subjects: Sequence[Subject], *, is_whole_campaign: bool) -> None:
        """Unless the campaign has no other claims, half of its runs are left to those."""
        runs = self._runner.runs_left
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

    def _execute(self, subject: Subject, reserved: float, step: Step) -> Reading | None:
        if self._runner.runs_left <= reserved:
            return None
        plan, accounted = step.plan, None
        if step.claimed:
            plan = plan.model_copy(update={"seed": next(self._seeds)})
            accounted = partial(_accounted, subject.claim_id, step.claimed)
        return self._runner.execute(plan, Gauge, accounted)


def _accounted(claim: str, trigger: Trigger, run: Run) -> Run:
    place = Place() if trigger.role is None else Place(PlaceKind.ROLE, trigger.role)
    count = FaultCount.of(Disturbance(trigger.family, _SCHEDULE, place), times=len(run.applied), is_aimed=True)
    return replace(run, schedule=_SCHEDULE, attempt=Attempt.of(0, [claim], [count]))
