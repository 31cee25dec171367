"""Chooses the plans of a campaign, in the order that `Turns` defines.

The plan for a seed depends only on the profile and on the runs with lower seeds. The results of the latest of those
runs are not used (`lag`), so that the plans are the same for any number of workers, and after an interruption.
Only near the end of a budget do they depend on what is left of it.

The sweep of a single server's crash points goes first. Each of its runs continues the previous one, so the lag is
short until the sweep is over.
"""

from collections import Counter, defaultdict, deque
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import chain, groupby, product
from typing import NamedTuple

from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.search import demands
from splitbrain.harness.search.candidates import Candidate, Candidates, Part, claimed_families, scope_of
from splitbrain.harness.search.deployment_schedules import VARIANTS_IN_WORDS
from splitbrain.harness.search.effects import Effects, with_earlier_hits
from splitbrain.harness.search.evidence import is_done
from splitbrain.harness.search.experiments import Attempt, Disturbance, Experiment, Scope
from splitbrain.harness.search.open_sweeps import CrashSweeps, RareRequests, goes_first
from splitbrain.harness.search.plans import plan_of
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.record import Essential, NamedFault
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.search.schedule import RandomSchedule
from splitbrain.harness.search.space import SearchSpace
from splitbrain.harness.search.sweeps import CRASH_POINTS, RARE_REQUESTS, SWEEP

_TRIES = 3
"""The number of runs after which an item of the checklist that none has done loses its precedence."""


class OpenDemands:
    """The claims and named faults of one target that no run has done, and for which none is under way."""

    def __init__(self, missing: Iterable[Essential]) -> None:
        self._tries_left = dict.fromkeys(missing, _TRIES)
        self._under_way: set[Essential] = set()

    def wanted(self) -> list[Essential]:
        """The faults wait for the claims, because a fault that is too short to judge a claim would use up its tries."""
        waiting = self._waiting()
        return [demand for demand in waiting if demand.claim] or waiting

    def begin(self, candidate: Candidate) -> None:
        for demand in filter(candidate.serves, self._waiting()):
            self._tries_left[demand] -= 1
            self._under_way.add(demand)

    def settle(self, candidate: Candidate, run: Run) -> None:
        self._under_way = {demand for demand in self._under_way if not candidate.serves(demand)}
        self._tries_left = {demand: tries for demand, tries in self._tries_left.items() if not is_done(demand, [run])}

    def _waiting(self) -> list[Essential]:
        return [demand for demand, tries in self._tries_left.items() if tries and demand not in self._under_way]


# Decides which schedule gets the next run of a target, and with which of its drafts. The order has no weights.

_FIRST_SWEEP_RUNS = 4
"""The runs that the first open sweep gets before the others have their turns: one for each size of value."""

_RUNS_PER_RETRY = 100
"""A schedule that is set aside still gets one in so many runs, because chance or another load may change its result."""


class _Rank(NamedTuple):
    """The place of a candidate in the order. The first field that differs decides, and the lower value goes first."""

    lacks_wanted_family: bool
    serves_no_demand: bool
    is_set_aside: bool
    is_no_first_main_run: bool
    is_out_of_turn: bool
    has_nothing_new: bool
    time_of_schedule: float
    time_of_part: float
    cost: float
    part: Part


