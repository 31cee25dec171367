# mypy: disallow-any-explicit
"""Plans and executes the first runs of a target, which look for the likeliest bugs and yield its profile."""

from collections.abc import Collection, Generator, Iterable, Mapping, Sequence
from dataclasses import replace
from enum import StrEnum
from itertools import product
from typing import NamedTuple

from splitbrain.harness.basics.json_types import JsonObject
from splitbrain.harness.basics.randomness import Streams
from splitbrain.harness.contracts.checker import NO_CLAIM
from splitbrain.harness.contracts.workload import LOST_WRITES, traits_of
from splitbrain.harness.history.events import RACING
from splitbrain.harness.plans.plan import BEFORE_SETUP, Plan, PluginSpec
from splitbrain.harness.search.candidates import claimed_families
from splitbrain.harness.search.catalogue import NOISE_OF_RACES, catalogue
from splitbrain.harness.search.costs import MEASURING_MAX, as_burst, cost_s
from splitbrain.harness.search.drafts import (
    CLIENTS,
    CROWDS,
    LARGE_VALUES,
    Draft,
    drafts,
    in_bytes,
    within_limits,
    without_backlog,
)
from splitbrain.harness.search.effects import Aims, Effects, aims_of
from splitbrain.harness.search.experiments import Attempt
from splitbrain.harness.search.open_sweeps import can_go_first
from splitbrain.harness.search.plans import plan_of, with_reused_disks
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.readings import Readings, profile_of
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.search.schedule import (
    MEDIUM_VALUES,
    PADDED_MAX,
    RATES,
    Conditions,
    Load,
    RandomSchedule,
    Schedule,
    TrialSchedule,
)
from splitbrain.harness.search.scripts import (
    USUAL_NODES,
    early_power_loss,
    failover_probes,
    groups_of,
    probe,
    rehearsal_of,
    total_power_losses,
)
from splitbrain.harness.search.space import SearchSpace, by_sight_of_losses, script_fits
from splitbrain.harness.search.sweeps import CRASH_POINTS, SWEEP, is_store
from splitbrain.harness.search.time_schedules import WRONG_CLOCK

# The plans of a target's first runs. They have small values and the usual conditions, so that they measure it too.

_LOAD_S, _COMMANDS_S = 2.0, 5.0
"""The duration of the load without faults. Test commands get longer, so that periodic jobs make their calls."""

_REHEARSAL_S, _REHEARSAL_EXTENSION_S = 3.0, 20.0
"""The load of the rehearsal ends a second after its kill, unless it must wait for the system to serve again."""

_SYNCS = {"sync_ms_min": 0.5, "sync_ms_max": 2}
"""The simulator tracks the disks of real programs only if syncs take this long, or a fault needs them."""

_SYNCS_OF_RACES = {"sync_ms_min": 1, "sync_ms_max": 8}
"""A commit then outlasts a round trip, so that other requests can overtake it."""

_QUIET = RandomSchedule(
    "no-faults",
    load=Load(rates=RATES[:1], crowds=0, patience=0),
    conditions=Conditions(variants=0, is_harsh=False),
)

_CONTENDED = RandomSchedule(
    "contention",
    load=Load(rates=(300,), crowds=1, crowded_rates=(300,), patience=0, reveals=1, races=True),
    conditions=Conditions(nodes=(USUAL_NODES,), variants=0, is_harsh=True, noise=NOISE_OF_RACES),
)
"""This has half of the operations of the search's schedule of that name, so that the first faults come soon."""


class Intent(NamedTuple):
    """The experiments that a run is to make, as a run of the search would record them."""

    schedule: str
    claims: Sequence[str]
    aims: Aims

    def recorded(self, run: Run, effects: Effects) -> Run:
        """Returns a finished run with its schedule and its experiments."""
        attempt = Attempt.of(0, self.claims, self.aims.counted(effects), effects.rare)
        return replace(run, schedule=self.schedule, attempt=attempt)


class FirstPlan(NamedTuple):
    """A plan of the first runs. Without an `intent`, the run only measures, and its pass is no evidence."""

    plan: Plan
    intent: Intent | None = None


def workloads_of(space: SearchSpace) -> list[str]:
    """Returns the workloads. Those that detect lost writes come first, because the first runs crash nodes."""
    return sorted(space.regimes, key=lambda workload: LOST_WRITES not in space.detects.get(workload, ()))


