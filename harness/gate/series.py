"""The series of runs that the cases of a gate share, and the search that chooses their plans."""

from abc import ABC, abstractmethod
from collections import defaultdict, deque
from collections.abc import Collection, Generator, Hashable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from itertools import count, islice, zip_longest
from pathlib import Path
from typing import Any

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.budget import Budget
from splitbrain.harness.batch.failure_identity import Judged, JudgedRun
from splitbrain.harness.campaign.essentials.rounds import rounds
from splitbrain.harness.campaign.recording import effects_of, summary
from splitbrain.harness.contracts.checker import Claim
from splitbrain.harness.gate import plans
from splitbrain.harness.gate.case import CaseStatus
from splitbrain.harness.gate.case_runs import (
    awaits_verdict,
    has_ended_early,
    is_searching,
    owed_families,
    runs_wanted_for_claim,
)
from splitbrain.harness.gate.claims_file import SEEDS, Case
from splitbrain.harness.gate.plans import PlannedRun, Purpose, Stated, stated_by
from splitbrain.harness.gate.recheck import Recheck
from splitbrain.harness.observers.live_checks import watched_claims
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.factories import make
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.search.chooser import Chooser
from splitbrain.harness.search.costs import cost_s
from splitbrain.harness.search.drafts import with_values_for_rate
from splitbrain.harness.search.measuring import FirstPlan, Intent, measuring_runs, total_loss_plan
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.record import FIRST_RUNS
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.search.schedule import with_deadline
from splitbrain.harness.search.space import Bounds, SearchSpace, menu

# Applies the search of a campaign to one claim of a gate.
#
# The search learns only where faults took effect, and no verdicts. The plans of its default effort therefore do not
# depend on the other claims that share its runs, or on the baseline.

_CLAIM = "claim"
"""The ID under which the search knows the claim."""

_WRITTEN_RUNS = SEEDS - 1.5
"""The effort of a search, in runs of the claim's plan as it is written.

With that plan's own run, the measuring runs and the search's last run, a claim costs about as much as `SEEDS` runs.
"""

_SWEPT_FAMILIES = frozenset({"kill", "power", "disk"})
"""The faults of a sweep of crash points. It often outlasts the effort, so it shares the runs with any other fault."""

_REAL_START_S = 10.0
"""About the time in which a real cluster is created, started and removed."""


def space_of(stated: Stated) -> SearchSpace:
    """Returns what the search may choose for a claim. Raises `UsageError` if it cannot vary a plugin."""
    plan, workload, expect = stated.plan, stated.plan.workload.name, stated.expect
    for fault in () if stated.fixes_faults else plan.nemeses:
        make("nemeses", PluginSpec(name=fault.name, options={"interval": 1}))  # every schedule sets that option
    bounds = Bounds(
        cluster=plan.cluster.name,
        workloads=(workload,),
        families=() if stated.fixes_faults else tuple(plan.families),
        nodes=plan.nodes if stated.fixes_nodes or expect.measures_time else None,
        time_s=plan.time if stated.fixes_faults or "time" in stated.fields else None,
        regions=plan.regions,
        paced=stated.paced,
    )
    claim = Claim(_CLAIM, replace(expect, negated=False), workload, frozenset(plan.families))
    space = replace(menu(plan.target, bounds, only=claim, cluster=plan.cluster), admits=stated.admits)
    if expect.measures_time:  # its threshold, such as a share of all requests, refers to the usual mix
        return replace(space, loads={workload: [{}]}, revealing={})
    return space


