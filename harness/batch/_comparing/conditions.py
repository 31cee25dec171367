"""The conditions under which contenders run, so that their figures describe the systems, and what those leave out."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence

from splitbrain.harness.contracts.cluster import SupervisedCluster
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.faults import FaultSpan, Status
from splitbrain.harness.running.planning._loads import capacity
from splitbrain.harness.running.planning._loads.fixed_load import FREE_CLIENTS_MAX, fixed_rate
from splitbrain.harness.running.planning._regions import Region, Regions
from splitbrain.harness.running.planning._resolving.clusters import cluster_class
from splitbrain.harness.running.planning._resolving.experiment import Experiment
from splitbrain.harness.running.planning._resolving.factories import first_workload, make, offer_of
from splitbrain.harness.running.planning.plan import Plan, PluginSpec

_WITHOUT_CAS = "read-write"


def check_target(plan: Plan) -> None:
    """Raises a `UsageError` about the field `target` if the plan's target cannot be created."""
    try:
        make("targets", plan.target)
    except UsageError as problem:
        problem.fields = ("target",)
        raise


def with_one_workload(plans: Sequence[Plan]) -> list[Plan]:
    """Gives all plans the default workload of one of the targets, if every target can run it.

    A store whose default is `read-write` has no compare-and-set, and would fail the requests of `register`.
    """
    offers = [offer_of(plan.target) for plan in plans]
    defaults = [name for offer in offers for name in offer.workloads[:1]]
    shared = [name for name in defaults if all(offer.can_run(name) for offer in offers)]
    if not shared:
        return [with_default_workload(plan) for plan in plans]
    return [_with_workload(plan, _WITHOUT_CAS if _WITHOUT_CAS in shared else shared[0]) for plan in plans]


def with_default_workload(plan: Plan) -> Plan:
    return _with_workload(plan, first_workload(plan.target))


def _with_workload(plan: Plan, name: str) -> Plan:
    return plan.model_copy(update={"workload": PluginSpec(name=name, options=plan.workload.options)})


def for_measuring(plan: Plan) -> Plan:
    """Returns the plan with fixed arrivals, and without thread stalls unless it asks for them."""
    cluster = plan.cluster
    runs_programs = issubclass(cluster_class(cluster, make("targets", plan.target)), SupervisedCluster)
    if runs_programs and not any(option.startswith("stall_") for option in cluster.options):
        cluster = PluginSpec(name=cluster.name, options=cluster.options | {"stall_reads": 0})
    return plan.model_copy(update={"arrivals": "fixed", "cluster": cluster})


def with_spare_clients(experiments: Sequence[Experiment]) -> list[Plan]:
    """Returns the plans with so many clients that requests which hang never keep another from being sent.

    Only the clients of simulated Python stores cost nothing while they wait; real servers limit their connections.
    Beside a real server, a Python store gets no more clients than that server.
    """
    plans = [experiment.plan for experiment in experiments]
    if servers := [each.plan for each in experiments if issubclass(each.cluster_class, SupervisedCluster)]:
        limit = max(plan.concurrency for plan in servers)
        return [_with_at_most(limit, experiment) for experiment in experiments]
    return [_with_spare_clients(experiment) for experiment in experiments] if plans[0].cluster.name == "sim" else plans


def _with_at_most(clients: int, experiment: Experiment) -> Plan:
    plan, nodes = experiment.plan, len(experiment.system.serving)
    return plan.model_copy(update={"concurrency": min(plan.concurrency, math.ceil(clients / nodes) * nodes)})


def _with_spare_clients(experiment: Experiment) -> Plan:
    plan, nodes = experiment.plan, len(experiment.system.serving)
    waiting = (fixed_rate(plan, experiment.workload) or 0) * plan.timeout
    per_node = min(math.ceil(waiting / nodes) + 1, FREE_CLIENTS_MAX // nodes)
    return plan.model_copy(update={"concurrency": max(plan.concurrency, per_node * nodes)})


def region_for_each_node(experiment: Experiment) -> Regions:
    """Puts the clients of simulated programs behind the partitions. Without regions, they would reach every node."""
    system = experiment.system
    if not issubclass(experiment.cluster_class, SupervisedCluster) or len(system.roles) > 1:
        return {}
    regions: Regions = {}
    for number, node in enumerate(system.names, start=1):
        fields = {"nodes": [node], "round_trip": dict.fromkeys(regions, "0ms")}
        regions[f"side-{number}"] = Region.model_validate(fields)
    return regions


def has_own_regions(experiment: Experiment) -> bool:
    """Returns whether the user has set regions. Those that only place the clients are not shown."""
    return bool(experiment.plan.regions) and experiment.plan.regions != region_for_each_node(experiment)


def limits(experiment: Experiment) -> Iterator[str]:
    """Yields what a reader must know about the latencies of a run."""
    plan = experiment.plan
    if plan.cluster.name == "sim":
        yield (
            "Latencies are in virtual time, which counts network delays, disk syncs and timers. It leaves out "
            "computation, contention for processors and disks, and limited bandwidth."
        )
    if capacity.of_nodes(experiment.system):
        yield "A node with a capacity also takes a fixed time for each answer, and its requests wait for their turn."
    if issubclass(experiment.cluster_class, SupervisedCluster) and plan.cluster.options.get("stall_reads") != 0:
        yield "The plan enables thread stalls, which exist to find bugs. They add to the latencies."
    if has_own_regions(experiment) and plan.cluster.name != "ssh":
        yield "The round trips between regions are those of the plan, without the variation of a real network."


def unconfirmed(faults: Sequence[FaultSpan]) -> int:
    """Returns the number of faults whose effect is unknown. Their requests count neither as calm nor as faulty."""
    return sum(fault.status is Status.INDETERMINATE for fault in faults)


def with_plain_statements(plan: Plan) -> Plan:
    """Keeps the seed from choosing forms of SQL statements. Servers accept different ones, and pauses add latency."""
    return plan if plan.statements is not None else plan.model_copy(update={"statements": []})
