"""Finds the claims that no run of a campaign has checked, and generates plans for them.

A run checks only the claims that cover its workload and all of its faults, so random plans can miss a claim that covers
few faults. A campaign does not pass while such a claim remains.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from splitbrain.harness.batch.campaign.record import ClaimKey, Run
from splitbrain.harness.batch.campaign.scheduled_plan import scheduled_plan
from splitbrain.harness.batch.campaign.search_space import SearchSpace
from splitbrain.harness.contracts.claims import Claim
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.running.planning._factories import make
from splitbrain.harness.running.planning.plan import Plan


def unchecked(required: Iterable[ClaimKey], runs: Iterable[Run], call: int) -> list[ClaimKey]:
    """Returns the claims that no run of invocation number `call` has judged, and that no earlier run has passed."""
    checked = {
        (run.target, run.workload, claim)
        for run in runs
        for claim, verdict in run.verdicts.items()
        if (run.call == call or (run.call < call and verdict is Verdict.PASS))
        and (verdict is Verdict.FAIL or not run.is_measuring)
    }
    return [key for key in required if key not in checked]


class Unplanned:
    """The claims that an invocation must check, and for which it has not started a run yet.

    `required` lists all claims within the campaign's bounds. `earlier` holds the runs of earlier invocations, and
    `call` is the number of this one.
    """

    def __init__(self, menus: Sequence[SearchSpace], earlier: Iterable[Run] = (), call: int = 0) -> None:
        claims = {
            (menu.target.name, claim.workload, claim.id): (claim, space)
            for menu in menus
            for claim, space in _within_bounds(menu)
        }
        self.required = list(claims)
        self._left = {key: claims[key] for key in unchecked(claims, earlier, call)}

    def __len__(self) -> int:
        return len(self._left)

    def plan(self, seed: int) -> Plan:
        """Returns a plan that checks one of the claims. At least one claim must be left."""
        return scheduled_plan(next(iter(self._left.values()))[1], seed)

    def started(self, plan: Plan) -> None:
        """Removes the claims that a run of `plan` checks."""
        for key, (claim, _) in list(self._left.items()):
            is_covered = claim.speaks_for(plan.workload.name, plan.families)
            if key[0] == plan.target.name and is_covered and claim.id not in plan.skip:
                del self._left[key]


def _within_bounds(menu: SearchSpace) -> Iterator[tuple[Claim, SearchSpace]]:
    """Yields each claim that the campaign's options do not exclude, with a search space whose plans all check it."""
    for claim in make("targets", menu.target).claims:
        is_vacuous = claim.expect.name == "replicas-agree" and menu.bounds.nodes == 1
        if claim.expect.negated or claim.workload not in menu.regimes or is_vacuous:
            continue
        usable = tuple(sorted(claim.nemeses & {family for one in menu.regimes[claim.workload] for family in one}))
        if usable or not menu.bounds.families:
            yield claim, replace(menu, regimes={claim.workload: [usable]})
