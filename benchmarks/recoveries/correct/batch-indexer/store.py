"""Added elements are durable at once, but become visible only every 35 seconds."""

import asyncio

from base import FAULTS, TICKS_MAX, Transactions

from splitbrain import Claim, NodeService, Toy

REBUILD_S = 35


class Store(Transactions):
    async def start(self):
        await super().start()
        if self.has_data:
            self.spawn(self.rebuild_index())

    async def rebuild_index(self):
        for _ in range(TICKS_MAX):
            await asyncio.sleep(REBUILD_S)
            async with self.mutex:
                await self.commit({"index": {key: value for key, value in self.values.items() if key != "index"}})

    async def serve(self, body):
        action, key, _ = body["steps"][0]
        if action == "r":
            return {"type": "txn_ok", "results": [self.values.get("index", {}).get(str(key))]}
        return await super().serve(body)


def target():
    claims = [Claim.of("set-full", "set-full", workload="set", nemeses=FAULTS)]
    return Toy("store", NodeService("store:Store", packages=()), claims=claims, workloads=["set"])