class Turns:
    """The state of the search of one target."""

    def __init__(self, space: SearchSpace, profile: Profile, missing: Iterable[Essential], only: str | None) -> None:
        self.candidates = Candidates(space, profile)
        self.ledger = Ledger()
        self.demands = OpenDemands(missing)
        self.failures = KnownFailures()
        self.rare = RareRequests()
        self.crashes = CrashSweeps(profile)
        self._has_power_losses = "power" in claimed_families(space)
        self._parts = [part for part in self.candidates.parts if only in (None, part[0])]
        if not self._parts:
            raise ValueError(f"no schedule called {only!r} suits {space.target.name}")
        self._first_sweeps = [
            part
            for part in self._parts
            if self.candidates.is_single_server and any(map(goes_first, self.candidates.first[part]))
        ]

    def count_first_run(self, run: Run) -> None:
        """Uses the result of a run that came before the search, so that the search begins with other schedules."""
        assert run.attempt is not None, "a first run that searches has its experiments"
        self.ledger.begin(run.schedule, run.workload, run.attempt)
        self.settle(run, None)

    def settle(self, run: Run, plan: Plan | None) -> None:
        """Uses the result of a run. `plan` is None for a run of an earlier invocation."""
        self.ledger.settle(run)
        self.rare.learn(run, plan)
        self.crashes.learn(run, plan)
        for sweep in (self.candidates.first[part][0] for part in self.open_sweeps()):
            if self.ledger.had_no_effect(sweep.part, sweep.essential_families):
                self.crashes.abandon(sweep)

    def open_sweeps(self) -> list[Part]:
        """Returns the sweeps of crash points that go before other schedules."""
        return [part for part in self._first_sweeps if not self.crashes.is_over(part[1])]

    def ranked(self, families: Collection[str], sweep_period: int) -> Iterator[Candidate]:
        """Yields the best candidate of each schedule. The first is the one to choose, if its run fits the budget."""
        runs = self.ledger.runs_of_part
        candidates = {part: self.candidates.of(part, runs[part]) for part in self._parts}
        time_of_part = {part: runs[part] * own[0].cost for part, own in candidates.items()}
        time_of_schedule = defaultdict[str, float](float)
        for (name, _), time_s in time_of_part.items():
            time_of_schedule[name] += time_s
        wanted, in_turn = self.demands.wanted(), self._parts_in_turn(time_of_schedule, sweep_period)
        unbegun_main = self._unbegun_main_schedules()

        def rank(candidate: Candidate) -> _Rank:
            return _Rank(
                lacks_wanted_family=candidate.own_families.isdisjoint(families),
                serves_no_demand=not any(map(candidate.serves, wanted)),
                is_set_aside=self._is_set_aside(candidate),
                is_no_first_main_run=candidate.part[0] not in unbegun_main,
                is_out_of_turn=candidate.part not in in_turn,
                has_nothing_new=not self._is_new(candidate),
                time_of_schedule=time_of_schedule[candidate.part[0]],
                time_of_part=time_of_part[candidate.part],
                cost=candidate.cost,
                part=candidate.part,
            )

        ranks = [(rank(candidate), candidate) for own in candidates.values() for candidate in own]
        ranks.sort(key=lambda ranked: ranked[0])
        offered: set[Part] = set()
        for shared_rank, equals in groupby(ranks, key=lambda ranked: ranked[0]):
            if shared_rank.part not in offered:
                offered.add(shared_rank.part)
                yield min((candidate for _, candidate in equals), key=self._rank_among_drafts)

    def _unbegun_main_schedules(self) -> set[str]:
        """Returns the names of the main schedules that have had no run. They wait for the open sweeps."""
        return set() if self.open_sweeps() else self.candidates.main_names - self.ledger.runs_of_schedule.keys()

    def _parts_in_turn(self, time_of_schedule: Mapping[str, float], sweep_period: int) -> list[Part]:
        """Returns the main schedules or all others, whichever have used less time."""
        if sweeps := self.open_sweeps():
            return self._parts_beside(sweeps, sweep_period)
        main_time_s = sum(time_s for name, time_s in time_of_schedule.items() if name in self.candidates.main_names)
        is_main_turn = 2 * main_time_s <= sum(time_of_schedule.values())
        return [part for part in self._parts if (part[0] in self.candidates.main_names) == is_main_turn]

    def _parts_beside(self, sweeps: list[Part], sweep_period: int) -> list[Part]:
        """Returns an open sweep for one run in every `sweep_period`, and otherwise the other schedules.

        The first run of each further sweep counts as one of the others, so that the first sweep gets to all its loads.
        """
        runs = self.ledger.runs_of_part
        if self.ledger.runs_of_schedule.total() % sweep_period == 0:
            return [sweeps[0] if runs[sweeps[0]] < _FIRST_SWEEP_RUNS else min(sweeps, key=runs.__getitem__)]
        unbegun = [part for part in sweeps[1:] if not runs[part]]
        return unbegun[:1] or [part for part in self._parts if part not in sweeps]

    def _is_set_aside(self, candidate: Candidate) -> bool:
        """Returns whether a run would most likely repeat a failure, or its schedule has run and has shown no effect.

        An open sweep goes on after a failure, because its next run hits other crash points.
        """
        part, ledger = candidate.part, self.ledger
        if part[0] == RARE_REQUESTS and not self._has_rare_requests(candidate):
            return True
        may_lack_effect = ledger.awaits_first_result(part) or ledger.had_no_effect(part, candidate.essential_families)
        repeats_failure = self.failures.expects_failure(candidate.draft.workload, candidate.draft.families)
        if not (may_lack_effect or repeats_failure) or part in self.open_sweeps():
            return False
        is_retry_due = (ledger.runs_of_part[part] + 1) * _RUNS_PER_RETRY <= ledger.runs_of_schedule.total()
        return not is_retry_due

    def _is_new(self, candidate: Candidate) -> bool:
        """Returns whether a run is the first with a fault family or a deployment's fault, or to hit rare requests.

        Kills wait for the first power loss, which kills the processes too, and also takes their unsynced data.
        """
        if candidate.part[0] == RARE_REQUESTS:
            return not candidate.depth
        if any(aim.variant in VARIANTS_IN_WORDS for aim in candidate.own_aims):
            return not self.ledger.runs_of_schedule[candidate.part[0]]
        awaits_power_loss = self._has_power_losses and "power" not in self.ledger.runs_of_family
        waiting = {"kill"} if awaits_power_loss else set()
        return bool(candidate.own_families - waiting - self.ledger.runs_of_family.keys())

    def _has_rare_requests(self, candidate: Candidate) -> bool:
        return bool(self.ledger.runs_of_schedule[SWEEP]) and self.rare.has_untried(candidate)

    def _rank_among_drafts(self, candidate: Candidate) -> tuple[int, int, float]:
        """Prefers the least-tried experiment. A draft with one shortfall gets half as many runs as a complete one."""
        workload = candidate.draft.workload
        tries = self.ledger.fewest_tries(workload, candidate.claims, candidate.own_aims)
        exposure = self.ledger.exposure(workload, candidate.own_families)
        return (1 + tries) * (1 + candidate.shortfalls), exposure, candidate.lot


