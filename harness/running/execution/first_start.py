"""Starts a system for the first time, sets it up and stops it, so that later runs can begin with its disks."""

from __future__ import annotations

from splitbrain.harness.contracts.cluster import Cluster, Signals
from splitbrain.harness.contracts.service import has_system
from splitbrain.harness.running.execution.active_faults import InForce
from splitbrain.harness.running.execution.restarts import Restarts
from splitbrain.harness.running.execution.startup import Startup
from splitbrain.harness.running.planning.experiment import Experiment


def set_up_and_stop(experiment: Experiment, run_id: str) -> None:
    """Stops the nodes in reverse order, as a service manager would. Raises `HarnessError`."""
    cluster = experiment.cluster(run_id)
    cluster.run(lambda: _set_up_and_stop(experiment, cluster))


async def _set_up_and_stop(experiment: Experiment, cluster: Cluster) -> None:
    target, system = experiment.target, experiment.system
    in_force = InForce(cluster.nodes, keep_quorum=False, roles=system.roles)
    await cluster.create(target, frozenset())
    if has_system(target):
        restarts = Restarts(cluster, system, in_force)
        await Startup(cluster, system, in_force, restarts).run(target)
        await restarts.stop()
    else:
        await target.ready(cluster)
    if isinstance(processes := cluster.processes, Signals):
        for node in reversed(system.nodes):
            await processes.signal(node.name, node.stop_signal, node.stop_grace_s, main_only=bool(node.container))
            await processes.kill([node.name])
    await cluster.destroy()