def quiet_plan(space: SearchSpace, workload: str, seed: int) -> FirstPlan:
    """Returns a light load without faults."""
    plain = replace(_with_short_load(space, workload), revealing={})
    claims = [claim for claim in space.claims if claim.workload == workload]
    plan = plan_of(plain, Profile(), Draft(_QUIET, workload, space.bounds.nodes or 3, checked=claims), seed, 0)
    fields = {"extend": 10 * plan.time, "concurrency": CLIENTS[0]}
    return FirstPlan(_under_usual_conditions(space, plan).model_copy(update=fields))


def rehearsal_plan(space: SearchSpace, workload: str, seed: int) -> FirstPlan:
    """Returns a few requests around a kill and a restart. If the claims or the options forbid that, it is
    `quiet_plan`."""
    time_s = min(_REHEARSAL_S, space.bounds.time_s or _REHEARSAL_S)
    short = replace(_with_short_load(space, workload), bounds=replace(space.bounds, time_s=time_s))
    schedule = rehearsal_of(short)
    candidates = drafts(short, schedule, Streams(seed).stream("probe")) if script_fits(schedule, short.bounds) else []
    own = [draft for draft in candidates if draft.workload == workload]
    if not own:
        return quiet_plan(space, workload, seed)
    draft = max(own, key=lambda draft: (not draft.has_stand_in, len(draft.checked)))
    plan = _under_usual_conditions(space, plan_of(short, Profile(), draft, seed, 0))
    fields = {"rehearse": True, "extend": _REHEARSAL_EXTENSION_S}
    return FirstPlan(plan.model_copy(update=fields), _intent(space, Profile(), draft))


def contended_plan(space: SearchSpace, workload: str, profile: Profile) -> FirstPlan | None:
    """Returns a race of many clients for few keys, unless the claims or the campaign's options rule that out.

    A system that has had a rehearsal gets the largest crowd that it can afford, to show how many clients it admits.
    """
    seed = profile.first_seed
    candidates = drafts(space, _CONTENDED, Streams(seed).stream("probe"))
    own = [draft for draft in candidates if draft.workload == workload]
    if not (own and traits_of(workload).has_clients):
        return None
    draft = max(own, key=lambda draft: (draft.can_be_harsh, len(draft.checked)))
    plan = plan_of(_with_short_load(space, workload), Profile(), draft, seed, 0)
    plan = _under_usual_conditions(space, plan, _SYNCS_OF_RACES, NOISE_OF_RACES).model_copy(update={"extend": _LOAD_S})
    if profile.services:
        clients = max(CROWDS) if plan.concurrency in CROWDS else plan.concurrency
        plan = plan.model_copy(update={"concurrency": clients, "rehearse": False})
    plan = as_burst(without_backlog(profile, within_limits(space, profile, plan)), profile)
    return FirstPlan(plan, _intent(space, Profile(), draft))


def with_large_values(space: SearchSpace, workload: str, seed: int, size: str) -> FirstPlan:
    """Returns a run that shows whether the target accepts values of a size."""
    plan = quiet_plan(space, workload, seed).plan
    fields = {"value_size": in_bytes(size), "time": 1.0, "extend": 2.0, "rehearse": False}
    return FirstPlan(plan.model_copy(update=fields))


def first_plan_of(space: SearchSpace, profile: Profile, schedule: Schedule) -> FirstPlan | None:
    """Returns the first run of a schedule, unless no claim covers its faults."""
    assert not isinstance(schedule, TrialSchedule), "a trial has its own conditions"
    workloads = workloads_of(space)

    def shortcomings(draft: Draft) -> tuple[int, ...]:
        is_blind = schedule.load.symptom not in space.detects.get(draft.workload, ())
        is_mild = schedule.load.crowds > 0 and not draft.can_be_harsh
        return -len(draft.faults), is_blind, workloads.index(draft.workload), is_mild, -len(draft.checked)

    draft = min(drafts(space, schedule, Streams(profile.first_seed).stream("probe")), key=shortcomings, default=None)
    if draft is None:
        return None
    plan = plan_of(space, profile, draft, profile.first_seed, 0)
    plan = _under_usual_conditions(space, plan, noise=schedule.conditions.noise)
    return FirstPlan(plan, _intent(space, profile, draft))


