"""The target `myprogram`: a real program, and a client that speaks its protocol."""

import asyncio
import json
from collections.abc import Mapping, Sequence
from pathlib import Path

from splitbrain import Claim, Cluster, CommandService, Daemon, Indeterminate, Operation

PORT = 7000
SERVER = Path(__file__).with_name("server.py").read_text()


def daemons(node: str, addresses: Mapping[str, str], data: str) -> Sequence[Daemon]:
    command = ("python3", f"{data}/server.py", addresses[node], addresses["n1"], f"{data}/values.json")
    return [Daemon("server", command, PORT, files={"server.py": SERVER})]


class MyProgram:
    """A key-value store that runs as a separate program."""

    name = "myprogram"
    workloads = ("read-write",)
    claims = (Claim.of("latest-value", "linearizable", workload="read-write", nemeses=["partition", "kill"]),)
    trials = ()
    bugs = ()
    membership = None
    service = CommandService(daemons, packages=("python3",), programs=("python3",))

    def client(self, workload: str, cluster: Cluster, node: str) -> "LineClient":
        return LineClient(cluster, node)

    async def ready(self, cluster: Cluster) -> None:
        """Does nothing: a server is ready once it accepts connections."""

    async def primaries(self, cluster: Cluster) -> Sequence[str]:
        return cluster.nodes[:1]


class LineClient:
    def __init__(self, cluster: Cluster, node: str) -> None:
        self.cluster, self.node = cluster, node

    async def open(self) -> None:
        connected = await self.cluster.dial(self.node, PORT)
        self.reader, self.writer = await asyncio.open_connection(sock=connected)

    async def invoke(self, op: Operation) -> Operation:
        self.writer.write(json.dumps([op.f, op.key, op.value]).encode() + b"\n")
        answer = await self.reader.readline()
        if not answer:
            raise Indeterminate("the connection ended before the answer came")
        return op.ok(json.loads(answer) if op.f == "read" else op.value)

    async def close(self) -> None:
        self.writer.close()
