"""The protocol `etcd`: its options and claims, the check of the servers, and the lookup of the leader."""

import asyncio
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from http import HTTPStatus
from typing import Any

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.options import duration, flag
from splitbrain.harness.contracts.excuse import Excuse, Ideals
from splitbrain.harness.contracts.protocol import Servers, WireProtocol
from splitbrain.harness.contracts.service_settings import ServiceSettings
from splitbrain.harness.contracts.target import Copies
from splitbrain.targets.etcd import wire
from splitbrain.targets.etcd.clients import CLIENTS, EtcdClient
from splitbrain.targets.etcd.wire import (
    METHODS,
    NO_USER,
    PERMISSION_DENIED,
    UNAUTHENTICATED,
    UNIMPLEMENTED,
    Gateway,
    Token,
    parsed,
)
from splitbrain.targets.protocols.access import Access, LoginDemanded, Security
from splitbrain.targets.protocols.connections import Tls, TlsOption
from splitbrain.targets.protocols.facts import SelfReport, addition, facts_of, fetch_json, reading, terms_of, writing
from splitbrain.targets.protocols.preparing import Greeting, leftovers, prepared
from splitbrain.targets.protocols.products import ETCD
from splitbrain.targets.protocols.promise_rows import reason
from splitbrain.targets.protocols.replicas import on_each
from splitbrain.targets.protocols.request_errors import Malformed, Refusal, Unanswered

# One-off requests to etcd servers, each on a new connection, and the lookup of the leader.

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
    version = (await fetch_json(servers.dialer(node), "/version")).get("etcdserver")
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
    header = (await gateway.call("/v3/kv/range", wire.get_request(key, serializable=True)))["header"]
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


FAULTS = ("partition", "kill", "pause", "clock", "packet", "disk", "limits", "power", "membership")
"""The faults under which etcd must keep its guarantees. etcd does not promise to survive `corruption`."""

_IDEALS: Ideals = {
    "register": ["linearizable"],
    "append": ["strict-serializable"],
    "set": [{"set-full": {"linearizable": True}}],
    "lock": ["linearizable"],
    "watch": ["watches"],
    "fenced-lock": ["fencing"],
}

_STALE_READS = Excuse(
    "a node serves serializable reads from its own state", "use linearizable reads", "register", ("partition",)
)
_UNFENCED_WRITES = Excuse(
    "the holder of a lock does not notice that its lease has expired, and may go on writing",
    "send the lock's revision with each write, and reject older ones (the client's option `fencing: true`)",
    "fenced-lock",
)
_EXPIRING_LOCKS = Excuse(
    "a lock is released when its lease expires, even if its holder is alive",
    "guard each resource with a fencing token",
    "lock",
    ("partition", "pause"),
)

_EFFECTS = {
    _STALE_READS: "allow stale reads",
    _UNFENCED_WRITES: "leave out the workload `fenced-lock`",
    _EXPIRING_LOCKS: "leave out the workload `lock`",
}