def crash_plan(space: SearchSpace, profile: Profile, budget: float) -> FirstPlan | None:
    """Returns the run with stalls and restarts, unless no claim covers them or the user has chosen their timing."""
    first = first_plan_of(space, profile, probe(space, profile, budget))
    return first if first and first.plan.script else None


def first_start(space: SearchSpace, profile: Profile) -> FirstPlan | None:
    """Returns the run that loses the unsynced files of the first start, if the system was seen to sync any others."""
    first = first_plan_of(space, profile, early_power_loss(space, profile)) if profile.syncing else None
    return first if first and first.plan.script else None


def total_loss_plan(space: SearchSpace, seed: int) -> Plan | None:
    """Returns a short run whose power loss discards all unsynced data, if the cluster's usual one may keep it all."""
    if not (space.runs_programs and "power" in claimed_families(space)):
        return None
    plans = (first_plan_of(space, Profile(first_seed=seed), schedule) for schedule in total_power_losses())
    return next((first.plan for first in plans if first), None)


def failover_plan(space: SearchSpace, profile: Profile) -> FirstPlan | None:
    """Returns the run that measures the failover, unless the user has chosen the timing or excluded its faults.

    If no claim covers any of those faults, the plan has no claim.
    """
    schedules = failover_probes(space, profile)
    space = replace(space, bounds=replace(space.bounds, time_s=None))  # the wait decides how long the run takes
    schedules = [schedule for schedule in schedules if script_fits(schedule, space.bounds)]
    workloads = by_sight_of_losses(workload for workload in space.regimes if traits_of(workload).has_clients)
    # With the usual options, the run also shows what the failover costs, in a way that later runs can repeat.
    space = replace(space, loads={workload: [{}] for workload in workloads})
    random = Streams(profile.first_seed).stream("probe")
    for schedule in schedules:
        claimed = [draft for draft in drafts(space, schedule, random) if draft.workload in workloads]
        claimed.sort(key=lambda draft: (workloads.index(draft.workload), -len(draft.checked)))
        if claimed:
            plan = plan_of(space, profile, claimed[0], profile.first_seed, 0)
            return FirstPlan(_as_situation(space, plan), _intent(space, profile, claimed[0]))
    nodes = space.bounds.nodes or USUAL_NODES
    for schedule, workload in product(schedules, workloads):
        fault = schedule.script[0].fault
        is_named = space.bounds.families is None or fault.name in space.bounds.families
        if is_named and space.admits(fault) and space.can_inject(fault, nodes):
            plan = plan_of(space, profile, Draft(schedule, workload, nodes, [fault]), profile.first_seed, 0)
            return FirstPlan(_as_situation(space, plan).model_copy(update={"expect": [NO_CLAIM]}))
    return None


def _intent(space: SearchSpace, profile: Profile, draft: Draft) -> Intent:
    return Intent(draft.schedule.name, [claim.id for claim in draft.checked], aims_of(space, profile, draft))


def _with_short_load(space: SearchSpace, workload: str) -> SearchSpace:
    time_s = min(_LOAD_S if traits_of(workload).has_clients else _COMMANDS_S, space.bounds.time_s or _COMMANDS_S)
    fewest = min(space.loads[workload], key=_key_count)  # few final reads
    return replace(space, bounds=replace(space.bounds, time_s=time_s), loads={workload: [fewest]})


def _key_count(options: JsonObject) -> float:
    keys = options.get("keys")
    return keys if isinstance(keys, int) else float("inf")


def _as_situation(space: SearchSpace, plan: Plan) -> Plan:
    """Returns the plan with the arrivals of a situation's run, because it fills a row of that table too."""
    arrivals = plan.arrivals if plan.arrivals == "fixed" else RACING
    return _under_usual_conditions(space, plan).model_copy(update={"arrivals": arrivals})


def _under_usual_conditions(
    space: SearchSpace, plan: Plan, syncs: Mapping[str, float] = _SYNCS, noise: Sequence[str] = ()
) -> Plan:
    """Returns the plan under mild conditions. Of its noise, it keeps only the given kinds."""
    kept = {option: value for option, value in plan.cluster.options.items() if option in noise}
    cluster = PluginSpec(name=plan.cluster.name, options={**syncs, **kept} if space.runs_programs else {})
    return plan.model_copy(update={"cluster": cluster})


