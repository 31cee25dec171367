"""The protocol `zookeeper`: its options and claims, the preparation of the servers, and what they report."""

import asyncio
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.contracts.excuse import Excuse
from splitbrain.harness.contracts.protocol import Servers, WireProtocol
from splitbrain.harness.contracts.service_settings import ServiceSettings
from splitbrain.harness.contracts.target import Copies
from splitbrain.harness.contracts.workload import Workload
from splitbrain.targets.protocols.access import Access, LoginDemanded, Security, first_listed
from splitbrain.targets.protocols.connections import Tls, TlsOption, streams_of
from splitbrain.targets.protocols.facts import SelfReport, addition, facts_of, reading, switch, terms_of, writing
from splitbrain.targets.protocols.preparing import Greeting, leftovers, prepared
from splitbrain.targets.protocols.products import CLICKHOUSE_KEEPER, ZOOKEEPER
from splitbrain.targets.protocols.promise_rows import reason
from splitbrain.targets.protocols.replicas import on_each
from splitbrain.targets.protocols.request_errors import LOST, NotSent, Refusal
from splitbrain.targets.zookeeper import wire
from splitbrain.targets.zookeeper.clients import CLIENTS, LOCAL, QUORUM, READS, SYNC, ZooKeeperClient
from splitbrain.targets.zookeeper.wire import DENIALS, METHODS, NODE_EXISTS, Session, session_request
from splitbrain.workloads.register import Register

# The roles that ZooKeeper servers report.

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


FAULTS = ("partition", "kill", "pause", "clock", "packet", "power", "membership")

CRASHES = ("kill", "power")
"""The faults that end a node's process.

These faults cannot cause stale reads, because a crashed leader serves no requests.
"""

_KEEPER_PORT = 9181


class Zookeeper(WireProtocol):
    """ZooKeeper 3.4 and later, and compatible servers.

    The clients use the znodes under `/splitbrain`.

    Args:
        user: the user, if the servers demand a login. By default, the first of a compose service's `ZOO_SERVER_USERS`.
        password: the user's password. By default, the first of `ZOO_SERVER_PASSWORDS`.
        tls: `true`, `false`, or a mapping with `ca`, `certificate` and `key`, each as `{from: FILE}`; by default TLS
            is used if the server demands it.
        reads: `quorum` precedes each read with a request that needs a quorum. `sync` precedes it with a `sync`, and may
            return stale data after a leader change. `local` reads the node's local state.
        accepted: the facts that the servers have reported. splitbrain finds them out, and stores them in the plan.
    """

    port = PORT
    server_names = ("zookeeper", "cp-zookeeper", "clickhouse-keeper", "zookeeper-server-start*", "zkServer.sh")
    starts_empty = True
    workloads = tuple(CLIENTS)
    large_values = ("register",)
    root = "/splitbrain"

    def __init__(
        self,
        *,
        user: str | None = None,
        password: str | None = None,
        tls: TlsOption = None,
        reads: str = QUORUM,
        accepted: Mapping[str, Any] | None = None,
    ) -> None:
        if reads not in READS:
            raise UsageError(f"{NAME}: reads must be one of {', '.join(READS)}, not {reads!r}")
        self._security = Security(Tls.of(NAME, tls), user, password)
        self.reads = reads
        self.files_vanish = False
        terms = terms_of(NAME, accepted, ZOOKEEPER)
        self.claims = terms.limit(self._promises())
        self.claim_basis = terms.basis
        stale = reason("allow stale reads", f"{reads} reads need no quorum", "set `reads: quorum`")
        self.claim_reasons = terms.reasons if reads == QUORUM else [stale, *terms.reasons]
        self.ideals = {
            "register": ["linearizable"],
            "set": [{"set-full": {"linearizable": True}}],
            "append": ["strict-serializable"],
        }
        local = Excuse(
            f"{reads} reads need no quorum", "set the client's option `reads: quorum`", "register", ("partition",)
        )
        self.excuses = terms.excuses if reads == QUORUM else [local, *terms.excuses]

    @staticmethod
    def login_of(environment: Mapping[str, str], command: Sequence[str]) -> Mapping[str, Any]:
        """Reads the variables of Bitnami's image. The official image creates no user."""
        return first_listed(environment.get("ZOO_SERVER_USERS", ""), environment.get("ZOO_SERVER_PASSWORDS", ""))

    @staticmethod
    def client_ports(node: ServiceSettings) -> Sequence[int] | None:
        if node.runs("clickhouse-keeper"):
            return node.ports("keeper_server_tcp_port") or [_KEEPER_PORT, PORT]
        clear = node.ports("(?:ZOOKEEPER_)?client_?Port|ZOO_PORT_NUMBER") or _port_in_own_entry(node)
        return clear or node.ports("(?:ZOOKEEPER_)?secure_?Client_?Port") or None

    def _promises(self) -> Sequence[Mapping[str, Any]]:
        """The guarantees that ZooKeeper is expected to keep. Writes are always linearizable.

        The guarantee for reads depends on the option `reads`:

        - `quorum` reads are linearizable.
        - `sync` reads can be stale, but only if a replaced leader is still serving requests.
        - `local` reads can be stale, but preserve the order of each client's operations.
        """
        fresh = {QUORUM: FAULTS, SYNC: CRASHES}.get(self.reads)
        return (
            *(() if fresh is None else (_claim("register", "linearizable", fresh),)),
            *(() if fresh is FAULTS else (_claim("register", "sequential"),)),
            _claim("set", {"set-full": {"linearizable": self.reads == QUORUM}}),
            _claim("append", "strict-serializable"),
        )

    def meet(self, workload: Workload) -> None:
        """Records whether the workload deletes znodes."""
        self.files_vanish = isinstance(workload, Register) and workload.deletes

    async def probe(self, servers: Servers) -> Mapping[str, Any]:
        await self.prepare("set", servers)
        access = self._security.access(servers)
        reports = {node: await self_report(access, node) for node in servers.nodes}
        client = partial(self.client, "set", servers, servers.nodes[0])
        return {"facts": await facts_of(servers, reports, writing(client, addition), reading(client))}

    async def prepare(self, workload: str, servers: Servers) -> None:
        access = self._security.access(servers)
        await prepared(NAME, access, GREETING, partial(create_root, access, self.root))

    def client(self, workload: str, servers: Servers, node: str) -> ZooKeeperClient:
        return self._client(workload, servers, self.reads, node)

    def own_copies(self, workload: str, servers: Servers) -> Copies:
        return on_each(servers.nodes, partial(self._client, workload, servers, LOCAL))

    async def primaries(self, servers: Servers) -> Sequence[str]:
        """Returns the nodes that report being the leader in the highest epoch."""
        return await leaders(self._security.access(servers))

    def _client(self, workload: str, servers: Servers, reads: str, node: str) -> ZooKeeperClient:
        dial, security = self._security.access(servers).dialer(node), self._security
        return CLIENTS[workload](dial, reads=reads, files_vanish=self.files_vanish, root=self.root, security=security)


