"""Chooses the plans of a campaign. Each goes to the experiments that are untried, cheap and likely to find something.

The plan for a seed depends only on the profile and on the runs with lower seeds. The results of the latest of those
runs are not used (`lag`), so that the plans are the same for any number of workers, and after an interruption.
Only near the end of a budget do they depend on what is left of it.

The sweep of a single server's crash points goes first. Each of its runs continues the previous one, so the lag is short
until the sweep is over.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import chain
from typing import Any

from splitbrain.harness.batch.campaign._profiling.profile import Profile
from splitbrain.harness.batch.campaign._recording.run import Run
from splitbrain.harness.batch.campaign._results.unchecked import unchecked
from splitbrain.harness.batch.campaign._schedules.crash_points import CRASH_POINTS
from splitbrain.harness.batch.campaign._schedules.sweeps import RARE_REQUESTS, SWEEP
from splitbrain.harness.batch.campaign._search import sweeping
from splitbrain.harness.batch.campaign._search.candidates import Candidate, Candidates, Part, claimed_families
from splitbrain.harness.batch.campaign._search.crash_sweeps import CrashSweeps, goes_first
from splitbrain.harness.batch.campaign._search.effects import Effects
from splitbrain.harness.batch.campaign._search.known_failures import KnownFailures
from splitbrain.harness.batch.campaign._search.ledger import Ledger
from splitbrain.harness.batch.campaign._search.owed_claims import OwedClaims, required_claims
from splitbrain.harness.batch.campaign._search.plans import plan_of
from splitbrain.harness.batch.campaign._search.rare_requests import RareRequests
from splitbrain.harness.batch.campaign._search.schedule import RandomSchedule
from splitbrain.harness.batch.campaign._search.scope import scope_of
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace
from splitbrain.harness.batch.campaign._search.stored import Attempt, Scope
from splitbrain.harness.contracts._load.traits import traits_of
from splitbrain.harness.running.planning.plan import Plan

_LAG_MIN, _LAG_MAX = 8, 256

_NEW_FAMILY = 2.0
"""The factor for a run with a fault family that no run has had, and for the first sweep of rare requests.

Both reach code that no run has reached.
"""

_OWN_WORKFLOWS = 2.0
"""A further factor for the first sweep of rare requests under test commands, whose workflows have the rare steps.