# The short and different runs with which a campaign begins. They search for the likeliest bugs, and yield its profile.
#
# A system of programs begins with a rehearsal: a few requests, a kill and a restart. It shows a mistake in the target
# file, and what a request costs, so that every later load can be sized.
#
# The other runs together cost at most `MEASURING_MAX`, apart from those that measure the failover and the largest
# value, on which many plans depend. The search later makes up for a run that did not fit.


class Step(StrEnum):
    """The purposes of the first runs, in their order. Without the first two, the first load is a light one."""

    REHEARSAL = "rehearsal"
    CONTENTION = "contention"
    CRASHES = "crashes"
    SWEEP = "sweep"
    FAILOVER = "failover"
    WRONG_CLOCK = "wrong clock"
    FIRST_START = "first start"
    LARGE_VALUES = "large values"


_ONLY_MEASURING = (Step.CRASHES, Step.FAILOVER, Step.LARGE_VALUES)
"""The steps of a gate, whose claim names its faults and has a run of its own."""


class Batch(NamedTuple):
    """Plans to run with `Instruments`. The failure of a trial is no finding: the target may not accept its requests.

    `known` is what the earlier batches have shown.
    """

    plans: Sequence[Plan]
    is_trial: bool = False
    intents: Sequence[Intent | None] = ()
    known: Profile = Profile()


_Runs = Generator[Batch, Sequence[Readings | None]]

_Planned = tuple[Step | None, FirstPlan]
"""A plan, and the step that stays pending if its run does not end. Light loads are not made up for."""


def measuring_runs(space: SearchSpace, first_seed: int) -> Generator[Batch, Sequence[Readings | None], Profile]:
    """Yields those of the first runs that a profile needs. The caller sends the readings of each batch."""
    return _FirstRuns(space, Profile(first_seed=first_seed), _ONLY_MEASURING).all()


def first_runs(space: SearchSpace, known: Profile) -> Generator[Batch, Sequence[Readings | None], Profile]:
    """Like `measuring_runs`, with all steps. If `known` is from earlier runs, only its pending steps are taken."""
    return _FirstRuns(space, known, known.pending if known.services else tuple(Step)).all()


