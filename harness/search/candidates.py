"""The runs among which a search chooses, and the account of the experiments that it has and has not tried."""

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from functools import lru_cache
from itertools import product
from random import Random

from splitbrain.harness.basics.randomness import Streams
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Claim
from splitbrain.harness.history.events import DEFAULT_CLAIMS
from splitbrain.harness.history.faults import covers
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.search import load_traits
from splitbrain.harness.search.catalogue import catalogue, is_single_server, main_schedules
from splitbrain.harness.search.costs import cost_s
from splitbrain.harness.search.drafts import Draft, drafts
from splitbrain.harness.search.effects import Aims, aims_of
from splitbrain.harness.search.experiments import USUAL_LOAD, Disturbance, Experiment, Impossible, Place, Planned, Scope
from splitbrain.harness.search.plans import plan_of
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.record import Essential, Record
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.search.schedule import (
    AT_RANDOM,
    TRIAL,
    Conditions,
    RandomSchedule,
    Schedule,
    ScriptedSchedule,
    TrialSchedule,
    swarmed,
)
from splitbrain.harness.search.space import SearchSpace, measures_time, nodes_min, script_fits

# The runs among which the search of one target chooses: each draft of each schedule, with its aims and its cost.

Part = tuple[str, int]
"""The name of a schedule, and its place among the schedules of that name."""

_CATALOGUES_KEPT = 32

_SAMPLES = 3
"""The number of plans whose costs are averaged, because the seed chooses the rate."""

_RUN_COST = 1.0
"""What any run costs besides its CPU seconds. A campaign of very short runs is limited by their number."""


@dataclass(frozen=True, slots=True)
class Candidate:
    """A possible next run.

    Attributes:
        depth: The number of earlier runs of its schedule.
        cost: The estimated cost of its schedule's first run.
        shortfalls: The number of ways in which the draft falls short of its schedule.
        lot: A random number that decides between equal drafts, so that campaigns with other seeds differ.
        own_families: The fault families at which it aims, without those that were added at random.
    """

    part: Part
    depth: int
    draft: Draft
    aims: Aims
    cost: float
    shortfalls: int
    lot: float
    own_families: frozenset[str]

    @property
    def claims(self) -> list[str]:
        return [claim.id for claim in self.draft.checked]

    @property
    def own_aims(self) -> Sequence[Disturbance]:
        """The aims without the faults that were added at random, unless it has no others.

        If those counted as untried, the draft with the most would win, and they would spoil the schedule's own faults.
        """
        return [aim for aim in self.aims.disturbances if aim.family in self.own_families] or self.aims.disturbances

    @property
    def essential_families(self) -> Collection[str]:
        """The fault families without which the run would be pointless. A load without faults has the empty name."""
        schedule, families = self.draft.schedule, {aim.family for aim in self.own_aims}
        about = None if isinstance(schedule, TrialSchedule) else schedule.about
        return families.intersection([about]) or families

    def serves(self, demand: Essential) -> bool:
        """Returns whether the run checks the claim of an item of the checklist, or else aims at its fault."""
        if not demand.claim:
            return demand.family in self.own_families
        return any((claim.workload, claim.id) == (demand.workload, demand.claim) for claim in self.draft.checked)


