"""The correct stores that the Python systems extend."""

import asyncio
import contextlib
import json

from splitbrain import Node, RpcError

FAULTS = ["partition", "kill", "pause", "power"]
TICKS_MAX = 10_000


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


class Registers(Base):
    """A store of registers, which can be read, written, and compared and set."""

    on_write = on_cas = Base.on_read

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


class Transactions(Base):
    """A store of registers, counters and lists, which transactions read and change."""

    on_txn = Base.on_read

    def evaluate(self, body):
        """Returns the reply to a transaction, and the changes that it makes."""
        results, changes = [], {}
        for step, (action, name, argument) in enumerate(body["steps"]):
            key = str(name)
            found = changes.get(key, self.values.get(key))
            if action == "least" and (found or 0) < argument:
                raise RpcError(22, "too little is left", step=step, current=found or 0)
            if action == "w":
                changes[key] = argument
            elif action == "add":
                changes[key] = (found or 0) + argument
            elif action == "append":
                changes[key] = [*(found or []), argument]
            elif action == "pop":
                changes[key] = (found or [])[1:]
                found = found[0] if found else None
            results.append(found)
        return {"type": "txn_ok", "results": results}, changes
