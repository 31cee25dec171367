"""The released way to give each claim a plan. The chooser now does that (`_search.owed_claims`)."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace

from splitbrain._compat.campaign.scheduled_plan import scheduled_plan
from splitbrain.harness.batch.campaign._recording.run import Run
from splitbrain.harness.batch.campaign._results.unchecked import unchecked
from splitbrain.harness.batch.campaign._search.owed_claims import required_claims
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace
from splitbrain.harness.running.planning.plan import Plan


class Unplanned:
    """The claims that an invocation must check, and for which it has not started a run yet.

    `required` lists all claims within the campaign's bounds. `earlier` holds the runs of earlier invocations, and
    `call` is the number of this one.
    """

    def __init__(self, menus: Sequence[SearchSpace], earlier: Iterable[Run] = (), call: int = 0) -> None:
        claims = {
            (menu.target.name, claim.workload, claim.id): (claim, replace(menu, claims=[claim]))
            for menu in menus
            for claim in menu.claims
        }
        self.required = required_claims(menus)
        self._left = {key: claims[key] for key in unchecked(self.required, earlier, call)}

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