class Candidates:
    """The candidates of one target. They depend only on the profile, and on how often their schedule has run."""

    def __init__(self, space: SearchSpace, profile: Profile) -> None:
        self.space = space
        self.profile = profile
        self._streams = Streams(profile.first_seed)
        self.is_single_server = is_single_server(space, profile)
        self.main_names = {*main_schedules(space, profile), TRIAL}
        """The names of the schedules that were written for this kind of system, or for this very target."""
        self._schedules_at = lru_cache(maxsize=_CATALOGUES_KEPT)(self._schedules)
        self._costs: dict[Part, float] = {}
        self.schedules = self._schedules_at(0)
        self.first = {part: self._candidates(part, schedule, 0) for part, schedule in self.schedules.items()}
        """The candidates for the first run of each schedule. A schedule without any does not suit the target."""
        self._latest = {part: (0, candidates) for part, candidates in self.first.items() if candidates}

    @property
    def parts(self) -> list[Part]:
        """The schedules that suit the target."""
        return list(self._latest)

    def of(self, part: Part, depth: int) -> list[Candidate]:
        """Returns the candidates of a schedule that has had `depth` runs."""
        if self._latest[part][0] != depth:
            # Other values may split a script into fewer parts, or make a fault impossible.
            schedule = self._schedules_at(depth).get(part, self.schedules[part])
            self._latest[part] = depth, self._candidates(part, schedule, depth) or self.first[part]
        return self._latest[part][1]

    def _schedules(self, depth: int) -> dict[Part, Schedule]:
        random = self._streams.stream(f"catalogue/{depth}")
        numbers: Counter[str] = Counter()
        schedules = {}
        derived = catalogue(self.space, self.profile, depth, random)
        for schedule in (*derived, *_for_any_target(self.space, random)):
            schedules[schedule.name, numbers[schedule.name]] = schedule
            numbers[schedule.name] += 1
        return schedules

    def _candidates(self, part: Part, schedule: Schedule, depth: int) -> list[Candidate]:
        random = self._streams.stream(f"drafts/{part[0]}/{part[1]}/{depth}")
        drafted = drafts(self.space, schedule, random)
        if not drafted:
            return []
        if part not in self._costs:
            self._costs[part] = self._first_cost(drafted, random)
        candidates = []
        for draft in drafted:
            aims = aims_of(self.space, self.profile, draft)
            own_families = frozenset(aim.family for aim in aims.disturbances if aim.family).difference(draft.added)
            shortfalls = _shortfalls(self.space, draft)
            cost, lot = self._costs[part], random.random()
            candidates.append(Candidate(part, depth, draft, aims, cost, shortfalls, lot, own_families))
        return candidates

    def _first_cost(self, drafted: Sequence[Draft], random: Random) -> float:
        """Returns the cost of a schedule's first run, which stands for all of its runs.

        A later run that happens to cost more has as many more chances, and must not hold up its schedule. The cheapest
        draft is not used, because it would merely be the one that leaves out most.
        """
        fullest = max(drafted, key=lambda draft: len(draft.faults))
        plans = [plan_of(self.space, self.profile, fullest, random.getrandbits(32), 0) for _ in range(_SAMPLES)]
        return _RUN_COST + sum(cost_s(plan, self.profile) for plan in plans) / _SAMPLES


def _shortfalls(space: SearchSpace, draft: Draft) -> int:
    """Counts the missing faults and the stand-ins, conditions that are too mild, and a workload that is blind."""
    schedule = draft.schedule
    if isinstance(schedule, TrialSchedule):
        return 0
    is_too_mild = not draft.can_be_harsh and schedule.conditions.is_harsh is not False
    detecting = [workload for workload, symptoms in space.detects.items() if schedule.load.symptom in symptoms]
    is_blind = bool(detecting) and draft.workload not in detecting
    return len(draft.dropped) + draft.has_stand_in + is_too_mild + is_blind


def any_plan(space: SearchSpace) -> Plan:
    """Returns a plan of the target, with which a campaign can find out whether this machine can run it."""
    random = Streams(0).stream("any")
    draft = next(draft for schedule in _for_any_target(space, random) for draft in drafts(space, schedule, random))
    return plan_of(space, Profile(), draft, 0, 0)


def _for_any_target(space: SearchSpace, random: Random) -> list[Schedule]:
    """Returns the target's trials, and the schedules by which every claim and every claimed fault has a plan."""
    schedules: list[Schedule] = [
        TrialSchedule(trial, f"trial {number}") for number, trial in enumerate(space.trials, start=1)
    ]
    for family in claimed_families(space):
        conditions = Conditions(nodes=(max(3, nodes_min(family)),))
        parts = [[swarmed(family, random)]]
        schedules.append(RandomSchedule("one-family", parts, variant=AT_RANDOM, conditions=conditions))
    return [*schedules, RandomSchedule("no-faults", variant=USUAL_LOAD.variant)]


def claimed_families(space: SearchSpace) -> list[str]:
    """Returns the fault families that a claim covers and the campaign can use."""
    return sorted({family for regimes in space.regimes.values() for regime in regimes for family in regime})


# The account of a campaign: which experiments were tried, which failed, and which are still untried.
#
# An experiment counts only if its fault took effect and its claim was judged, in the same run. If its schedule is about
# failovers, the primary must have changed too. A tried experiment may still hide a bug. A failed one is not necessarily
# the cause, because most runs have several faults.


class State(StrEnum):
    FAILED = "failed"
    TRIED = "tried"
    UNTRIED = "untried"


