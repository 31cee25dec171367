"""Assembles the load phase of a run: the clients' operations and the fault schedules, in parallel."""

from __future__ import annotations

from collections.abc import Sequence

from splitbrain.harness.contracts._draws.parameters import ONE_PRIMARY
from splitbrain.harness.contracts._load.demand import Demand
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.faults import family_of
from splitbrain.harness.contracts.generators import Generator, any, clients, concat, phases, sleep, time_limit
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.nemesis import Nemesis
from splitbrain.harness.contracts.optional_attributes import OfWorkload
from splitbrain.harness.running.execution._clients.stand_ins import StandIns
from splitbrain.harness.running.execution._faults.active_faults import InForce
from splitbrain.harness.running.execution._faults.first_starts import FirstStartInjector, SetUp, can_hit_first_start
from splitbrain.harness.running.execution._faults.injector import FaultInjector, healing
from splitbrain.harness.running.execution._faults.leader_aim import (
    KnownLeaders,
    LeaderInjector,
    asks_for_leader,
    groups_of,
)
from splitbrain.harness.running.execution._faults.one_primary import Acknowledging
from splitbrain.harness.running.execution._faults.pacing import paced
from splitbrain.harness.running.execution._faults.primaries import PrimaryWatch
from splitbrain.harness.running.execution._faults.schedule import schedule, when_of
from splitbrain.harness.running.execution._faults.sweeping import HitInjector, SweepInjector, sweeps
from splitbrain.harness.running.execution._faults.takeover import Takeovers
from splitbrain.harness.running.execution._faults.timed_faults import faults_of
from splitbrain.harness.running.execution._faults.timing import timing_of
from splitbrain.harness.running.execution._faults.triggering import TriggerInjector, has_triggers
from splitbrain.harness.running.execution._loads.arrivals import fixed_arrivals
from splitbrain.harness.running.execution._loads.extension import extended, has_coverage
from splitbrain.harness.running.execution._loads.holding import holding
from splitbrain.harness.running.execution._loads.plan_clock import HeldFaults, OnPlanClock, PlanClock, Requests
from splitbrain.harness.running.execution._loads.racing import Racing
from splitbrain.harness.running.execution._loads.rereading import rereading
from splitbrain.harness.running.execution._loads.standing_in import StandingIn
from splitbrain.harness.running.execution._observing.traffic import InferredLeaders
from splitbrain.harness.running.execution.live_checks import Recorded
from splitbrain.harness.running.planning._loads.fixed_load import fixed_rate
from splitbrain.harness.running.planning._loads.resting_keys import REGISTERS, checks_losses
from splitbrain.harness.running.planning._nemeses.aiming import Aimed
from splitbrain.harness.running.planning._resolving.experiment import Experiment

_OVERWRITING = (*REGISTERS, "dns", "catalog")
"""The workloads in which a write can hide the loss of an earlier one."""


def injectors_of(
    experiment: Experiment, cluster: Cluster, in_force: InForce, watch: PrimaryWatch, set_up: SetUp | None = None
) -> list[FaultInjector]:
    """Returns an injector for each nemesis of the experiment. Hits in the first start need `set_up`."""
    target, plan = experiment.target, experiment.plan
    largest_role = max(experiment.system.roles.values(), key=len, default=cluster.nodes)
    inferred = InferredLeaders(target, cluster, largest_role) if plan.infer_leader else None
    leaders = KnownLeaders(target, cluster, inferred, watch)

    def injector_of(nemesis: Nemesis) -> FaultInjector:
        if sweeps(nemesis, experiment):
            return SweepInjector(nemesis, cluster, experiment, in_force)
        if has_triggers(nemesis, experiment):
            if set_up and can_hit_first_start(nemesis, experiment):
                return FirstStartInjector(nemesis, cluster, experiment, in_force, leaders, set_up)
            return TriggerInjector(nemesis, cluster, experiment, in_force, leaders)
        if asks_for_leader(nemesis.family, plan):
            return LeaderInjector(nemesis, cluster, experiment, in_force, leaders)
        return FaultInjector(nemesis, cluster, target, in_force, leaders, plan.await_recovery)

    return [injector_of(nemesis) for nemesis in experiment.nemeses]


def after_first_starts(injectors: Sequence[FaultInjector], load: Generator) -> Generator:
    """Returns the hits in the first start, if a nemesis can have any, followed by `load`."""
    openings = [injector.opening() for injector in injectors if isinstance(injector, FirstStartInjector)]
    return phases(*openings, load) if openings else load