class Search:
    """The searched runs of one claim."""

    def __init__(self, stated: Stated, space: SearchSpace, profile: Profile) -> None:
        self._stated = stated
        self._space = space
        self._profile = profile
        sweep_period = 1 if _SWEPT_FAMILIES.issuperset(stated.plan.families) else 2
        self._chooser = Chooser([space], {space.target.name: profile}, sweep_period=sweep_period)
        self._effort_left = _WRITTEN_RUNS * self._cost(stated.plan)
        self._unfinished: set[int] = set()

    @property
    def schedules(self) -> list[str]:
        """The names of the schedules that suit the claim. One that fixes its faults has none."""
        return [] if self._stated.fixes_faults else self._chooser.schedule_names()

    @property
    def is_spent(self) -> bool:
        """Whether the runs so far make up the default effort."""
        return self._effort_left <= 0

    @property
    def _effort(self) -> float:
        """The share of a claim's default effort that the runs so far make up, with those before the search."""
        return 1 - max(self._effort_left, 0) / (SEEDS * self._cost(self._stated.plan))

    @property
    def _stated_rate(self) -> float:
        """The request rate that replaces the search's own, or 0 if the claim states none."""
        plan = self._stated.plan
        if "rate" not in plan.workload.options:
            return 0
        return make("workloads", plan.workload, concurrency=plan.concurrency).rate or 0

    def can_choose(self, seed: int) -> bool:
        """Returns whether the runs have ended on which the plan for a seed depends."""
        needed = self._chooser.needs(seed)
        return all(unfinished >= needed for unfinished in self._unfinished)

    def choose(self, seed: int, families: Collection[str] = ()) -> PlannedRun:
        """Returns the next run. `families` are the faults for which it is made, if any."""
        chosen = self._fitted(self._chooser.plan(seed, families))
        plan = plans.plan_of(chosen, self._stated)
        self._effort_left -= self._cost(plan)
        self._unfinished.add(seed)
        schedule, _ = self._chooser.candidate(seed).part
        choice = plans.stored_choices(chosen, self._stated)
        return PlannedRun(Purpose.SEARCHED, seed, plan, schedule=schedule, choice=choice, effort=self._effort)

    def for_essential(self, first: FirstPlan) -> PlannedRun:
        return _short_run(Purpose.ESSENTIAL, self._fitted(first.plan), self._stated, first.intent)

    def _fitted(self, chosen: Plan) -> Plan:
        return with_values_for_rate(with_deadline(chosen, self._space.recovery_s), self._stated_rate)

    def learn(self, run: PlannedRun, result: JudgedRun) -> PlannedRun:
        """Notes that a run has ended, and returns it with what the search has learned about it."""
        effects = effects_of(result)
        attempt = self._chooser.accounted(_as_passed(run, result), effects).attempt
        self._unfinished.remove(run.seed)
        return replace(run, lacks_failover=bool(attempt and attempt.lacks_failover), sweep_hits=effects.sweep_hits)

    def _cost(self, plan: Plan) -> float:
        if plan.cluster.name == "sim":
            return cost_s(plan, self._profile)
        return _REAL_START_S + plan.time + plan.settle


def _short_run(purpose: Purpose, chosen: Plan, stated: Stated, intent: Intent | None = None) -> PlannedRun:
    """Returns a run that keeps the duration and the faults of its plan, whatever the claim states."""
    plan, choice = plans.plan_of(chosen, stated, measures=True), plans.stored_choices(chosen, stated, measures=True)
    return PlannedRun(purpose, chosen.seed, plan, choice=choice, intent=intent)


def _as_passed(run: PlannedRun, result: JudgedRun) -> Run:
    """The run has the seed that it has used up, even if its plan replays an earlier run."""
    without_verdicts = replace(result, judged=(Judged(_CLAIM, False, Verdict.PASS, ""),), folder="")
    return replace(summary(run.plan, without_verdicts, Path()), seed=run.seed)


def _has_essentials(standing: CaseStatus) -> bool:
    """Short runs say nothing about a claim whose faults are fixed, or whose threshold was set for its own duration."""
    stated, expect = stated_by(standing.case), standing.case.expect
    is_open = stated is not None and not (stated.fixes_faults or expect.measures_time or expect.negated)
    return is_open and standing.case.has_default_effort