class _FirstRuns:
    """Plans each batch from what the earlier ones have shown. The first shows what the campaign can afford."""

    def __init__(self, space: SearchSpace, known: Profile, steps: Collection[str]) -> None:
        self._space = space
        self._known = self._profile = known
        self._steps = steps
        self._workloads = workloads_of(space)
        self._readings: list[Readings] = []
        self._pending: set[Step] = set()
        self._cost_left = MEASURING_MAX

    def all(self) -> Generator[Batch, Sequence[Readings | None], Profile]:
        if not self._known.services:
            yield from self._first_load()
            yield from self._with_reused_disks()
        if self._profile.services:
            yield from self._without_faults()
            yield from self._with_faults()
            yield from self._with_large_values()
        return self._profile.model_copy(update={"pending": tuple(step for step in Step if step in self._pending)})

    def _first_load(self) -> _Runs:
        space, workload, seed = self._space, self._workloads[0], self._known.first_seed
        if self._is_rehearsed():
            yield from self._take([(None, rehearsal_plan(space, workload, seed))])
            return
        contended = contended_plan(space, workload, self._known) if Step.CONTENTION in self._steps else None
        yield from self._take([(None, contended or quiet_plan(space, workload, seed))])
        self._cost_left -= sum(run.spent.total for run in self._readings if run.spent)

    def _without_faults(self) -> _Runs:
        space, seed = self._space, self._known.first_seed
        if self._is_rehearsed() or self._known.services:
            contended = contended_plan(space, self._workloads[0], self._profile)
            yield from self._take(self._affordable([(Step.CONTENTION, contended)]))
        if not (self._known.services or self._are_workloads_alike()):
            # The runs with faults show more than another workload does.
            others = [(None, quiet_plan(space, workload, seed)) for workload in self._workloads[1:]]
            yield from self._take(self._affordable(others, share=1 / 3))

    def _with_reused_disks(self) -> _Runs:
        space, seed = self._space, self._known.first_seed
        if self._readings and needs_disk_trial(space, self._readings[0]):
            quiet = quiet_plan(space, self._workloads[0], seed)
            [trial] = yield Batch([disk_trial_plan(quiet.plan)], is_trial=True, known=self._profile)
            self._readings[0] = after_disk_trial(self._readings[0], trial)
            self._profile = profile_of(self._readings, seed)

    def _with_faults(self) -> _Runs:
        space, profile = self._space, self._profile
        is_left_to_search = self._is_swept_first()
        sweep = [] if is_left_to_search else self._affordable([(Step.SWEEP, self._of_schedule(SWEEP))], share=1 / 2)
        crashes = self._affordable([(Step.CRASHES, crash_plan(space, profile, self._cost_left))])
        early = [*crashes, *sweep]  # a short budget should not pass a system that it has never restarted
        may_fail_over = Step.FAILOVER in self._steps and self._may_fail_over()
        if may_fail_over and (failover := failover_plan(space, profile)):
            early.append((Step.FAILOVER, failover))
        yield from self._take(early)
        if not is_left_to_search:
            yield from self._take(self._affordable([(Step.WRONG_CLOCK, self._of_schedule(WRONG_CLOCK))]))
            # This comes last, because many programs have that defect, and it would hide their others.
            yield from self._take(self._affordable([(Step.FIRST_START, first_start(space, self._profile))]))

    def _with_large_values(self) -> _Runs:
        space = self._space
        if not space.runs_programs:
            return
        workloads = [workload for workload in self._workloads if workload in space.large_values]
        large, refused = yield from self._tried_out(workloads, LARGE_VALUES[-1])
        if not (large or refused):
            return
        limits: dict[str, int] = {}
        for size in MEDIUM_VALUES:
            working, refused = yield from self._tried_out(refused, size)
            limits |= dict.fromkeys(working, in_bytes(size))
        padded, _ = yield from self._tried_out(refused, PADDED_MAX)
        sizes = {"large_values": large, "padded_values": (*limits, *padded), "size_limits": limits}
        self._profile = self._profile.model_copy(update=sizes)

    def _tried_out(
        self, workloads: Sequence[str], size: str
    ) -> Generator[Batch, Sequence[Readings | None], tuple[tuple[str, ...], tuple[str, ...]]]:
        """Yields trials with values of a size. Returns the workloads that worked, and the others that were tried.

        The first workload gets its trial whatever that costs. Without one, no run would ever have such values.
        """
        if not (workloads and Step.LARGE_VALUES in self._steps):
            return (), ()
        first, *others = (with_large_values(self._space, name, self._known.first_seed, size) for name in workloads)
        plans = [first.plan, *(trial.plan for _, trial in self._affordable((None, other) for other in others))]
        seen = yield Batch(
            [with_reused_disks(self._space, self._profile, plan) for plan in plans], is_trial=True, known=self._profile
        )
        self._pending |= {Step.LARGE_VALUES for run in seen if run is None}
        working = tuple(plan.workload.name for plan, run in zip(plans, seen, strict=True) if run and run.is_flawless)
        return working, tuple(plan.workload.name for plan in plans if plan.workload.name not in working)

    def _take(self, steps: Sequence[_Planned]) -> _Runs:
        """Yields a batch, and adds its readings to the profile."""
        plans = [with_reused_disks(self._space, self._profile, first.plan) for _, first in steps]
        seen = yield Batch(plans, intents=[first.intent for _, first in steps], known=self._profile)
        self._pending |= {step for (step, _), run in zip(steps, seen, strict=True) if step and run is None}
        self._readings += filter(None, seen)
        if self._readings:
            measured = profile_of(self._readings, self._known.first_seed)
            self._profile = self._known.completed_by(measured) if self._known.services else measured

    def _affordable(self, steps: Iterable[tuple[Step | None, FirstPlan | None]], share: float = 1) -> list[_Planned]:
        """Returns the wanted plans that fit into a share of what is left, and deducts their cost.

        There is no limit if the work of runs is not counted.
        """
        reserved, kept = (1 - share) * self._cost_left, []
        for step, first in steps:
            if first is None or (step and step not in self._steps):
                continue
            cost = cost_s(first.plan, self._profile) if self._profile.costs else 0
            if not cost or cost <= self._cost_left - reserved:
                self._cost_left -= cost
                kept.append((step, first))
        return kept

    def _of_schedule(self, name: str) -> FirstPlan | None:
        space, profile = self._space, self._profile
        schedules = catalogue(space, profile, 0, Streams(profile.first_seed).stream("catalogue/0"))
        schedule = next((schedule for schedule in schedules if schedule.name == name), None)
        return first_plan_of(space, profile, schedule) if schedule else None

    def _is_rehearsed(self) -> bool:
        """A Python store has no target file, and costs little. A kill may end a load of test commands."""
        has_clients = traits_of(self._workloads[0]).has_clients
        return Step.REHEARSAL in self._steps and self._space.has_programs and has_clients

    def _is_swept_first(self) -> bool:
        """Returns whether the search will begin with crash points, which are then likelier than requests and clocks."""
        if Step.SWEEP not in self._steps or not is_store(self._space, self._profile):
            return False
        sweep = self._of_schedule(CRASH_POINTS)
        return sweep is not None and can_go_first(sweep.plan.workload.name)

    def _are_workloads_alike(self) -> bool:
        """Returns whether other workloads would show nothing new. A group's connections do not depend on its load.

        A real cluster shows little but the connections between roles, and only an application's depend on its load.
        """
        has_one_role = len(self._profile.services) == 1
        if self._space.bounds.cluster != "sim":
            return has_one_role or self._space.is_database
        return self._space.runs_programs and has_one_role and bool(self._profile.groups)

    def _may_fail_over(self) -> bool:
        """Returns whether the system has replicas. A primary and a standby in roles of their own form no group."""
        if self._known.services:  # the step is pending
            return True
        quiet = self._readings[0]
        has_standby = self._space.has_promotion or (quiet.knows_primary and len(quiet.system.serving) > 1)
        return has_standby or bool(groups_of(self._space, self._profile))


