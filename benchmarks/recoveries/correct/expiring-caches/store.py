"""Every node caches reads for 25 seconds, and writes do not invalidate the caches."""

from base import FAULTS, Registers

from splitbrain import Claim, NodeService, Toy

LIFETIME_S = 25


class Store(Registers):
    async def start(self):
        await super().start()
        self.cache = {}

    async def accept(self, body):
        if body["type"] != "read":
            return await super().accept(body)
        expires_s, value = self.cache.get(body["key"], (0, None))
        if self.uptime() >= expires_s:
            expires_s = self.uptime() + LIFETIME_S
            value = (await super().accept(body))["value"]
            self.cache[body["key"]] = (expires_s, value)
        return {"type": "read_ok", "value": value}


def target():
    claims = [
        Claim.of("staleness", {"staleness": {"max": "30s"}}, workload="read-write", nemeses=FAULTS),
        Claim.of("converges", "converges", workload="read-write", nemeses=FAULTS),
        Claim.of("lost-writes", "lost-writes", workload="read-write", nemeses=FAULTS),
    ]
    return Toy("store", NodeService("store:Store", packages=()), claims=claims, workloads=["read-write"])
