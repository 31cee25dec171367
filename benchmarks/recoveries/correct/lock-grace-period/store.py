"""After a crash, a lock service grants no lock for 45 seconds."""

from base import FAULTS, Registers

from splitbrain import Claim, NodeService, RpcError, Toy

GRACE_S = 45


class Store(Registers):
    async def serve(self, body):
        is_acquire = body["type"] == "cas" and body["to"] is not None
        if self.has_restarted and is_acquire and self.uptime() < GRACE_S:
            raise RpcError(11, "the service is in its grace period")
        return await super().serve(body)


def target():
    claims = [Claim.of("linearizable", "linearizable", workload="lock", nemeses=FAULTS)]
    return Toy("store", NodeService("store:Store", packages=()), claims=claims, workloads=["lock"])