# The runs of a gate, in series that take turns.
#
# The cases that share a plan have one series, with these runs:
#
# 1. The plans that failed in earlier gates, as far as they can stand in for other runs (`CaseRuns.stand_ins_max`).
# 2. The plan as it is written, with all of its faults together. Known limits first get a cheaper form of it.
#    A claim without essentials gets a run that discards all unsynced data, if it is about real programs' power losses.
# 3. The measuring runs, those for the essentials, and the runs of the search.
# 4. The written plan with further seeds, if the cases need samples for a confidence, or cannot be searched.
#
# Each earlier failure has another series, with its plan if that has not run yet, and its variations. That series gets
# the budget which the verdicts leave.
#
# The results of a series are counted in its order, whenever their runs end, so that a verdict does not depend on the
# number of workers.

_Runs = Iterator[PlannedRun | None]
"""Yields None while the next plan depends on a run in progress."""


@dataclass(slots=True, eq=False)
class StartedRun:
    """A run whose result is not counted yet."""

    series: Series
    planned: PlannedRun
    result: JudgedRun | None = None
    number: int = field(default_factory=count().__next__)
    is_example: bool = False
    """Whether the run may become the first passing one of a case. Only one such run is in progress at a time."""


class Series(ABC):
    """Runs whose results are counted in the order in which they start.

    Each run checks all `standings`, even the decided ones, because claims steer the end of a run.
    """

    def __init__(self, standings: Sequence[CaseStatus]) -> None:
        self.standings = standings
        self.started = 0
        self._case = standings[0].case
        self._uncounted: deque[StartedRun] = deque()

    @abstractmethod
    def upcoming(self) -> PlannedRun | None:
        """Returns the run that should start now, if any."""

    @abstractmethod
    def _count(self, run: PlannedRun, result: JudgedRun) -> None: ...

    @property
    @abstractmethod
    def wants(self) -> int:
        """The number of further results that the series needs."""

    @property
    def urgency(self) -> int:
        """Series of a higher urgency have all their runs first."""
        return 0

    def waits_for(self, standing: CaseStatus) -> bool:
        """Returns whether the upcoming run must leave the budget to a case, even if a worker is idle."""
        return False

    @property
    def is_simulated(self) -> bool:
        return self._case.plan.cluster.name == "sim"

    @property
    def weight(self) -> int:
        """The scheduling priority. More undecided cases or more fault families raise it."""
        return sum(standing.wants > 0 for standing in self.standings) * (1 + len(self._case.plan.families))

    def start(self, run: PlannedRun) -> StartedRun:
        """Notes that the upcoming run starts."""
        lacks_example = any(standing.lacks_example and standing.counts(run) for standing in self.standings)
        is_example = lacks_example and not any(started.is_example for started in self._uncounted)
        self._uncounted.append(StartedRun(self, run, is_example=is_example))
        self.started += 1
        return self._uncounted[-1]

    def end(self, started: StartedRun, result: JudgedRun) -> None:
        started.result = result
        for standing in self.standings:
            standing.executed.add(started.number)
        self._count_in_order()

    def drop(self, started: StartedRun) -> None:
        """Forgets a run that the budget has stopped. The later runs still count, since one may have failed."""
        self._uncounted.remove(started)
        self._count_in_order()

    def _count_in_order(self) -> None:
        while self._uncounted and (oldest := self._uncounted[0].result):
            self._count(self._uncounted.popleft().planned, oldest)


