"""Records the hits of a sweep as faults, and heals them.

The simulator, not a schedule, decides when a hit begins, and hits overlap. The nemesis's thread therefore places the
orders with the operation `arm-<family>`, and then follows the simulator: it starts a fault for each hit, and stops it
when the hit has ended. `disarm-<family>` precedes the final heal. The hits of a script are armed in the same way, so a
script of all hits of a sweep repeats its run.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import count
from typing import Any, cast

from splitbrain.harness.contracts._abilities.changes import IDLE_NS
from splitbrain.harness.contracts._draws.points import Triggers
from splitbrain.harness.contracts._draws.requests import AT_REQUEST, Aim, AimsAtRequests, Hit, description_of_hit
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.errors import HarnessError
from splitbrain.harness.contracts.faults import family_of
from splitbrain.harness.contracts.generators import concat
from splitbrain.harness.contracts.generators import nemesis as on_nemesis
from splitbrain.harness.contracts.generators.context import Context
from splitbrain.harness.contracts.generators.protocol import Answer, Generator, Liftable, Pending, node
from splitbrain.harness.contracts.nemesis import ChoosesLate, Nemesis
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.running.execution._faults.active_faults import InForce
from splitbrain.harness.running.execution._faults.injector import FaultInjector
from splitbrain.harness.running.execution._faults.schedule import draw_of, when_of
from splitbrain.harness.running.planning._resolving.experiment import Experiment
from splitbrain.harness.running.planning._script.entries import number_of
from splitbrain.harness.running.planning.plan import FaultTime

NS = 1_000_000_000

Leaders = Callable[[], Awaitable[Sequence[str]]]


@dataclass(slots=True)
class Order:
    """A sweep of the whole load, or an entry of the script. `time` is None for the former."""

    id: str
    draw: Mapping[str, Any]
    time: FaultTime | None
    is_single: bool = False
    is_recorded: bool = False


class HitInjector(FaultInjector, ABC):
    """An injector that places orders with the simulator, and starts a fault for each of their hits."""

    def __init__(
        self, nemesis: Nemesis, cluster: Cluster, experiment: Experiment, in_force: InForce, leaders: Leaders | None
    ) -> None:
        super().__init__(nemesis, cluster, experiment.target, in_force, leaders)
        self._experiment = experiment
        self._orders = {order.id: order for order in orders_of(nemesis, experiment)}
        self._started: set[str] = set()
        self._origin_ns: int | None = None
        self._is_armed = False
        self._arming_error: HarnessError | None = None

    @property
    def needs_healing(self) -> bool:
        return self._is_armed or super().needs_healing

    def operations(self) -> Generator:
        """Returns the generator of the nemesis's operations during the load."""
        return _Following(self)

    def next_operation(self) -> Operation | None:
        """Returns the operation that is due."""
        if not self._is_armed:
            return Operation(f"arm-{self.nemesis.family}")
        return self._due_operation()

    def idle_ns(self) -> int:
        """Returns the time for which no operation becomes due, unless the simulator has news."""
        return IDLE_NS

    def observe(self, event: Operation) -> None:
        """Receives each event of the load."""

    def stops(self) -> Sequence[Liftable]:
        """Returns the operations that end the sweep. The newest hit ends first, so the oldest has the last word."""
        heals = Later(lambda: FaultInjector.stops(self)[::-1])
        if not self._is_armed:
            return [heals]
        return [Operation(f"disarm-{self.nemesis.family}"), Later(self._unrecorded), heals]

    async def perform(self, op: Operation) -> dict[str, Any]:
        step = op.f.partition("-")[0]
        if step in ("arm", "disarm"):
            self.is_healing = False
            return await (self._arm() if step == "arm" else self._disarm())
        self._started.add(op.value["fault"])
        return await super().perform(op)

    async def heal_all(self) -> None:
        if self._is_armed:
            await self._disarm()
        await super().heal_all()
        if self._arming_error:
            raise HarnessError(f"the nemesis {self.nemesis.family} could not start: {self._arming_error}")

    async def _arm(self) -> dict[str, Any]:
        """Places the orders. A failure ends the run with an error, because it would look like a lack of requests."""
        self._is_armed = True
        try:
            return await self._place_orders()
        except HarnessError as problem:
            self._arming_error = problem
            raise

    async def _disarm(self) -> dict[str, Any]:
        self._is_armed = False
        await self._simulator.disarm(list(self._orders))
        return {}

    def _clock_ns(self, load_s: float) -> int:
        return (self._origin_ns or 0) + round(load_s * NS)

    def _unrecorded(self) -> list[Operation]:
        """Returns the starts of the last hits, and of a skipped fault for each order that has waited in vain."""
        starts = self._starts_of_hits()
        for order in self._awaiting_hits():
            has_begun = self._clock_ns(order.time.at if order.time else 0) <= self._simulator.time_ns()
            if has_begun and not order.is_recorded:
                order.is_recorded = True
                starts.append(Operation(f"start-{self.nemesis.family}", value={"fault": order.id, "draw": order.draw}))
        return starts

    def _awaiting_hits(self) -> list[Order]:
        return list(self._orders.values())

    def _stop_of(self, id: str) -> Operation:
        return Operation(f"stop-{self.nemesis.family}", value={"fault": id})

    @property
    @abstractmethod
    def _simulator(self) -> AimsAtRequests | Triggers: ...

    @abstractmethod
    async def _place_orders(self) -> dict[str, Any]: ...

    @abstractmethod
    def _due_operation(self) -> Operation | None: ...

    @abstractmethod
    def _starts_of_hits(self) -> list[Operation]:
        """Returns the starts of the hits that have none yet, and marks their orders as recorded."""


