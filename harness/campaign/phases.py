# mypy: disallow-any-explicit
"""The phases of one invocation of a campaign, and the order in which it goes through them."""

import hashlib
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from math import isinf
from random import Random

from splitbrain.harness.batch.runner import step_through
from splitbrain.harness.campaign.essentials.checklist import checklist
from splitbrain.harness.campaign.essentials.evidence import counted_runs, hits_needed, is_done
from splitbrain.harness.campaign.essentials.plans import plans_for_missing
from splitbrain.harness.campaign.isolation import Survey
from splitbrain.harness.campaign.recording import record_of_build
from splitbrain.harness.campaign.results import LAST_FAILURE, earlier_outages
from splitbrain.harness.campaign.runner import Invocation
from splitbrain.harness.contracts.checker import NO_CLAIM
from splitbrain.harness.documents.campaign import OverloadResult
from splitbrain.harness.documents.campaign_record import ITEMS_MAX, ProfileEntry
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.factories import make
from splitbrain.harness.plans.loads import Offer
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.search import overload
from splitbrain.harness.search.chooser import Chooser
from splitbrain.harness.search.experiments import Attempt, Disturbance, FaultCount, Place, PlaceKind
from splitbrain.harness.search.measuring import Batch, first_runs
from splitbrain.harness.search.overload import Gauge, Reading, Search, Step, Trigger, share_claims
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.readings import Instruments, Readings
from splitbrain.harness.search.record import FIRST_RUNS, ClaimKey, Essential, NamedFault, Record, Recorder
from splitbrain.harness.search.recorded_run import Run, without_repeats
from splitbrain.harness.search.scripts import Subject, groups_of
from splitbrain.harness.search.space import Bounds, SearchSpace, expanded_families, has_capacity
from splitbrain.harness.search.survey import SCHEDULE as SITUATION
from splitbrain.harness.search.survey import SituationSurvey, Tour, failover_plans

# Executes the runs that the essentials still need, and keeps their list in the record.

_TRIES = 3
"""The number of rounds in a row without a new hit after which an invocation gives up. Each has other seeds."""

Announce = Callable[[Sequence[Essential]], object]
"""A callback that receives the missing essentials before their runs begin."""


def do_essentials(
    space: SearchSpace,
    profile: Profile,
    earlier: Sequence[Run],
    runner: Invocation,
    recorder: Recorder,
    announce: Announce,
) -> bool:
    """Executes runs until the list is done, or makes no progress. Returns False if a limit has ended that early.

    `earlier` are the runs of earlier invocations that count.
    """
    subject = Subject(space, profile, 0, Random(profile.first_seed))
    recorded: list[Essential] = []
    needed, tries, is_cut_short = None, 0, False
    while True:  # each round lowers the number of needed hits, or uses up a try
        runs = [*earlier, *runner.ended]
        essentials = checklist(space, profile, runs)[:ITEMS_MAX]
        missing = [essential for essential in essentials if not is_done(essential, runs)]
        still_needed = sum(hits_needed(essential, runs) for essential in missing)
        needed, tries = still_needed, tries + 1 if still_needed == needed else 0
        has_given_up = tries == _TRIES and not is_cut_short
        if has_given_up:
            essentials = [_with_obstacle(one, runs) if one in missing else one for one in essentials]
        if essentials != recorded or not essentials:
            recorder.append({"profile": {"essentials": [essential.to_json() for essential in essentials]}})
            recorded = essentials
        if not missing or has_given_up:
            return True
        if is_cut_short or FIRST_RUNS in missing:
            return False
        announce(missing)
        planned = plans_for_missing(subject, _next_hits(missing, runs, tries), runs)
        ended = len(runner.ended)
        runner.measure([first.plan for first in planned], None, [first.intent for first in planned])
        is_cut_short = len(runner.ended) < ended + len(planned)


def _next_hits(missing: Sequence[Essential], runs: Sequence[Run], tries: int) -> list[Essential]:
    """Returns what a round aims at. After one without a hit, that is a single hit, which fits into any load."""
    if tries:
        return [replace(missing[(tries - 1) % len(missing)], times=1)]
    return [replace(essential, times=hits_needed(essential, runs)) for essential in missing]


def _with_obstacle(essential: Essential, runs: Sequence[Run]) -> Essential:
    attempts = [run for run in runs if essential.family in (run.nemeses or ("",))]
    doubt = next((run.doubt for run in reversed(attempts) if run.doubt), "")
    return replace(essential, obstacle=doubt or "it took effect in no run that could be judged")


