"""The plans of extra runs. A comparison states the load and the schedule, and the gate's search completes the plan."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from itertools import zip_longest
from typing import Any

from splitbrain.harness.batch._comparing import evidence
from splitbrain.harness.batch._comparing.rules import rule_of, shows_losses
from splitbrain.harness.batch._gate import search
from splitbrain.harness.batch._gate.stated import Stated
from splitbrain.harness.batch.campaign._profiling.profile import Profile
from splitbrain.harness.batch.campaign._schedules.groups import OF_A_GROUP
from splitbrain.harness.batch.campaign._schedules.scripts import Step, in_turn
from splitbrain.harness.batch.campaign._search.deadline import with_deadline
from splitbrain.harness.batch.campaign._search.drafting import drafts
from splitbrain.harness.batch.campaign._search.loads import CLIENTS, is_accepted
from splitbrain.harness.batch.campaign._search.plans import RECOVERY_S, plan_of
from splitbrain.harness.batch.campaign._search.schedule import Conditions, Schedule, ScriptedSchedule, fault
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace
from splitbrain.harness.contracts._draws.parameters import PRIMARIES
from splitbrain.harness.contracts._load.traits import traits_of
from splitbrain.harness.contracts.claims import Expectation
from splitbrain.harness.contracts.cluster import SupervisedCluster
from splitbrain.harness.contracts.errors import Unsupported
from splitbrain.harness.contracts.optional_attributes import OfTarget, OfWorkload
from splitbrain.harness.contracts.randomness import Streams
from splitbrain.harness.contracts.system import System
from splitbrain.harness.contracts.workload import Workload
from splitbrain.harness.running.planning._loads import capacity
from splitbrain.harness.running.planning._loads.fixed_load import clients_needed
from splitbrain.harness.running.planning._nemeses.aiming import SPARE
from splitbrain.harness.running.planning._regions.regions import Region, Regions
from splitbrain.harness.running.planning._resolving.experiment import Experiment
from splitbrain.harness.running.planning._resolving.factories import make, offer_of
from splitbrain.harness.running.planning.plan import Plan, PluginSpec

_REQUESTS_PER_CUT = 180
"""Enough requests that a new leader serves dozens of writes, even if it takes over only for the last third."""

_NODE_REQUESTS_PER_CUT = 30
"""In a large cluster, a node that is cut off must still get several reads and writes of each key."""

_RECOVERIES_PER_CUT = 3
"""The length of a partition in recovery times: one to notice it, one to fail over, and one with two leaders."""

_RECOVERIES_OF_FAILOVERS = 8
"""The duration of a run of quick failovers in recovery times, with which it costs about as much as the other runs."""

_CLIENTS_PER_NODE = 4
"""A sustained load needs few clients, because stand-ins replace those that hang. Each repeats all final reads."""

_ROUND_TRIPS_PER_RECOVERY = 10
"""Election timeouts are commonly set to ten round trips."""

_OF_THE_SYSTEM = frozenset({"nodes", "first_node", "names", "packages", "budget", "watchdog", "reuse_disks"})
"""The fields that an extra run takes from the user's plan, besides the target and the cluster."""


def loss_workload(experiment: Experiment) -> PluginSpec | None:
    """Returns a workload that shows lost writes, if the plan's own can hide them and the target offers one."""
    if shows_losses(experiment.workload):
        return None
    offered = offer_of(experiment.plan.target).workloads
    is_transactional = "serializable" in experiment.workload.expectations
    names = ["append", "set"] if is_transactional else ["set", "append"]
    if rule_of(experiment.workload).is_invariant:
        names.remove("append")  # its checkers do not tell a loss from a stale read, which an invariant may allow
    return next((PluginSpec(name=name) for name in names if name in offered), None)


def plan_for(experiment: Experiment, workload: PluginSpec, *, is_long: bool) -> Plan:
    """Returns the plan that cuts off each node of a contender. Raises `UsageError` if the contender cannot have one."""
    if not traits_of(experiment.workload).has_clients:
        raise Unsupported("this load does not send its requests to chosen nodes")
    if len(experiment.system.serving) < 2:
        raise Unsupported("a test needs clients on both sides of a partition, and only one node serves clients")
    schedule = _schedule(experiment, is_long=is_long)
    stated = _stated(experiment, workload, schedule.script[0].lasts_s)
    space = search.space_of(stated)
    for episode in schedule.script:  # the search would leave such a fault out, and the run would be no test
        if refusal := space.refusal(episode.fault, stated.plan.nodes):
            raise Unsupported(refusal)
    return _completed(stated, space, schedule)


def failovers_for(experiment: Experiment) -> Plan:
    """Returns a plan of the search's schedule `failover`, for a contender whose nodes can be cut off.

    A leader that soon notices its isolation is wrong only for a moment, which a few long partitions mostly miss.
    """
    [schedule] = [schedule for schedule in OF_A_GROUP if schedule.name == "failover"]
    recovery_s = _recovery_s(experiment)
    stated = _stated(experiment, experiment.plan.workload, recovery_s)
    clients = min(stated.plan.concurrency, _CLIENTS_PER_NODE * len(experiment.system.serving))
    settings = {"time": _RECOVERIES_OF_FAILOVERS * recovery_s, "arrivals": "sustained", "concurrency": clients}
    stated = replace(stated, plan=stated.plan.model_copy(update=settings), fields=stated.fields.union(settings))
    return _completed(stated, search.space_of(stated), schedule).model_copy(update={"workload": stated.plan.workload})


