"""A handover leaves one shard without an owner."""

import asyncio
import contextlib
import json

from splitbrain import Claim, Node, NodeService, RpcError, Toy

FAULTS = ["partition", "kill", "pause", "power"]
TICKS_MAX = 10_000
SHARDS = 6
SILENCE_S = 2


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
        spread = [self.nodes[shard % len(self.nodes)] for shard in range(SHARDS)]
        self.owners = self.values.get("owners", spread)
        self.heard_s = dict.fromkeys(self.nodes[1:], 0.0)
        if not self.has_data:
            self.spawn(self.send_heartbeats())

    async def send_heartbeats(self):
        for _ in range(TICKS_MAX):
            with contextlib.suppress(TimeoutError):
                await self.rpc(self.nodes[0], {"type": "heartbeat"}, 0.5)
            await asyncio.sleep(0.5)

    async def on_heartbeat(self, source, body):
        self.heard_s[source] = self.uptime()
        for node, heard_s in self.heard_s.items():
            if self.uptime() - heard_s > SILENCE_S and node in self.owners:
                await self.hand_over(node, source)
        return {"type": "heartbeat_ok"}

    async def hand_over(self, silent, successor):
        shards = [shard for shard, owner in enumerate(self.owners) if owner == silent]
        for shard in shards:
            self.owners[shard] = None
        for shard in shards[1:]:  # The defect: this skips the first shard.
            self.owners[shard] = successor
        await self.commit({"owners": self.owners})

    async def serve(self, body):
        if self.owners[int(body["key"]) % SHARDS] != body["via"]:
            raise RpcError(11, "the shard is on another node")
        return await super().serve(body)


def target():
    claims = [Claim.of("linearizable", "linearizable", workload="register", nemeses=FAULTS)]
    return Toy("store", NodeService("store:Store", packages=()), claims=claims, workloads=["register"])