class RecheckSeries(Series):
    """The runs for one remembered failure of one case."""

    def __init__(self, standing: CaseStatus, recheck: Recheck) -> None:
        super().__init__([standing])
        self._standing = standing
        self._recheck = recheck

    def upcoming(self) -> PlannedRun | None:
        """If the plans have changed, the runs in progress will not count, and the next one waits for their end."""
        recheck = self._recheck
        under_way = [started.planned for started in self._uncounted if started.planned.purpose is recheck.purpose]
        if self.wants <= len(under_way) or (under_way and under_way[0] != recheck.run(0)):
            return None
        return recheck.run(len(under_way))

    @property
    def wants(self) -> int:
        is_futile = self._recheck.is_open and has_ended_early(self._standing)
        return 0 if is_futile else self._recheck.wants or self._recheck.wanted_samples

    def waits_for(self, standing: CaseStatus) -> bool:
        """The first run may be the variation that last failed, so it also precedes the runs that have a stand-in."""
        lacks_own_runs = standing.clean < standing.case.wanted and runs_wanted_for_claim(standing) > 0
        return awaits_verdict(standing) or (lacks_own_runs and self.started > 0)

    def _count(self, run: PlannedRun, result: JudgedRun) -> None:
        if self.wants and run == self._recheck.run(0):  # with one worker, it would not have started otherwise
            self._standing.note(result, next(iter(result.judged), None), run, self._recheck)


