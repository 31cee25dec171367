# mypy: disallow-any-explicit
"""Compares what a target claims with its ideals, and makes a plan check both."""

from collections.abc import Collection, Sequence
from dataclasses import dataclass

from splitbrain.harness.basics.json_types import Json
from splitbrain.harness.contracts.checker import NO_CLAIM, Claim
from splitbrain.harness.contracts.excuse import Excuse, Ideals
from splitbrain.harness.plans.factories import make
from splitbrain.harness.plans.loads import Offer
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.search.space import SearchSpace, measures_time


@dataclass(frozen=True, slots=True)
class Standards:
    """What the runs of one target are held to.

    Attributes:
        claims: All that must hold, also those that the search leaves out.
        ideals: Those of the workloads that the campaign may use.
        excuses: The vendor's reasons for claiming less than the ideals.
        unsuitable: The claims whose thresholds refer to the faults or the load of their own runs.
    """

    claims: Sequence[Claim]
    ideals: Ideals
    excuses: Sequence[Excuse]
    unsuitable: Sequence[Claim]

    @classmethod
    def of(cls, space: SearchSpace) -> Standards:
        target = make("targets", space.target)
        offer = Offer.of(space.target, target)
        claims = [claim for claim in offer.claims if not claim.expect.negated]
        claims += [claim for claim in space.claims if claim not in claims]
        ideals = {
            name: target.ideals[name] for name in space.bounds.workloads or offer.workloads if name in target.ideals
        }
        return cls(claims, ideals, target.excuses, [*filter(measures_time, claims), *space.of_overload])

    def unpromised(self, workload: str, families: Collection[str]) -> list[Json]:
        """Returns the ideals of a workload that no claim states under some faults."""
        stated = [claim.expect for claim in self.claims if claim.speaks_for(workload, families)]
        ideals = self.ideals.get(workload, ())
        return [ideal for ideal in ideals if Claim.of("", ideal, workload=workload).expect not in stated]

    def fields(self, workload: str, families: Collection[str], ideals: Sequence[Json]) -> dict[str, object]:
        """Returns the fields with which a plan checks some ideals, and the claims that cover its faults."""
        covering = [claim for claim in self.claims if claim.speaks_for(workload, families)]
        skipped = [claim.id for claim in covering if claim in self.unsuitable]
        claims = {"skip": skipped} if len(covering) > len(skipped) else {"expect": [*ideals] or [NO_CLAIM]}
        return {**claims, "ideals": [*ideals]} if ideals else {**claims}


def is_unclaimed(plan: Plan) -> bool:
    """Returns whether a plan is one of `Standards.fields` that no claim covers."""
    return plan.expect == (plan.ideals or [NO_CLAIM])