class Etcd(WireProtocol):
    """etcd 3.4 and later, through its JSON gateway.

    The clients use the keys under `splitbrain/`. They cannot test a server that only has gRPC.

    Args:
        user: the user, if the servers demand a login. By default, `root` if there is a password.
        password: the user's password. By default, a compose service's `ETCD_ROOT_PASSWORD`.
        tls: `true`, `false`, or a mapping with `ca`, `certificate` and `key`, each as `{from: FILE}`; by default TLS
            is used if the server demands it.
        serializable: whether to use serializable reads, which a node serves locally and which may be stale.
        lease: the time after which an unreleased lock expires, such as `10s`, from 1 s to 1 h. By default, locks never
            expire and fenced locks use the shortest lease.
        fencing: whether the resources of fenced locks reject writes with an outdated fencing token.
        accepted: the facts that the servers have reported. splitbrain finds them out, and stores them in the plan.
    """

    port = PORT
    server_names = ("etcd",)
    starts_empty = True
    large_values = ("register",)
    prefix = "splitbrain/"
    ideals = _IDEALS

    def __init__(
        self,
        *,
        user: str | None = None,
        password: str | None = None,
        tls: TlsOption = None,
        serializable: bool = False,
        lease: float | str | None = None,
        fencing: bool = True,
        accepted: Mapping[str, Any] | None = None,
    ) -> None:
        self._security = Security(Tls.of(NAME, tls), user or ("root" if password else None), password)
        self._tokens: dict[str, Token] = {}
        self.serializable = flag(NAME, "serializable", serializable)
        self.fencing = flag(NAME, "fencing", fencing)
        self.lease_s = None if lease is None else round(duration(NAME, "lease", lease, min_s=1, max_s=3600))
        terms = terms_of(NAME, accepted, ETCD)
        self.claims = terms.limit(self._promises())
        self.claim_basis = terms.basis
        waived = {
            _STALE_READS: self.serializable,
            _UNFENCED_WRITES: not self.fencing,
            _EXPIRING_LOCKS: self.lease_s is not None,
        }
        own = [excuse for excuse, is_waived in waived.items() if is_waived]
        self.excuses = [*own, *terms.excuses]
        self.claim_reasons = [*(reason(_EFFECTS[excuse], excuse.promise) for excuse in own), *terms.reasons]
        # The workloads with a claim come first, so that the default one has a claim.
        self.workloads = list(dict.fromkeys((*(claim["workload"] for claim in self.claims), *CLIENTS)))

    @staticmethod
    def login_of(environment: Mapping[str, str], command: Sequence[str]) -> Mapping[str, Any]:
        """Reads the variable of Bitnami's image. The official image creates no user."""
        password = environment.get("ETCD_ROOT_PASSWORD")
        return {"user": "root", "password": password} if password else {}

    @staticmethod
    def client_ports(node: ServiceSettings) -> Sequence[int] | None:
        urls = ",".join(node.values("(?:ETCD_)?listen_client_urls"))
        return [int(port) for port in re.findall(r"://(?!localhost|127\.)[^,]*:(\d{1,5})\b", urls)] or None

    def _promises(self) -> Sequence[Mapping[str, Any]]:
        """Linearizability and strict serializability, unless the options give them up."""
        expected: dict[str, Any] = {
            "register": None if self.serializable else "linearizable",
            "append": "serializable" if self.serializable else "strict-serializable",
            "set": {"set-full": {"linearizable": not self.serializable}},
            "lock": None if self.lease_s else "linearizable",
            "watch": "watches",
            "fenced-lock": "fencing" if self.fencing else None,
        }
        promised = [(workload, expect) for workload, expect in expected.items() if expect]
        if self.serializable:  # without real-time order, the level allows an append that no read ever returns
            promised.append(("append", {"lost_writes": 0}))
        return [{"expect": expect, "workload": workload, "nemeses": list(FAULTS)} for workload, expect in promised]

    async def probe(self, servers: Servers) -> Mapping[str, Any]:
        await self.prepare("set", servers)
        access = self._security.access(servers)
        reports = {node: await self_report(access, node) for node in servers.nodes}
        client = partial(self.client, "set", servers, servers.nodes[0])
        return {"facts": await facts_of(servers, reports, writing(client, addition), reading(client))}

    async def prepare(self, workload: str, servers: Servers) -> None:
        leases = workload == "fenced-lock" or (workload == "lock" and self.lease_s is not None)
        self._tokens.clear()
        members = self._members(servers)
        await prepared(NAME, members.access, GREETING, partial(check_servers, members, self.prefix, leases=leases))

    def client(self, workload: str, servers: Servers, node: str) -> EtcdClient:
        members = self._members(servers)
        return CLIENTS[workload](
            members.access.dialer(node),
            serializable=self.serializable,
            lease_s=self.lease_s,
            fencing=self.fencing,
            prefix=self.prefix,
            token=members.token(node),
        )

    def own_copies(self, workload: str, servers: Servers) -> Copies | None:
        def reader(node: str) -> EtcdClient:
            members = self._members(servers)
            dial, token = members.access.dialer(node), members.token(node)
            return CLIENTS[workload](dial, serializable=True, prefix=self.prefix, token=token)

        return on_each(servers.nodes, reader) if workload in ("register", "append", "set") else None

    async def primaries(self, servers: Servers) -> Sequence[str]:
        """Returns the nodes that report being the leader in the highest term."""
        return leaders(await statuses(self._members(servers)))

    def _members(self, servers: Servers) -> Members:
        return Members(self._security.access(servers), self._tokens, self.prefix)


# The check that etcd servers can serve a load.

NAME = "etcd"

GREETING = Greeting([b"GET /version HTTP/1.1\r\nHost: etcd\r\n\r\n"], lambda answer: answer.startswith(b"HTTP/1."))


async def check_servers(servers: Members, prefix: str, *, leases: bool) -> None:
    """Checks that every node serves linearizable reads, and that no key begins with `prefix`.

    Raises `Unanswered` or `UsageError`.
    """
    for node in servers.access.nodes:
        gateway = servers.gateway(node)
        try:
            for entry in wire.entries_of(
                await _call(gateway, node, "/v3/kv/range", {**wire.range_of_keys(prefix), "limit": 1})
            ):
                raise leftovers(NAME, f"the key {entry.key!r:.80} already exists")
            await _call(gateway, node, "/v3/kv/txn", {"success": [{"request_range": wire.get_request(prefix)}]})
            if leases:
                await _call(gateway, node, "/v3/lease/grant", {"TTL": "1"})
        finally:
            gateway.drop()


async def _call(gateway: Gateway, node: str, path: str, body: Mapping[str, Any]) -> dict[str, Any]:
    status, answer = await gateway.post(path, body)
    said = f"HTTP {status} {answer[:100].decode(errors='replace').strip()!r}"
    try:
        return parsed(status, answer)
    except Refusal as refusal:
        if refusal.code in (PERMISSION_DENIED, UNAUTHENTICATED) or NO_USER in refusal.text:
            raise LoginDemanded(node, refusal, METHODS) from None
        if refusal.code == UNIMPLEMENTED:
            raise UsageError(f"{NAME}: {node} lacks {path}, which the workload needs; it said: {refusal}") from None
        if status != HTTPStatus.NOT_FOUND:
            raise
    except Malformed:
        if b"CommonName" in answer:
            raise UsageError(
                f"{NAME}: {node} has users, so its JSON gateway rejects a client certificate with a common name\n"
                "set a tls.certificate whose subject has no CN, and log in with `user` and `password`"
            ) from None
        if status >= HTTPStatus.INTERNAL_SERVER_ERROR:  # a proxy whose server is still starting
            raise
    raise UsageError(
        f"{NAME}: {node} does not serve etcd's JSON gateway, and the built-in client lacks gRPC; {path} gave {said}\n"
        "check `port`, turn on --enable-grpc-gateway, or write a client class with a gRPC driver (docs/your-store.md)"
    )
