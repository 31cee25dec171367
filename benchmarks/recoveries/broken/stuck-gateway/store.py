"""After a partition, the writes of one node in five hang for good."""

import asyncio

from base import FAULTS, Transactions

from splitbrain import Claim, NodeService, RpcError, Toy


class Store(Transactions):
    async def start(self):
        await super().start()
        self.write_slot = asyncio.Lock()

    async def accept(self, body):
        if all(action == "r" for action, _, _ in body["steps"]):
            return await super().accept(body)
        try:
            await asyncio.wait_for(self.write_slot.acquire(), 1.0)
        except TimeoutError:
            raise RpcError(0, "no response") from None
        reply = await super().accept(body)
        self.write_slot.release()  # The defect: an error skips this.
        return reply


def target():
    claims = [Claim.of("strict-serializable", "strict-serializable", workload="txn", nemeses=FAULTS)]
    return Toy("store", NodeService("store:Store", packages=()), claims=claims, workloads=["txn"])
