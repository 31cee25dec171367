"""The stream's leader and replicas, as NATS servers report them."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Mapping, Sequence
from itertools import count
from typing import Any

from splitbrain.targets._protocols.access import Access
from splitbrain.targets._protocols.nats.jetstream import JetStream
from splitbrain.targets._protocols.nats.protocol import Connection
from splitbrain.targets.request_errors import Unanswered

PORT = 4222
ASK_S_MAX = 1.0

Login = tuple[str, str] | None
"""A user and a password, if the servers require them."""

_numbers = count(1)


def unique_name(kind: str) -> str:
    """Returns a name for a connection that no other connection has."""
    return f"{kind}{next(_numbers)}"


def connection(servers: Access, node: str, login: Login = None) -> Connection:
    return Connection(servers.dialer(node), unique_name("q"), login, servers.security.tls_after_greeting(node))


def group_in(stream: Mapping[str, Any], line: Connection) -> dict[str, Any]:
    """Returns the leader and the replicas in the information on a stream. A single server may report none."""
    return stream.get("cluster") or {"leader": line.info.get("server_name")}


def holders_in(group: Mapping[str, Any]) -> list[str]:
    """Returns the names of the servers that have a replica of the stream, beginning with the leader."""
    names = (group.get("leader"), *(replica.get("name") for replica in group.get("replicas", ())))
    return [name for name in names if name]


def is_complete(group: Mapping[str, Any] | None) -> bool:
    """Returns whether the stream has a leader, and all replicas are up to date."""
    return (
        group is not None and bool(group.get("leader")) and all(one.get("current") for one in group.get("replicas", ()))
    )


async def stream_group(line: Connection, *, create: int = 0) -> dict[str, Any] | None:
    """Asks for the stream's leader and replicas, and closes the connection. Returns None on an error or a timeout.

    If `create` is nonzero and the stream is missing, first creates the stream with `create` replicas.
    """
    stream = JetStream(line)
    try:
        async with asyncio.timeout(ASK_S_MAX):
            if create:
                await stream.create(create)
            return group_in(await stream.info(), line)
    except TimeoutError, Unanswered:
        return None
    finally:
        line.drop()


async def leaders(servers: Access, login: Login = None) -> Sequence[str]:
    """Returns the stream leader that most nodes report. Servers have their own names, which need not be the nodes'."""
    lines = {node: connection(servers, node, login) for node in servers.nodes}
    groups = await asyncio.gather(*map(stream_group, lines.values()))
    nodes = {line.info.get("server_name"): node for node, line in lines.items()}
    votes = Counter(str(group.get("leader")) for group in groups if group)
    return [node for name, _ in votes.most_common(1) if (node := nodes.get(name) or servers.node_at(name))]