class Outcome(StrEnum):
    """What became of an experiment in one run."""

    PASSED = "passed"
    FAILED = "failed"
    NO_EFFECT = "the fault did not take effect"
    NO_FAILOVER = "no change of the primary was seen"
    UNJUDGED = "the claim was not judged"
    NOT_REACHED = "no run has reached it"


@dataclass(slots=True)
class Tally:
    """The runs of one experiment, by outcome. `failures` has the fingerprints of what they showed (`Failure`)."""

    passed: int = 0
    failed: int = 0
    no_effect: int = 0
    unjudged: int = 0
    failures: set[str] = field(default_factory=set)
    no_failover: int = 0

    @property
    def state(self) -> State:
        if self.failed:
            return State.FAILED
        return State.TRIED if self.passed else State.UNTRIED

    @property
    def why_untried(self) -> str:
        """The reason why the experiment is untried, or "" if it is not."""
        if self.state is not State.UNTRIED:
            return ""
        if self.unjudged:
            return Outcome.UNJUDGED.value
        if self.no_failover:
            return Outcome.NO_FAILOVER.value
        return Outcome.NO_EFFECT.value if self.no_effect else Outcome.NOT_REACHED.value


@dataclass(slots=True)
class Account:
    """The experiments of one target, over all invocations of a campaign.

    `unaccounted_runs` is the number of runs that did not record their experiments. `untried_traits` are those of a
    load (`load_traits`) that no run with a verdict has had.
    """

    target: str
    experiments: dict[Experiment, Tally] = field(default_factory=dict)
    impossible: tuple[Impossible, ...] = ()
    unaccounted_runs: int = 0
    untried_traits: tuple[str, ...] = ()

    def add(self, run: Run) -> None:
        """Counts a run of this target. Without a fault, one that only measures counts just where it failed."""
        if run.attempt is None and not (run.is_measuring or run.schedule):
            self.unaccounted_runs += 1
        if run.verdict in (Verdict.PASS, Verdict.FAIL):
            self.untried_traits = tuple(trait for trait in self.untried_traits if trait not in run.traits)
        for experiment, outcome in outcomes(run):
            if not (run.searches or run.attempt is None or outcome is Outcome.FAILED):
                continue
            tally = self.experiments.setdefault(experiment, Tally())
            tally.passed += outcome is Outcome.PASSED
            tally.no_effect += outcome is Outcome.NO_EFFECT
            tally.no_failover += outcome is Outcome.NO_FAILOVER
            tally.unjudged += outcome is Outcome.UNJUDGED
            if outcome is Outcome.FAILED:
                tally.failed += 1
                tally.failures |= {failure.fingerprint for failure in run.failures if failure.claim == experiment.claim}


def accounts(record: Record) -> dict[str, Account]:
    """Returns the account of each target of a campaign, by the target's name."""
    by_target = {}
    for target, scope in record.scopes.items():
        untried = {experiment: Tally() for planned in scope.planned for experiment in planned.experiments}
        by_target[target] = Account(target, untried, scope.impossible, untried_traits=scope.traits)
    for run in record.runs:
        by_target.setdefault(run.target, Account(run.target)).add(run)
    return by_target


def outcomes(run: Run) -> Iterator[tuple[Experiment, Outcome]]:
    """Yields the experiments that a run made, aimed at or revealed."""
    if run.attempt is None:
        yield from _outcomes_outside_the_search(run)
        return
    judged = _judged(run, run.attempt.claims)
    in_vain = Outcome.NO_FAILOVER if run.attempt.lacks_failover else Outcome.NO_EFFECT
    for count in run.attempt.faults:
        disturbance = count.disturbance
        if count.times:
            by_claim = judged
        else:
            by_claim = dict.fromkeys(run.attempt.claims, in_vain if count.is_aimed else Outcome.NOT_REACHED)
        for claim, outcome in by_claim.items():
            yield Experiment(run.workload, claim, disturbance), outcome


def _outcomes_outside_the_search(run: Run) -> Iterator[tuple[Experiment, Outcome]]:
    """Yields what has held in a run for a table, or in the repetition of a failure. Its faults have no places."""
    if run.schedule and run.verdict is Verdict.PASS:
        held = [claim for claim in run.claims if claim not in (*DEFAULT_CLAIMS, *run.excused)]
        for family, claim in product(run.applied, held):
            yield Experiment(run.workload, claim, Disturbance(family, run.schedule, Place())), Outcome.PASSED


