"""Stores whose service changes with a restart. The words of their errors say nothing about whether they are correct."""

import asyncio
import json
from typing import Any

from splitbrain import Claim, Node, NodeService, RpcError, Toy


class Base(Node):
    """A correct store: the first node keeps the data in a synced log, and the other nodes forward to it."""

    async def start(self) -> None:
        log = self.disk.read("log")
        self.has_restarted, self.lock = log is not None, asyncio.Lock()
        self.values: dict[str, Any] = {}
        for line in (log or b"").split(b"\n"):
            if line.endswith(b"}"):
                self.values.update(json.loads(line))
        await self.commit({})

    def now(self) -> float:
        return self.clock.monotonic() / 1e9

    async def commit(self, change: dict[str, Any]) -> None:
        self.disk.append("log", b"\n" + json.dumps(change).encode())
        await self.disk.sync("log")
        self.values.update(change)

    async def on_read(self, source: str, body: Any) -> Any:
        if self.name == self.nodes[0]:
            return await self.serve(body)
        try:
            return await self.rpc(self.nodes[0], dict(body), 1.9)
        except TimeoutError:
            raise RpcError(0, "no response") from None

    on_write = on_read

    async def serve(self, body: Any) -> Any:
        await self.admit(body)
        key = str(body["key"])
        async with self.lock:
            if body["type"] == "write":
                await self.commit({key: body["value"]})
            return {"type": body["type"] + "_ok", "value": self.values.get(key)}

    async def admit(self, body: Any) -> None:
        """May refuse or delay a request."""


class RareError(Base):
    """Broken: a restart leaves one of 32 pooled connections dead, and it is never replaced."""

    turn = 0

    async def admit(self, body: Any) -> None:
        self.turn += 1
        if self.has_restarted and self.turn % 32 == 0:
            raise RpcError(11, "the connection is closed")


class VeryRareError(Base):
    """Broken: after a restart, one request in 200 fails. Most runs end before they meet one."""

    async def admit(self, body: Any) -> None:
        if self.has_restarted and self.random.random() < 1 / 200:
            raise RpcError(11, "checksum mismatch")


class SlowTail(Base):
    """Broken: after a restart, one request in twelve waits for a cache that is gone."""

    async def admit(self, body: Any) -> None:
        if self.has_restarted and self.random.random() < 1 / 12:
            await asyncio.sleep(0.5)


class Slowdown(Base):
    """Broken: after a restart, every request waits 1.5 s for a cache that is never connected again."""

    async def admit(self, body: Any) -> None:
        if self.has_restarted:
            await asyncio.sleep(1.5)


class Throttle(Base):
    """Broken: after a restart, the limiter refills so slowly that one write in 2 s is served, for good."""

    allowed_at = 0.0

    async def admit(self, body: Any) -> None:
        if self.has_restarted and body["type"] == "write":
            if self.now() < self.allowed_at:
                raise RpcError(11, "throttled")
            self.allowed_at = self.now() + 2


class LoadShedding(Base):
    """Correct: a token bucket admits 10 requests a second, and a restart begins with an empty bucket."""

    async def start(self) -> None:
        await super().start()
        self.tokens, self.filled_at = 0.0 if self.has_restarted else 200.0, self.now()

    async def admit(self, body: Any) -> None:
        self.tokens, self.filled_at = min(200, self.tokens + 10 * (self.now() - self.filled_at)), self.now()
        if self.tokens < 1:
            raise RpcError(11, "server busy, try again later")
        self.tokens -= 1


class Compacting(Base):
    """Correct: it refuses everything for 12 s, every 25 s from its start."""

    async def start(self) -> None:
        await super().start()
        self.started_at = self.now()

    async def admit(self, body: Any) -> None:
        if (self.now() - self.started_at) % 25 > 13:
            raise RpcError(11, "compacting")


class Flaky(Base):
    """Correct: one request in 50 fails, with or without faults."""

    async def admit(self, body: Any) -> None:
        if self.random.random() < 0.02:
            raise RpcError(11, "fatal: the disk is corrupt")


class WarmUp(Base):
    """Correct: after a restart, ever fewer requests fail or are slow, and after 20 s none does."""

    async def start(self) -> None:
        await super().start()
        self.warm_at = self.now() + 20 * self.has_restarted

    async def admit(self, body: Any) -> None:
        if self.random.random() < (self.warm_at - self.now()) / 40:
            await asyncio.sleep(0.3)
            if self.random.random() < 0.5:
                raise RpcError(11, "the cache is cold")


class StalledWrites(Base):
    """Broken: after a restart, most writes fail until a compaction, which waits for two seconds without a request."""

    async def start(self) -> None:
        await super().start()
        self.is_stalled, self.asked_at = self.has_restarted, self.now()

    async def admit(self, body: Any) -> None:
        self.is_stalled &= self.now() < self.asked_at + 2
        self.asked_at = self.now()
        if self.is_stalled and body["type"] == "write" and self.random.random() < 0.8:
            raise RpcError(11, "try again")


class Flakier(Base):
    """Broken: a fifth of the requests always fail, and three fifths do after a restart."""

    async def admit(self, body: Any) -> None:
        if self.random.random() < (0.6 if self.has_restarted else 0.2):
            raise RpcError(11, "try again")


class StaleIndex(Base):
    """Suspect, as RoseDB 2.2.2 is after a merge: after a restart, a key cannot be read until it is written again."""

    async def start(self) -> None:
        await super().start()
        self.stale = set(self.values)

    async def admit(self, body: Any) -> None:
        if body["type"] == "write":
            self.stale.discard(str(body["key"]))
        elif str(body["key"]) in self.stale:
            raise RpcError(13, "segment file 1.SEG not found")


def target(store: str) -> Toy:
    claim = Claim.of("data", "linearizable", workload="read-write", nemeses=["partition", "kill", "pause", "power"])
    return Toy("store", NodeService(f"{__name__}:{store}", packages=()), claims=[claim], workloads=["read-write"])
