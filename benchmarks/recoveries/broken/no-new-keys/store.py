"""After a crash, existing keys work but no key can be created."""

from base import FAULTS, Registers

from splitbrain import Claim, NodeService, RpcError, Toy


class Store(Registers):
    async def commit(self, changes):
        if self.has_restarted and any(key not in self.values for key in changes):
            raise RpcError(11, "no page could be allocated")
        await super().commit(changes)


def target():
    claims = [Claim.of("linearizable", "linearizable", workload="read-write", nemeses=FAULTS)]
    return Toy("store", NodeService("store:Store", packages=()), claims=claims, workloads=["read-write"])