_LAG_MIN, _LAG_MAX = 8, 256


def lag(place: int) -> int:
    """Returns how many of the latest runs may be unfinished when run number `place` is chosen."""
    return min(max(_LAG_MIN, place // 4), _LAG_MAX)


@dataclass(slots=True)
class _Unsettled:
    """A run whose result is not used yet. Its `candidate` and `plan` are None if it is from an earlier invocation."""

    target: Turns
    run: Run | None = None
    candidate: Candidate | None = None
    plan: Plan | None = None


class Chooser:
    """The plans of one invocation of a campaign, whose targets take turns.

    Args:
        profiles: The profile of each target, by name. A target without one counts as unmeasured.
        earlier: The runs in the campaign's record, with the first runs of this invocation.
        counted: Those of them that count for the checklist.
        named: The faults that the invocation must inject.
        only: The name of the one schedule to use. Raises ValueError if it does not suit a target.
        sweep_period: One run in this many continues an open sweep of crash points.
        fits: Tells whether a plan would end within the budget. One that would not is passed over.
    """

    def __init__(
        self,
        spaces: Sequence[SearchSpace],
        profiles: Mapping[str, Profile] | None = None,
        earlier: Sequence[Run] = (),
        counted: Sequence[Run] = (),
        named: Sequence[NamedFault] = (),
        only: str | None = None,
        sweep_period: int = 2,
        fits: Callable[[Plan], bool] = lambda plan: True,
    ) -> None:
        self._fits = fits
        self._sweep_period = sweep_period
        self._targets: list[Turns] = []
        for space in spaces:
            profile = (profiles or {}).get(space.target.name) or Profile()
            faults = (demands.of_fault(fault) for fault in named if fault.target == space.target.name)
            listed = (*map(demands.of_claim, demands.required_claims([space])), *faults)
            self._targets.append(Turns(space, profile, (one for one in listed if not is_done(one, counted)), only))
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

    def plan(self, seed: int, families: Collection[str] = ()) -> Plan:
        """Returns the plan for a seed, if possible with one of the fault `families`. Seeds must not decrease."""
        if seed not in self._chosen:
            self._count_earlier_runs(below=seed)
            self._settle()
            self._choose(seed, families)
        plan = self._chosen[seed].plan
        assert plan is not None, "the runs of this invocation have plans"
        return plan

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
            plan = with_earlier_hits(plan, target.ledger.sweep_hits)
        target.ledger.begin(candidate.part[0], draft.workload, _attempt(candidate, Effects()))
        target.demands.begin(candidate)
        self._chosen[seed] = _Unsettled(target, candidate=candidate, plan=plan)
        self._unsettled.append((seed, self._chosen[seed]))
        self._place += 1

    def _best_that_fits(self, target: Turns, seed: int, families: Collection[str]) -> tuple[Candidate, Plan]:
        """Returns a candidate with its new plan. If none fits, the runner will refuse the best one, and end."""
        planned = (
            (candidate, plan)
            for candidate in target.ranked(families, self._sweep_period)
            for plan in _plans_of(target, candidate, seed)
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
                oldest.target.settle(oldest.run, oldest.plan)
            elif oldest.candidate:
                oldest.target.crashes.abandon(oldest.candidate)
            if self._chosen.get(seed) is oldest:
                del self._chosen[seed]
                if oldest.run and oldest.candidate:
                    oldest.target.demands.settle(oldest.candidate, oldest.run)
                    oldest.target.failures.add(oldest.run)


def _plans_of(target: Turns, candidate: Candidate, seed: int) -> Iterator[Plan]:
    """Yields a candidate's plan. Half a sweep of crash points follows, since its first hits try the most."""
    space, profile = target.candidates.space, target.candidates.profile
    plan = plan_of(space, profile, target.crashes.draft_of(candidate), seed, candidate.depth)
    yield plan
    if candidate.part[0] == CRASH_POINTS and not space.bounds.time_s:
        yield plan.model_copy(update={"time": round((plan.warm_up + plan.time) / 2, 1)})


def _attempt(candidate: Candidate, effects: Effects) -> Attempt:
    return Attempt.of(candidate.part[1], candidate.claims, candidate.aims.counted(effects), effects.rare)


def _attempt_without_failover(candidate: Candidate, effects: Effects) -> Attempt:
    """Returns an attempt whose faults count only as random ones, because they did not do what they were for."""
    at_random = replace(candidate, aims=replace(candidate.aims, variants={}))
    return _attempt(at_random, effects).model_copy(update={"lacks_failover": True})


# Counts what the runs of one target have tried, in the form that the choice of the next plan needs.


class Ledger:
    """The runs of each schedule and experiment. A run counts when it begins, and its effects when it is settled."""

    def __init__(self) -> None:
        self.runs_of_schedule: Counter[str] = Counter()
        self.runs_of_part: Counter[Part] = Counter()
        self.runs_of_family: Counter[str] = Counter()
        """The number of runs that have aimed at each fault family."""
        self.sweep_hits: Counter[Disturbance] = Counter()
        """How often a sweep has hit each kind of request and each crash point with each action, or 0."""
        self._runs_with_family: Counter[tuple[str, str]] = Counter()
        self._parts_with_result: set[Part] = set()
        self._tries: Counter[Experiment] = Counter()
        self._effects: Counter[tuple[Part, str]] = Counter()
        """How often each fault family of a schedule has taken effect, or 0. It is absent until a run has shown that."""

    def begin(self, schedule: str, workload: str, attempt: Attempt) -> None:
        """Counts a run whose result must not be used yet."""
        self.runs_of_schedule[schedule] += 1
        self.runs_of_part[schedule, attempt.part] += 1
        aims = [count.disturbance for count in attempt.faults if count.is_aimed]
        families = {aim.family for aim in aims}
        self.runs_of_family.update(families)
        self._runs_with_family.update((workload, family) for family in families)
        self._tries.update(Experiment(workload, claim, aim) for claim, aim in product(attempt.claims, aims))

    def settle(self, run: Run) -> None:
        """Counts the effects of a run that has begun."""
        assert run.attempt is not None, "only runs that were begun are settled"
        self._parts_with_result.add((run.schedule, run.attempt.part))
        may_have_ended_early = run.failures or run.is_broken or run.is_outage
        for count in run.attempt.faults:
            if count.disturbance.place.is_swept:
                self.sweep_hits[count.disturbance] += count.times
            if count.times or (count.is_aimed and not may_have_ended_early):
                self._effects[(run.schedule, run.attempt.part), count.family] += count.times

    def awaits_first_result(self, part: Part) -> bool:
        return self.runs_of_part[part] > 0 and part not in self._parts_with_result

    def had_no_effect(self, part: Part, families: Iterable[str]) -> bool:
        """Returns whether runs of a schedule have had each of these fault families, and none ever took effect."""
        return all(self._effects.get((part, family)) == 0 for family in families)

    def exposure(self, workload: str, families: Iterable[str]) -> int:
        """Returns how many runs of a workload have aimed at the one of these fault families that it has met least."""
        return min((self._runs_with_family[workload, family] for family in families), default=0)

    def fewest_tries(self, workload: str, claims: Iterable[str], aims: Iterable[Disturbance]) -> int:
        """Returns how many runs have aimed at the least-tried of the experiments that a run would make."""
        return min(self._tries[Experiment(workload, claim, aim)] for claim, aim in product(claims, aims))


# Recognizes the plans that would most likely repeat a known failure, so that a campaign can spend few runs on them.

_TIMES_MIN = 2
_SHARE_MIN = 0.75
"""A failure is expected if it occurred `_TIMES_MIN` times, and in this share of the recent runs with its faults."""

_RECENT = 200


class KnownFailures:
    """The recent runs of one target in one invocation. Earlier ones do not count, because a bug may have been fixed."""

    def __init__(self) -> None:
        self._runs: dict[str, deque[Run]] = {}
        self._doomed: dict[str, set[frozenset[str]]] = {}

    def add(self, run: Run) -> None:
        runs = self._runs.setdefault(run.workload, deque(maxlen=_RECENT))
        runs.append(run)
        causes = _causes(runs)
        # A combination of faults that has not been tried may hold another failure.
        tried = {frozenset(earlier.nemeses) for earlier in runs}
        self._doomed[run.workload] = {families for families in tried if any(cause <= families for cause in causes)}

    def expects_failure(self, workload: str, families: Collection[str]) -> bool:
        """Returns whether a failure has nearly always occurred with this workload and these faults."""
        return frozenset(families) in self._doomed.get(workload, ())


def _causes(runs: Sequence[Run]) -> list[frozenset[str]]:
    """Returns the sets of fault families under which one failure has nearly always occurred."""
    showing: dict[str, list[Run]] = {}
    for run in runs:
        for fingerprint in {failure.fingerprint for failure in run.failures}:
            showing.setdefault(fingerprint, []).append(run)
    causes = []
    for failed in showing.values():
        needed = frozenset.intersection(*(frozenset(run.nemeses) for run in failed))
        tried = sum(needed.issubset(run.nemeses) for run in runs)
        if len(failed) >= max(_TIMES_MIN, _SHARE_MIN * tried):
            causes.append(needed)
    return causes