class SweepInjector(HitInjector):
    """The injector of a nemesis whose faults are hits (`harness.contracts._draws.requests`).

    The nemesis's `choose` returns an order in the parameter `aim`. Its other methods receive the parameters of one hit:
    `key`, `kind` (the behaviour), `victim`, and `at_s`, the time of the request since the start of the load.
    """

    def __init__(self, nemesis: Nemesis, cluster: Cluster, experiment: Experiment, in_force: InForce) -> None:
        super().__init__(nemesis, cluster, experiment, in_force, None)
        scripted = [number_of(order.id) for order in self._orders.values() if order.time]
        self._spare_numbers = count(max(scripted, default=0) + 1)
        self._ids: dict[int, str] = {}

    @property
    def _simulator(self) -> AimsAtRequests:
        return cast(AimsAtRequests, self._cluster.network)  # a run on any other cluster is refused before it starts

    def _due_operation(self) -> Operation | None:
        for hit in self._own_hits():
            id = self._id_of(hit)
            if id not in self._started:
                return self._start_of(hit)
            if hit.held_ms is not None and id in self._faults:
                return self._stop_of(id)
        return None

    async def _start(self, value: Mapping[str, Any]) -> dict[str, Any]:
        done = await super()._start(value)
        if value["fault"] not in self._faults and "key" in value["draw"]:  # it would have left no quorum
            await self._simulator.release(value["draw"]["key"], resume=True)
        return done

    async def _place_orders(self) -> dict[str, Any]:
        if self._origin_ns is None:
            self._origin_ns = self._simulator.time_ns()
            await self._simulator.describe_system(self._experiment.system, self._experiment.confidential.masks.texts)
        aims = {}
        for order in self._orders.values():
            if not (order.is_single and order.is_recorded):
                aims[order.id] = await self._aim_of(order)
        singles_first = sorted(aims, key=lambda id: not self._orders[id].is_single)
        await self._simulator.aim_all({id: aims[id] for id in singles_first})
        return {"orders": len(aims)}

    async def _aim_of(self, order: Order) -> Aim:
        """Asks the nemesis for an order, and adds its times. A sweep ends before an extension of the load."""
        plan, time = self._experiment.plan, order.time
        draw = {**order.draw, "lasts_s": time.lasts} if time else order.draw
        aim: Aim = (await cast(ChoosesLate, self.nemesis).choose(self._cluster, draw))["aim"]
        order.is_single = aim.repetition is None
        if time:
            end_s = plan.time + plan.extend if order.is_single else min(time.at + time.lasts, max(plan.time, time.at))
            return replace(aim, period_ns=(self._clock_ns(time.at), self._clock_ns(end_s)))
        assert aim.repetition is not None, "only an entry of a script is a single hit"
        only = [number_of(id) for id in plan.faults if family_of(id) == self.nemesis.family]
        repetition = replace(aim.repetition, first=self.last_number + 1, only=only)
        return replace(aim, period_ns=(self._clock_ns(plan.warm_up), self._clock_ns(plan.time)), repetition=repetition)

    def _own_hits(self) -> list[Hit]:
        return [hit for hit in self._simulator.hits() if hit.order in self._orders]

    def _id_of(self, hit: Hit) -> str:
        """Returns the ID of a hit's fault. The first hit of an entry of the script has the ID of that entry."""
        if hit.key not in self._ids:
            order = self._orders[hit.order]
            if order.time and not order.is_recorded:
                self._ids[hit.key] = order.id
            else:
                number = next(self._spare_numbers) if order.time else hit.number
                self._ids[hit.key] = f"{self.nemesis.family}-{number}"
            order.is_recorded = True
        return self._ids[hit.key]

    def _start_of(self, hit: Hit) -> Operation:
        at_s = (hit.requested_ns - self._clock_ns(0)) / NS
        own = {"key": hit.key, "kind": hit.behaviour, "victim": hit.victim, "at_s": at_s}
        draw = {**self._orders[hit.order].draw, **own}
        value = {"fault": self._id_of(hit), "draw": draw, "description": description_of_hit(hit.behaviour).to_json()}
        return Operation(f"start-{self.nemesis.family}", value=value)

    def _starts_of_hits(self) -> list[Operation]:
        return [self._start_of(hit) for hit in self._own_hits() if self._id_of(hit) not in self._started]


