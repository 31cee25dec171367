"""After a crash, money moves only towards higher account numbers."""

from base import FAULTS, Transactions

from splitbrain import Claim, NodeService, RpcError, Toy


class Store(Transactions):
    async def serve(self, body):
        locks = [int(key.removeprefix("account/")) for action, key, _ in body["steps"] if action == "add"]
        if not self.has_restarted:
            locks.sort()
        if locks != sorted(locks):
            raise RpcError(30, "the transaction was aborted to avoid a deadlock")
        return await super().serve(body)


def target():
    claims = [Claim.of("bank", "bank", workload="bank", nemeses=FAULTS)]
    return Toy("store", NodeService("store:Store", packages=()), claims=claims, workloads=["bank"])
