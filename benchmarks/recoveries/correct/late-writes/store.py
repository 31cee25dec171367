"""Writes that timed out in a partition are delivered after the load has ended."""

import asyncio
import contextlib

from base import FAULTS, Registers

from splitbrain import Claim, NodeService, RpcError, Toy

RETRIES_MAX = 10
RETRY_S = 2.5


class Store(Registers):
    async def accept(self, body):
        if body["type"] == "read":
            return await super().accept(body)
        request = {**body, "id": f"request/{self.random.getrandbits(64)}"}
        try:
            return await super().accept(request)
        except RpcError:
            self.spawn(self.redeliver(request))
            raise

    async def redeliver(self, request):
        for _ in range(RETRIES_MAX):
            await asyncio.sleep(RETRY_S)
            with contextlib.suppress(RpcError):
                await super().accept(request)
                return

    def evaluate(self, body):
        reply, changes = super().evaluate(body)
        if not changes or body["id"] in self.values:
            return reply, {}
        return reply, {**changes, body["id"]: True}


def target():
    claims = [
        Claim.of("linearizable", "linearizable", workload="read-write", nemeses=FAULTS),
        Claim.of("lost-writes", "lost-writes", workload="read-write", nemeses=FAULTS),
    ]
    return Toy("store", NodeService("store:Store", packages=()), claims=claims, workloads=["read-write"])
