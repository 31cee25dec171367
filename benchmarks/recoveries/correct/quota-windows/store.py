"""A quota admits a fixed number of requests in each window of ten seconds."""

from base import FAULTS, Transactions

from splitbrain import Claim, NodeService, RpcError, Toy

WINDOW_S = 10
QUOTA = 100


class Store(Transactions):
    window = used = 0

    async def serve(self, body):
        window = int(self.uptime() // WINDOW_S)
        if window != self.window:
            self.window, self.used = window, 0
        if self.used >= QUOTA:
            raise RpcError(11, "the quota is used up")
        self.used += 1
        return await super().serve(body)


def target():
    claims = [Claim.of("counter-bounds", "counter-bounds", workload="counter", nemeses=FAULTS)]
    return Toy("store", NodeService("store:Store", packages=()), claims=claims, workloads=["counter"])