def load_of(
    experiment: Experiment,
    injectors: Sequence[FaultInjector],
    recorded: Recorded,
    takeovers: Takeovers,
    workload: Generator | None = None,
    stand_ins: StandIns | None = None,
    demand: Demand | None = None,
) -> Generator:
    """Returns the generator of the load phase, which ends after the plan's `time` and any extension.

    `workload` replaces the generator of the experiment's workload.
    """
    plan = experiment.plan
    faults = [_faults(experiment, injector) for injector in injectors]
    workload = workload or experiment.workload.generator()
    requests = _requests(experiment, injectors, workload, stand_ins, demand or Demand())
    listening = [injector for injector in injectors if ONE_PRIMARY in groups_of(injector.nemesis.family, plan)]
    if listening and experiment.load.has_clients:
        requests = Acknowledging(tuple(injector.acknowledgements for injector in listening), requests)
    keys = OfWorkload(experiment.workload).keys_to_write

    def is_covered() -> bool:
        return has_coverage(History(recorded.history()), plan.families, keys, experiment.planned)

    def limited(load: Generator) -> Generator:
        return extended(load, plan.time, plan.extend, is_covered, takes_turns=plan.await_recovery > 0)

    if not (plan.failover_waits and experiment.load.has_clients):
        return limited(any(requests, *faults))
    clock = PlanClock(takeovers)
    requests = Requests(clock, requests, thins=not fixed_rate(plan, experiment.workload))
    return OnPlanClock(clock, limited(any(requests, *(HeldFaults(clock, one) for one in faults))))


def _requests(
    experiment: Experiment,
    injectors: Sequence[FaultInjector],
    workload: Generator,
    stand_ins: StandIns | None,
    demand: Demand,
) -> Generator:
    """Returns the clients' operations. The timing of a fault may pause them, unless their arrivals are fixed."""
    plan = experiment.plan
    if plan.workload.name in _OVERWRITING and checks_losses(experiment.claims):
        workload = holding(workload)
    if rate := fixed_rate(plan, experiment.workload):
        demand.nodes, streams = experiment.system.serving, experiment.load_streams
        return fixed_arrivals(workload, rate=rate, concurrency=plan.concurrency, streams=streams, demand=demand)
    if plan.arrivals == "racing":
        workload = Racing(workload, len(experiment.system.serving))
    operations = clients(workload)
    triggered = [injector.nemesis.family for injector in injectors if isinstance(injector, TriggerInjector)]
    if triggered and plan.workload.name in REGISTERS:
        operations = rereading(operations, triggered)
    if stand_ins:
        operations = StandingIn(stand_ins, operations)
    for injector in injectors:
        operations = timing_of(when_of(injector.nemesis, experiment.streams)).load(operations)
    return operations


def _faults(experiment: Experiment, injector: FaultInjector) -> Generator:
    """Returns the generator of one nemesis's faults, for the planned load and its extension.

    Failovers and rotations always keep a fault active. Other nemeses would get no turn during the extension, and some
    systems would never recover, so an ordinary schedule takes over.
    """
    if isinstance(injector, HitInjector):
        return injector.operations()
    plan, streams, nemesis = experiment.plan, experiment.streams, injector.nemesis
    timing = timing_of(when_of(nemesis, streams))
    groups = _exposed_roles(experiment, nemesis)
    peers = [node for group in groups for node in group] if timing.visits_all_roles else max(groups, key=len)
    planned = faults_of(nemesis, streams, plan.faults, plan.timed_faults, plan.await_recovery, peers)
    if plan.warm_up and nemesis.family not in map(family_of, plan.timed_faults):
        planned = concat(sleep(plan.warm_up), planned)
    if plan.timed_faults or not plan.extend or not timing.never_heals_all:
        return planned

    def ordinary(_: object) -> Generator:
        seeded = schedule(nemesis, streams, plan.faults, first=injector.last_number + 1)
        return paced(seeded, nemesis, plan.await_recovery) if plan.await_recovery else seeded

    return concat(time_limit(plan.time, planned), healing([injector]), ordinary)


def _exposed_roles(experiment: Experiment, nemesis: Nemesis) -> list[list[str]]:
    """Returns, for each role, the nodes that the nemesis may affect."""
    exposed = nemesis.nodes if isinstance(nemesis, Aimed) else experiment.plan.node_names
    return [[node for node in role if node in exposed] for role in experiment.system.roles.values()]
