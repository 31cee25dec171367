"""After a crash, the store audits its data and then admits requests gradually."""

from base import FAULTS, Transactions

from splitbrain import Claim, NodeService, RpcError, Toy

AUDIT_S = 40
RAMP_S = 20


class Store(Transactions):
    async def serve(self, body):
        admitted_share = (self.uptime() - AUDIT_S) / RAMP_S
        if self.has_restarted and self.random.random() >= admitted_share:
            raise RpcError(11, "the store is warming up")
        return await super().serve(body)


def target():
    claims = [Claim.of("bank", "bank", workload="bank", nemeses=FAULTS)]
    return Toy("store", NodeService("store:Store", packages=()), claims=claims, workloads=["bank"])
