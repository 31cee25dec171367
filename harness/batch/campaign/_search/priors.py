"""How likely the first run of each schedule is to find a bug in a system that has one.

The numbers are estimates from the benchmarks' bugs, and only their ratios matter. The chooser divides them by the cost
of a run, and lowers them as the schedule's experiments are tried.
"""

from __future__ import annotations

from typing import Literal, NamedTuple

from splitbrain.harness.batch.campaign._profiling.profile import Profile
from splitbrain.harness.batch.campaign._schedules import groups_of
from splitbrain.harness.batch.campaign._search.drafting import Draft
from splitbrain.harness.batch.campaign._search.schedule import TrialSchedule
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace
from splitbrain.harness.contracts._load.traits import traits_of

Kind = Literal["group", "application", "server", "python_store"]


class Prior(NamedTuple):
    """The likelihood for each kind of system, and the reason. It is 0 where the catalogue never has the schedule.

    Attributes:
        group: One replicated group of real programs.
        application: Several roles, some of which may form groups.
        server: A single node.
        python_store: A store that is a Python class. Few of these use consensus.
    """

    group: float
    application: float
    server: float
    python_store: float
    reason: str


# fmt: off
PRIORS = {
    # name                             group  app.  server Python
    "rotation":                  Prior(0.30,  0.10, 0,     0.20, "exposes any forgotten log entry, term or vote"),
    "failover":                  Prior(0.45,  0.08, 0,     0.20, "finds the stale reads around an election"),
    "returning-leader":          Prior(0.25,  0.08, 0,     0.20, "most bugs of log repair need a deposed leader"),
    "unsynced-acknowledgement":  Prior(0.20,  0.06, 0,     0.15, "cheap; alone finds a follower's early reply"),
    "deposed-leader":            Prior(0.20,  0.10, 0,     0.30, "the classic split brain"),
    "interrupted-write":         Prior(0.20,  0.06, 0,     0.15, "alone finds unsynced snapshots"),
    "blackout":                  Prior(0.20,  0.06, 0,     0.20, "finds a missing sync on all nodes"),
    "outage-in-partition":       Prior(0.18,  0.05, 0,     0.15, "finds much of what rotation finds"),
    "reconfiguration":           Prior(0.18,  0.05, 0,     0.15, "alone finds wrong quorums of even sizes"),
    "election":                  Prior(0.15,  0.04, 0,     0.10, "finds forgotten votes, but seldom"),
    "handover":                  Prior(0.15,  0.04, 0,     0.10, "finds commits of an earlier term, but seldom"),
    "crash-in-partition":        Prior(0.12,  0.04, 0,     0.15, "broad, and therefore seldom decisive"),
    "blackout-by-kills":         Prior(0.12,  0.04, 0,     0.10, "cheap; found a stream that vanishes"),
    "restarts-in-isolation":     Prior(0.12,  0.03, 0,     0.08, "found a hole in a log, but needs many seeds"),
    "repeated-forwards":         Prior(0.03,  0.03, 0,     0.08, "consensus libraries seldom retry"),
    "sweep":                     Prior(0,     0.70, 0.15,  0.05, "finds most planted bugs of applications"),
    "rare-requests":             Prior(0,     0.70, 0.05,  0.05, "finds the bugs of workflows that a sweep starves"),
    "crashes-and-slow-replicas": Prior(0,     0.45, 0,     0.30, "finds early acknowledgements and lost updates"),
    "slow-calls":                Prior(0,     0.45, 0,     0.20, "finds expired locks"),
    "connections":               Prior(0,     0.35, 0,     0.20, "finds stuck callers"),
    "outages":                   Prior(0,     0.30, 0,     0.20, "finds callers that give up after a few retries"),
    "dependencies":              Prior(0,     0.30, 0,     0.20, "stands for all scripts if no call was observed"),
    "lost-replies":              Prior(0,     0.25, 0.10,  0.05, "alone shows duplicates among few unknown outcomes"),
    "sweep-of-crashes":          Prior(0,     0.20, 0.15,  0.05, "finds gaps between two writes; kills are dear"),
    "crashes-of-stores":         Prior(0,     0.08, 0,     0.08, "applications mostly use mature stores"),
    "crashes":                   Prior(0.12,  0,    0.90,  0.30, "cheap; no replica repairs a partial write"),
    "torn-writes":               Prior(0.06,  0.05, 0.70,  0,    "other power losses seldom tear a record"),
    "filling-disk":              Prior(0.03,  0.03, 0.15,  0,    "alone makes writes short"),
    "contention":                Prior(0.25,  0.35, 0.40,  0.30, "races need no fault, and faults hide them"),
    "crash-under-load":          Prior(0.18,  0.08, 0.25,  0.12, "found members that disagree after a kill"),
    "interrupted-command":       Prior(0.22,  0.10, 0.25,  0.10, "found a crash during a defragmentation"),
    "stragglers":                Prior(0.06,  0.15, 0,     0.80, "finds most bugs of locks and leases"),
    "repeated-restarts":         Prior(0.04,  0.25, 0.10,  0.08, "finds pools and retry counts that never reset"),
    "long-outage":               Prior(0.05,  0.15, 0.08,  0.10, "finds expired sessions and evicted members"),
    "quiet-time":                Prior(0.05,  0.15, 0.20,  0.10, "periodic jobs act on what a fault has left"),
    "clock-steps":               Prior(0.10,  0.10, 0.30,  0.25, "servers use the wall clock, replicated ones too"),
    "clock-weeks":               Prior(0.03,  0.10, 0.25,  0.10, "servers divide and expire their files by date"),
    "rolling-restart":           Prior(0.04,  0.10, 0.15,  0.08, "alone runs the shutdown code"),
    "region-cut-off":            Prior(0.40,  0.40, 0,     0.40, "the user has asked about regions"),
    "region-lost":               Prior(0.40,  0.40, 0,     0.40, "the user has asked about regions"),
    "region-slow":               Prior(0.30,  0.30, 0,     0.30, "the user has asked about regions"),
    "trial":                     Prior(0.30,  0.30, 0.30,  0.40, "the target's author knows its weak points"),
    "swarm":                     Prior(0.08,  0.12, 0.12,  0.20, "finds what no schedule was written for"),
    "one-family":                Prior(0.05,  0.08, 0.10,  0.12, "ensures that every claimed fault is tried"),
    "no-faults":                 Prior(0.02,  0.03, 0.04,  0.06, "ensures that every claim has a plan"),
}
# fmt: on