class ClaimSeries(Series):
    """The runs of the cases that share a plan."""

    def __init__(self, standings: Sequence[CaseStatus]) -> None:
        super().__init__(standings)
        self._stated = stated_by(self._case)
        self._search: Search | None = None
        self._readings: list[Any] = []
        self._runs = self._all_runs()
        self._next: PlannedRun | None = None
        for standing in filter(_has_essentials, standings):
            standing.experiments.missing = [FIRST_RUNS]

    @property
    def wants(self) -> int:
        return max(map(runs_wanted_for_claim, self.standings))

    @property
    def urgency(self) -> int:
        """A case that is about to fail is the most urgent, because it decides the whole gate."""
        is_rate_in_doubt = any(standing.acceptance.is_rate_in_doubt for standing in self._undecided)
        return is_rate_in_doubt + any(map(awaits_verdict, self.standings))

    @property
    def _undecided(self) -> list[CaseStatus]:
        return [standing for standing in self.standings if runs_wanted_for_claim(standing) > 0]

    def upcoming(self) -> PlannedRun | None:
        if not any(map(self._needs_another_run, self._undecided)):
            return None
        self._next = self._next or next(self._runs)
        return self._next

    def _needs_another_run(self, standing: CaseStatus) -> bool:
        under_way = [started.planned for started in self._uncounted]
        if standing.case.expect.negated and under_way and not standing.executed:
            return False  # the first run shows most known limits
        if is_searching(standing) and not any(run.ends_search for run in under_way):
            return True
        return runs_wanted_for_claim(standing) > sum(map(standing.counts, under_way))

    def start(self, run: PlannedRun) -> StartedRun:
        self._next = None
        return super().start(run)

    def end(self, started: StartedRun, result: JudgedRun) -> None:
        run, effects = started.planned, effects_of(result)
        if run.purpose.measures:
            self._readings.append(effects.seen)
        if run.intent:
            recorded = run.intent.recorded(_as_passed(run, result), effects)
            recorded = replace(recorded, is_unconnected=effects.is_unconnected, has_missed_load=effects.has_missed_load)
            started.planned = replace(run, recorded=recorded, sweep_hits=effects.sweep_hits)
        elif self._search and run.purpose is Purpose.SEARCHED:
            started.planned = self._search.learn(run, result)
        super().end(started, result)

    def _count(self, run: PlannedRun, result: JudgedRun) -> None:
        reported = [
            standing.case for standing in self.standings if standing.shown or runs_wanted_for_claim(standing) > 0
        ]
        for place, standing in enumerate(self.standings):
            if runs_wanted_for_claim(standing) > 0:  # with one worker, the run would not have started otherwise
                standing.experiments.add_seen(run)
                judged = result.judged[place] if place < len(result.judged) else None
                standing.note(result, judged, run, reported=reported)

    def _all_runs(self) -> _Runs:
        seeds = count(self._case.plan.seed)
        first = self._written(next(seeds), effort=1 / SEEDS)
        replays = (recheck.replay for standing in self.standings for recheck in standing.rechecks)
        distinct = {replay.plan.to_yaml(): replay for replay in replays if replay and replay.plan != first.plan}
        yield from islice(distinct.values(), min(standing.stand_ins_max for standing in self.standings))
        are_known_limits = all(standing.case.expect.negated for standing in self.standings)
        if are_known_limits and self._stated and (cheaper := plans.cheaper_plan(self._stated)):
            yield PlannedRun(Purpose.CHEAPER, first.seed, cheaper)
        if self._stated and not (are_known_limits or all(map(_has_essentials, self.standings))):
            yield from _total_loss(self._stated)
        yield first
        if self._stated:
            yield from self._searched(self._stated, seeds)
        yield from map(self._written, seeds)

    def _written(self, seed: int, effort: float = 0.0) -> PlannedRun:
        return PlannedRun(Purpose.WRITTEN, seed, self._case.plan_of(seed), effort=effort)

    def _searched(self, stated: Stated, seeds: Iterator[int]) -> _Runs:
        try:
            space = space_of(stated)
        except UsageError as problem:
            for standing in self.standings:
                standing.experiments.unsearchable, standing.experiments.missing = str(problem), ()
            return
        profile = yield from self._measured(stated, space)
        self._search = Search(stated, space, profile)
        for standing in self.standings:
            standing.experiments.schedules = self._search.schedules
            standing.experiments.no_failover = profile.no_failover
        for standing in filter(_has_essentials, self.standings):
            yield from self._essentials(standing, self._search, space, profile)
        while not (self._case.is_sampled and self._search.is_spent):
            seed = next(seeds)
            while not self._search.can_choose(seed) or self._awaits_families(self._search):
                yield None
            owed = {family for standing in self._undecided for family in owed_families(standing)}
            yield self._search.choose(seed, owed)

    def _essentials(self, standing: CaseStatus, search: Search, space: SearchSpace, profile: Profile) -> _Runs:
        """Yields the runs that a case still needs for a pass, which an outage rules out.

        Those for an earlier case have usually left none.
        """
        experiments = standing.experiments
        yield from self._counted()
        for _, missing, planned in rounds(space, profile, lambda: experiments.short_runs):
            if standing.outages or not runs_wanted_for_claim(standing):
                return
            experiments.missing = missing
            yield from map(search.for_essential, planned)
            yield from self._counted()

    def _counted(self) -> _Runs:
        """Waits for the runs in progress."""
        while self._uncounted:
            yield None

    def _awaits_families(self, searching: Search) -> bool:
        """Returns whether the runs in progress may decide which fault families a case is owed."""
        return bool(self._uncounted) and any(
            standing.untested_families and (searching.is_spent or not standing.case.has_default_effort)
            for standing in self._undecided
        )

    def _measured(self, stated: Stated, space: SearchSpace) -> Generator[PlannedRun | None, None, Profile]:
        batches = measuring_runs(space, stated.plan.seed)
        batch = next(batches)
        while True:
            # A run of two seconds says nothing about a threshold that was set for the claim's own duration.
            purpose = Purpose.TRIAL if batch.is_trial or self._case.expect.measures_time else Purpose.MEASURING
            self._readings = []
            for number, (plan, intent) in enumerate(zip_longest(batch.plans, batch.intents), start=1):
                yield _short_run(purpose, plan, stated, intent)
                while len(self._readings) < number:
                    yield None
            try:
                batch = batches.send(self._readings)
            except StopIteration as end:
                profile: Profile = end.value
                return profile


