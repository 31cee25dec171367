"""Stores that fail in part after a restart of the first node, and correct ones that look similar."""

from __future__ import annotations

import asyncio
from typing import Any

from splitbrain.harness.contracts.client import Client
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.system import NodeService
from splitbrain.harness.history.operation import Operation
from splitbrain.harness.node import Body, Node, RpcError
from splitbrain.harness.node.node import Host
from splitbrain.targets.toy import EVERYTHING, Toy
from tests.quality.verdicts.stores import _apply, _steps

VALUES: dict[Any, Any] = {}
"""The data of all nodes. It survives every fault."""

RESTARTS_S: list[float] = []

IN_FLIGHT: list[Body] = []


class Store(Node):
    """The method that `ailment` names may refuse each request. It gets the time since the restart, or None before."""

    def __init__(self, host: Host, ailment: str) -> None:
        super().__init__(host)
        self._ailment = getattr(self, ailment.replace("-", "_"))
        self._asked_s = 0.0
        self._tokens = 70.0
        self._has_recovered = False

    async def start(self) -> None:
        if self.disk.read("started"):
            RESTARTS_S.append(self._now_s())
        self.disk.write("started", b"yes")
        await self.disk.sync("started")

    async def on_read(self, source: str, body: Body) -> Body:
        if body.get("key") != "ready":
            try:
                if waiting := self._ailment(body, self._now_s() - RESTARTS_S[0] if RESTARTS_S else None):
                    await waiting
            finally:
                self._asked_s = self._now_s()
        return _apply(VALUES, body)

    on_write = on_cas = on_txn = on_read

    def _now_s(self) -> float:
        return asyncio.get_running_loop().time()

    def _fail(self, share: float, text: str, code: int = 11) -> None:
        if self.random.random() < share:
            raise RpcError(code, text)

    def nothing(self, body: Body, since_s: float | None) -> None:
        pass

    def locked_keys(self, body: Body, since_s: float | None) -> None:
        self._fail(since_s is not None and body["type"] == "write" and body["key"] in (1, 2), "the key is locked", 22)

    def dead_connections(self, body: Body, since_s: float | None) -> None:
        self._fail(0.75 * (since_s is not None and self.name != "n1"), "the connection is closed")

    def one_in_five_hangs(self, body: Body, since_s: float | None) -> Any:
        return asyncio.sleep(3600) if since_s is not None and self.random.random() < 0.2 else None

    def expiring_lease(self, body: Body, since_s: float | None) -> None:
        self._fail((since_s or 0) > 8 and body["type"] == "write", "the lease has expired")

    def recovery_when_idle(self, body: Body, since_s: float | None) -> None:
        self._has_recovered |= (since_s or 0) > 3 and self._now_s() > self._asked_s + 3
        self._fail(since_s is not None and not self._has_recovered, "recovering")

    def no_coordinator(self, body: Body, since_s: float | None) -> None:
        written = {key for step, key, _ in _steps(body) if step != "r"}
        self._fail(since_s is not None and len(written) > 1, "transaction conflict", 30)

    def growing_errors(self, body: Body, since_s: float | None) -> None:
        self._fail(0.05 if since_s is None else 0.7, "unavailable")

    def failing_leader(self, body: Body, since_s: float | None) -> None:
        self._fail(self.name != "n1", "not the leader")
        self._fail(0.6 * (since_s is not None), "the connection is closed")

    def one_key_on_one_node(self, body: Body, since_s: float | None) -> None:
        self._fail(since_s is not None and (self.name, body["key"]) == ("n3", 1), "unavailable")

    def no_cas_on_one_node(self, body: Body, since_s: float | None) -> None:
        self._fail(since_s is not None and (self.name, body["type"]) == ("n3", "cas"), "conflict", 22)

    def slow_start_and_one_key(self, body: Body, since_s: float | None) -> None:
        self._fail(self.name == "n3" and len(VALUES) < 6, "loading")
        self.one_key_on_one_node(body, since_s)

    def no_acquire_on_one_node(self, body: Body, since_s: float | None) -> None:
        self._fail(since_s is not None and (self.name, body["from"]) == ("n3", None), "conflict", 22)

    def false_conflicts(self, body: Body, since_s: float | None) -> None:
        self._fail(0.5 * (since_s is not None and body["type"] == "cas" and body["from"] is None), "held", 22)

    async def locked_database(self, body: Body, since_s: float | None) -> None:
        await asyncio.sleep(0.3)
        self._fail(0.5 * (since_s is not None and body["type"] == "write"), "database is locked")

    async def true_conflicts(self, body: Body, since_s: float | None) -> None:
        IN_FLIGHT.append(body)
        has_rival = len(IN_FLIGHT) > 1
        try:
            await asyncio.sleep(0 if since_s is None else 0.05)
        finally:
            IN_FLIGHT.pop()
        self._fail(has_rival and since_s is not None, "could not serialize access", 30)

    def slow_replica_and_one_key(self, body: Body, since_s: float | None) -> None:
        self._fail(self.name == "n3" and body["type"] == "write", "read-only")
        self._fail(self.name == "n3" and self._now_s() < 2, "loading")
        self.one_key_on_one_node(body, since_s)

    def one_key_nowhere(self, body: Body, since_s: float | None) -> None:
        self._fail((body["type"], body["key"]) == ("write", 1), "unavailable")

    def down(self, body: Body, since_s: float | None) -> None:
        self._fail(1, "unavailable")

    def last_key_locked(self, body: Body, since_s: float | None) -> None:
        self._fail(since_s is not None and (body["type"], body["key"]) == ("write", 39), "unavailable")

    def read_only(self, body: Body, since_s: float | None) -> None:
        self._fail(since_s is not None and body["type"] == "write", "read-only")

    def read_only_for_a_while(self, body: Body, since_s: float | None) -> None:
        self._fail(since_s is not None and since_s < 8 and (body["type"], self.name) == ("write", "n3"), "read-only")

    def lost_acquire(self, body: Body, since_s: float | None) -> Any:
        is_acquire = body["from"] is None
        self._fail(since_s is not None and is_acquire and self.name == "n1", "conflict", 22)
        return asyncio.sleep(3600) if is_acquire and since_s is None and 0.9 < self._now_s() < 3 else None

    def random_aborts(self, body: Body, since_s: float | None) -> None:
        self._fail(0.3, "aborted")

    def long_timer(self, body: Body, since_s: float | None) -> None:
        self._fail(0.5 * (since_s is not None and since_s < 80), "the connection is closed")

    def deposed_leader(self, body: Body, since_s: float | None) -> None:
        leader = "n1" if since_s is None else "n2"
        self._fail(self.name != leader and body["type"] != "read", "deposed" if self.name == "n1" else "standby")

    def rotating_leader(self, body: Body, since_s: float | None) -> None:
        self._fail(self.name != self.nodes[int(self._now_s() / 0.7) % 3] and body["type"] != "read", "not the leader")

    def moving_shard(self, body: Body, since_s: float | None) -> None:
        self._fail(self.name != self.nodes[(body["key"] + (since_s is not None)) % 3], "wrong shard")

    def uneven_replication(self, body: Body, since_s: float | None) -> None:
        self._fail(self.nodes.index(self.name) > 2 - body["key"] % 3, "no replica here")

    def token_bucket(self, body: Body, since_s: float | None) -> None:
        self._tokens = min(self._tokens + 3 * (self._now_s() - self._asked_s), 70)
        self._fail(self._tokens < 1, "rate limit exceeded")
        self._tokens -= 1


def target(ailment: str) -> Any:
    if ailment == "pooled":
        return Pooled(target("nothing"), limit=4)
    VALUES.clear()
    RESTARTS_S.clear()
    return Toy("ailing", NodeService(f"{__name__}:Store", packages=(), options={"ailment": ailment}), (), EVERYTHING)


class Pooled:
    """A target whose nodes each admit `limit` clients. Further ones wait until another client has closed."""

    def __init__(self, target: Toy, limit: int) -> None:
        self._target = target
        self._slots = {node: asyncio.Semaphore(limit) for node in ("n1", "n2", "n3")}

    def __getattr__(self, name: str) -> Any:
        return getattr(self._target, name)

    def client(self, workload: str, cluster: Cluster, node: str) -> Client:
        return _Session(self._target.client(workload, cluster, node), self._slots[node])


class _Session:
    def __init__(self, client: Client, slots: asyncio.Semaphore) -> None:
        self._client, self._slots = client, slots

    async def open(self) -> None:
        await self._slots.acquire()
        await self._client.open()

    async def invoke(self, op: Operation) -> Operation:
        return await self._client.invoke(op)

    async def close(self) -> None:
        self._slots.release()
        await self._client.close()
