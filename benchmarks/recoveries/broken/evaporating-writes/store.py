"""After a crash, each write is visible for eight seconds and then vanishes."""

from base import FAULTS, Registers

from splitbrain import Claim, NodeService, Toy

LIFETIME_S = 8


class Store(Registers):
    async def start(self):
        await super().start()
        self.buffer = {}

    async def serve(self, body):
        if self.has_restarted and body["type"] == "write":
            self.buffer[body["key"]] = (self.uptime() + LIFETIME_S, body["value"])
            return {"type": "write_ok"}
        expires_s, value = self.buffer.get(body["key"], (0, None))
        if self.uptime() < expires_s:
            return {"type": "read_ok", "value": value}
        return await super().serve(body)


def target():
    claims = [Claim.of("lost-writes", "lost-writes", workload="read-write", nemeses=FAULTS)]
    return Toy("store", NodeService("store:Store", packages=()), claims=claims, workloads=["read-write"])
