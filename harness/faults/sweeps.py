"""Follows the faults whose moment the simulator chooses: sweeps, triggers, and crashes in the first start."""

from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import count
from random import Random
from typing import Any, cast

from splitbrain.harness.basics.errors import HarnessError
from splitbrain.harness.contracts.abilities import AIMED_FAULTS, IDLE_NS, replace_disk
from splitbrain.harness.contracts.aimed_faults import (
    ANY_POINT,
    AT_REQUEST,
    FAILED_CALL,
    IN_FIRST_START,
    TRIGGER,
    Aim,
    AimsAtRequests,
    Hit,
    Trigger,
    TriggerHit,
    Triggers,
    description_of_hit,
    triggers_of,
)
from splitbrain.harness.contracts.cluster import Cluster, Processes
from splitbrain.harness.contracts.nemesis import FaultImpact, Nemesis
from splitbrain.harness.contracts.system import System, own_volumes
from splitbrain.harness.contracts.workload import effects_of
from splitbrain.harness.faults.injector import FaultInjector, InForce
from splitbrain.harness.faults.schedules import SERVED, draw_of, when_of
from splitbrain.harness.generators import Generator, concat, protocol, sleep
from splitbrain.harness.generators import nemesis as on_nemesis
from splitbrain.harness.generators.protocol import Answer, Context, Liftable, Pending, node
from splitbrain.harness.history.faults import Effect, description_of, family_of
from splitbrain.harness.history.operation import WRITE, Operation, Type
from splitbrain.harness.plans.experiment import Experiment
from splitbrain.harness.plans.plan import FaultTime
from splitbrain.harness.plans.script import number_of

# Records the hits of a sweep as faults, and heals them.
#
# The simulator, not a schedule, decides when a hit begins, and hits overlap. The nemesis's thread therefore places the
# orders with the operation `arm-<family>`, and then follows the simulator: it starts a fault for each hit, and stops it
# when the hit has ended. `disarm-<family>` precedes the final heal. The hits of a script are armed in the same way, so
# a script of all hits of a sweep repeats its run.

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

    def operations(self) -> protocol.Generator:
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
    """The injector of a nemesis whose faults are hits (`harness.contracts.aimed_faults`).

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
        aim: Aim = (await self.nemesis.choose(self._cluster, draw))["aim"]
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
class _Following(protocol.Generator):
    """A generator of the operations that an injector has due. The cluster's signal `findings` wakes it."""

    injector: HitInjector

    def op(self, ctx: Context) -> Answer:
        due = self.injector.next_operation()
        if due is None:
            return Pending(ctx.time + self.injector.idle_ns()), self
        return on_nemesis(self.injector.nemesis.family, due).op(ctx)[0], self

    def update(self, ctx: Context, event: Operation) -> protocol.Generator:
        self.injector.observe(event)
        return self


@node
class Later(protocol.Generator):
    """A generator of the operations that `make` returns when the earlier operations have completed."""

    make: Callable[[], Sequence[Liftable]]

    def op(self, ctx: Context) -> Answer:
        return concat(*self.make()).op(ctx) if ctx.free else (Pending(), self)


# Injects the faults that have a trigger. As in `SweepInjector`, the nemesis's thread places orders and follows their
# hits.
#
# A sweep of crash points could keep a system from ever serving. The simulator therefore stops after two hits, a crash
# and another during the recovery, until clients have been served again for a while.

_PATIENCE_S = 5.0
"""The least wait for service, which a load without writes never shows. It doubles whenever it is in vain."""

_REST_SHARE = 0.5
"""The time for which a system serves undisturbed, as a share of the time that it took to recover."""


@dataclass(slots=True)
class _Recovery:
    """A wait for `needed` successful writes, and the rest after it. `asking` invoked theirs after the heal."""

    began_ns: int
    deadline_ns: int
    needed: int = SERVED
    asking: set[int] = field(default_factory=set)