@dataclass(frozen=True, slots=True)
class Agenda:
    """The work of one invocation.

    Attributes:
        spaces: The targets to search.
        subjects: The systems to overload.
        tours: The situations of the targets that get a table of them.
        isolation: The isolation levels of the targets that get a table of them.
        before: The record of the earlier invocations.
        from_seed: The seed from which unused seeds are taken.
        is_blind: Whether the targets are searched without measuring them.
        failed_plans: The plans of earlier failures, which are repeated before anything else.
        named_faults: The faults of `--nemesis`, which the search injects before any others.
        is_test: Whether the command is `splitbrain test`, which does the essentials before any other work.
    """

    spaces: Sequence[SearchSpace]
    subjects: Sequence[overload.Subject]
    tours: Sequence[Tour]
    isolation: Survey
    before: Record
    from_seed: int
    is_blind: bool = False
    failed_plans: Sequence[Plan] = ()
    named_faults: Sequence[NamedFault] = ()
    is_test: bool = False


def run_phases(
    agenda: Agenda, runner: Invocation, recorder: Recorder, end_measuring: Callable[[], None], announce: Announce
) -> None:
    """Executes the phases in turn. Each does nothing once the runner has reached a limit.

    They are the earlier failures, the vendor's excuses, the overload, the first runs, a database's rows about its
    primary, its isolation table, and the search. `splitbrain test` makes the first runs, its essentials and those rows
    before the overload, and may exceed its minute for them.
    """
    spaces, isolation, before = agenda.spaces, agenda.isolation, agenda.before
    seeds, first_seed = before.seeds(agenda.from_seed), next(before.seeds(agenda.from_seed))
    record, call = recorder.read(), len(before.calls)
    evidence = record_of_build(record).runs
    runner.measure_for(LAST_FAILURE, agenda.failed_plans)
    runner.test_excuses(agenda.tours, isolation, first_seed)
    profiles: dict[str, Profile] = {}
    if agenda.is_test and spaces:
        [space], earlier = spaces, counted_runs(record, call)
        if earlier_outages(record, call):
            runner.end_overtime()
        is_new_build = not any(run.is_measuring and run.schedule != LAST_FAILURE for run in earlier)
        profiles = completed_profiles(spaces, recorder, runner, first_seed, again=is_new_build)
        if runner.has_mistake:
            return
        if not do_essentials(space, profiles[space.target.name], earlier, runner, recorder, announce):
            _recorded_chooser(agenda, profiles, evidence, runner, recorder)  # its scope says what is untried
            return
        runner.measure_for(SITUATION, failover_plans(agenda.tours, profiles, [*evidence, *runner.ended]))
    runner.end_overtime()
    Overloading(runner, recorder, seeds).search(agenda.subjects, is_whole_campaign=not spaces)
    if not profiles:
        profiles = {} if agenda.is_blind else completed_profiles(spaces, recorder, runner, first_seed)
        runner.measure_for(SITUATION, failover_plans(agenda.tours, profiles, [*evidence, *runner.ended]))
    end_measuring()
    isolation.profiles = profiles
    runner.survey(seeds, isolation, isolation.without_faults())
    runner.survey(seeds, isolation, isolation.with_faults())
    chooser = _recorded_chooser(agenda, profiles, evidence, runner, recorder)
    if spaces:
        situations = SituationSurvey(agenda.tours, profiles, [*evidence, *runner.ended])
        runner.search(seeds, chooser, survey=isolation, situations=situations)


def _recorded_chooser(
    agenda: Agenda, profiles: Mapping[str, Profile], evidence: Sequence[Run], runner: Invocation, recorder: Recorder
) -> Chooser:
    """Returns the chooser of the search, and records its scopes. `evidence` has the earlier runs of the build."""
    call = len(agenda.before.calls)
    first_runs = [replace(run, call=call) for run in runner.ended if run.is_measuring]
    earlier = without_repeats([*evidence, *first_runs])
    chooser = Chooser(agenda.spaces, profiles, earlier, call, named=agenda.named_faults, fits=runner.budget.fits)
    for scope in chooser.scopes():
        if scope != agenda.before.scopes.get(scope.target):
            recorder.append_scope(scope)
    return chooser


# Runs the search for a tipping point (`harness.search.overload`) as the first part of a campaign.

_SCHEDULE = "overload"


