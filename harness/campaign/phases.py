# mypy: disallow-any-explicit
"""The phases of one invocation of a campaign, and the order in which it goes through them."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from splitbrain.harness.campaign.essentials import standing
from splitbrain.harness.campaign.essentials.rounds import rounds
from splitbrain.harness.campaign.isolation import Survey, system_of
from splitbrain.harness.campaign.overloading import Overloading
from splitbrain.harness.campaign.profiles import completed_profiles
from splitbrain.harness.campaign.recording import record_of_build
from splitbrain.harness.campaign.results import LAST_FAILURE, earlier_outages
from splitbrain.harness.campaign.runner import Invocation
from splitbrain.harness.campaign.seeded_search import SeededSearch
from splitbrain.harness.campaign.surprises import prospects_of
from splitbrain.harness.documents.campaign_record import ProspectsEntry
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.search import overload, survey
from splitbrain.harness.search.chooser import Chooser
from splitbrain.harness.search.excursions import EXCUSE, GAP, LONG, Excursion, Explorer
from splitbrain.harness.search.goals import Errand, Goal, Seeds
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.record import FIRST_RUNS, Essential, NamedFault, Record, Recorder
from splitbrain.harness.search.recorded_run import Run, without_repeats
from splitbrain.harness.search.space import SearchSpace
from splitbrain.harness.search.survey import Tour

Announce = Callable[[Sequence[Essential]], object]
"""A callback that receives the missing essentials before their runs begin."""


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

    They are the earlier failures, the vendor's excuses, the first runs, a database's first long run, the essentials,
    its rows about the primary, the overload, and the search. `splitbrain test` may exceed its minute for those before
    the overload.
    """
    spaces, record, call = agenda.spaces, recorder.read(), len(agenda.before.calls)
    seeds = Seeds(agenda.before.seeds(agenda.from_seed), runner.settings.runs_max)
    evidence, counted = record_of_build(record).runs, standing.counted_runs(record, call)
    runner.repeat_failures(agenda.failed_plans)
    explorers = _recorded_explorers(agenda, seeds.next, runner, recorder)
    runner.measure([_errand(excursion) for explorer in explorers.values() for excursion in explorer.first_runs()])
    if earlier_outages(record, call):
        runner.end_overtime()
    is_new_build = agenda.is_test and not any(run.is_measuring and run.schedule != LAST_FAILURE for run in counted)
    profiles = {} if agenda.is_blind else completed_profiles(spaces, recorder, runner, seeds.next, again=is_new_build)
    if runner.has_mistake:
        return
    exploring = [_Exploring(name, explorers[name], profiles.get(name), runner.ended) for name in explorers]
    runner.measure([errand for goal in exploring for errand in goal.begin_first_long_run()])
    for space in spaces if agenda.is_test else ():
        if not do_essentials(space, profiles[space.target.name], counted, runner, recorder, announce):
            _recorded_chooser(agenda, profiles, evidence, runner, recorder)  # its scope says what is untried
            return
    situations = survey.table(agenda.tours, profiles, [*evidence, *runner.ended], seeds)
    runner.pursue(situations)
    runner.end_overtime()
    Overloading(runner, recorder, seeds).search(agenda.subjects, is_whole_campaign=not spaces)
    end_measuring()
    chooser = _recorded_chooser(agenda, profiles, evidence, runner, recorder)
    if spaces:
        # Whoever has named the faults would not gain from other plans.
        may_replace = all(space.bounds.families is None for space in spaces)
        search = SeededSearch(chooser, seeds, runner.ended, may_replace=may_replace)
        runner.pursue(*exploring, agenda.isolation.table(profiles, seeds), situations, search)


