"""The roles that ZooKeeper servers report."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass

from splitbrain.targets._protocols.access import Access
from splitbrain.targets._protocols.wire import streams_of
from splitbrain.targets.request_errors import LOST, NotSent

PORT = 2181

STATUS_COMMAND = b"srvr"
"""The only four-letter command that a server allows by default."""

ANSWER_S_MAX = 1.0
ANSWER_BYTES_MAX = 1 << 16


@dataclass(frozen=True, slots=True)
class Status:
    """A node's role (`leader` or `follower`), and the leader epoch of the node's last transaction."""

    mode: str
    epoch: int


async def status(servers: Access, node: str) -> Status | None:
    """Queries a node's status with the `srvr` command. Returns None if the node is not serving clients or times out."""
    report = await answer_to(STATUS_COMMAND, servers, node)
    fields = dict(line.split(": ", 1) for line in report.splitlines() if ": " in line)
    try:
        return Status(fields["Mode"], int(fields["Zxid"], 16) >> 32)
    except LookupError, ValueError:
        return None


async def answer_to(command: bytes, servers: Access, node: str) -> str:
    """Sends a four-letter command. The answer is empty on an error or a timeout."""
    try:
        async with asyncio.timeout(ANSWER_S_MAX):
            reader, writer = await streams_of(servers.dialer(node))
            try:
                writer.write(command)
                return (await reader.read(ANSWER_BYTES_MAX)).decode(errors="replace")
            finally:
                writer.transport.abort()
    except (*LOST, NotSent):
        return ""


async def leaders(servers: Access) -> list[str]:
    """Returns the nodes that report being the leader. If several do, returns only the nodes with the highest epoch."""
    found = await asyncio.gather(*(status(servers, node) for node in servers.nodes))
    leading = {node: one.epoch for node, one in zip(servers.nodes, found, strict=True) if one and one.mode == "leader"}
    return [node for node, epoch in leading.items() if epoch == max(leading.values())]
