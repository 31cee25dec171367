"""The released functions that made the plan of a draft, and the values that they used."""

from __future__ import annotations

from dataclasses import replace

from splitbrain._compat.campaign.drafts import Draft, as_current, draft_of
from splitbrain._compat.campaign.schedules import SWARM, Schedule
from splitbrain.harness.batch.campaign._profiling.profile import Profile
from splitbrain.harness.batch.campaign._search import plans
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace
from splitbrain.harness.contracts.randomness import Streams, dealt
from splitbrain.harness.running.planning.plan import Plan

CLIENTS = (5, 10, 15)
CROWDS = (24, 48)
EXTENSION = 2
LARGE_VALUES = ("4KB", "64KB", "300KB")
OPERATIONS, OPERATIONS_MAX = 1200, 2400
RECOVERY_S = 2.0
RECOVERIES_S = (1.0, 2.0, 4.0)
ROOM = 4
SYNCED_SETUPS = 0.75
TIME_S_MIN, TIME_S = 12.0, 30.0
TIMEOUT_S_MIN = 0.5


def scheduled_plan(menu: SearchSpace, seed: int) -> Plan:
    """Returns a plan with random faults from `menu.regimes`. The run checks every claim that covers them."""
    workloads = sorted({claim.workload for claim in menu.claims} & menu.regimes.keys())
    workload, random = dealt("workloads", workloads, seed), Streams(seed).stream("draft")
    draft = draft_of(menu, replace(SWARM, is_harsh=False), workload, random)
    draft = draft or draft_of(menu, Schedule("no-faults", (), others=0, is_harsh=False), workload, random)
    assert draft is not None, "every workload of a search space has a claim, which covers a run without faults"
    return plan_of(menu, Profile(), draft, seed, 0)


def plan_of(menu: SearchSpace, profile: Profile, draft: Draft, seed: int, depth: int) -> Plan:
    """Returns the plan of a draft. `depth` is the number of earlier runs of its schedule."""
    return plans.plan_of(menu, profile, as_current(draft), seed, depth)
