"""Passes the triggers of faults to the supervisor, and collects their hits."""

import asyncio
import time
from collections.abc import Mapping, Sequence
from typing import Any

from splitbrain.harness.clusters.programs.supervisor import Control
from splitbrain.harness.contracts.aimed_faults import NODES, Trigger, TriggerHit
from splitbrain.harness.contracts.system import System, SystemNode

_TRIGGER_POLL_S, _POLLS_MAX = 0.01, 300
"""A program that listens accepts a connection within seconds. One that never does shows no end of its start."""


class SimulatedTriggers:
    """The implementation of `harness.contracts.aimed_faults.Triggers`."""

    def __init__(self, control: Control) -> None:
        self._control = control
        self._hits: Sequence[TriggerHit] = ()
        self._known_notices: int | None = None

    def time_ns(self) -> int:
        return time.monotonic_ns()

    def arm(self, system: System, orders: Mapping[str, Trigger]) -> None:
        roles = {node.name: node.role or NODES for node in system.nodes}
        self._ask("arm", roles=roles, orders=[_order(name, trigger) for name, trigger in orders.items()])

    def renew(self, names: Sequence[str]) -> None:
        self._ask("renew", names=names)

    async def disarm(self, names: Sequence[str]) -> None:
        self._ask("disarm", names=names)

    def hits(self) -> Sequence[TriggerHit]:
        if self._known_notices not in (None, self._control.subscription.hit_notices):
            self._ask("hits")
        return self._hits

    async def hit_of(self, name: str) -> TriggerHit | None:
        self._ask("hits")
        return next((hit for hit in self._hits if hit.order == name), None)

    def holds(self, node: str) -> bool:
        return any(hit.node == node and hit.is_held for hit in self.hits())

    def resume(self, key: int, *, is_alone: bool = False) -> None:
        self._ask("resume", key=key, is_alone=is_alone)

    def release(self, key: int) -> None:
        self._ask("release", key=key)

    def first_points(self, node: SystemNode, sweep: Trigger) -> list[tuple[str, str]]:
        fields = {"node": node.name, "role": node.role or NODES, "group": sweep.group, "outcomes": sweep.outcomes}
        return [(point, outcome) for point, outcome in self._control.ask("trigger-first-points", **fields)]

    def repeat_first_start(self, node: str) -> None:
        self._ask("first-start", node=node)

    async def await_start(self, node: str) -> None:
        for _ in range(_POLLS_MAX):
            self._ask("hits")
            is_running = self._control.ask("state")[node] == "running" and not self.holds(node)
            if not (is_running and self._control.ask("trigger-starting", node=node)):
                return
            await asyncio.sleep(_TRIGGER_POLL_S)

    def _ask(self, command: str, **fields: Any) -> None:
        self._known_notices = self._control.subscription.hit_notices
        self._hits = [TriggerHit(**hit) for hit in self._control.ask(f"trigger-{command}", **fields)]


def _order(name: str, trigger: Trigger) -> dict[str, Any]:
    from_ns, until_ns = trigger.period_ns or (None, None)
    order = {
        "name": name,
        "group": trigger.group,
        "nodes": list(trigger.nodes),
        "point": trigger.point,
        "log": trigger.log,
        "outcomes": trigger.outcomes,
        "outcome": trigger.outcome,
        "first": trigger.number,
        "from_ns": from_ns,
        "until_ns": until_ns,
    }
    if (repetition := trigger.repetition) is None:
        return order
    return order | {
        "interval_ns": round(repetition.interval_s * 1e9),
        "seed": repetition.seed,
        "tried": list(repetition.tried),
        "then": list(trigger.departures),
        "only": list(repetition.only),
    }
