"""After a crash, locks can be taken but never released."""

from base import FAULTS, Registers

from splitbrain import Claim, NodeService, RpcError, Toy


class Store(Registers):
    async def serve(self, body):
        is_release = body["type"] == "cas" and body["to"] is None
        if self.has_restarted and is_release:
            raise RpcError(11, "the session is not known")
        return await super().serve(body)


def target():
    claims = [Claim.of("linearizable", "linearizable", workload="lock", nemeses=FAULTS)]
    return Toy("store", NodeService("store:Store", packages=()), claims=claims, workloads=["lock"])
