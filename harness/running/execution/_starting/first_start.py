"""Starts a system for the first time, sets it up and stops it, so that later runs can begin with its disks."""

from __future__ import annotations

import asyncio
from dataclasses import replace

from splitbrain.harness.contracts.cluster import Cluster, Signals
from splitbrain.harness.contracts.system import System
from splitbrain.harness.running.execution._starting.running_system import RunningSystem
from splitbrain.harness.running.planning._disk_reuse import BEFORE_SETUP
from splitbrain.harness.running.planning._resolving.experiment import Experiment

_INITIALIZING_S = 10.0
"""The time that nodes get to finish their own initialization, if the system cannot be ready without its setup."""


def set_up_and_stop(experiment: Experiment, run_id: str) -> None:
    """Stops the nodes in reverse order, as a service manager would. Raises `HarnessError`."""
    cluster = experiment.cluster(run_id)
    cluster.run(lambda: _set_up_and_stop(experiment, cluster))


def before_setup(system: System) -> System:
    """Returns a system without its setup steps, its one-shot nodes, and the nodes that wait for any of those nodes."""
    awaited = {name for node in system.nodes for name, condition in node.after.items() if condition == "completed"}
    nodes = [node for node in system.nodes if not node.one_shot and node.name not in awaited]
    while waiting := [node for node in nodes if not node.after.keys() <= {other.name for other in nodes}]:
        nodes = [node for node in nodes if node not in waiting]
    return replace(system, nodes=tuple(nodes), setup=())


async def _set_up_and_stop(experiment: Experiment, cluster: Cluster) -> None:
    system = before_setup(experiment.system) if experiment.plan.reuse_disks == BEFORE_SETUP else experiment.system
    running = RunningSystem(experiment, cluster, system=system)
    if system == experiment.system:
        await running.start(frozenset())
    else:
        await running.start_nodes()
        await asyncio.sleep(_INITIALIZING_S)
    await running.stop_restarting()
    if isinstance(processes := cluster.processes, Signals):
        for node in reversed(system.nodes):
            await processes.signal(node.name, node.stop_signal, node.stop_grace_s, main_only=bool(node.container))
            await processes.kill([node.name])
    await cluster.destroy()
