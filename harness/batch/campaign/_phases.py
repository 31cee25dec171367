# mypy: disallow-any-explicit
"""The order in which one invocation of a campaign does its work."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace

from splitbrain.harness.batch._overload import Subject
from splitbrain.harness.batch.campaign._essentials.evidence import counted_runs
from splitbrain.harness.batch.campaign._essentials.work import Announce, do_essentials
from splitbrain.harness.batch.campaign._isolation import Survey
from splitbrain.harness.batch.campaign._profiling import stored_profiles
from splitbrain.harness.batch.campaign._profiling.profile import Profile
from splitbrain.harness.batch.campaign._recording.builds import of_build
from splitbrain.harness.batch.campaign._recording.call import NamedFault
from splitbrain.harness.batch.campaign._recording.record import Record, Recorder
from splitbrain.harness.batch.campaign._recording.run import Run, without_repeats
from splitbrain.harness.batch.campaign._results.own_evidence import LAST_FAILURE, earlier_outages
from splitbrain.harness.batch.campaign._search.chooser import Chooser
from splitbrain.harness.batch.campaign._search.overloading import Overloading
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace
from splitbrain.harness.batch.campaign._situations.survey import SCHEDULE as SITUATION
from splitbrain.harness.batch.campaign._situations.survey import SituationSurvey, Tour, failover_plans
from splitbrain.harness.batch.campaign.runner import Runner
from splitbrain.harness.running.planning.plan import Plan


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
    subjects: Sequence[Subject]
    tours: Sequence[Tour]
    isolation: Survey
    before: Record
    from_seed: int
    is_blind: bool = False
    failed_plans: Sequence[Plan] = ()
    named_faults: Sequence[NamedFault] = ()
    is_test: bool = False


def run_phases(
    agenda: Agenda, runner: Runner, recorder: Recorder, end_measuring: Callable[[], None], announce: Announce
) -> None:
    """Executes the phases in turn. Each does nothing once the runner has reached a limit.

    They are the earlier failures, the overload, the first runs, a database's rows about its primary, its isolation
    table, and the search. `splitbrain test` makes the first runs, its essentials and those rows before the overload,
    and may exceed its minute for them.
    """
    spaces, isolation, before = agenda.spaces, agenda.isolation, agenda.before
    seeds, first_seed = before.seeds(agenda.from_seed), next(before.seeds(agenda.from_seed))
    record, call = recorder.read(), len(before.calls)
    evidence = of_build(record).runs
    runner.measure_for(LAST_FAILURE, agenda.failed_plans)
    profiles: dict[str, Profile] = {}
    if agenda.is_test and spaces:
        [space], earlier = spaces, counted_runs(record, call)
        if earlier_outages(record, call):
            runner.end_overtime()
        is_new_build = not any(run.is_measuring and run.schedule != LAST_FAILURE for run in earlier)
        profiles = stored_profiles.completed(spaces, recorder, runner, first_seed, again=is_new_build)
        if runner.has_mistake:
            return
        if not do_essentials(space, profiles[space.target.name], earlier, runner, recorder, announce):
            _recorded_chooser(agenda, profiles, evidence, runner, recorder)  # its scope says what is untried
            return
        runner.measure_for(SITUATION, failover_plans(agenda.tours, profiles, [*evidence, *runner.ended]))
    runner.end_overtime()
    Overloading(runner, recorder, seeds).search(agenda.subjects, is_whole_campaign=not spaces)
    if not profiles:
        profiles = {} if agenda.is_blind else stored_profiles.completed(spaces, recorder, runner, first_seed)
        runner.measure_for(SITUATION, failover_plans(agenda.tours, profiles, [*evidence, *runner.ended]))
    end_measuring()
    isolation.profiles = profiles
    runner.survey(seeds, isolation, isolation.without_faults())
    runner.measure([] if agenda.is_blind else isolation.measuring_plans(first_seed), None)
    runner.survey(seeds, isolation, isolation.with_faults())
    chooser = _recorded_chooser(agenda, profiles, evidence, runner, recorder)
    if spaces:
        situations = SituationSurvey(agenda.tours, profiles, [*evidence, *runner.ended])
        runner.search(seeds, chooser, survey=isolation, situations=situations)


def _recorded_chooser(
    agenda: Agenda, profiles: Mapping[str, Profile], evidence: Sequence[Run], runner: Runner, recorder: Recorder
) -> Chooser:
    """Returns the chooser of the search, and records its scopes. `evidence` has the earlier runs of the build."""
    call = len(agenda.before.calls)
    first_runs = [replace(run, call=call) for run in runner.ended if run.is_measuring]
    earlier = without_repeats([*evidence, *first_runs])
    chooser = Chooser(agenda.spaces, profiles, earlier, call, named=agenda.named_faults, fits=runner.fits)
    for scope in chooser.scopes():
        if scope != agenda.before.scopes.get(scope.target):
            recorder.append_scope(scope)
    return chooser
