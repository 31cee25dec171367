"""A set is saved every four seconds, under a loss window of five."""

import asyncio
import contextlib
import json

from splitbrain import Claim, Node, NodeService, RpcError, Toy

FAULTS = ["partition", "kill", "pause", "power"]
TICKS_MAX = 10_000
SNAPSHOT_S = 4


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

    on_txn = on_read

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
        """Returns the reply to a transaction, and the changes that it makes."""
        results, changes = [], {}
        for action, name, argument in body["steps"]:
            key = str(name)
            found = changes.get(key, self.values.get(key))
            if action == "append":
                changes[key] = [*(found or []), argument]
            results.append(found)
        return {"type": "txn_ok", "results": results}, changes


class Store(Base):
    async def start(self):
        await super().start()
        if self.has_data:
            self.spawn(self.save_snapshots())

    async def save_snapshots(self):
        for _ in range(TICKS_MAX):
            await asyncio.sleep(SNAPSHOT_S)
            await self.persist(self.values)

    async def commit(self, changes):
        self.values.update(changes)


def target():
    claims = [Claim.of("loss-window", {"loss-window": "5s"}, workload="set", nemeses=FAULTS)]
    return Toy("store", NodeService("store:Store", packages=()), claims=claims, workloads=["set"])
