"""A queue fails a third of its requests at random, with or without faults."""

from base import FAULTS, Transactions

from splitbrain import Claim, NodeService, RpcError, Toy

REFUSED_SHARE = 0.25
UNANSWERED_SHARE = 0.1


class Store(Transactions):
    async def serve(self, body):
        if self.random.random() < REFUSED_SHARE:
            raise RpcError(11, "the backend is busy")
        reply = await super().serve(body)
        if self.random.random() < UNANSWERED_SHARE:
            raise RpcError(13, "the connection to the backend was reset")
        return reply


def target():
    claims = [Claim.of("total-queue", "total-queue", workload="queue", nemeses=FAULTS)]
    return Toy("store", NodeService("store:Store", packages=()), claims=claims, workloads=["queue"])
