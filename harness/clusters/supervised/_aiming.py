"""Passes the orders for faults on single requests to the supervisor, and collects their hits."""

from __future__ import annotations

import time
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from splitbrain.harness.clusters.supervised.control import Control
from splitbrain.harness.clusters.supervised.nodes import HARNESS
from splitbrain.harness.contracts._draws.requests import NODES, RESET_S, Aim, Hit, Repetition
from splitbrain.harness.contracts.dependencies import CLIENTS
from splitbrain.harness.contracts.system import System


class Aiming:
    """The part of the simulated network that implements `harness.contracts._draws.requests.AimsAtRequests`."""

    _control: Control
    _known_hits: Sequence[Hit] = ()
    _known_notices = 0

    async def describe_system(self, system: System, secrets: Iterable[str]) -> None:
        roles = {node.name: node.role or NODES for node in system.nodes} | {HARNESS: CLIENTS}
        texts = [secret.encode(errors="ignore").decode() for secret in secrets]  # JSON has no lone surrogates
        self._control.ask("sweep-describe", roles=roles, secrets=texts)

    def time_ns(self) -> int:
        return time.monotonic_ns()

    async def aim(self, name: str, aim: Aim) -> None:
        await self.aim_all({name: aim})

    async def aim_all(self, aims: Mapping[str, Aim]) -> None:
        self._control.ask("sweep-arm", orders=[_order(name, aim) for name, aim in aims.items()])

    async def disarm(self, names: Sequence[str]) -> None:
        self._control.ask("sweep-disarm", names=names)
        self._collect_hits()

    def hits(self) -> Sequence[Hit]:
        if self._known_notices != self._control.subscription.hit_notices:
            self._collect_hits()
        return self._known_hits

    async def release(self, key: int, *, resume: bool = False) -> Hit | None:
        released = self._control.ask("sweep-release", key=key)
        self._known_hits = [hit for hit in self._known_hits if hit.key != key]
        hit = _hit(released) if released else None
        if hit and resume and hit.has_halted:
            self._control.ask("resume", node=hit.victim)
        return hit

    async def hit_of(self, name: str) -> Hit | None:
        self._collect_hits()
        return next((hit for hit in self._known_hits if hit.order == name), None)

    async def withdraw(self, name: str) -> Hit | None:
        await self.disarm([name])
        hit = await self.hit_of(name)
        return await self.release(hit.key, resume=True) if hit else None

    def _collect_hits(self) -> None:
        self._known_notices = self._control.subscription.hit_notices
        self._known_hits = [_hit(fields) for fields in self._control.ask("sweep-hits")]


def _order(name: str, aim: Aim) -> dict[str, Any]:
    def durations_ms(behaviour: str) -> list[float]:
        usual_s = [RESET_S] if behaviour.startswith("lose") else []
        return [round(seconds * 1000, 3) for seconds in (aim.durations_s or {}).get(behaviour, usual_s)]

    from_ns, until_ns = aim.period_ns or (None, None)
    return {
        "name": name,
        "links": [(HARNESS if caller == CLIENTS else caller, callee) for caller, callee in aim.links],
        "exposed": list(aim.exposed),
        "behaviours": {behaviour: durations_ms(behaviour) for behaviour in aim.behaviours},
        "request": aim.request,
        "containing": aim.containing,
        "from_ns": from_ns,
        "until_ns": until_ns,
    } | (_repeating(aim.repetition) if aim.repetition else {})


def _repeating(repetition: Repetition) -> dict[str, Any]:
    return {
        "interval_ms": repetition.interval_s * 1000,
        "seed": repetition.seed,
        "tried": list(repetition.tried),
        "abandoned_ms": None if repetition.max_delay_s is None else repetition.max_delay_s * 1000,
        "first": repetition.first,
        "only": list(repetition.only),
        "eager": repetition.eager,
        "rare": repetition.rare,
        "then": repetition.then,
    }


def _hit(fields: Mapping[str, Any]) -> Hit:
    named: dict[str, Any] = {**fields, "caller": CLIENTS if fields["caller"] == HARNESS else fields["caller"]}
    return Hit(**named)
