"""The released `Draft`, and the function that made one."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from random import Random

from splitbrain._compat.campaign import schedules
from splitbrain._compat.campaign.schedules import Schedule
from splitbrain.harness.batch.campaign._search import drafting
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace
from splitbrain.harness.contracts.claims import Claim
from splitbrain.harness.running.planning.plan import PluginSpec


@dataclass(frozen=True, slots=True)
class Draft:
    """The parts of a plan that decide what its run covers.

    `faults` has one entry for each family, unless the schedule has a script. `checked` and `skipped` are the claims
    that cover the faults.
    """

    schedule: Schedule
    workload: str
    nodes: int
    faults: Sequence[PluginSpec]
    checked: Sequence[Claim]
    skipped: Sequence[Claim] = ()

    @property
    def families(self) -> list[str]:
        return list(dict.fromkeys(one.name for one in self.faults))


def draft_of(menu: SearchSpace, schedule: Schedule, workload: str, random: Random) -> Draft | None:
    """Returns a draft, or None if the schedule is impossible or no claim about the workload covers it."""
    drafts = drafting.drafts(menu, schedules.as_current(schedule), random)
    fitting = [draft for draft in drafts if draft.workload == workload and (schedule.script or not draft.is_adapted)]
    if not fitting:
        return None
    complete = [draft for draft in fitting if not draft.is_adapted]
    return as_released(random.choice(complete or fitting))


def as_released(draft: drafting.Draft) -> Draft:
    schedule = schedules.as_released(draft.schedule)
    return Draft(schedule, draft.workload, draft.nodes, draft.faults, draft.checked, draft.skipped)


def as_current(draft: Draft) -> drafting.Draft:
    schedule = schedules.as_current(draft.schedule)
    return drafting.Draft(schedule, draft.workload, draft.nodes, draft.faults, draft.checked, draft.skipped)
