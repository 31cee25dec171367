"""How likely the first run of each schedule is to find a bug in a system that has one.

A prior is the schedule's measured hit rate (`tallies`), weighed against an initial value. The chooser divides it by the
cost of a run, and lowers it as the schedule's experiments are tried.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Literal, NamedTuple

from splitbrain.harness.batch.campaign._profiling.profile import Profile
from splitbrain.harness.batch.campaign._schedules import groups_of
from splitbrain.harness.batch.campaign._schedules.sweeps import SWEEP_OF_COMMANDS
from splitbrain.harness.batch.campaign._search.drafting import Draft
from splitbrain.harness.batch.campaign._search.schedule import TrialSchedule
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace
from splitbrain.harness.batch.campaign._search.tallies import TALLIES
from splitbrain.harness.contracts._load.traits import traits_of
from splitbrain.harness.contracts.dependencies import CLIENTS
from splitbrain.harness.running.planning.plan import PluginSpec

Kind = Literal["group", "application", "server", "python_store"]


class Prior(NamedTuple):
    """The initial value for each kind of system. It is 0 where the catalogue never has the schedule.

    Attributes:
        group: A replicated group of real programs to which the clients connect, with any roles that assist it.
        application: Several roles, some of which may form groups.
        server: A single node.
        python_store: A store that is a Python class. Few of these use consensus.
        reason: The bug that the schedule is kept for, by its name in the benchmark or the tests; or another reason.
    """

    group: float
    application: float
    server: float
    python_store: float
    reason: str


# fmt: off
PRIORS = {
    # name                             group  app.  server Python
    "rotation":                  Prior(0.30,  0.10, 0,     0.20, "pysyncobj-restart"),
    "failover":                  Prior(0.45,  0.08, 0,     0.20, "etcd/reads-unconfirmed"),
    "late-replies":              Prior(0.35,  0.08, 0,     0,    "an old heartbeat confirms a new read"),
    "returning-leader":          Prior(0.25,  0.08, 0,     0.20, "etcd-watch-back-in-time"),
    "unsynced-acknowledgement":  Prior(0.20,  0.06, 0,     0.15, "hashicorp-raft/follower-acks-early"),
    "deposed-leader":            Prior(0.20,  0.10, 0,     0.30, "raft/stale-leader-reads"),
    "absent-member":             Prior(0.45,  0.10, 0,     0.40, "stands in for the schedules of elections"),
    "interrupted-write":         Prior(0.20,  0.06, 0,     0.15, "hashicorp-raft/snapshot-unsynced"),
    "blackout":                  Prior(0.20,  0.06, 0,     0.20, "dynamo/acknowledged-in-memory"),
    "outage-in-partition":       Prior(0.18,  0.05, 0,     0.15, "etcd/entries-unsynced"),
    "reconfiguration":           Prior(0.18,  0.05, 0,     0.15, "hashicorp-raft/even-quorum"),
    "election":                  Prior(0.15,  0.04, 0,     0.10, "raft/forgets-votes"),
    "handover":                  Prior(0.15,  0.04, 0,     0.10, "hashicorp-raft/commits-old-term"),
    "blackout-by-kills":         Prior(0.12,  0.04, 0,     0.10, "nats-stream-vanishes"),
    "restarts-in-isolation":     Prior(0.12,  0.03, 0,     0.08, "zookeeper-hole-in-log"),
    "sweep":                     Prior(0.40,  0.70, 0.15,  0.05, "post_retry, stale-snapshot"),
    "sweep-of-commands":         Prior(0.35,  0.45, 0.05,  0,    "a command takes a lost reply for a failure"),
    "sweep-of-clients":          Prior(0,     0.05, 0,     0,    "drivers repeat requests"),
    "rare-requests":             Prior(0.05,  0.70, 0.05,  0.05, "double_refund"),
    "crashes-and-slow-replicas": Prior(0.15,  0.30, 0,     0.30, "ack_early, on a cluster without sweeps"),
    "slow-calls":                Prior(0.10,  0.45, 0,     0.20, "no_fence"),
    "connections":               Prior(0.10,  0.35, 0,     0.20, "no_timeout"),
    "outages":                   Prior(0.10,  0.30, 0,     0.20, "bullmq"),
    "lost-replies":              Prior(0.10,  0.25, 0.10,  0.08, "redis-py"),
    "sweep-of-crashes":          Prior(0.06,  0.50, 0.15,  0.05, "dual_write"),
    "crashes":                   Prior(0.12,  0,    0.90,  0.30, "meilisearch-2"),
    "crash-points":              Prior(0.06,  0.35, 0.90,  0,    "torn-record, short-write, 07-metering"),
    "contention":                Prior(0.25,  0.35, 0.40,  0.30, "postgresql-unseen-insert"),
    "crash-under-load":          Prior(0.18,  0.08, 0.25,  0.12, "etcd-members-disagree"),
    "interrupted-command":       Prior(0.22,  0.10, 0.25,  0.10, "etcd-crash-in-defragmentation"),
    "stragglers":                Prior(0.06,  0.15, 0,     0.80, "leases/no-fence"),
    "repeated-restarts":         Prior(0.04,  0.25, 0.10,  0.08, "patient_worker.py restarts"),
    "long-outage":               Prior(0.05,  0.15, 0.08,  0.10, "patient_worker.py minutes"),
    "quiet-time":                Prior(0.05,  0.15, 0.20,  0.10, "periodic jobs act on what a fault has left"),
    "clock-steps":               Prior(0.10,  0.10, 0.30,  0.25, "valkey-1"),
    "wrong-clock":               Prior(0.15,  0.10, 0.10,  0.25, "01-wall-clock-lease"),
    "region-cut-off":            Prior(0.40,  0.40, 0,     0.40, "the user has asked about regions"),
    "region-lost":               Prior(0.40,  0.40, 0,     0.40, "the user has asked about regions"),
    "trial":                     Prior(0.30,  0.30, 0.30,  0.40, "the target's author knows its weak points"),
    "swarm":                     Prior(0.08,  0.12, 0.12,  0.20, "finds what no schedule was written for"),
    "one-family":                Prior(0.05,  0.08, 0.10,  0.25, "ensures that every claimed fault is tried"),
    "no-faults":                 Prior(0.02,  0.03, 0.04,  0.06, "ensures that every claim has a plan"),
}
# fmt: on

_UNLISTED = Prior(0.1, 0.1, 0.1, 0.1, "nothing is known of the schedule")

_INITIAL_BUGS = 10
"""The number of measured bugs that count as much as an initial value. With fewer, one lucky run reorders a campaign."""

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
    """Returns whether a replicated group is the subject. Other roles may hold the tests, or assist the group."""
    system = space.system_with(1)
    exposed = {role for role in system.roles if space.exposed("kill", role)}
    entries = {service.role for service in profile.services if service.is_entry}
    return any(exposed <= set(group) or (entries and entries <= set(group)) for group in groups_of(space, profile))


def prior(schedule: str, kind: Kind, tallies: Mapping[str, tuple[float, int]]) -> float:
    """Returns the prior of a schedule, given the tallies of this kind of system."""
    row = PRIORS.get(schedule, _UNLISTED)
    # The options of a campaign can bring a schedule to a kind of system for which it was not meant.
    initial: float = getattr(row, kind) or min(filter(None, row[:4]))
    hits, bugs = tallies.get(schedule, (0, 0))
    return (hits + _INITIAL_BUGS * initial) / (bugs + _INITIAL_BUGS)


def likelihood(space: SearchSpace, kind: Kind, draft: Draft) -> float:
    """Returns the prior of a draft's schedule, lowered for each way in which the draft falls short of it."""
    schedule = draft.schedule
    if kind == "application" and schedule.name != SWEEP_OF_COMMANDS and any(map(_includes_clients, draft.faults)):
        kind = "server"  # the sweeps owe their place in an application to the requests between its roles
    value = prior(schedule.name, kind, TALLIES[kind])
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


def _includes_clients(fault: PluginSpec) -> bool:
    callers = fault.options.get("callers")
    return isinstance(callers, list) and CLIENTS in callers
