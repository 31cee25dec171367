"""A restart brings deleted values back."""

import contextlib
import json

from base import FAULTS, Registers

from splitbrain import Claim, NodeService, Toy


class Store(Registers):
    async def start(self):
        await super().start()
        for line in self.disk.read("log").split(b"\n"):
            with contextlib.suppress(ValueError):
                self.values.update({key: value for key, value in json.loads(line).items() if value is not None})


def target():
    claims = [Claim.of("lost-writes", "lost-writes", workload="read-write", nemeses=FAULTS)]
    return Toy("store", NodeService("store:Store", packages=()), claims=claims, workloads=["read-write"])
