"""Only the leader serves clients, and the leadership moves for good."""

import asyncio
import contextlib

from base import FAULTS, TICKS_MAX, Registers

from splitbrain import Claim, NodeService, RpcError, Toy

LEASE_S = 2


class Store(Registers):
    async def start(self):
        await super().start()
        self.leader, self.renewed_s = self.values.get("leader", self.nodes[1]), 0.0
        if not self.has_data:
            self.spawn(self.send_heartbeats())

    async def send_heartbeats(self):
        for _ in range(TICKS_MAX):
            with contextlib.suppress(TimeoutError):
                await self.rpc(self.nodes[0], {"type": "heartbeat"}, 0.5)
            await asyncio.sleep(0.5)

    async def on_heartbeat(self, source, body):
        if source == self.leader:
            self.renewed_s = self.uptime()
        elif self.uptime() - self.renewed_s > LEASE_S:
            self.leader, self.renewed_s = source, self.uptime()
            await self.commit({"leader": source})
        return {"type": "heartbeat_ok"}

    async def serve(self, body):
        if body["via"] != self.leader:
            raise RpcError(11, "this node is a standby")
        return await super().serve(body)


def target():
    claims = [
        Claim.of("linearizable", "linearizable", workload="register", nemeses=FAULTS),
        Claim.of("lost-writes", "lost-writes", workload="register", nemeses=FAULTS),
    ]
    return Toy("store", NodeService("store:Store", packages=()), claims=claims, workloads=["register"])
