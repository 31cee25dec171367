"""The faults that a plan or a campaign adds to a scenario."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence

from splitbrain.harness.contracts._abilities.changes import IDLE_NS, changes_of
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.generators import Generator, concat, nemesis, synchronize, time_limit
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.running.execution._faults.after_load import AfterLoad
from splitbrain.harness.running.execution._faults.injector import FaultInjector, healing
from splitbrain.harness.running.execution._loads.commands.generators import POLL_NS, Until
from splitbrain.harness.running.execution._observing.watchdog import WATCHDOG

FAULTS_STOPPED = "faults-stopped"
"""The name (`f`) of the operation that follows the last heal of the plan's faults."""


class PlannedFaults:
    """Lets the plan's faults run until `stop`, or for `time_s`. `healed` is set once they have all been healed."""

    def __init__(self, cluster: Cluster, injectors: Sequence[FaultInjector], time_s: float) -> None:
        self._injectors = tuple(injectors)
        self._time_s = time_s
        self._changes = changes_of(cluster)
        self.poll_ns = IDLE_NS if self._changes else POLL_NS
        self._is_stopped = False
        self.healed = asyncio.Event()
        if not injectors:
            self.healed.set()

    def generator(self, load: Generator, thread: str) -> Generator:
        """Returns a generator that injects the faults of `load`, and then heals them. `thread` is the harness's."""
        if not self._injectors:
            return concat()
        return concat(
            time_limit(self._time_s, Until(lambda: self._is_stopped, load, self.poll_ns)),
            AfterLoad(self._injectors, [WATCHDOG], healing(self._injectors)),
            synchronize(nemesis(thread, Operation(FAULTS_STOPPED))),
        )

    def stop(self) -> None:
        self._is_stopped = True
        self.wake_generators()

    def advice(self) -> str:
        """Returns what to tell the author of a test that fails now, and has not stopped these faults."""
        if active := [fault.id for injector in self._injectors for fault in injector.in_force]:
            state = f"faults were active when it failed: {', '.join(active)}"
        elif any(injector.last_number for injector in self._injectors):
            state = "no fault was active when it failed, but the nodes may not have recovered from the last"
        else:
            return ""
        return f"{state}; call system.stop_faults() before assertions that need a recovered system"

    def wake_generators(self) -> None:
        if self._changes:
            self._changes.findings.fire()
