# mypy: disallow-any-explicit
"""Executes the runs that the essentials still need, and keeps their list in the record."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace
from random import Random

from splitbrain.harness.batch.campaign._essentials import plans
from splitbrain.harness.batch.campaign._essentials.checklist import checklist
from splitbrain.harness.batch.campaign._essentials.essential import FIRST_RUNS, Essential
from splitbrain.harness.batch.campaign._essentials.evidence import hits_needed, is_done
from splitbrain.harness.batch.campaign._profiling.profile import Profile
from splitbrain.harness.batch.campaign._recording.record import ITEMS_MAX, Recorder
from splitbrain.harness.batch.campaign._recording.run import Run
from splitbrain.harness.batch.campaign._schedules.subject import Subject
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace
from splitbrain.harness.batch.campaign.runner import Runner

_TRIES = 3
"""The number of rounds in a row without a new hit after which an invocation gives up. Each has other seeds."""

Announce = Callable[[Sequence[Essential]], object]
"""A callback that receives the missing essentials before their runs begin."""


def do_essentials(
    space: SearchSpace, profile: Profile, earlier: Sequence[Run], runner: Runner, recorder: Recorder, announce: Announce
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
        planned = plans.for_missing(subject, _next_hits(missing, runs, tries), runs)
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
