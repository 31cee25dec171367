"""The store works after a crash until its journal is full."""

import asyncio

from base import FAULTS, TICKS_MAX, Transactions

from splitbrain import Claim, NodeService, RpcError, Toy

JOURNAL_ENTRIES_MAX = 300


class Store(Transactions):
    async def start(self):
        await super().start()
        self.journal_entries = 0
        if self.has_data and not self.has_restarted:
            self.spawn(self.empty_journal())

    async def empty_journal(self):
        for _ in range(TICKS_MAX):
            await asyncio.sleep(1)
            self.journal_entries = 0

    async def commit(self, changes):
        if self.journal_entries >= JOURNAL_ENTRIES_MAX:
            raise RpcError(11, "the journal is full")
        self.journal_entries += 1
        await super().commit(changes)


def target():
    claims = [Claim.of("counter-bounds", "counter-bounds", workload="counter", nemeses=FAULTS)]
    return Toy("store", NodeService("store:Store", packages=()), claims=claims, workloads=["counter"])
