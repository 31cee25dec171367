"""The monitors and the test commands of a run, as the one object that earlier releases had."""

from __future__ import annotations

from collections.abc import Sequence

from splitbrain.harness.contracts._load.command_suite import WORKLOAD
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.generators import Generator
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.running.execution._clients.guessed_client import until_rejected
from splitbrain.harness.running.execution._faults.active_faults import InForce
from splitbrain.harness.running.execution._faults.injector import FaultInjector
from splitbrain.harness.running.execution._loads.commands.suite import SuiteRun
from splitbrain.harness.running.execution._observing.monitors import Monitors
from splitbrain.harness.running.execution.background import Spawn
from splitbrain.harness.running.execution.journal import Journal
from splitbrain.harness.running.planning._resolving.experiment import Experiment


class SelfChecks:
    def __init__(self, experiment: Experiment, cluster: Cluster, journal: Journal, spawn: Spawn, epoch_ns: int) -> None:
        self._is_load = experiment.plan.workload.name == WORKLOAD
        self._monitors = Monitors(experiment, cluster, journal, spawn, epoch_ns, InForce(cluster.nodes))
        self._commands = SuiteRun(experiment, cluster, journal, self._monitors, is_load=self._is_load)
        self._experiment = experiment
        self.exits = self._monitors.exits

    async def begin(self) -> None:
        self._monitors.begin()
        await self._commands.begin()

    def load(self, load: Generator, injectors: Sequence[FaultInjector]) -> Generator:
        return self._commands.controlling(load, injectors) if self._is_load else until_rejected(load, self._experiment)

    def final(self, thread: str) -> list[Generator]:
        return self._commands.final(thread)

    async def follow(self, op: Operation) -> None:
        await self._monitors.follow(op)
        self._commands.follow(op)