It is the longest run of a search. Behind the cheaper ones, it would no longer fit into a few minutes, and the
benchmark's `double_refund` and `lost_refund` would be missed.
"""

_RATION = 2
"""The number of runs that a claimed fault family gets on a slow system, while another has had none."""

_OUT_OF_TURN = 0.75
"""The factor for a candidate whose workload is not next in turn. It outweighs the jitter, but not a greater novelty."""

_FIRST_SWEEP_RUNS = 4
"""The runs that the first open sweep gets before the others have their turns: one for each size of value."""

_KNOWN_FAILURE = 0.1
"""The share of its value that a run keeps if it is expected to repeat a failure. It may still hold another one."""


def lag(place: int) -> int:
    """Returns how many of the latest runs may be unfinished when run number `place` is chosen."""
    return min(max(_LAG_MIN, place // 4), _LAG_MAX)


class _Target:
    """The state of the search of one target."""

    def __init__(self, space: SearchSpace, profile: Profile, owed: OwedClaims, only: str | None) -> None:
        self.candidates = Candidates(space, profile)
        self.ledger = Ledger()
        self.owed = owed
        self.failures = KnownFailures()
        self.rare = RareRequests()
        self.crashes = CrashSweeps(profile)
        self._parts = [part for part in self.candidates.parts if only in (None, part[0])]
        if not self._parts:
            raise ValueError(f"no schedule called {only!r} suits {space.target.name}")
        self._first_sweeps = [
            part
            for part in self._parts
            if self.candidates.is_single_server and any(map(goes_first, self.candidates.first[part]))
        ]
        self._rationed = set(claimed_families(space)) if self.candidates.is_slow else set()

    def count_first_run(self, run: Run) -> None:
        """Uses the result of a run that came before the search, so that the search begins with other schedules."""
        assert run.attempt is not None, "a first run that searches has its experiments"
        self.ledger.begin(run.schedule, run.workload, run.attempt)
        self.ledger.settle(run)
        self.rare.learn(run, None)
        self.crashes.learn(run, None)

    def open_sweeps(self) -> list[Part]:
        """Returns the sweeps of crash points that go before other schedules."""
        return [part for part in self._first_sweeps if not self.crashes.is_over(part[1])]

    def _parts_in_turn(self, parts: list[Part], sweep_period: int) -> list[Part]:
        """Returns an open sweep for one run in every `sweep_period`, and otherwise the other schedules.

        The first run of each further sweep counts as one of the others, so that the first sweep gets to all its loads.
        """
        sweeps, runs = [part for part in self.open_sweeps() if part in parts], self.ledger.runs_of_part
        if sweeps and self.ledger.runs_of_schedule.total() % sweep_period == 0:
            return [sweeps[0] if runs[sweeps[0]] < _FIRST_SWEEP_RUNS else min(sweeps, key=runs.__getitem__)]
        unbegun = [part for part in sweeps[1:] if not runs[part]]
        return unbegun[:1] or [part for part in parts if part not in sweeps] or parts

    def ranked(self, families: Collection[str], sweep_period: int) -> Iterator[Candidate]:
        """Yields the best candidate of each schedule. The first is the one to choose, if its run fits the budget."""
        parts = list(self._parts)
        while parts:
            best = self._best(parts if families else self._parts_in_turn(parts, sweep_period), families)
            parts.remove(best.part)
            yield best

    def plans_of(self, candidate: Candidate, seed: int) -> Iterator[Plan]:
        """Yields a candidate's plan. Half a sweep of crash points follows, since its first hits try the most."""
        space, profile = self.candidates.space, self.candidates.profile
        plan = plan_of(space, profile, self.crashes.draft_of(candidate), seed, candidate.depth)
        yield plan
        if candidate.part[0] == CRASH_POINTS and not space.bounds.time_s:
            yield plan.model_copy(update={"time": round((plan.warm_up + plan.time) / 2, 1)})

    def _best(self, parts: Sequence[Part], families: Collection[str]) -> Candidate:
        """Returns the candidate of the highest value. One with an owed claim or one of `families` goes first."""
        candidates = [
            candidate for part in parts for candidate in self.candidates.of(part, self.ledger.runs_of_part[part])
        ]
        owed = self.owed.claims()
        if owed:
            candidates = [candidate for candidate in candidates if candidate.checks_any(owed)] or candidates
        of_families = [candidate for candidate in candidates if candidate.own_families.intersection(families)]
        candidates = of_families or self._without_third_runs(candidates)
        best, best_value = candidates[0], 0.0
        for candidate, is_in_turn in zip(candidates, self._are_in_turn(candidates), strict=True):
            ceiling = self._value_if_untried(candidate) * (1 if is_in_turn else _OUT_OF_TURN)
            if ceiling > best_value:  # most candidates cannot win, and their novelty takes long to compute
                value = ceiling * self._novelty(candidate)
                if value > best_value:
                    best, best_value = candidate, value
        return best

    def _without_third_runs(self, candidates: list[Candidate]) -> list[Candidate]:
        """Leaves out the candidates with a family that has had its ration, while another family waits for a run.

        One that brings a waiting family stays, because a full disk or a clock step shows only after a restart.
        """
        runs = self.ledger.runs_of_family
        waiting = {family for family in self._rationed if not runs[family]}
        if not any(candidate.own_families & waiting for candidate in candidates):
            return candidates
        served = {family for family in self._rationed if runs[family] >= _RATION}
        return [
            candidate
            for candidate in candidates
            if candidate.own_families & waiting or served.isdisjoint(candidate.draft.families)
        ]

    def _are_in_turn(self, candidates: Sequence[Candidate]) -> list[bool]:
        """Returns for each candidate whether its workload has met its fault families least often.

        It competes only with the equally likely candidates of its schedule, which leaves the order of schedules alone.
        """
        exposures = [self.ledger.exposure(candidate.draft.workload, candidate.own_families) for candidate in candidates]
        contests = [(candidate.part, candidate.likelihood) for candidate in candidates]
        lowest: dict[tuple[Part, float], int] = {}
        for contest, exposure in zip(contests, exposures, strict=True):
            lowest[contest] = min(exposure, lowest.get(contest, exposure))
        return [exposure == lowest[contest] for contest, exposure in zip(contests, exposures, strict=True)]

    def _value_if_untried(self, candidate: Candidate) -> float:
        if candidate.part[0] == RARE_REQUESTS and not candidate.depth:
            has_own_workflows = not traits_of(candidate.draft.workload).has_clients
            return candidate.promise * _NEW_FAMILY * (_OWN_WORKFLOWS if has_own_workflows else 1)
        if not candidate.own_families <= self.ledger.runs_of_family.keys():
            return candidate.promise * _NEW_FAMILY
        # Each run of a schedule is evidence against its prior, whichever experiments the run made.
        return candidate.promise / (1 + self.ledger.runs_of_schedule[candidate.part[0]])

    def _novelty(self, candidate: Candidate) -> float:
        draft = candidate.draft
        if candidate.part[0] == RARE_REQUESTS:
            novelty = self.rare.novelty(candidate) if self.ledger.runs_of_schedule[SWEEP] else 0.0
        else:
            novelty = self.ledger.novelty(draft.workload, candidate.claims, candidate.own_aims)
        if self.failures.expects_failure(draft.workload, draft.families):
            return novelty * _KNOWN_FAILURE
        return novelty