def _judged(run: Run, claims: Iterable[str]) -> dict[str, Outcome]:
    """Returns the outcome for each of `claims`, and for each other claim that the run violated.

    A pass for which indeterminate operations had to excuse missing data is no judgement. Neither is one in a run that
    does not bear on the verdict.
    """
    verdicts = run.verdicts
    passed = {claim for claim, verdict in verdicts.items() if verdict is Verdict.PASS} - set(run.excused)
    if run.is_in_vain or not run.is_evidence:
        passed.clear()
    intended = {claim: Outcome.PASSED if claim in passed else Outcome.UNJUDGED for claim in claims}
    return intended | {claim: Outcome.FAILED for claim, verdict in verdicts.items() if verdict is Verdict.FAIL}


# Lists what the search of a target can try and what it cannot, so that the account can show what is untried.

TOO_HARSH = "the schedule is too harsh for claims about time, and no other claim covers it"


def scope_of(candidates: Candidates) -> Scope:
    """Returns the experiments of the first run of each schedule, and the faults that schedules have to do without.

    The main schedules come first.
    """
    claims: dict[Disturbance, dict[str, dict[str, None]]] = {}
    for part in sorted(candidates.first, key=lambda part: part[0] not in candidates.main_names):
        for candidate, claim in _meant(candidates.first[part]):
            for aim in candidate.aims.disturbances:
                if aim.family not in candidate.draft.added:
                    claims.setdefault(aim, {}).setdefault(claim.workload, {})[claim.id] = None
    planned = tuple(
        Planned.of(disturbance, claims={workload: tuple(ids) for workload, ids in by_workload.items()})
        for disturbance, by_workload in claims.items()
    )
    space, impossible = candidates.space, tuple(_impossible(candidates))
    return Scope(
        target=space.target.name, traits=load_traits.expressible(space), planned=planned, impossible=impossible
    )


def _meant(candidates: Sequence[Candidate]) -> Iterator[tuple[Candidate, Claim]]:
    """Pairs the candidates of a schedule with their claims. An adapted one is meant only for claims that need it."""
    served = {
        claim.id for candidate in candidates if not candidate.draft.is_adapted for claim in candidate.draft.checked
    }
    for candidate in candidates:
        for claim in candidate.draft.checked:
            if not (candidate.draft.is_adapted and claim.id in served):
                yield candidate, claim


def _impossible(candidates: Candidates) -> Iterator[Impossible]:
    space = candidates.space
    yield from (Impossible(family=family, why=why) for family, why in space.missing.items())
    schedules: dict[tuple[str, str], dict[str, None]] = {}
    for part, schedule in candidates.schedules.items():
        used = {family for candidate in candidates.first[part] for family in candidate.draft.families}
        for fault in _faults(schedule):
            if fault.name in space.missing:
                continue
            why = "" if fault.name in used else _why(space, schedule, fault)
            if why := why or _why_no_script(space, schedule):
                schedules.setdefault((fault.name, why), {})[schedule.name] = None
    for (family, why), names in sorted(schedules.items()):
        yield Impossible(family=family, why=why, schedules=tuple(names))


def _faults(schedule: Schedule) -> list[PluginSpec]:
    if isinstance(schedule, RandomSchedule):
        return [fault for part in schedule.parts for fault in part]
    if isinstance(schedule, ScriptedSchedule):
        return [episode.fault for episode in schedule.script]
    return []


def _why_no_script(space: SearchSpace, schedule: Schedule) -> str:
    """Returns the reason why no run has the script of a schedule, and thus its variants, or "" if runs have it."""
    if not isinstance(schedule, ScriptedSchedule) or script_fits(schedule, space.bounds):
        return ""
    return "--interval disables scripts" if space.bounds.interval_s else "--time is too short for the script"


def _why(space: SearchSpace, schedule: Schedule, fault: PluginSpec) -> str:
    """Returns the reason why a schedule has no run with one of its faults, or "" if another fault is the reason."""
    assert not isinstance(schedule, TrialSchedule), "the faults of a trial are not listed"
    covering = [claim for claim in space.claims if covers(claim.nemeses, fault.name)]
    if not covering:
        return "no claim covers it"
    if space.bounds.families is not None and fault.name not in claimed_families(space):
        return "--nemesis excludes it"
    if schedule.conditions.is_harsh and all(map(measures_time, covering)):
        return TOO_HARSH
    return space.refusal(fault, space.bounds.nodes or max(schedule.conditions.nodes))
