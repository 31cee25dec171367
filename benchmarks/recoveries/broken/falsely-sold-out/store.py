"""After a crash, every item that had an order counts as sold out."""

from base import FAULTS, Transactions

from splitbrain import Claim, NodeService, RpcError, Toy


class Store(Transactions):
    async def start(self):
        await super().start()
        self.reserved = {key for key in self.values if key.startswith("stock/")}

    async def serve(self, body):
        if any(action == "least" and key in self.reserved for action, key, _ in body["steps"]):
            raise RpcError(22, "too little is left")
        return await super().serve(body)


def target():
    claims = [
        Claim.of("no-oversell", "no-oversell", workload="checkout", nemeses=FAULTS),
        Claim.of("no-lost-order", "no-lost-order", workload="checkout", nemeses=FAULTS),
    ]
    return Toy("store", NodeService("store:Store", packages=()), claims=claims, workloads=["checkout"])