@dataclass(slots=True)
class _Unsettled:
    """A run whose result is not used yet. Its `candidate` and `plan` are None if it is from an earlier invocation."""

    target: _Target
    run: Run | None = None
    candidate: Candidate | None = None
    plan: Plan | None = None


class Chooser:
    """The plans of one invocation of a campaign, whose targets take turns. It implements `runner.Choice`.

    Args:
        profiles: The profile of each target, by name. A target without one counts as unmeasured.
        earlier: The runs in the campaign's record, with the first runs of this invocation.
        call: The number of this invocation.
        only: The name of the one schedule to use, for benchmarks. Raises ValueError if it does not suit a target.
        sweep_period: One run in this many continues an open sweep of crash points.
        fits: Tells whether a plan would end within the budget. One that would not is passed over.
    """

    observe = None

    def __init__(
        self,
        spaces: Sequence[SearchSpace],
        profiles: Mapping[str, Profile] | None = None,
        earlier: Sequence[Run] = (),
        call: int = 0,
        only: str | None = None,
        sweep_period: int = 2,
        fits: Callable[[Plan], bool] = lambda plan: True,
    ) -> None:
        self._fits = fits
        self._sweep_period = sweep_period
        self._targets: list[_Target] = []
        for space in spaces:
            profile = (profiles or {}).get(space.target.name) or Profile()
            owed = OwedClaims(unchecked(required_claims([space]), earlier, call))
            self._targets.append(_Target(space, profile, owed, only))
        self._by_name = {target.candidates.space.target.name: target for target in self._targets}
        accounted = [run for run in earlier if run.attempt and run.searches and run.target in self._by_name]
        for run in (run for run in accounted if run.is_measuring):
            self._by_name[run.target].count_first_run(run)
        self._earlier = deque(sorted((run for run in accounted if not run.is_measuring), key=lambda run: run.seed))
        self._unsettled: deque[tuple[int, _Unsettled]] = deque()
        self._chosen: dict[int, _Unsettled] = {}
        self._place = 0

    def scopes(self) -> list[Scope]:
        """Returns what the search of each target can try."""
        return [scope_of(target.candidates) for target in self._targets]

    def schedule_names(self) -> list[str]:
        """Returns the names of the schedules that suit a target without losing their point."""
        of_parts = (candidates for target in self._targets for candidates in target.candidates.first.values())
        whole = (candidate for candidate in chain(*of_parts) if not candidate.draft.breaks_combination)
        return list(dict.fromkeys(candidate.part[0] for candidate in whole))

    def needs(self, seed: int) -> int:
        """Returns a seed `n` such that every run with a seed below `n` must finish before `plan(seed)` is called."""
        self._count_earlier_runs(below=seed)
        due = len(self._unsettled) - self._lag()
        return self._unsettled[due - 1][0] + 1 if due > 0 and seed not in self._chosen else 0

    def plan(self, seed: int, families: Collection[str] = ()) -> tuple[Plan, None]:
        """Returns the plan for a seed, if possible with one of the fault `families`. Seeds must not decrease."""
        if seed not in self._chosen:
            self._count_earlier_runs(below=seed)
            self._settle()
            self._choose(seed, families)
        plan = self._chosen[seed].plan
        assert plan is not None, "the runs of this invocation have plans"
        return plan, None

    def candidate(self, seed: int) -> Candidate:
        """Returns the candidate from which the plan for a recent seed was made."""
        candidate = self._chosen[seed].candidate
        assert candidate is not None, "the runs of this invocation have candidates"
        return candidate

    def accounted(self, run: Run, effects: Effects) -> Run:
        """Notes that a run has ended, and returns it with its schedule and its experiments."""
        candidate = self.candidate(run.seed)
        schedule, profile = candidate.draft.schedule, self._chosen[run.seed].target.candidates.profile
        needs_failover = isinstance(schedule, RandomSchedule) and schedule.needs_failover and not run.failures
        if needs_failover and effects.applied and profile.lacks_failover(effects.failovers):
            attempt = _attempt_without_failover(candidate, effects)
        else:
            attempt = _attempt(candidate, effects)
        run = replace(run, schedule=candidate.part[0], attempt=attempt)
        self._chosen[run.seed].run = run
        return run

    def learn(self, seed: int, seen: Any) -> None:
        """Does nothing, because the chooser has no observer. It learns from `accounted`."""

    def _lag(self) -> int:
        if any(target.open_sweeps() for target in self._targets):
            return min(self._sweep_period * len(self._targets) - 1, lag(self._place))
        return lag(self._place)

    def _choose(self, seed: int, families: Collection[str]) -> None:
        target = self._targets[seed % len(self._targets)]
        candidate, plan = self._best_that_fits(target, seed, families)
        draft = candidate.draft
        if candidate.part[0] == RARE_REQUESTS:
            plan = target.rare.plan(candidate, plan)
        elif candidate.part[0] == CRASH_POINTS:
            plan = target.crashes.plan(candidate, plan)
        else:
            plan = sweeping.with_earlier_hits(plan, target.ledger.sweep_hits)
        target.ledger.begin(candidate.part[0], draft.workload, _attempt(candidate, Effects()))
        target.owed.begin(draft.workload, candidate.claims)
        self._chosen[seed] = _Unsettled(target, candidate=candidate, plan=plan)
        self._unsettled.append((seed, self._chosen[seed]))
        self._place += 1

    def _best_that_fits(self, target: _Target, seed: int, families: Collection[str]) -> tuple[Candidate, Plan]:
        """Returns a candidate with its new plan. If none fits, the runner will refuse the best one, and end."""
        planned = (
            (candidate, plan)
            for candidate in target.ranked(families, self._sweep_period)
            for plan in target.plans_of(candidate, seed)
        )
        best = next(planned)
        return next((choice for choice in chain([best], planned) if self._fits(choice[1])), best)

    def _count_earlier_runs(self, below: int) -> None:
        while self._earlier and self._earlier[0].seed < below:
            run = self._earlier.popleft()
            assert run.attempt is not None, "runs without experiments were left out"
            target = self._by_name[run.target]
            target.ledger.begin(run.schedule, run.workload, run.attempt)
            self._unsettled.append((run.seed, _Unsettled(target, run)))
            self._place += 1

    def _settle(self) -> None:
        """Begins to use the results of all but the latest runs. A plan that was never executed stays presumed."""
        while len(self._unsettled) > self._lag():
            seed, oldest = self._unsettled.popleft()
            if oldest.run:
                oldest.target.ledger.settle(oldest.run)
                oldest.target.rare.learn(oldest.run, oldest.plan)
                oldest.target.crashes.learn(oldest.run, oldest.plan)
            elif oldest.candidate:
                oldest.target.crashes.abandon(oldest.candidate)
            if self._chosen.get(seed) is oldest:
                del self._chosen[seed]
                if oldest.run:
                    oldest.target.owed.settle(oldest.run)
                    oldest.target.failures.add(oldest.run)


def _attempt(candidate: Candidate, effects: Effects) -> Attempt:
    return Attempt.of(candidate.part[1], candidate.claims, candidate.aims.counted(effects), effects.rare)


def _attempt_without_failover(candidate: Candidate, effects: Effects) -> Attempt:
    """Returns an attempt whose faults count only as random ones, because they did not do what they were for."""
    at_random = replace(candidate, aims=replace(candidate.aims, variants={}))
    return _attempt(at_random, effects).model_copy(update={"lacks_failover": True})
