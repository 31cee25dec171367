"""Optimistic transactions on three hot keys mostly abort."""

import asyncio

from base import FAULTS, Transactions

from splitbrain import Claim, NodeService, RpcError, Toy

WORK_S = 0.2


class Store(Transactions):
    def lengths(self, body):
        return [len(self.values.get(str(key), ())) for _, key, _ in body["steps"]]

    async def serve(self, body):
        if all(action == "r" for action, _, _ in body["steps"]):
            return await super().serve(body)
        seen = self.lengths(body)
        await asyncio.sleep(WORK_S)
        async with self.mutex:
            if self.lengths(body) != seen:
                raise RpcError(30, "the transaction conflicts with another")
            reply, changes = self.evaluate(body)
            await self.commit(changes)
            return reply


def target():
    claims = [
        Claim.of("strict-serializable", "strict-serializable", workload="append", nemeses=FAULTS),
        Claim.of("lost-writes", "lost-writes", workload="append", nemeses=FAULTS),
    ]
    return Toy("store", NodeService("store:Store", packages=()), claims=claims, workloads=["append"])
