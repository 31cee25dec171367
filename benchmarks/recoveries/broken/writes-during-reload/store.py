"""Elements that are added just after a restart are dropped."""

import asyncio

from base import FAULTS, TICKS_MAX, Transactions

from splitbrain import Claim, NodeService, Toy

SNAPSHOT_S = 1
RELOAD_S = 2


class Store(Transactions):
    async def start(self):
        await super().start()
        if self.has_data:
            self.spawn(self.load_and_save())

    async def load_and_save(self):
        if self.has_restarted:
            snapshot = dict(self.values)
            await asyncio.sleep(RELOAD_S)
            self.values = snapshot  # The defect: this discards what was added meanwhile.
        await self.save_snapshots()

    async def save_snapshots(self):
        for _ in range(TICKS_MAX):
            await asyncio.sleep(SNAPSHOT_S)
            await self.persist(self.values)

    async def commit(self, changes):
        self.values.update(changes)


def target():
    claims = [Claim.of("loss-window", {"loss-window": "5s"}, workload="set", nemeses=FAULTS)]
    return Toy("store", NodeService("store:Store", packages=()), claims=claims, workloads=["set"])
