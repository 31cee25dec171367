"""A counter whose nodes increment it under a lease from the first node, which also holds the value."""

from __future__ import annotations

import asyncio

from splitbrain import Body, Claim, Host, Node, NodeService, RpcError, Toy

LEASE_NS = 5_000_000_000


class Counter(Node):
    def __init__(self, host: Host, fences: bool) -> None:
        super().__init__(host)
        self.fences, self.token, self.expires_ns = fences, 0, 0
        self.values: dict[int, int] = {}

    def on_acquire(self, source: str, body: Body) -> Body:
        if self.clock.monotonic() < self.expires_ns:
            raise RpcError(11, "the lease is taken")
        self.token, self.expires_ns = self.token + 1, self.clock.monotonic() + LEASE_NS
        return {"type": "acquire_ok", "token": self.token, "value": self.values.get(body["key"], 0)}

    def on_store(self, source: str, body: Body) -> Body:
        if body["token"] == self.token:
            self.expires_ns = 0
        elif self.fences:
            raise RpcError(11, "the lease has expired")
        self.values[body["key"]] = body["value"]
        return {"type": "store_ok"}

    def on_get(self, source: str, body: Body) -> Body:
        return {"type": "read_ok", "value": self.values.get(body["key"], 0)}

    async def on_read(self, source: str, body: Body) -> Body:
        return await self.ask({"type": "get", "key": body["key"]})

    async def on_add(self, source: str, body: Body) -> Body:
        lease = await self.ask({"type": "acquire", "key": body["key"]})
        await asyncio.sleep(0.002)
        value = lease["value"] + body["delta"]
        await self.ask({"type": "store", "key": body["key"], "token": lease["token"], "value": value})
        return {"type": "add_ok"}

    async def ask(self, body: Body) -> Body:
        try:
            return await self.rpc(self.nodes[0], body, 0.7)
        except TimeoutError:
            raise RpcError(0, "no response") from None


def store(*, fences: bool = True) -> Toy:
    claim = Claim.of("counts", "counter-final", workload="counter", nemeses=("partition", "pause", "packet", "clock"))
    service = NodeService(f"{__name__}:Counter", options={"fences": fences})
    return Toy("lease", service, claims=[claim], workloads=("counter",))
