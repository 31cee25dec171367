"""Hits the crash points of a single server's first start.

That start precedes the history, so it is repeated before the clients begin. `survey-<family>` asks for its points. For
each hit, `reinstall-<family>` erases the node's files and starts it, and an ordinary fault follows. `prepare-<family>`
then repeats the system's setup, and the load runs on the files that the last hit has left.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace
from functools import partial
from random import Random
from typing import Any

from splitbrain.harness.contracts._abilities.containers import replace_disk
from splitbrain.harness.contracts._abilities.volumes import own_volumes
from splitbrain.harness.contracts._draws.outcomes import FAILED_CALL
from splitbrain.harness.contracts._draws.points import ANY, IN_FIRST_START, Trigger
from splitbrain.harness.contracts.cluster import Cluster, Processes
from splitbrain.harness.contracts.faults import Effect
from splitbrain.harness.contracts.faults.description import description_of
from splitbrain.harness.contracts.generators import Generator, sleep
from splitbrain.harness.contracts.generators import nemesis as on_nemesis
from splitbrain.harness.contracts.generators.protocol import Liftable
from splitbrain.harness.contracts.nemesis import FaultImpact, Nemesis
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.contracts.system import System
from splitbrain.harness.running.execution._faults.active_faults import InForce
from splitbrain.harness.running.execution._faults.sweeping import Later, Leaders, Order
from splitbrain.harness.running.execution._faults.triggering import TriggerInjector, has_triggers
from splitbrain.harness.running.planning._resolving.experiment import Experiment

SetUp = Callable[[], Awaitable[None]]

_INTERVALS_PER_HIT = 3
"""A hit costs two starts. With this ratio, the first start costs less than the hits of the load."""

_HITS_MAX = 32
"""The most hits of a sweep in the first start. They must fit into the spare time of a simulation."""


def can_hit_first_start(nemesis: Nemesis, experiment: Experiment) -> bool:
    """Returns whether a nemesis crashes a system whose whole state can be erased, and then be set up again."""
    plan, load = experiment.plan, experiment.load
    can_be_erased = _can_be_erased(experiment.system) and not plan.reuse_disks
    has_plain_load = load.has_clients and not load.needs_preparation
    is_crash = description_of(nemesis).has(Effect.RESTARTS)
    return can_be_erased and has_plain_load and is_crash


def _can_be_erased(system: System) -> bool:
    """Returns whether a system is one node without a writable bind mount, whose first contents cannot be restored."""
    node, *others = system.nodes
    mounts = node.container.mounts if node.container else ()
    erased = own_volumes(system, node.name) or {}
    return not others and all(mount.read_only or mount.temporary or mount.at in erased for mount in mounts)


class FirstStartInjector(TriggerInjector):
    """An injector whose hits begin in the first start. `set_up` makes a running system ready for its load."""

    def __init__(
        self,
        nemesis: Nemesis,
        cluster: Cluster,
        experiment: Experiment,
        in_force: InForce,
        leaders: Leaders | None,
        set_up: SetUp,
    ) -> None:
        super().__init__(nemesis, cluster, experiment, in_force, leaders)
        self._set_up = set_up
        [self._node] = experiment.system.nodes
        self._waiting: deque[tuple[Order, Trigger]] = deque()
        self._needs_setup = False
        self._is_running = True

    def opening(self) -> Generator:
        """Returns the operations that precede the load."""
        return on_nemesis(self.nemesis.family, [self._step("survey"), Later(self._next_start)])

    async def perform(self, op: Operation) -> dict[str, Any]:
        steps = {"survey": self._survey, "reinstall": self._reinstall, "prepare": self._prepare}
        step = steps.get(op.f.partition("-")[0], partial(super().perform, op))
        return await step()

    def _step(self, name: str) -> Operation:
        return Operation(f"{name}-{self.nemesis.family}")

    def _next_start(self) -> Sequence[Liftable]:
        if not self._is_running:
            return []
        if self._waiting:
            return [self._step("reinstall"), Later(self._fault), Later(self._next_start)]
        return [self._step("prepare")] if self._needs_setup else []

    def _fault(self) -> Sequence[Liftable]:
        for start in self._starts_of_hits():
            return [start, sleep(start.value["draw"]["lasts_s"]), self._stop_of(start.value["fault"])]
        return []

    async def _survey(self) -> dict[str, Any]:
        if not await self._is_alive():  # the hits of another nemesis have broken it
            return {"orders": 0}
        for order in self._awaiting_hits():
            trigger = await self._trigger_of(order)
            singles = self._singles_of(trigger)
            if trigger.repetition and singles:
                self.last_number = singles[-1].number
            only = trigger.repetition.only if trigger.repetition else ()
            self._waiting.extend((order, single) for single in singles if not only or single.number in only)
        return {"orders": len(self._waiting)}

    def _singles_of(self, trigger: Trigger) -> list[Trigger]:
        """Returns an order for each hit. A sweep without untried outcomes repeats one, so that a load follows it."""
        single = replace(trigger, repetition=None, period_ns=None)
        if trigger.point.endswith(IN_FIRST_START):
            return [single]
        if trigger.point != ANY or trigger.repetition is None or trigger.outcomes == FAILED_CALL:
            return []
        if not trigger.includes_first_start:
            return []
        if not all(has_triggers(nemesis, self._experiment) for nemesis in self._experiment.nemeses):
            return []  # the times of the other faults would differ between the plan and the history
        rows = trigger.repetition.tried
        earlier = {(row["point"], row["outcome"]): row["hits"].get(trigger.group, 0) for row in rows}
        tries = {pair: earlier.get(pair, 0) for pair in self._simulator.first_points(self._node, trigger)}
        affordable = int(self._experiment.plan.time / trigger.repetition.interval_s / _INTERVALS_PER_HIT)
        count = max(min(list(tries.values()).count(0), affordable, _HITS_MAX), 1)
        pairs = list(tries)
        if earlier:  # outcomes that a repeated start does not offer would otherwise take the hits of every run
            Random(trigger.repetition.seed).shuffle(pairs)
        least_tried = sorted(pairs, key=tries.__getitem__)[:count]
        return [
            replace(single, point=point, outcome=outcome, number=number)
            for number, (point, outcome) in enumerate(least_tried, start=trigger.number)
        ]

    async def _reinstall(self) -> dict[str, Any]:
        order, trigger = self._waiting.popleft()
        node, system, id = self._node.name, self._experiment.system, f"reinstall-{self.nemesis.family}"
        self._needs_setup, self._is_running = True, False
        await self._account.enter(id, FaultImpact.holding([node]))
        try:
            await self._processes.kill([node])
            await replace_disk(self._cluster, system, node)
            self._simulator.repeat_first_start(node)
            self._simulator.arm(system, {order.id: trigger})
            await self._processes.start([node])
            await self._await_start()
        finally:
            await self._simulator.disarm([order.id])
            self._account.leave(id)
        return {}

    async def _stop(self, id: str) -> dict[str, Any]:
        if not self._needs_setup:
            return await super()._stop(id)
        self._is_running = False
        healed = await super()._stop(id)
        await self._await_start()
        return healed

    async def _await_start(self) -> None:
        await self._simulator.await_start(self._node.name)
        self._is_running = await self._is_alive()

    async def _prepare(self) -> dict[str, Any]:
        """Repeats the setup. A failure is recorded, and makes the run inconclusive (`_launch.failed_setups`)."""
        self._needs_setup = False
        await self._set_up()
        for nemesis in self._experiment.nemeses:
            await nemesis.setup(self._cluster)
        return {}

    async def _is_alive(self) -> bool:
        return (await self._processes.alive())[self._node.name]

    @property
    def _processes(self) -> Processes:
        assert self._cluster.processes is not None, "a cluster with triggers can kill and start nodes"
        return self._cluster.processes
