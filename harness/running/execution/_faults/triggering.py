"""Injects the faults that have a trigger. As in `sweeping`, the nemesis's thread places orders and follows their hits.

A sweep of crash points could keep a system from ever serving. The simulator therefore stops after two hits, a crash and
another during the recovery, until clients have been served again for a while.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any, cast

from splitbrain.harness.contracts._abilities.changes import IDLE_NS
from splitbrain.harness.contracts._abilities.simulated_disks import AIMED_FAULTS
from splitbrain.harness.contracts._data_effects import WRITE
from splitbrain.harness.contracts._declared_effects import effects_of
from splitbrain.harness.contracts._draws.points import TRIGGER, Trigger, TriggerHit, Triggers, triggers_of
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.faults import family_of
from splitbrain.harness.contracts.faults.description import description_of
from splitbrain.harness.contracts.nemesis import ChoosesLate, Nemesis
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.contracts.optional_attributes import OfTarget
from splitbrain.harness.running.execution._faults.active_faults import InForce
from splitbrain.harness.running.execution._faults.pacing import SERVED
from splitbrain.harness.running.execution._faults.schedule import draw_of
from splitbrain.harness.running.execution._faults.sweeping import NS, HitInjector, Leaders, Order, orders_of
from splitbrain.harness.running.planning._resolving.experiment import Experiment
from splitbrain.harness.running.planning._script.entries import number_of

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
    """The injector of a nemesis with a trigger (`harness.running.planning._nemeses.retiming`).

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
            plan, target = self._experiment.plan, OfTarget(self._experiment.target)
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
        trigger: Trigger = (await cast(ChoosesLate, self.nemesis).choose(self._cluster, order.draw))["aim"]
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