class TriggerInjector(HitInjector):
    """The injector of a nemesis with a trigger (`harness.plans.nemesis_options`).

    The entries of a script that have no trigger start at their times, or when the active fault has ended.
    """

    def __init__(
        self, nemesis: Nemesis, cluster: Cluster, experiment: Experiment, in_force: InForce, leaders: Leaders | None
    ) -> None:
        super().__init__(nemesis, cluster, experiment, in_force, leaders)
        self._ends_ns: dict[str, int] = {}
        self._sweep_lasts_s = 0.0
        self._recovery: _Recovery | None = None
        self._vain_waits = 0
        self._effect_of = effects_of(experiment.workload)

    @property
    def _simulator(self) -> Triggers:
        return triggers_of(self._cluster)

    def _due_operation(self) -> Operation | None:
        now_ns = self._simulator.time_ns()
        if self._recovery and now_ns >= self._recovery.deadline_ns:
            self._vain_waits = self._vain_waits + 1 if self._recovery.needed else 0
            self._recovery = None
            self._simulator.renew(list(self._orders))
        if starts := self._starts_of_hits():
            return starts[0]
        if self._ends_ns:
            return next((self._stop_of(id) for id, end_ns in self._ends_ns.items() if end_ns <= now_ns), None)
        due = (order for at_ns, order in self._untriggered() if at_ns <= now_ns)
        return next((self._start_of(order.id, order.draw) for order in due), None)

    def idle_ns(self) -> int:
        times_ns = list(self._ends_ns.values()) or [at_ns for at_ns, _ in self._untriggered()]
        if self._recovery:
            times_ns.append(self._recovery.deadline_ns)
        return max(min(times_ns) - self._simulator.time_ns(), 1) if times_ns else IDLE_NS

    def observe(self, event: Operation) -> None:
        recovery = self._recovery
        if recovery is None or not recovery.needed or event.process is None or event.process < 0:
            return
        if event.type is Type.INVOKE and self._effect_of(event) is WRITE:
            recovery.asking.add(event.process)
        elif event.process in recovery.asking:
            recovery.asking.remove(event.process)
            recovery.needed -= event.type is Type.OK
        if not recovery.needed:
            now_ns = self._simulator.time_ns()
            recovery.deadline_ns = now_ns + round(_REST_SHARE * (now_ns - recovery.began_ns))

    async def heal_all(self) -> None:
        if self._is_armed:
            await self._disarm()
        for hit in self._new_hits():
            self._simulator.release(hit.key)
        await super().heal_all()

    async def _start(self, value: Mapping[str, Any]) -> dict[str, Any]:
        id, draw = value["fault"], value["draw"]
        order = self._orders.get(id) or next(iter(self._orders.values()))
        order.is_recorded = True
        self._recovery = None
        try:
            return await super()._start(value)
        finally:
            self._ends_ns[id] = self._simulator.time_ns() + round(self._lasts_s(order) * NS)
            if "key" in draw and id not in self._faults:  # it would have left no quorum
                self._simulator.release(draw["key"])

    async def _stop(self, id: str) -> dict[str, Any]:
        self._ends_ns.pop(id, None)
        began_ns = self._simulator.time_ns()
        try:
            return await super()._stop(id)
        finally:
            plan, target = self._experiment.plan, self._experiment.target
            patience_s = max(_PATIENCE_S, plan.await_recovery, target.recovery_s or 0) * 2**self._vain_waits
            self._recovery = _Recovery(began_ns, self._simulator.time_ns() + round(patience_s * NS))

    async def _place_orders(self) -> dict[str, Any]:
        if self._origin_ns is None:
            self._origin_ns = self._simulator.time_ns()
        waiting = [order for order in self._awaiting_hits() if not (order.time and order.is_recorded)]
        self._simulator.arm(self._experiment.system, {order.id: await self._trigger_of(order) for order in waiting})
        return {"orders": len(waiting)}

    async def _trigger_of(self, order: Order) -> Trigger:
        """Asks the nemesis for an order, and adds its times. A sweep ends before an extension of the load."""
        plan, family = self._experiment.plan, self.nemesis.family
        trigger: Trigger = (await self.nemesis.choose(self._cluster, order.draw))["aim"]
        if order.time:
            # With `await_recovery`, nemeses take turns in the extension, and a node would be held until this one's.
            end_s = plan.time if plan.await_recovery else plan.time + plan.extend
            period_ns = self._clock_ns(order.time.at), self._clock_ns(end_s)
            return replace(trigger, repetition=None, number=number_of(order.id), period_ns=period_ns)
        assert trigger.repetition is not None, "a nemesis always offers one"
        self._sweep_lasts_s = trigger.lasts_s
        seed = self._experiment.streams.stream(f"triggers/{family}").getrandbits(32)
        only = [number_of(id) for id in plan.faults if family_of(id) == family]
        return replace(
            trigger,
            repetition=replace(trigger.repetition, seed=seed, only=only),
            number=self.last_number + 1,
            period_ns=(self._clock_ns(plan.warm_up), self._clock_ns(plan.time)),
        )

    def _awaiting_hits(self) -> list[Order]:
        return [order for order in self._orders.values() if _has_trigger(order)]

    def _untriggered(self) -> list[tuple[int, Order]]:
        """Returns the entries without a trigger that have yet to start, each with its time."""
        waiting = (order for order in self._orders.values() if not (order.is_recorded or _has_trigger(order)))
        return [(self._clock_ns(order.time.at), order) for order in waiting if order.time]

    def _new_hits(self) -> list[TriggerHit]:
        own = (hit for hit in self._simulator.hits() if hit.order in self._orders)
        return [hit for hit in own if f"{self.nemesis.family}-{hit.number}" not in self._started]

    def _starts_of_hits(self) -> list[Operation]:
        starts = []
        for hit in self._new_hits():
            order = self._orders[hit.order]
            order.is_recorded = True
            at_s = 0.0 if self._origin_ns is None else (hit.at_ns - self._origin_ns) / NS  # 0 in the first start
            times = {"at_s": at_s, "lasts_s": self._lasts_s(order)}
            draw = {**draw_of(self.nemesis, self._experiment.streams, hit.number), **hit.parameters, **times}
            starts.append(self._start_of(f"{self.nemesis.family}-{hit.number}", draw))
        return starts

    def _start_of(self, id: str, draw: Mapping[str, Any]) -> Operation:
        value = {"fault": id, "draw": draw, "description": description_of(self.nemesis, draw).to_json()}
        return Operation(f"start-{self.nemesis.family}", value=value)

    def _lasts_s(self, order: Order) -> float:
        return order.time.lasts if order.time else self._sweep_lasts_s


def has_triggers(nemesis: Nemesis, experiment: Experiment) -> bool:
    """Returns whether any fault of a nemesis has a trigger."""
    return AIMED_FAULTS in nemesis.needs and any(map(_has_trigger, orders_of(nemesis, experiment)))


def _has_trigger(order: Order) -> bool:
    return order.draw.get("when") == TRIGGER


# Hits the crash points of a single server's first start.
#
# That start precedes the history, so it is repeated before the clients begin. `survey-<family>` asks for its points.
# For each hit, `reinstall-<family>` erases the node's files and starts it, and an ordinary fault follows.
# `prepare-<family>` then repeats the system's setup, and the load runs on the files that the last hit has left.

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
        if trigger.point != ANY_POINT or trigger.repetition is None or trigger.outcomes == FAILED_CALL:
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
        """Repeats the setup. A failure is recorded, and makes the run inconclusive (`after_failed_setup`)."""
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
