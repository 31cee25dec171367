"""One-off requests to etcd servers, each on a new connection, and the lookup of the leader."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from splitbrain.targets._promises.products.etcd import ETCD
from splitbrain.targets._protocols.access import Access
from splitbrain.targets._protocols.etcd import keys
from splitbrain.targets._protocols.etcd.errors import PERMISSION_DENIED
from splitbrain.targets._protocols.etcd.gateway import Gateway, Token
from splitbrain.targets._protocols.facts import SelfReport
from splitbrain.targets._protocols.monitoring import fetched
from splitbrain.targets.request_errors import Refusal, Unanswered

PORT = 2379
ASK_S_MAX = 1.0

_STATUS = "/v3/maintenance/status"

_METRICS = b"GET /metrics HTTP/1.1\r\nHost: etcd\r\n\r\n"
_IS_LEADER = re.compile(rb"^etcd_server_is_leader 1$", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class Members:
    """The servers, the token that is in use on each, and a key that the clients may read."""

    access: Access
    tokens: dict[str, Token] = field(default_factory=dict)
    readable_key: str = "splitbrain/"

    def token(self, node: str) -> Token:
        return self.tokens.setdefault(node, Token(self.access.security))

    def gateway(self, node: str) -> Gateway:
        return Gateway(self.access.dialer(node), self.token(node))


async def ask(
    servers: Members, node: str, path: str, body: Mapping[str, Any], seconds: float = ASK_S_MAX
) -> dict[str, Any] | None:
    """Sends a request and returns the response, or None on an error or a timeout."""
    try:
        async with asyncio.timeout(seconds):
            return await demand(servers, node, path, body)
    except TimeoutError, Unanswered:
        return None


async def demand(servers: Members, node: str, path: str, body: Mapping[str, Any]) -> dict[str, Any]:
    """Sends a request to a node and returns the response. Raises `Unanswered` if the request fails."""
    gateway = servers.gateway(node)
    try:
        return await gateway.call(path, body)
    finally:
        gateway.drop()


async def self_report(servers: Access, node: str) -> SelfReport:
    """etcd reports its version, and none of its settings."""
    version = (await fetched(servers.dialer(node), "/version")).get("etcdserver")
    return SelfReport(ETCD.name, str(version)) if version else SelfReport()


async def statuses(servers: Members) -> dict[str, dict[str, Any]]:
    nodes = servers.access.nodes
    answers = await asyncio.gather(*(_status(servers, node) for node in nodes))
    return {node: answer for node, answer in zip(nodes, answers, strict=True) if answer is not None}


async def _status(servers: Members, node: str) -> dict[str, Any] | None:
    """Asks again if the node has rejected the token, or has begun to demand one. No history has this request."""
    token = servers.token(node)
    login, had_token = token.security.login, token.text is not None
    status = await _ask_for_status(servers, node)
    has_changed = token.security.login != login or (had_token and token.text is None)
    return await _ask_for_status(servers, node) if status is None and has_changed else status


async def _ask_for_status(servers: Members, node: str) -> dict[str, Any] | None:
    gateway = servers.gateway(node)
    try:
        async with asyncio.timeout(ASK_S_MAX):
            try:
                return await gateway.call(_STATUS, {})
            except Refusal as refusal:
                if refusal.code != PERMISSION_DENIED and "permission denied" not in refusal.text:
                    raise
                return await _status_from_metrics(gateway, servers.readable_key)
    except TimeoutError, Unanswered:
        return None
    finally:
        gateway.drop()


async def _status_from_metrics(gateway: Gateway, key: str) -> dict[str, Any]:
    """Returns what `term_led` needs. Releases such as 3.6.0 to 3.6.11 give their status only to the role `root`.

    The metrics need no login, and the response to a local read has the member's ID and term.
    """
    header = (await gateway.call("/v3/kv/range", keys.get(key, serializable=True)))["header"]
    _, metrics = await gateway.exchange(_METRICS)
    return {"header": header, "leader": header.get("member_id") if _IS_LEADER.search(metrics) else None}


def leaders(found: Mapping[str, Mapping[str, Any]]) -> list[str]:
    """Returns the nodes that report being the leader. `found` maps each node to its status.

    If several nodes do, returns only the nodes with the highest term.
    """
    terms = {node: term_led(status) for node, status in found.items()}
    latest = max(terms.values(), default=0)
    return [node for node, term in terms.items() if term == latest > 0]


def term_led(status: Mapping[str, Any]) -> int:
    """Returns the term from a node's status if the node is the leader, and 0 otherwise."""
    header = status["header"]
    member, term = header.get("member_id"), header.get("raft_term")
    leads = isinstance(member, str) and member == status.get("leader")
    return int(term) if leads and isinstance(term, str) and term.isdigit() and len(term) < 20 else 0