def _completed(stated: Stated, space: SearchSpace, schedule: Schedule) -> Plan:
    seed = stated.plan.seed
    [draft] = drafts(space, schedule, Streams(seed).stream("extra"))
    return stated.imposed_on(with_deadline(plan_of(space, Profile(), draft, seed, 0), space.recovery_s))


def _region_for_each_node(experiment: Experiment) -> Regions:
    """Puts the clients of simulated programs behind the partitions. Without regions, they would reach every node."""
    system = experiment.system
    if not issubclass(experiment.cluster_class, SupervisedCluster) or len(system.roles) > 1:
        return {}
    regions: Regions = {}
    for number, node in enumerate(system.names, start=1):
        fields = {"nodes": [node], "round_trip": dict.fromkeys(regions, "1ms")}
        regions[f"side-{number}"] = Region.model_validate(fields)
    return regions


def _recovery_s(experiment: Experiment) -> float:
    """Returns the unit of an extra run's durations. It is also the timeout, so it is never below the user's."""
    for_distance_s = _ROUND_TRIPS_PER_RECOVERY * experiment.layout.longest_round_trip_s
    return max(OfTarget(experiment.target).recovery_s or 0, RECOVERY_S, for_distance_s, experiment.plan.timeout)


def _schedule(experiment: Experiment, *, is_long: bool) -> ScriptedSchedule:
    """Cuts off the leader, and then each node in turn, because a target need not report its leader."""
    recovery_s = _recovery_s(experiment)
    lasts_s = _RECOVERIES_PER_CUT * recovery_s + (evidence.FAILOVER_S_MAX if is_long else 0)
    victims = [PRIMARIES, *_minorities(experiment.system)]
    spared = _spared(experiment.plan)
    steps = [Step(fault("partition", targets=nodes, **spared), lasts_s, after_s=recovery_s) for nodes in victims]
    # A variant would be another contender, and a harsh network would be blamed on this one.
    return ScriptedSchedule("cut-off-leader", in_turn(steps), conditions=Conditions(variants=0, is_harsh=False))


def _spared(plan: Plan) -> dict[str, list[str]]:
    """Returns the option that spares every node which one of the plan's faults spares."""
    names = []
    for options in [nemesis.options for nemesis in plan.nemeses] + [entry.options for entry in plan.script]:
        spared = options.get(SPARE) or []
        names += spared if isinstance(spared, list) else [spared]
    return {SPARE: names} if names else {}


def _minorities(system: System) -> list[list[str]]:
    """Divides the replicated nodes into the fewest groups that each leave a majority of every role."""
    of_roles = []
    for nodes in evidence.replicated(system):
        size = max((len(nodes) - 1) // 2, 1)
        of_roles.append([nodes[first : first + size] for first in range(0, len(nodes), size)])
    return [[node for nodes in turn for node in nodes or ()] for turn in zip_longest(*of_roles)]


def _stated(experiment: Experiment, workload: PluginSpec, cut_s: float) -> Stated:
    """Returns the contender with a contended load, whose rate suits partitions of `cut_s`."""
    nodes = len(experiment.system.serving)
    rate = round(max(_REQUESTS_PER_CUT, nodes * _NODE_REQUESTS_PER_CUT) / cut_s, 1)
    made: Workload = make("workloads", workload, concurrency=min(CLIENTS, experiment.plan.concurrency))
    checkers = rule_of(made).checkers
    if not checkers:
        raise Unsupported(f"no checker of the workload {workload.name} judges data")
    settings = {
        # With `converges`, the final reads wait for slow replicas, so that lag does not count as a loss. With a checker
        # of losses, they would wait until the deadline for writes that never return.
        "expect": ["converges"] if "converges" in made.expectations else list(checkers),
        "regions": experiment.plan.regions or _region_for_each_node(experiment),
        "arrivals": "fixed",
        "timeout": _recovery_s(experiment),
        "extend": 0.0,
    }
    if capacity.of_nodes(experiment.system):
        settings["capacity"] = {}  # the rate is chosen to test consistency, and may exceed it
    open_faults = {
        "nemeses": [fault("partition", **_spared(experiment.plan))],
        "script": [],
        "faults": [],
        "fault_times": {},
    }
    plan = experiment.plan.model_copy(update={**settings, **open_faults, "concurrency": nodes})
    clients = clients_needed(plan, rate, experiment.layout, nodes, are_free=False)
    target = make("targets", plan.target)
    if not is_accepted(target, workload, clients):
        clients = experiment.plan.concurrency
    for option, value in {"rate": rate, "keys": evidence.CONTENDED_KEYS, "mix": _mix(made)}.items():
        changed = PluginSpec(name=workload.name, options=workload.options | {option: value})
        if value and is_accepted(target, changed, clients):
            workload = changed
    plan = plan.model_copy(update={"workload": workload, "concurrency": clients})
    return Stated(plan, _OF_THE_SYSTEM.union(settings), Expectation.parse(checkers[0]))


def _mix(workload: Workload) -> Mapping[str, Any] | None:
    """Returns a mix with as many reads as writes, if the workload's own has no reads or mostly reads."""
    mix = OfWorkload(workload).mix or {}
    read = next((f for f in ("read", "r") if f in mix), None)
    writes = {f: weight for f, weight in mix.items() if f != read}
    if read is None or not writes or 0 < mix[read] <= sum(writes.values()):
        return None
    if not any(writes.values()):
        writes = {next(iter(writes)): 1}
    return {read: sum(writes.values()), **writes}
