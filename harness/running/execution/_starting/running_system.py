"""Brings up the system of an experiment. Runs, first starts and the pytest fixtures all start it this way."""

from __future__ import annotations

from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.service import has_system
from splitbrain.harness.contracts.system import System
from splitbrain.harness.running.execution._faults.active_faults import InForce
from splitbrain.harness.running.execution._starting.restarts import Restarts
from splitbrain.harness.running.execution._starting.startup import Startup
from splitbrain.harness.running.planning._resolving.experiment import Experiment


class RunningSystem:
    """The system of an experiment on a cluster. `system` replaces the experiment's, to leave out steps or nodes.

    Call `stop_restarting` before the cluster is destroyed, even if `start` failed.
    """

    def __init__(self, experiment: Experiment, cluster: Cluster, *, system: System | None = None) -> None:
        self._experiment = experiment
        self._cluster = cluster
        self._system = system or experiment.system
        self.in_force = InForce(cluster.nodes, keep_quorum=experiment.plan.keep_quorum, roles=self._system.roles)
        self._restarts = Restarts(cluster, self._system, self.in_force)

    async def start(self, needs: frozenset[str]) -> None:
        """Creates the nodes with the capabilities `needs`, and waits until the system is ready. Raises `HarnessError`.

        The restart policies of the nodes apply from then on.
        """
        target = self._experiment.target
        await self._cluster.create(target, needs)
        await self.set_up()
        if has_system(target):
            self._restarts.watch()

    async def start_nodes(self) -> None:
        """Like `start`, but waits only until the nodes are healthy, and not for the target's `ready`."""
        await self._cluster.create(self._experiment.target, frozenset())
        await Startup(self._cluster, self._system, self.in_force, self._restarts).run(None)
        self._restarts.watch()

    async def set_up(self) -> None:
        """Starts the nodes that are not running, and makes the system ready. Raises `HarnessError`."""
        target = self._experiment.target
        if has_system(target):
            await Startup(self._cluster, self._system, self.in_force, self._restarts).run(target)
        else:  # the cluster has started the nodes
            await target.ready(self._cluster)

    async def stop_restarting(self) -> None:
        await self._restarts.stop()