def do_essentials(
    space: SearchSpace,
    profile: Profile,
    earlier: Sequence[Run],
    runner: Invocation,
    recorder: Recorder,
    announce: Announce,
) -> bool:
    """Executes the rounds, and keeps their list in the record. Returns False if a limit has ended them early.

    `earlier` are the runs of earlier invocations that count.
    """
    recorded, is_cut_short = None, False
    for essentials, missing, plans in rounds(space, profile, lambda: [*earlier, *runner.ended]):
        if is_cut_short:  # the limit is no obstacle
            essentials = [replace(essential, obstacle="") for essential in essentials]
        if essentials != recorded:
            recorder.append({"profile": {"essentials": [essential.to_json() for essential in essentials]}})
            recorded = essentials
        if missing and (is_cut_short or FIRST_RUNS in missing):
            return False
        announce(missing)
        expected = len(runner.ended) + len(plans)
        runner.measure([Errand(first.plan, intent=first.intent) for first in plans])
        is_cut_short = len(runner.ended) < expected
    return True


def _recorded_chooser(
    agenda: Agenda, profiles: Mapping[str, Profile], evidence: Sequence[Run], runner: Invocation, recorder: Recorder
) -> Chooser:
    """Returns the chooser of the search, and records its scopes. `evidence` has the earlier runs of the build."""
    call = len(agenda.before.calls)
    first_runs = [replace(run, call=call) for run in runner.ended if run.is_measuring]
    earlier, counted = without_repeats([*evidence, *first_runs]), standing.evidence(recorder.read(), call)
    chooser = Chooser(agenda.spaces, profiles, earlier, counted, named=agenda.named_faults, fits=runner.budget.fits)
    for scope in chooser.scopes():
        if scope != agenda.before.scopes.get(scope.target):
            recorder.append_scope(scope)
    return chooser


def _recorded_explorers(agenda: Agenda, first_seed: int, runner: Invocation, recorder: Recorder) -> dict[str, Explorer]:
    """Returns the explorer of each database, and records what it is to explore."""
    record = record_of_build(recorder.read())
    earlier = [run for run in record.runs if run.call < len(record.calls) - 1]
    explorers = {}
    for tour in agenda.tours:
        prospects: ProspectsEntry = {"excuses": [], "gaps": {}}
        recorded = prospects_of(record).get(tour.target, prospects)
        if tour.space.is_database:
            levels = agenda.isolation.other_levels(tour)
            explorers[tour.target] = Explorer(tour, levels, Profile(first_seed=first_seed), earlier)
            prospects = explorers[tour.target].to_json()
        if runner.settings.is_strict:
            prospects = {**prospects, "is_strict": True}
        if prospects != recorded:
            recorder.append({"profile": {"target": tour.target, "prospects": prospects}})
    return explorers


class _Exploring(Goal):
    """The excursions of a database. They come one at a time, because their share is known only when each has ended."""

    def __init__(self, target: str, explorer: Explorer, profile: Profile | None, ended: Sequence[Run]) -> None:
        self._target, self._explorer, self._ended = target, explorer, ended
        self._opening: int | None = None
        """The number of the database's runs before the search. It is known once the search first asks for a run."""
        explorer.profile = profile or explorer.profile

    def begin_first_long_run(self) -> Iterator[Errand]:
        """That run does not wait for its share, because the essentials alone may use up the budget."""
        if excursion := self._explorer.first_long_run():
            self._explorer.begin(excursion)
            yield _errand(excursion)

    def due(self, running: Sequence[Errand]) -> Iterator[Errand]:
        own = [run for run in self._ended if system_of(run) == self._target]
        if self._opening is None:
            self._opening = len(own)
        if not any(errand.schedule in (EXCUSE, LONG, GAP) for errand in running):
            yield from map(_errand, self._explorer.due(own, self._opening))

    def begin(self, errand: Errand) -> None:
        self._explorer.begin(Excursion(errand.plan, errand.schedule, errand.target))


def _errand(excursion: Excursion) -> Errand:
    return Errand(excursion.plan, excursion.schedule, excursion.target, may_fill_table=False)