def _total_loss(stated: Stated) -> Iterator[PlannedRun]:
    """Yields the run that precedes those of a claim about power losses. Theirs may happen to keep all unsynced data."""
    try:
        chosen = total_loss_plan(space_of(stated), stated.plan.seed)
    except UsageError:  # `_searched` reports it
        return
    if chosen:
        yield _short_run(Purpose.TOTAL_LOSS, chosen, stated)


def series_of(standings: Sequence[CaseStatus]) -> list[Series]:
    """Returns all series of a gate."""
    of_claims = [ClaimSeries(group) for group in _groups(standings)]
    of_failures = [RecheckSeries(standing, recheck) for standing in standings for recheck in standing.rechecks]
    return [*of_claims, *of_failures]


def _groups(standings: Sequence[CaseStatus]) -> list[list[CaseStatus]]:
    grouped: dict[Hashable, list[CaseStatus]] = {}
    for standing in standings:
        grouped.setdefault(kind_of_runs(standing.case), []).append(standing)
    return list(grouped.values())


def kind_of_runs(case: Case) -> Hashable:
    """Returns what is equal for cases with the same runs. One that stops its runs early does not share them."""
    stated = stated_by(case)
    freedom = stated and (stated.fields, stated.fixes_faults, case.expect.measures_time, case.is_sampled)
    stopper = case.name if case.plan.stop_on_violation else None
    return case.plan.to_yaml(), case.is_regression, freedom, stopper


# Decides whether a run of a gate ends its load at the first violation.


def plan_to_execute(run: PlannedRun, standings: Sequence[CaseStatus]) -> Plan:
    """Returns the plan of a run, which stops at a violation if no case then needs the rest of the run.

    The history up to the violation is the same either way, and so is the verdict. A suspected loss is no violation
    yet, so it does not end a load whose length or faults the claim states. A slow replica may need that time.
    """
    cases = [standing.case for standing in standings]
    are_known_limits = all(case.expect.negated for case in cases)  # their run stops when all have been shown
    is_decided_by_violation = are_known_limits or (len(cases) == 1 and standings[0].fails_at_any_violation)
    stated = stated_by(cases[0])
    if run.purpose.measures or not is_decided_by_violation or stated is None or "stop_on_violation" in stated.fields:
        return run.plan
    may_suspect = not ("time" in stated.fields or stated.fixes_faults)
    try:
        expects = [case.expect.to_json() for case in cases]
        experiment = resolve(run.plan.model_copy(update={"expect": expects, "stop_on_violation": may_suspect}))
        watched = list(watched_claims(experiment).values())[: len(cases)]
    except UsageError:
        return run.plan  # the run reports the error
    return run.plan.model_copy(update={"stop_on_violation": all(claim.checker for claim in watched)})


# What has used the budget of a gate, for the sentence that says why runs are missing.

_WALL, _CPU = "budget", "CPU budget"

_USERS_MAX = 3
"""The number of cases that fit into a message."""


class Charges:
    def __init__(self, budget: Budget) -> None:
        self._budget = budget
        self._users_s = {kind: defaultdict[str, float](float) for kind in (_WALL, _CPU)}

    def add(self, started: StartedRun, result: JudgedRun) -> None:
        case = started.series.standings[0].case.name
        user = f"the earlier failures of {case}" if started.planned.purpose.rechecks else case
        self._users_s[_WALL][user] += result.wall_s
        self._users_s[_CPU][user] += result.cpu_s

    @property
    def ending(self) -> str:
        """Names the budget of which less is left, and the runs that took the most of it."""
        limit, left = self._budget.limit, self._budget.left
        kind, limit_s = (_CPU, limit.cpu_s) if left.cpu_s < left.wall_s else (_WALL, limit.wall_s)
        users_s = self._users_s[kind]
        users = sorted(users_s, key=users_s.__getitem__, reverse=True)[:_USERS_MAX]
        uses = ", ".join(f"{users_s[user]:.1f} s for {user}" for user in users)
        return f"the {kind} of {limit_s:g} s ended" + (f" ({uses})" if uses else "")
