"""The claims that an invocation of a campaign must still check before it can pass."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from splitbrain.harness.batch.campaign._profiling.first_plans import workloads_of
from splitbrain.harness.batch.campaign._recording.call import ClaimKey
from splitbrain.harness.batch.campaign._recording.run import Run
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace, measures_time
from splitbrain.harness.contracts.verdict import Verdict

_TRIES = 3
"""The number of runs after which a claim that is never judged loses its precedence."""


def required_claims(spaces: Sequence[SearchSpace]) -> list[ClaimKey]:
    """Returns the claims that the campaign's options do not exclude."""
    required = []
    for space in spaces:
        for claim in space.claims:
            usable = {family for families in space.regimes[claim.workload] for family in families}
            is_vacuous = claim.expect.name == "replicas-agree" and space.bounds.nodes == 1
            is_excluded = bool(space.bounds.families) and usable.isdisjoint(claim.nemeses)
            if not (is_vacuous or is_excluded):
                required.append((space.target.name, claim.workload, claim.id))
    return list(dict.fromkeys(required))


def first_claims(spaces: Sequence[SearchSpace]) -> list[ClaimKey]:
    """Returns the required claims of the first workload, which the first runs and the essentials check.

    Claims about time, and those that cover no fault, need mild runs of their own. They count only for a target that has
    no others.
    """
    claims: list[ClaimKey] = []
    for space in spaces:
        need_mild_runs = (claim for claim in space.claims if measures_time(claim) or not claim.nemeses)
        left_out = {(space.target.name, claim.workload, claim.id) for claim in need_mild_runs}
        required = required_claims([space])
        preferred = [claim for claim in required if claim not in left_out] or required
        first = min((workload for _, workload, _ in preferred), key=workloads_of(space).index, default=None)
        claims += [(target, workload, claim) for target, workload, claim in preferred if workload == first]
    return claims


class OwedClaims:
    """The required claims of one target that no run has judged, and for which none is under way."""

    def __init__(self, claims: Iterable[ClaimKey]) -> None:
        self._tries_left = {(workload, claim): _TRIES for _, workload, claim in claims}
        self._under_way: set[tuple[str, str]] = set()

    def claims(self) -> set[tuple[str, str]]:
        """Returns the workload and the ID of each owed claim."""
        return {claim for claim, tries in self._tries_left.items() if tries} - self._under_way

    def begin(self, workload: str, claims: Iterable[str]) -> None:
        for claim in self.claims() & {(workload, claim) for claim in claims}:
            self._tries_left[claim] -= 1
            self._under_way.add(claim)

    def settle(self, run: Run) -> None:
        for claim in run.attempt.claims if run.attempt else ():
            self._under_way.discard((run.workload, claim))
            if run.verdicts.get(claim) in (Verdict.PASS, Verdict.FAIL):
                self._tries_left.pop((run.workload, claim), None)
