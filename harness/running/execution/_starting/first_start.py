"""Starts a system for the first time, sets it up and stops it, so that later runs can begin with its disks."""

from __future__ import annotations

from splitbrain.harness.contracts.cluster import Cluster, Signals
from splitbrain.harness.running.execution._starting.running_system import RunningSystem
from splitbrain.harness.running.planning._resolving.experiment import Experiment


def set_up_and_stop(experiment: Experiment, run_id: str) -> None:
    """Stops the nodes in reverse order, as a service manager would. Raises `HarnessError`."""
    cluster = experiment.cluster(run_id)
    cluster.run(lambda: _set_up_and_stop(experiment, cluster))


async def _set_up_and_stop(experiment: Experiment, cluster: Cluster) -> None:
    running = RunningSystem(experiment, cluster)
    await running.start(frozenset())
    await running.stop_restarting()
    if isinstance(processes := cluster.processes, Signals):
        for node in reversed(experiment.system.nodes):
            await processes.signal(node.name, node.stop_signal, node.stop_grace_s, main_only=bool(node.container))
            await processes.kill([node.name])
    await cluster.destroy()
