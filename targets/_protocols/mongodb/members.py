"""Single commands to MongoDB servers, and the lookup of the primary."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from typing import Any

from splitbrain.harness.contracts._wire_protocol import Servers
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.system import System
from splitbrain.targets._protocols.access import Access, Security
from splitbrain.targets._protocols.mongodb.protocol import Connection
from splitbrain.targets._protocols.nodes import Address, announced
from splitbrain.targets.request_errors import Malformed, Unanswered, plain

PORT = 27017
ASK_S_MAX = 1.0


def numbered(cluster: Cluster) -> Access:
    """Returns the servers of a system whose nodes listen on consecutive ports, in the order of their names."""
    return Access(cluster, System.of_equals(cluster.nodes), lambda node: PORT + sorted(cluster.nodes).index(node))


def access_to(servers: Servers | Cluster) -> Access:
    """Returns the servers with their login and TLS, if they have any."""
    if isinstance(servers, Access):
        return servers
    return Security().access(servers) if isinstance(servers, Servers) else numbered(servers)


def connection(servers: Access, node: str, port: int | None = None) -> Connection:
    return Connection(servers.dialer(node, port), servers.security)


async def ask(line: Connection, command: Mapping[str, Any], database: str, seconds: float) -> dict[str, Any] | None:
    """Sends a command, and closes the connection. Returns the reply, or None on an error or a timeout."""
    try:
        async with asyncio.timeout(seconds):
            return await line.call(command, database)
    except TimeoutError, Unanswered:
        return None
    finally:
        line.drop()


def primary_of(servers: Servers, node: str, status: Mapping[str, Any]) -> Address | None:
    """Returns the server that accepts writes, according to the reply of `node` to `isMaster`. Raises `Malformed`.

    A standalone server and a router accept writes themselves.
    """
    if status.get("ismaster"):
        return node, servers.port_of(node)
    return named_primary(servers, status)


def named_primary(servers: Servers, status: Mapping[str, Any]) -> Address | None:
    """Returns the primary that a reply to `isMaster` names, if any. Raises `Malformed` if that is not a node.

    If the host is unknown, as `localhost` is, a port that only one node has identifies the node.
    """
    address = status.get("primary")
    if address is None:
        return None
    host, _, digits = str(address).rpartition(":")
    if digits.isdecimal() and len(digits) < 6:
        port = int(digits)
        if primary := announced(servers, host, port):
            return primary
        listeners = [node for node in servers.nodes if servers.port_of(node) == port]
        if len(listeners) == 1:
            return listeners[0], port
    raise Malformed(plain(f"no node has the address of the reported primary: {address!r}"))


async def statuses(servers: Access) -> dict[str, dict[str, Any]]:
    """Returns the replies to `isMaster` of the nodes that answer."""
    lines = (connection(servers, node) for node in servers.nodes)
    answers = await asyncio.gather(*(ask(line, {"isMaster": 1}, "admin", ASK_S_MAX) for line in lines))
    return {node: answer for node, answer in zip(servers.nodes, answers, strict=True) if answer is not None}


def leaders(found: Mapping[str, Mapping[str, Any]]) -> list[str]:
    """Returns the nodes that report being primary. `found` maps each node to its status.

    If several nodes do, returns only the nodes with the highest term.
    """
    terms = {node: _term(status) for node, status in found.items() if status.get("ismaster")}
    return [node for node, term in terms.items() if term == max(terms.values())]


def _term(status: Mapping[str, Any]) -> int:
    """Returns a primary's term, which is stored in the last eight bytes of the `electionId` field."""
    election = status.get("electionId")
    return int.from_bytes(election[4:]) if isinstance(election, bytes) else 0
