"""A restart brings deleted values back."""

import asyncio
import contextlib
import json

from splitbrain import Claim, Node, NodeService, RpcError, Toy

FAULTS = ["partition", "kill", "pause", "power"]


class Base(Node):
    """A correct store: n1 keeps the data in a synced log, and the other nodes forward requests to it."""

    async def start(self):
        self.values, self.mutex = {}, asyncio.Lock()
        self.started_ns = self.clock.monotonic()
        self.has_data = self.name == self.nodes[0]
        log = self.disk.read("log")
        self.has_restarted = log is not None
        for line in (log or b"").split(b"\n"):
            with contextlib.suppress(ValueError):  # A torn line was never acknowledged.
                self.values.update(json.loads(line))
        await self.persist({})

    def uptime(self):
        return (self.clock.monotonic() - self.started_ns) / 1e9

    async def persist(self, changes):
        self.disk.append("log", b"\n" + json.dumps(changes).encode())
        await self.disk.sync("log")

    async def commit(self, changes):
        await self.persist(changes)
        self.values.update(changes)

    async def on_read(self, source, body):
        if body.get("key") == "ready":
            return {"type": "read_ok", "value": None}
        if source in self.nodes:
            return await self.serve(body)
        return await self.accept({**body, "via": self.name})

    on_write = on_cas = on_read

    async def accept(self, body):
        """Handles a client's request on the client's own node."""
        if self.has_data:
            return await self.serve(body)
        try:
            return await self.rpc(self.nodes[0], dict(body), 1.0)
        except TimeoutError:
            raise RpcError(0, "no response") from None

    async def serve(self, body):
        """Handles a request on the node that has the data."""
        async with self.mutex:
            reply, changes = self.evaluate(body)
            if changes:
                await self.commit(changes)
            return reply

    def evaluate(self, body):
        """Returns the reply to a request, and the changes that it makes."""
        key = str(body["key"])
        found = self.values.get(key)
        if body["type"] == "read":
            return {"type": "read_ok", "value": found}, {}
        if body["type"] == "write":
            return {"type": "write_ok"}, {key: body["value"]}
        if found != body["from"]:
            raise RpcError(22, "the key has another value", current=found)
        return {"type": "cas_ok"}, {key: body["to"]}


class Store(Base):
    async def start(self):
        await super().start()
        for line in self.disk.read("log").split(b"\n"):
            with contextlib.suppress(ValueError):
                self.values.update({key: value for key, value in json.loads(line).items() if value is not None})


def target():
    claims = [Claim.of("lost-writes", "lost-writes", workload="read-write", nemeses=FAULTS)]
    return Toy("store", NodeService("store:Store", packages=()), claims=claims, workloads=["read-write"])
