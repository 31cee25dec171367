"""A handover leaves one shard without an owner."""

import asyncio
import contextlib

from base import FAULTS, TICKS_MAX, Registers

from splitbrain import Claim, NodeService, RpcError, Toy

SHARDS = 6
SILENCE_S = 2


class Store(Registers):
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
