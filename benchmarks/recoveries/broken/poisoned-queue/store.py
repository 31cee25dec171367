"""After a crash, one queue accepts elements but never delivers them."""

from base import FAULTS, Transactions

from splitbrain import Claim, NodeService, RpcError, Toy

DAMAGED_QUEUE = 2


class Store(Transactions):
    async def serve(self, body):
        action, key, _ = body["steps"][0]
        if self.has_restarted and action == "pop" and key == DAMAGED_QUEUE:
            raise RpcError(13, "internal error")
        return await super().serve(body)


def target():
    claims = [Claim.of("total-queue", "total-queue", workload="queue", nemeses=FAULTS)]
    return Toy("store", NodeService("store:Store", packages=()), claims=claims, workloads=["queue"])