def subjects_of(spec: PluginSpec, bounds: Bounds) -> list[overload.Subject]:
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

    def subject(workload: str) -> overload.Subject:
        plan = Plan.build(fields | {"workload": workload, "expect": [NO_CLAIM], "seed": 0})
        return overload.Subject(resolve(plan), families=families)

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


def claims_of(subjects: Sequence[overload.Subject]) -> list[ClaimKey]:
    """Returns the claims without which the campaign does not pass."""
    plans = [(subject.experiment.plan, subject.claim_id) for subject in subjects if subject.triggers()]
    return [(plan.target.name, plan.workload.name, claim) for plan, claim in plans]


class Overloading:
    """Executes the runs of the searches, and records their results. A run that judges a claim uses up a seed."""

    def __init__(self, runner: Invocation, recorder: Recorder, seeds: Iterator[int]) -> None:
        self._runner = runner
        self._recorder = recorder
        self._seeds = seeds

    def search(self, subjects: Sequence[overload.Subject], *, is_whole_campaign: bool) -> None:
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

    def _execute(self, subject: overload.Subject, reserved: float, step: Step) -> Reading | None:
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


# Gets the profile of each target from the campaign's record, or else measures the target and records its profile.

_IMAGE_ID = re.compile(r"sha256:[0-9a-f]{64}")


def stored_profiles(menus: Sequence[SearchSpace], record: Record) -> dict[str, Profile]:
    """Returns the latest profile of each target that was measured as it is now, by the target's name."""
    return {
        menu.target.name: profile
        for menu in menus
        for line in record.profiles
        if (line.get("target"), line.get("bounds")) == (menu.target.name, menu.bounds.to_json())
        and (profile := Profile.from_json(line.get("measured")))
        and _is_current(profile, line.get("settings"), menu)
        and not _has_capped_failover(profile, menu)
    }


def _has_capped_failover(profile: Profile, menu: SearchSpace) -> bool:
    """Returns whether an earlier release has measured a replicated system. It gave a failover only a few seconds."""
    return "failover_ending" not in profile.model_fields_set and bool(groups_of(menu, profile))


def _is_current(profile: Profile, settings: str | None, menu: SearchSpace) -> bool:
    """Returns whether a profile describes a target. Without a hash of the settings, its roles must still exist."""
    if settings is not None:
        return settings == _settings(menu)
    ends = (role for dependency in profile.dependencies for role in (dependency.caller, dependency.callee))
    members = (role for group in profile.groups or () for role in group)
    roles = {*ends, *members, *profile.writers}
    return menu.system is None or roles <= {node.role for node in menu.system.nodes}


def _settings(menu: SearchSpace) -> str:
    """Returns a hash of the target's options, such as the services of a compose file.

    The IDs of images are omitted, so that a campaign continues its search after each new build.
    """
    text = _IMAGE_ID.sub("", repr(menu.target.options))
    return hashlib.sha256(text.encode(errors="replace")).hexdigest()[:12]


def completed_profiles(
    menus: Sequence[SearchSpace], recorder: Recorder, runner: Invocation, first_seed: int, *, again: bool = False
) -> dict[str, Profile]:
    """Returns the profiles, after those of the targets' first runs that no earlier invocation has finished.

    With `again`, a simulated target gets all of them. Real runs are not cached, and would never get any further.
    """

    def readings_of(menu: SearchSpace, batch: Batch) -> Sequence[Readings | None]:
        profiles[menu.target.name] = batch.known  # without an estimate, a run that overruns would not be ended
        if batch.is_trial:
            rejected = Readings(menu.system_with(1), is_flawless=False, wall_s=0)
            return runner.try_out(batch.plans, Instruments, rejected)
        return runner.measure(batch.plans, Instruments, batch.intents)

    runner.profiles = profiles = stored_profiles(menus, recorder.read())
    for menu in menus:
        known = profiles.get(menu.target.name)
        if known and again and menu.bounds.cluster == "sim":
            known = Profile(first_seed=known.first_seed)
        elif known and not known.pending:
            continue
        batches = first_runs(menu, known or Profile(first_seed=first_seed))
        profile = step_through(batches, partial(readings_of, menu))
        profiles[menu.target.name] = profile
        if profile.services and profile != known and not runner.has_mistake:
            entry: ProfileEntry = {
                "target": menu.target.name,
                "bounds": menu.bounds.to_json(),
                "measured": profile.to_json(),
                "settings": _settings(menu),
            }
            recorder.append({"profile": entry})
    return profiles
