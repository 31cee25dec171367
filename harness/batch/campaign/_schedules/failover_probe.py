"""The script of the measuring run that finds out how long a failover takes."""

from __future__ import annotations

from splitbrain.harness.batch.campaign._profiling.profile import Profile
from splitbrain.harness.batch.campaign._schedules.scripts import within
from splitbrain.harness.batch.campaign._schedules.subject import USUAL_NODES, groups_of
from splitbrain.harness.batch.campaign._search.failover_waits import HELD_S, warm_up_s
from splitbrain.harness.batch.campaign._search.schedule import Conditions, Episode, Load, ScriptedSchedule
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace
from splitbrain.harness.contracts._draws.parameters import ONE_PRIMARY
from splitbrain.harness.contracts.workload import LOST_WRITES

_FAMILIES = ("partition", "kill", "pause")
"""The faults that take a primary away, the best first. One that is cut off may accept writes that are then lost."""

UNTIL_A_FAILOVER = "until a failover"
"""The variant of the fault."""

_RATE = 20


def failover_probes(space: SearchSpace, profile: Profile) -> list[ScriptedSchedule]:
    """Returns alternative scripts, the best first. Each takes one primary away until another node has taken over."""
    system = space.system_with(USUAL_NODES)
    groups = groups_of(space, profile)
    serving = [group for group in groups if not set(system.select(group)).isdisjoint(system.serving)]
    roles = [role for group in serving or groups for role in group]
    return [
        ScriptedSchedule(
            "probe",
            [
                Episode(
                    within(roles, family, targets=ONE_PRIMARY),
                    warm_up_s(space),
                    HELD_S,
                    variant=UNTIL_A_FAILOVER,
                    until_failover=True,
                )
            ],
            about=family,
            load=Load(rates=(_RATE,), crowds=0, is_impatient=True, symptom=LOST_WRITES, reveals=0),
            conditions=Conditions(nodes=(USUAL_NODES,), variants=0, is_harsh=True),
        )
        for family in _FAMILIES
    ]