def sweeps(nemesis: Nemesis, experiment: Experiment) -> bool:
    """Returns whether the faults of a nemesis are hits."""
    return bool(when_of(nemesis, experiment.streams) == AT_REQUEST)


def orders_of(nemesis: Nemesis, experiment: Experiment) -> Iterator[Order]:
    plan, family = experiment.plan, nemesis.family
    times = {id: time for id, time in plan.timed_faults.items() if family_of(id) == family}
    for id, time in sorted(times.items(), key=lambda item: item[1].at):
        if not plan.faults or id in plan.faults:
            yield Order(id, draw_of(nemesis, experiment.streams, number_of(id)), time)
    if not times and (not plan.faults or family in map(family_of, plan.faults)):
        yield Order(f"{family}-1", draw_of(nemesis, experiment.streams, 1), None)


@node
class _Following(Generator):
    """A generator of the operations that an injector has due. The cluster's signal `findings` wakes it."""

    injector: HitInjector

    def op(self, ctx: Context) -> Answer:
        due = self.injector.next_operation()
        if due is None:
            return Pending(ctx.time + self.injector.idle_ns()), self
        return on_nemesis(self.injector.nemesis.family, due).op(ctx)[0], self

    def update(self, ctx: Context, event: Operation) -> Generator:
        self.injector.observe(event)
        return self


@node
class Later(Generator):
    """A generator of the operations that `make` returns when the earlier operations have completed."""

    make: Callable[[], Sequence[Liftable]]

    def op(self, ctx: Context) -> Answer:
        return concat(*self.make()).op(ctx) if ctx.free else (Pending(), self)
