"""After a partition, elections interrupt the service for good."""

import asyncio

from base import FAULTS, TICKS_MAX, Transactions

from splitbrain import Claim, NodeService, RpcError, Toy

ELECTION_S = 9
TERM_S = 3


class Store(Transactions):
    async def start(self):
        await super().start()
        self.election_ends_s = 0.0
        if self.name == self.nodes[-1]:
            self.spawn(self.watch_leader())

    async def watch_leader(self):
        is_suspicious = False
        for _ in range(TICKS_MAX):
            try:
                await self.rpc(self.nodes[0], {"type": "challenge" if is_suspicious else "heartbeat"}, 0.5)
            except TimeoutError:
                is_suspicious = True  # The defect: nothing ever resets this.
            await asyncio.sleep(0.5)

    async def on_heartbeat(self, source, body):
        return {"type": "heartbeat_ok"}

    async def on_challenge(self, source, body):
        if self.uptime() > self.election_ends_s + TERM_S:
            self.election_ends_s = self.uptime() + ELECTION_S
        return {"type": "challenge_ok"}

    async def serve(self, body):
        if self.uptime() < self.election_ends_s:
            raise RpcError(11, "an election is in progress")
        return await super().serve(body)


def target():
    claims = [Claim.of("strict-serializable", "strict-serializable", workload="append", nemeses=FAULTS)]
    return Toy("store", NodeService("store:Store", packages=()), claims=claims, workloads=["append"])