def _port_in_own_entry(node: ServiceSettings) -> list[int]:
    """Reads the port for clients in the list of servers, as in `server.1=zoo1:2888:3888;2181`."""
    entries = node.values(f"server_{re.escape(node.environment.get('ZOO_MY_ID', '1'))}")
    return [int(port) for entry in entries for port in re.findall(r";(?:.*:)?(\d{1,5})$", entry)]


def _claim(workload: str, expect: Any, nemeses: Sequence[str] = FAULTS) -> Mapping[str, Any]:
    return {"expect": expect, "workload": workload, "nemeses": list(nemeses)}


# The preparation of ZooKeeper servers for a load.

NAME = "zookeeper"

_FIRST_ANSWER = re.compile(rb"\0\0\0[\x24\x25]|(?!HTTP/).*(Zookeeper|Keeper|serving requests|whitelist)", re.DOTALL)
"""The length of the response that opens a session, or the text in response to the status command."""

GREETING = Greeting([STATUS_COMMAND, session_request(0)], lambda answer: bool(_FIRST_ANSWER.match(answer)))

_UNIMPLEMENTED = -6


async def create_root(servers: Access, root: str) -> None:
    """Creates the znode `root`, and checks that it is empty on every node. Raises `Unanswered` or `UsageError`."""
    for node in servers.nodes:
        session = Session(servers.dialer(node), servers.security)
        try:
            await _create(session, root)
        except Refusal as refusal:
            if refusal.code in DENIALS:
                raise LoginDemanded(node, refusal, METHODS) from None
            if refusal.code == _UNIMPLEMENTED:
                raise UsageError(
                    f"{NAME}: {node} lacks `multi` or `sync`; it said: {refusal} (Unimplemented)"
                ) from None
            raise
        finally:
            session.drop()


async def _create(session: Session, root: str) -> None:
    try:
        await session.call(wire.CREATE, wire.create_request(root, b""))
    except Refusal as refusal:
        if refusal.code != NODE_EXISTS:
            raise
    await session.call(wire.SYNC, wire.encode_text(root))
    await session.call(wire.MULTI, wire.multi_request([(wire.CHECK, wire.versioned_request(root))]))
    for child in (await session.call(wire.GET_CHILDREN, wire.without_watch(root))).texts():
        raise leftovers(NAME, f"the znode {root} already has the child {child!r:.80}")
    if data := (await session.call(wire.GET_DATA, wire.without_watch(root))).buffer():
        raise leftovers(NAME, f"the znode {root} already holds {data[:80]!r}")


# Asks a server of ZooKeeper's protocol which product it is, and for its configuration if it permits that.

_PRODUCTS = {"Zookeeper": ZOOKEEPER, "ClickHouse Keeper": CLICKHOUSE_KEEPER}

_DIRECTORIES = ("dataDir", "dataLogDir", "log_storage_path", "snapshot_storage_path")


async def self_report(servers: Access, node: str) -> SelfReport:
    banner = re.match(r"(.+) version: v?([\d.]*)", await answer_to(STATUS_COMMAND, servers, node))
    if banner is None:
        return SelfReport()
    name = _PRODUCTS[banner[1]].name if banner[1] in _PRODUCTS else banner[1]
    lines = (await answer_to(b"conf", servers, node)).splitlines()
    settings = dict(line.split("=", 1) for line in lines if "=" in line)
    directories = [settings[setting] for setting in _DIRECTORIES if settings.get(setting)]
    return SelfReport(name, banner[2], {setting: switch(value) for setting, value in settings.items()}, directories)
