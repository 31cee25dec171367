"""Assembles the load phase of a run: the clients' operations and the fault schedules, in parallel."""

from __future__ import annotations

from collections.abc import Sequence

from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.generators import Generator, any, clients
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.nemesis import Nemesis
from splitbrain.harness.running.execution.active_faults import InForce
from splitbrain.harness.running.execution.extension import extended, has_coverage
from splitbrain.harness.running.execution.failover import fails_over
from splitbrain.harness.running.execution.handover import hands_over, quiet_in_handovers
from splitbrain.harness.running.execution.injector import FaultInjector
from splitbrain.harness.running.execution.live_checks import Recorded
from splitbrain.harness.running.execution.rotation import rotates
from splitbrain.harness.running.execution.timed_faults import faults_of
from splitbrain.harness.running.execution.traffic import InferredLeaders
from splitbrain.harness.running.planning.aiming import Aimed
from splitbrain.harness.running.planning.experiment import Experiment


def injectors_of(experiment: Experiment, cluster: Cluster, in_force: InForce) -> list[FaultInjector]:
    """Returns an injector for each nemesis of the experiment."""
    target, plan = experiment.target, experiment.plan
    largest_role = max(experiment.system.roles.values(), key=len, default=cluster.nodes)
    leaders = InferredLeaders(target, cluster, largest_role) if plan.infer_leader else None
    return [FaultInjector(each, cluster, target, in_force, leaders, plan.await_recovery) for each in experiment.nemeses]


def load_of(experiment: Experiment, injectors: Sequence[FaultInjector], recorded: Recorded) -> Generator:
    """Returns the generator of the load phase, which ends after the plan's `time` and any extension."""
    plan, streams = experiment.plan, experiment.streams
    faults = [
        faults_of(one, streams, plan.faults, plan.fault_times, plan.await_recovery, _peers(experiment, one))
        for one in (injector.nemesis for injector in injectors)
    ]
    operations = clients(experiment.workload.generator())
    if [one for one in injectors if hands_over(one.nemesis, streams)]:
        operations = quiet_in_handovers(operations)
    load = any(operations, *faults)
    keys = getattr(experiment.workload, "keys_to_write", 0)

    def is_covered() -> bool:
        return has_coverage(History(recorded.history()), plan.families, keys)

    # A failover or rotation always keeps a fault active, so no other nemesis would get a turn.
    continuous = [one for one in injectors if fails_over(one.nemesis, streams) or rotates(one.nemesis, streams)]
    return extended(load, plan.time, plan.extend, is_covered, takes_turns=plan.await_recovery > 0 and not continuous)


def _peers(experiment: Experiment, nemesis: Nemesis) -> Sequence[str]:
    """Returns the largest group of nodes with the same role. Only nodes that the nemesis may affect are included."""
    exposed = nemesis.nodes if isinstance(nemesis, Aimed) else experiment.plan.node_names
    return max(([node for node in role if node in exposed] for role in experiment.system.roles.values()), key=len)
