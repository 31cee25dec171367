"""A correct store for every bundled workload, and the ways of making it broken or awkward."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Sequence
from math import inf
from typing import Any

from splitbrain.harness.contracts.system import NodeService
from splitbrain.harness.node import Body, Node, RpcError
from splitbrain.harness.node.node import Host
from splitbrain.targets.stores.servers.state_machine import Step, is_read_only, transact
from splitbrain.targets.toy import EVERYTHING, Toy

EFFECTS = ("refuses", "declines", "hangs", "diverges")
EXTENTS = ("everything", "node", "key", "writes", "node-writes", "node-key", "key-writes", "busy-reads")
BEGINNINGS = ("always", "requests", "fault", "last-fault", "cut-off")
ROLES = ("equal", "read-replicas", "leader-only", "moved-leader", "moved-shards")

MOVE_S = 2.0
"""The time at which leaders move. It lies within the fault of a run that has one."""

TOO_MANY, READ_ONLY = "too many requests", "read-only for maintenance"

_HEALTHY_REQUESTS = 20
_FORWARDING_S = 0.1
_TICK_S = 0.02
_BUSY_S = 0.9
"""The time after a write during which a node is busy. It ends before the final reads."""


class Store(Node):
    """The first node has the data, and the others forward requests to it.

    A defect has its `effect` on the requests within its `extent`, from its `beginning` or the age `began_s`, for
    `lasts_s`. The beginning `pause` is the end of the node's first pause.
    Apart from that, nodes refuse the requests that their `roles` leave to others, with `role_code`.

    Each node admits `quota` requests in each `window_s`. It refuses updates between the two ages of `read_only_s`,
    and answers no client between those of `stalled_s`. The last node refuses all clients between those of `loading_s`.
    The `terse` nodes omit the current value if they refuse an operation because of its condition.
    """

    def __init__(
        self,
        host: Host,
        effect: str = "",
        extent: str = "everything",
        beginning: str = "never",
        began_s: float | None = None,
        lasts_s: float = 1e6,
        roles: str = "equal",
        role_code: int = 11,
        quota: float = inf,
        window_s: float = 60,
        read_only_s: Sequence[float] = (0, 0),
        stalled_s: Sequence[float] = (0, 0),
        terse: Sequence[str] = (),
        loading_s: Sequence[float] = (0, 0),
    ) -> None:
        super().__init__(host)
        self._effect, self._extent, self._beginning = effect, extent, beginning
        self._lasts_s, self._roles = lasts_s, roles
        self._role_code = role_code
        self._quota, self._window_s = quota, window_s
        self._read_only_s, self._stalled_s = read_only_s, stalled_s
        self._loading_s = loading_s if self.name == self.nodes[-1] else (0, 0)
        self._is_terse = self.name in terse
        self._requests_by_window = Counter[float]()
        self._values: dict[Any, Any] = {}
        self._own_values: dict[Any, Any] = {}
        self._requests = 0
        self._started_ns = self.clock.monotonic()
        self._began_s = 0.0 if beginning == "always" else began_s
        self._written_s = -_BUSY_S

    async def start(self) -> None:
        self.spawn(self._send_heartbeat())
        if self._beginning == "pause":
            self.spawn(self._begin_after_pause())

    async def _begin_after_pause(self) -> None:
        while self._began_s is None:
            due_s = self._age_s() + _TICK_S
            await asyncio.sleep(_TICK_S)
            if self._age_s() > due_s + _TICK_S:
                self._began_s = self._age_s()

    async def _send_heartbeat(self) -> None:
        """Gives the partition something to drop, even if no request is forwarded."""
        await asyncio.sleep(MOVE_S)
        self.send(self.nodes[0], {"type": "read", "key": "ready"})

    async def on_read(self, source: str, body: Body) -> Body:
        if source in self.nodes or body.get("key") == "ready":
            return _apply(self._values, body)
        steps = _steps(body)
        self._refuse_by_role(steps)
        self._admit(steps)
        if self._stalled_s[0] <= self._age_s() < self._stalled_s[1]:
            await asyncio.sleep(3600)
        self._count(steps)
        if self._is_defective() and self._is_within(steps):
            return await self._misbehave(body)
        try:
            return await self._perform(body, steps)
        except RpcError as refusal:
            if self._is_terse and refusal.code == 22:
                raise RpcError(22, "conflict") from None
            raise

    async def _perform(self, body: Body, steps: list[Step]) -> Body:
        if self.name == self.nodes[0]:
            return _apply(self._values, body)
        if self._beginning == "cut-off" and self._is_within(steps) and await self._is_cut_off():
            return await self._misbehave(body)
        try:
            return await self.rpc(self.nodes[0], dict(body), _FORWARDING_S)
        except TimeoutError:
            if self._beginning in ("fault", "last-fault"):
                self._began_s = self._age_s()
            raise RpcError(0, "no response") from None

    async def _is_cut_off(self) -> bool:
        """Asks before it forwards, because a forwarded request may take effect even if its reply is lost."""
        try:
            await self.rpc(self.nodes[0], {"type": "read", "key": "ready"}, _FORWARDING_S)
        except TimeoutError:
            return True
        return False

    on_write = on_cas = on_txn = on_read

    def _age_s(self) -> float:
        return (self.clock.monotonic() - self._started_ns) / 1e9

    def _admit(self, steps: list[Step]) -> None:
        window = self._age_s() // self._window_s
        self._requests_by_window[window] += 1
        if self._requests_by_window[window] > self._quota:
            raise RpcError(11, TOO_MANY)
        begins_s, ends_s = self._read_only_s
        if begins_s <= self._age_s() < ends_s and not is_read_only(steps):
            raise RpcError(11, READ_ONLY)
        if self._loading_s[0] <= self._age_s() < self._loading_s[1]:
            raise RpcError(11, "loading")

    def _count(self, steps: list[Step]) -> None:
        self._requests += 1
        if self._beginning == "requests" and self._requests == _HEALTHY_REQUESTS:
            self._began_s = self._age_s()
        if not is_read_only(steps):
            self._written_s = self._age_s()

    def _is_defective(self) -> bool:
        return self._began_s is not None and self._began_s <= self._age_s() < self._began_s + self._lasts_s

    def _is_within(self, steps: list[Step]) -> bool:
        conditions = {
            "everything": True,
            "node": self.name == self.nodes[-1],
            "key": _has_the_key(steps),
            "writes": not is_read_only(steps),
            "reads": is_read_only(steps),
            "cas": steps[0][0] == "is",
            "busy": self._age_s() < self._written_s + _BUSY_S,
        }
        return all(conditions[word] for word in self._extent.split("-"))

    async def _misbehave(self, body: Body) -> Body:
        if self._effect == "diverges":
            return _apply(self._own_values, body)
        if self._effect == "declines":
            raise RpcError(22, "conflict")
        if self._effect == "declines-with-value":
            raise RpcError(22, "conflict", current=None)
        if self._effect == "hangs":
            await asyncio.sleep(3600)
        raise RpcError(11, "unavailable")

    def _refuse_by_role(self, steps: list[Step]) -> None:
        has_moved, is_write = self._age_s() > MOVE_S, not is_read_only(steps)
        leader = self.nodes[1 if has_moved else 0]
        owners = {
            "read-replicas": self.nodes[0] if is_write else self.name,
            "leader-only": self.nodes[0],
            "moved-leader": leader if is_write else self.name,
            "moved-shards": leader if _has_the_key(steps) else self.nodes[1],
        }
        if owners.get(self._roles, self.name) != self.name:
            raise RpcError(self._role_code, "ask another node")


def target(store: dict[str, Any]) -> Toy:
    """The generated store with the given options."""
    return Toy("generated", NodeService(f"{__name__}:Store", packages=(), options=store), (), EVERYTHING)


def _has_the_key(steps: list[Step]) -> bool:
    return any(str(key).endswith("1") for _, key, _ in steps)


def _steps(body: Body) -> list[Step]:
    match body["type"]:
        case "read":
            return [["r", body["key"], None]]
        case "write":
            return [["w", body["key"], body["value"]]]
        case "cas":
            return [["is", body["key"], body["from"]], ["w", body["key"], body["to"]]]
    return list(body["steps"])


def _apply(values: dict[Any, Any], body: Body) -> Body:
    results, written = transact(values.get, _steps(body))
    values.update(written)
    result = {"results": results} if body["type"] == "txn" else {"value": results[0]}
    return {"type": f"{body['type']}_ok", **result}
