"""A set is saved every four seconds, under a loss window of five."""

import asyncio

from base import FAULTS, TICKS_MAX, Transactions

from splitbrain import Claim, NodeService, Toy

SNAPSHOT_S = 4


class Store(Transactions):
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