# Finds out whether a system can begin its runs with the disks of an earlier start, and whether that saves time.

_START_COST_MIN = 5.0
"""The cheapest first start, in nominal CPU seconds, that gets a trial. The trial costs a run and another first start,
which a cheaper start would not earn back within a short campaign."""

_RESTART_SHARE_MAX = 1 / 2
"""The most that a start from the stored disks may cost, in first starts. The counted work understates it: the programs
must be loaded all the same, and the disks must be copied."""


def needs_disk_trial(space: SearchSpace, fresh: Readings) -> bool:
    """Returns whether a target gets a trial, given its first run."""
    return space.may_reuse_disks and fresh.spent is not None and fresh.spent.start >= _START_COST_MIN


def disk_trial_plan(quiet: Plan) -> Plan:
    """Returns the trial, given a plan without faults that has the workload of the first run."""
    return quiet.model_copy(update={"reuse_disks": BEFORE_SETUP})


def after_disk_trial(fresh: Readings, trial: Readings | None) -> Readings:
    """Returns the readings of the first run. After a successful trial, they have the start that most runs will have."""
    if not (trial and trial.spent and fresh.spent and trial.system.names == fresh.system.names):
        return fresh
    saves_time = trial.has_cached_disks and trial.spent.start <= _RESTART_SHARE_MAX * fresh.spent.start
    if not (saves_time and trial.is_flawless and _has_formed_again(fresh, trial)):
        return fresh
    return replace(fresh, spent=replace(fresh.spent, start=trial.spent.start), can_reuse_disks=True)


def _has_formed_again(fresh: Readings, trial: Readings) -> bool:
    """The clients may be served although a standby has not rejoined, or no node reports being the primary."""
    return _connections(trial) >= _connections(fresh) and trial.knows_primary >= fresh.knows_primary


def _connections(run: Readings) -> set[tuple[str, str]]:
    """Returns each node with each role to which it was connected. The direction depends on who has won an election."""
    role = {node.name: node.role for node in run.system.nodes}
    pairs = [(link["caller"], link["callee"]) for link in run.links or ()]
    between_nodes = [pair for pair in pairs if all(end in role for end in pair)]
    return {(node, role[peer]) for pair in between_nodes for node, peer in (pair, pair[::-1])}