_UNLISTED = Prior(0.1, 0.1, 0.1, 0.1, "nothing is known of the schedule")

_MILD = 0.7
"""The factor for a run that cannot have the slow conditions and crowds that its schedule allows.

With this value, a claim about time gets about the third run of a schedule.
"""

_BLIND_WORKLOAD = 0.4
"""The factor for a workload that does not detect the schedule's symptom well, if another one does."""

_OWN_LOAD = 0.25
"""The factor for test commands without faults. They set their own load, so the run nearly repeats a measuring run."""

_STAND_IN = 0.5
"""The factor for a run in which another family stands in for a fault."""

_DROPPED_OF_COMBINATION, _DROPPED_OTHERWISE = 0.25, 0.7
"""The factors for each family that a run leaves out. Faults that were to act together lose most of their point."""


def kind_of(space: SearchSpace, profile: Profile) -> Kind:
    if space.bounds.cluster == "sim" and not space.runs_programs:
        return "python_store"
    if space.system and len(space.system.roles) > 1 and not _is_one_group(space, profile):
        return "application"
    return "group" if groups_of(space, profile) else "server"


def _is_one_group(space: SearchSpace, profile: Profile) -> bool:
    """Returns whether all roles that faults may affect belong to one replicated group. Others may hold the tests."""
    exposed = {role for role in space.system_with(1).roles if space.exposed("kill", role)}
    return any(exposed <= set(group) for group in groups_of(space, profile))


def likelihood(space: SearchSpace, kind: Kind, draft: Draft) -> float:
    """Returns the prior of a draft's schedule, lowered for each way in which the draft falls short of it."""
    schedule = draft.schedule
    prior = PRIORS.get(schedule.name, _UNLISTED)
    # The options of a campaign can bring a schedule to a kind of system for which it was not meant.
    value: float = getattr(prior, kind) or min(filter(None, prior[:4]))
    if isinstance(schedule, TrialSchedule):
        return value
    if not draft.can_be_harsh and schedule.conditions.is_harsh is not False:
        value *= _MILD
    detecting = [workload for workload, symptoms in space.detects.items() if schedule.load.symptom in symptoms]
    if detecting and draft.workload not in detecting:
        value *= _BLIND_WORKLOAD
    if not traits_of(draft.workload).has_clients and not draft.faults:
        value *= _OWN_LOAD
    if draft.has_stand_in:
        value *= _STAND_IN
    for _ in draft.dropped:
        value *= _DROPPED_OF_COMBINATION if draft.breaks_combination else _DROPPED_OTHERWISE
    return value
