"""The protocol `mongodb`: its options and claims, the preparation of the servers, and reads of their copies."""

import asyncio
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace
from functools import partial
from typing import Any, ClassVar
from uuid import uuid4

from bson import Int64
from pydantic import ValidationError

from splitbrain.checkers.replica_reads import NAME as REPLICA_READS
from splitbrain.checkers.replica_reads import Level
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.options import choices, flag, integer
from splitbrain.harness.contracts.client import Client
from splitbrain.harness.contracts.excuse import Excuse, Ideals
from splitbrain.harness.contracts.protocol import Servers, WireProtocol
from splitbrain.harness.contracts.service_settings import ServiceSettings
from splitbrain.harness.contracts.target import OUTDATED_PROBE, AskPosition, Copies, Position
from splitbrain.harness.history.events import WORKS_AGAIN
from splitbrain.harness.history.operation import Operation
from splitbrain.targets.mongodb.clients import CLIENTS, DATABASE, Concerns, MongoClient, finding, found
from splitbrain.targets.mongodb.wire import (
    OP_MSG,
    PORT,
    Connection,
    ask,
    check_written,
    connection_to,
    failure,
    leaders,
    login_methods,
    message,
    primary_of,
    statuses,
)
from splitbrain.targets.protocols.access import Access, Address, LoginDemanded, Security
from splitbrain.targets.protocols.connections import TRY_S_MAX, Tls, TlsOption
from splitbrain.targets.protocols.facts import SelfReport, addition, facts_of, switch, terms_of, value_at, writing
from splitbrain.targets.protocols.preparing import Greeting, leftovers, prepared
from splitbrain.targets.protocols.products import MAJORITY_JOURNAL, MONGODB, MONGODB_JOURNAL
from splitbrain.targets.protocols.promise_rows import REPLICATION, reason, without
from splitbrain.targets.protocols.promises import Terms
from splitbrain.targets.protocols.replicas import (
    ARBITER,
    DELAYED,
    WRITES_LIKE,
    Holders,
    ReplicaReadsClient,
    Seen,
    agreement_claims,
    candidates,
    data_of,
    replica_claims,
)
from splitbrain.targets.protocols.request_errors import NotSent, Refusal, Unanswered, reading, stored_list

FAULTS = ("partition", "kill", "pause", "clock", "packet", "power")

_WITHOUT_CRASHES = ("partition", "pause", "clock", "packet")

_VARIABLES = (
    ("MONGO_INITDB_ROOT_USERNAME", "MONGO_INITDB_ROOT_PASSWORD"),
    ("MONGODB_INITDB_ROOT_USERNAME", "MONGODB_INITDB_ROOT_PASSWORD"),  # MongoDB's own images
    ("MONGODB_ROOT_USER", "MONGODB_ROOT_PASSWORD"),  # Bitnami's
    ("MONGODB_INITIAL_PRIMARY_ROOT_USER", "MONGODB_INITIAL_PRIMARY_ROOT_PASSWORD"),  # Bitnami's secondaries
)
"""The variables for the user and the password, by family of images."""

_INNER_ROLES = "configsvr|shardsvr|arbiter"


class Mongodb(WireProtocol):
    """MongoDB 4.2 and later, and compatible servers: a standalone server, a replica set or `mongos`.

    The clients use the database `splitbrain`. The workloads `append` and `replica-reads` need transactions.

    Args:
        user: the user, if the servers demand a login. By default, a compose service's `MONGO_INITDB_ROOT_USERNAME`, or
            Bitnami's `MONGODB_ROOT_USER`.
        password: the user's password. By default, `MONGO_INITDB_ROOT_PASSWORD` or `MONGODB_ROOT_PASSWORD`.
        auth_source: the database that holds the user. With `$external`, `user` is the subject of `tls.certificate`.
        tls: `true`, `false`, or a mapping with `ca`, `certificate` and `key`, each as `{from: FILE}`; by default TLS
            is used if the server demands it.
        write_concern: number of members that must have a write before it is acknowledged, or `majority`. `default`
            leaves it to the server.
        journal: whether a write also waits for the journal on disk (`j: true`).
        read_concern: `local`, `majority`, `linearizable`, or `default` to leave it to the server. By default, the
            strongest that the server accepts. In transactions, `linearizable` selects `snapshot`.
        read_preference: the member that serves reads outside transactions: `primary`, or `nearest` for each client's
            own node.
        accepted: the features that the servers have. splitbrain finds them out, and stores them in the plan.
    """

    port = PORT
    server_names = ("mongo", "mongod", "mongodb", "mongodb-*-server", "percona-server-mongodb", "ferretdb")
    proxy_ports: ClassVar[Mapping[str, int]] = {"mongos": 27017}
    starts_empty = True
    large_values = ("register",)

    def __init__(
        self,
        *,
        user: str | None = None,
        password: str | None = None,
        auth_source: str = "admin",
        tls: TlsOption = None,
        write_concern: int | str = "majority",
        journal: bool = False,
        read_concern: str | None = None,
        read_preference: str = "primary",
        accepted: Mapping[str, Any] | None = None,
    ) -> None:
        if not isinstance(accepted, Mapping | None):
            raise UsageError(f"{NAME}: accepted must be a mapping, not {accepted!r}; leave it to splitbrain")
        if not isinstance(auth_source, str) or not auth_source:
            raise UsageError(f"{NAME}: auth_source must be the name of a database, not {auth_source!r:.80}")
        self._security = Security(Tls.of(NAME, tls), user, password, auth_source)
        self._accepted = accepted or {}
        self._holders = _holders_of(self._accepted)
        stored = {"facts": self._accepted["facts"]} if "facts" in self._accepted else None
        self._server_terms = terms_of(NAME, stored, MONGODB)
        self._is_replicated = bool(self._accepted.get("replicated", True))
        self._names_read_concern = read_concern is not None
        if write_concern not in ("default", "majority"):
            write_concern = integer(NAME, "write_concern", write_concern, min=1, max=50)
        [preference] = choices(NAME, "read_preference", str(read_preference), ("primary", "nearest"))
        if read_concern is None:
            read_concern = self._accepted.get("read_concern", "majority" if preference == "nearest" else "linearizable")
        [read] = choices(NAME, "read_concern", str(read_concern), ("default", *LEVELS))
        if (read, preference) == ("linearizable", "nearest"):
            raise UsageError(f"{NAME}: only the primary serves linearizable reads; remove read_preference")
        self.concerns = Concerns(
            None if write_concern == "default" else write_concern,
            None if read == "default" else read,
            preference == "nearest",
            flag(NAME, "journal", journal),
        )
        may_read_replicas = self._replica_level is not None or not self._accepted
        self.workloads = [*self._of_the_primary, *[REPLICA_READS] * may_read_replicas]
        self.claims = self._claims()
        self.claim_reasons = self._claim_reasons()
        self.claim_basis = self._terms.basis
        self.ideals = self._ideals()
        self.excuses = self._excuses()

    @staticmethod
    def login_of(environment: Mapping[str, str], command: Sequence[str]) -> Mapping[str, Any]:
        """Reads the root user's variables. The other users of these images may not write to `splitbrain`."""
        for user, password in _VARIABLES:
            if environment.get(password):
                return {"user": environment.get(user) or "root", "password": environment[password]}
        return {}

    @staticmethod
    def client_ports(node: ServiceSettings) -> Sequence[int] | None:
        is_inner = node.sets("configsvr|shardsvr") or node.sets(".*(?:clusterRole|REPLICA_SET_MODE)", _INNER_ROLES)
        return () if is_inner else node.ports("(?:net_)?port|MONGODB_PORT_NUMBER") or None

    def _claims(self) -> Sequence[Mapping[str, Any]]:
        """The guarantees under "Read Isolation, Consistency, and Recency" in MongoDB's manual.

        Only majority writes are never rolled back. A standalone server has no stale copies, but it lets clients read a
        write before the write is in the journal, so a crash can undo what they have read.
        """
        faults = self._lossless_faults
        claims = [*self._safety(faults), *agreement_claims(self._holders, self._of_the_primary, FAULTS)]
        if self._replica_level:
            claims += replica_claims(self._replica_level, faults, FAULTS)
        if faults != FAULTS:
            claims += [_claim(workload, WORKS_AGAIN, FAULTS) for workload in self._of_the_primary]
        return without(claims, self._terms.damaging)

    def _ideals(self) -> Ideals:
        """A transaction is expected to read from a snapshot only if the clients ask for one."""
        level = "snapshot-isolation" if self.concerns.read == "linearizable" else "read-committed"
        return {
            "register": ["linearizable"],
            "set": [{"set-full": {"linearizable": False}}],
            "append": [level, {"lost_writes": 0}],
            **({REPLICA_READS: [{REPLICA_READS: {"level": "prefix"}}]} if self._replica_level else {}),
        }

    def _excuses(self) -> Sequence[Excuse]:
        excuses = self._terms.excuses
        if self._is_replicated and self.concerns.read != "linearizable":
            promise = "only the read concern `linearizable` rules out stale reads"
            excuses.append(Excuse(promise, "use the read concern `linearizable`", "register", ("partition",)))
        elif self._is_replicated and not self._lossless_faults:
            promise = "a transaction reads from a snapshot only if it commits with the write concern `majority`"
            excuses.append(Excuse(promise, "use the write concern `majority`", "append", ("partition",)))
        return excuses

    def _claim_reasons(self) -> Sequence[str]:
        reasons = []
        if not self._is_replicated:
            cause = "a standalone server shows a write to readers before it is in the journal"
            reasons.append(reason("check no order of reads under crashes", cause))
        reasons += self._terms.reasons
        if self._lossless_faults and self._is_replicated and self.concerns.read != "linearizable":
            cause = f"the read concern is {self.concerns.read or 'that of the server'}, and not linearizable"
            reasons.append(reason("allow stale reads", cause))
        if self._replica_level == "monotonic":
            cause = "the secondaries do not accept the read concern `snapshot`, which needs version 5.0"
            reasons.append(reason("allow replicas to show a part of a transaction", cause))
        if self._accepted.get("replicated") and "default_write_concern" not in self._accepted:
            reasons.append(OUTDATED_PROBE)
        return reasons

    async def probe(self, servers: Servers) -> Mapping[str, Any]:
        wanted = replace(self.concerns, read=self.concerns.read or LEVELS[0])
        access = self._security.access(servers)
        features = await prepared(NAME, access, GREETING, partial(find_features, access, wanted))
        if self._names_read_concern and features["read_concern"] != wanted.read:
            raise UsageError(
                f"{NAME}: the server rejects `read_concern: {wanted.read}`; "
                f"the strongest that it accepts is {features['read_concern']}"
            )
        writer = writing(partial(CLIENTS["set"], access, servers.nodes[0], wanted), addition)
        features["facts"] = await facts_of(access, await self_reports(access), writer)
        holders = await find_holders(access) if features["replicated"] else None
        return {**features, "holders": holders.model_dump(mode="json")} if holders else features

    async def prepare(self, workload: str, servers: Servers) -> None:
        """Creates the collection on a majority whatever the clients' concern, so that no failover undoes that."""
        is_probed_set = bool(self._accepted) and self._is_replicated
        concerns = replace(self.concerns, write="majority") if is_probed_set else self.concerns
        access = self._security.access(servers)
        await prepared(NAME, access, GREETING, partial(create_collection, access, data_of(workload), concerns))

    def client(self, workload: str, servers: Servers, node: str) -> Client:
        access = self._security.access(servers)
        client = CLIENTS[data_of(workload)](access, node, self.concerns)
        if workload == REPLICA_READS and self._holders and self._replica_level:
            member = partial(MemberReader, access, self._replica_level)
            return ReplicaReadsClient(client, member, self._holders, servers, node)
        return client

    def own_copies(self, workload: str, servers: Servers) -> Copies | None:
        access = self._security.access(servers)
        return self._holders.copies(partial(reader, data_of(workload), access)) if self._holders else None

    def positions(self, servers: Servers) -> Mapping[str, AskPosition]:
        access = self._security.access(servers)
        return self._holders.positions(servers, partial(position, access)) if self._holders else {}

    async def primaries(self, servers: Servers) -> Sequence[str]:
        """Returns the primary of a replica set. Routers and standalone servers have none."""
        replies = await statuses(self._security.access(servers))
        return leaders({node: status for node, status in replies.items() if "setName" in status})

    @property
    def _of_the_primary(self) -> Sequence[str]:
        """The workloads that need no replica."""
        return [name for name in CLIENTS if name != "append" or self._accepted.get("transactions", True)]

    @property
    def _replica_level(self) -> Level | None:
        return self._holders.replica_level if self._holders and "append" in self._of_the_primary else None

    @property
    def _terms(self) -> Terms:
        write_concern = self.concerns.write or self._accepted.get("default_write_concern", 1)
        of_clients = {"write_concern": str(write_concern), "j": switch(self.concerns.journal)}
        return self._server_terms.given({**of_clients, REPLICATION: "replica set" if self._is_replicated else "none"})

    @property
    def _lossless_faults(self) -> Sequence[str]:
        """Every product may roll back a write that no majority has."""
        terms = self._terms
        if self._is_replicated and any(facts["write_concern"] != "majority" for facts in terms.servers.values()):
            return ()
        return tuple(fault for fault in FAULTS if fault not in terms.unsafe)

    def _safety(self, faults: Sequence[str]) -> Sequence[Mapping[str, Any]]:
        kept = [_claim("register", {"lost_writes": 0}, faults), _claim("set", "set-final", faults)]
        # Reads of a set may be stale: `linearizable` covers only filters that identify a single document.
        elements = {"set-full": {"linearizable": False}}
        if not self._is_replicated:
            fresh = [_claim("register", "linearizable", _WITHOUT_CRASHES), _claim("set", elements, _WITHOUT_CRASHES)]
            return [*fresh, *kept, *self._transactions(faults)]
        if faults and self.concerns.read == "linearizable":
            kept[0] = _claim("register", "linearizable", faults)
        if faults and self.concerns.read in ("majority", "linearizable") and not self.concerns.nearest:
            kept[1] = _claim("set", elements, faults)
        return [*kept, *self._transactions(faults)]

    def _transactions(self, faults: Sequence[str]) -> Sequence[Mapping[str, Any]]:
        """Neither level notices an append that no read ever returns."""
        kept = _claim("append", {"lost_writes": 0}, faults)
        if faults and self.concerns.read == "linearizable":
            return [_claim("append", "snapshot-isolation", faults), kept]
        return [_claim("append", "read-committed", faults if self.concerns.read == "majority" else ()), kept]


def _holders_of(accepted: Mapping[str, Any]) -> Holders | None:
    try:
        return Holders.model_validate(accepted["holders"]) if "holders" in accepted else None
    except ValidationError:
        raise UsageError(f"{NAME}: accepted is not the result of a probe; remove it") from None


def _claim(workload: str, expect: Any, nemeses: Sequence[str]) -> Mapping[str, Any]:
    return {"expect": expect, "workload": workload, "nemeses": list(nemeses)}


# The preparation of MongoDB servers for a load, and the trial of their optional features.

NAME = "mongodb"

LEVELS = ("local", "majority", "linearizable")
"""The read concerns, the weakest first."""

GREETING = Greeting(
    [message(1, {"isMaster": 1, "$db": "admin"})], lambda answer: answer[12:16] == OP_MSG.to_bytes(4, "little")
)

_UNAUTHORIZED = (13, 18)
_NAMESPACE_EXISTS = 48

UNSUPPORTED = frozenset(
    (
        2,  # BadValue
        9,  # FailedToParse
        20,  # IllegalOperation
        59,  # CommandNotFound
        72,  # InvalidOptions
        115,  # CommandNotSupported
        123,  # NotAReplicaSet
        148,  # ReadConcernMajorityNotEnabled
        238,  # NotImplemented
        303,  # Amazon DocumentDB's code for a missing feature
        "write concern: 79",  # UnknownReplWriteConcern
        "write concern: 100",  # UnsatisfiableWriteConcern
    )
)
"""The errors with which a server rejects a feature. Any other error may pass once the server has started."""

_TRIALS = "trials"
"""The collection in which features are tried."""


async def create_collection(servers: Access, collection: str, concerns: Concerns) -> None:
    """Creates an empty collection. Raises `Unanswered` or `UsageError`."""
    async with _primary(servers) as (line, _):
        await _create(line, collection, concerns)
        for document in found(await line.call({**finding(collection, {}), "limit": 1}, DATABASE)):
            raise leftovers(NAME, f"the collection {DATABASE}.{collection} already holds {document!r:.80}")


async def find_features(servers: Access, concerns: Concerns) -> dict[str, Any]:
    """Returns the strongest read concern up to the given one, whether there are transactions and replication, and the
    default write concern.

    Raises `Unanswered` or `UsageError`.
    """
    async with _primary(servers) as (line, status):
        await _create(line, _TRIALS, concerns)
        try:
            check_written(await line.call({**_inserting(), **concerns.writing}, DATABASE))
        except Refusal as refusal:
            raise _rejection(_writing_options(concerns), refusal) from None
        level = await _strongest_level(line, str(concerns.read))
        return {
            "read_concern": level,
            "transactions": await _has_transactions(line, Concerns(concerns.write, level, journal=concerns.journal)),
            "replicated": "setName" in status or status.get("msg") == "isdbgrid",
            "default_write_concern": await _default_write_concern(line),
        }


@asynccontextmanager
async def _primary(servers: Access) -> AsyncIterator[tuple[Connection, Mapping[str, Any]]]:
    """Yields a connection to the primary and a node's status, once every node knows a primary."""
    for node in servers.nodes:
        line = connection_to(servers, node)
        try:
            status = await line.call({"isMaster": 1})
        finally:
            line.drop()
        primary = primary_of(servers, node, status)
        if primary is None:
            raise NotSent(f"{node} reports no primary: {status.get('info', 'none has been elected')}")
        if not any(map(status.get, ("ismaster", "secondary", "arbiterOnly"))):
            raise NotSent(f"{node} is still copying the primary's data")
    assert primary is not None, "a system has nodes"
    line = connection_to(servers, *primary)
    try:
        yield line, status
    except Refusal as refusal:
        if refusal.code in _UNAUTHORIZED:
            raise LoginDemanded(primary[0], refusal, login_methods(servers.security.realm)) from None
        raise
    finally:
        line.drop()


async def _create(line: Connection, collection: str, concerns: Concerns) -> None:
    """Creates a collection, which a transaction cannot do on every server. The write concern makes it last."""
    try:
        check_written(await line.call({"create": collection, **concerns.writing}, DATABASE))
    except Refusal as refusal:
        if refusal.code != _NAMESPACE_EXISTS:
            raise _rejection(_writing_options(concerns), refusal) from None


async def _strongest_level(line: Connection, strongest: str) -> str:
    for level in reversed(LEVELS[: LEVELS.index(strongest) + 1]):
        try:
            await line.call({**finding(_TRIALS, {"_id": 0}), "readConcern": {"level": level}}, DATABASE)
        except Refusal as refusal:
            if refusal.code not in UNSUPPORTED or level == LEVELS[0]:
                raise _rejection("`read_concern`", refusal) from None
        else:
            break
    return level


async def _default_write_concern(line: Connection) -> Any:
    """Returns the `w` of writes that name none. It is 1 before version 5.0, and later usually `majority`."""
    try:
        defaults = await line.call({"getDefaultRWConcern": 1})
    except Unanswered:  # a standalone or a compatible server, or a version before 4.4
        return 1
    return "majority" if defaults.get("defaultWriteConcern", {}).get("w") == "majority" else 1


async def _has_transactions(line: Connection, concerns: Concerns) -> bool:
    """Returns whether a transaction commits. Some servers ignore its fields, and reject only the commit."""
    belongs = {"lsid": {"id": uuid4()}, "txnNumber": Int64(1), "autocommit": False}
    begins = {"startTransaction": True, **concerns.reading("snapshot")}
    try:
        check_written(await line.call({**_inserting(), **belongs, **begins}, DATABASE))
        check_written(await line.call({"commitTransaction": 1, **belongs, **concerns.writing}))
    except Refusal as refusal:
        if refusal.code not in UNSUPPORTED:
            raise
        return False
    return True


def _inserting() -> dict[str, Any]:
    return {"insert": _TRIALS, "documents": [{"_id": uuid4().hex}]}


def _writing_options(concerns: Concerns) -> str:
    return "`write_concern` or `journal`" if concerns.journal else "`write_concern`"


def _rejection(options: str, refusal: Refusal) -> Exception:
    """Returns a usage error that names `options` if the server lacks a feature, and otherwise `refusal`."""
    if refusal.code in UNSUPPORTED:
        return UsageError(f"{NAME}: the server rejects the request, so change {options}; it said: {refusal}")
    return refusal


# Finds the members whose copy of the data can be read, and reads it.

SHARD_PORT = 27018

_OWN_COPY = Concerns(read="local", nearest=True)


async def find_holders(servers: Access) -> Holders | None:
    """Returns the members of the clients' replica set, or of a router's only shard. Otherwise returns None."""
    addresses = candidates(servers, PORT, SHARD_PORT)
    replies = await asyncio.gather(
        *(ask(connection_to(servers, *address), {"isMaster": 1}, "admin", TRY_S_MAX) for address in addresses)
    )
    members = {
        address: status
        for address, status in zip(addresses, replies, strict=True)
        if status and "setName" in status and "configsvr" not in status
    }
    bound = [status for (node, _), status in members.items() if node in servers.nodes]
    names = {status["setName"] for status in bound or members.values()}
    if len(names) != 1:
        return None
    first: dict[object, Address] = {}
    unread = {}
    for address, status in members.items():
        if status["setName"] not in names:
            continue
        if why := _objection(status) or await _login_objection(servers, address):
            unread[address[0]] = why
        else:
            first.setdefault(str(status.get("me", address)), address)  # a proxy repeats its member's name
    readable = sorted(first.values())
    secondaries = [address for address in readable if members[address].get("secondary")]
    level = await find_level(servers, *secondaries[0]) if secondaries else None
    return Holders(readable=readable, unread=unread, read_only=secondaries, replica_level=level, never_diverge=True)


def _objection(status: Mapping[str, Any]) -> str:
    if status.get("arbiterOnly"):
        return ARBITER
    return DELAYED if status.get("secondaryDelaySecs") or status.get("slaveDelay") else ""


async def _login_objection(servers: Access, address: Address) -> str:
    """The users of a sharded cluster exist only on its routers."""
    if servers.security.login is None or await ask(connection_to(servers, *address), {"ping": 1}, "admin", TRY_S_MAX):
        return ""
    return "it does not accept the clients' login"


async def position(servers: Access, node: str, port: int) -> Position | None:
    """Since MongoDB 8.0, a member confirms an entry of the oplog before it applies it. A later term ranks higher."""
    status = await ask(connection_to(servers, node, port), {"replSetGetStatus": 1}, "admin", TRY_S_MAX)
    match status:
        case {
            "optimes": {"writtenOpTime": {"t": int(term), "ts": int(time)}}
            | {"appliedOpTime": {"t": int(term), "ts": int(time)}}
        }:
            return Position(max(term, 0) << 64 | time)
    return None


def reader(workload: str, servers: Access, node: str, port: int) -> Client:
    make = _ListReader if workload == "append" else CLIENTS[workload]
    return make(replace(servers, port_of=lambda _: port), node, _OWN_COPY)


class _ListReader(MongoClient):
    """A client that reads lists outside a transaction, because only the primary runs transactions."""

    async def invoke(self, op: Operation) -> Operation:
        found = [(key, await self.find("append", {"_id": key})) for _, key, _ in op.value]
        return op.ok([["r", key, documents[0]["value"] if documents else []] for key, documents in found])


# Asks the servers that store the data which product they are, and about their journals and their replica set.

_MEMORY_ENGINES = ("inMemory", "ephemeralForTest")

_DEFAULT_DIRECTORY = "/data/db"


async def self_reports(servers: Access) -> dict[str, SelfReport]:
    """Asks the members of the clients' replica set, or those behind their routers, or else the clients' own nodes."""
    bound = [(node, servers.port_of(node)) for node in servers.nodes]
    addresses = candidates(servers, PORT, SHARD_PORT)
    replies = await asyncio.gather(*(_ask(servers, address, "isMaster") for address in addresses))
    statuses = dict(zip(addresses, replies, strict=True))
    names = {statuses[address].get("setName") for address in bound}
    has_routers = any(statuses[address].get("msg") == "isdbgrid" for address in bound)
    members = [
        address
        for address, status in statuses.items()
        if "setName" in status and (has_routers or status["setName"] in names) and not status.get("arbiterOnly")
    ]
    return {address[0]: await _self_report(servers, address) for address in members or bound}


async def _self_report(servers: Access, address: Address) -> SelfReport:
    """Compatible servers report a version of MongoDB too, but not its storage engine. A router has none either."""
    build = await _ask(servers, address, "buildInfo")
    version = str(build.get("version", ""))
    if "wiredTiger" not in (build.get("storageEngines") or ()):
        return SelfReport("FerretDB" if any(name.startswith("ferretdb") for name in build) else "", version)
    settings = {}
    if configuration := value_at(await _ask(servers, address, "replSetGetConfig"), "config"):
        settings[MAJORITY_JOURNAL] = switch(value_at(configuration, MAJORITY_JOURNAL) is not False)
    options = value_at(await _ask(servers, address, "getCmdLineOpts"), "parsed")
    if options is None:
        return SelfReport(
            MONGODB.name, version, settings | ({MONGODB_JOURNAL: "on"} if _always_journals(build) else {})
        )
    settings[MONGODB_JOURNAL] = switch(value_at(options, "storage", "journal", "enabled") is not False)
    directory = str(value_at(options, "storage", "dbPath") or _DEFAULT_DIRECTORY)
    has_memory_store = value_at(options, "storage", "engine") in _MEMORY_ENGINES
    return SelfReport(MONGODB.name, version, settings, [directory], has_memory_store)


def _always_journals(build: Mapping[str, Any]) -> bool:
    """Since 6.1, only a memory engine runs without a journal."""
    is_recent = list(build.get("versionArray") or ())[:2] >= [6, 1]
    return is_recent and not any(engine in build["storageEngines"] for engine in _MEMORY_ENGINES)


async def _ask(servers: Access, address: Address, command: str) -> Mapping[str, Any]:
    return await ask(connection_to(servers, *address), {command: 1}, "admin", TRY_S_MAX) or {}


# Reads of a single member of a replica set, with the strongest read concern that a secondary accepts.

_READ_CONCERNS: Mapping[Level, str] = {"prefix": "snapshot", "monotonic": "majority"}
"""The read concern that promises each level. Secondaries accept `snapshot` since version 5.0.

With `majority`, a query may move to a later state between two documents. `local` promises nothing, because a rollback
may discard what it has shown.
"""


async def find_level(servers: Access, node: str, port: int) -> Level | None:
    """Returns the level of the strongest read concern that a secondary does not reject as unsupported."""
    for level in _READ_CONCERNS:
        line = connection_to(servers, node, port)
        try:
            await asyncio.wait_for(line.call(_query(level, ()), DATABASE), TRY_S_MAX)
        except (Unanswered, TimeoutError) as problem:  # a new member may not have a snapshot yet
            if isinstance(problem, Refusal) and problem.code in UNSUPPORTED:
                continue
        finally:
            line.drop()
        return level
    return None


class MemberReader:
    """Reads all lists with one query, because only the primary runs transactions."""

    def __init__(self, servers: Access, level: Level, node: str, port: int) -> None:
        self._line = connection_to(servers, node, port)
        self._level = level

    async def read(self, keys: Sequence[int]) -> Seen:
        try:
            status = await self._line.call({"isMaster": 1})
            reply = await self._line.call(_query(self._level, keys), DATABASE)
            with reading(reply):
                stored = {document.get("_id"): stored_list(document.get("value")) for document in found(reply)}
        except Unanswered as problem:
            raise failure(problem, harmless=True) from problem
        return Seen({key: stored.get(key, []) for key in keys}, not status.get("ismaster"), self._line.openings)

    def close(self) -> None:
        self._line.drop()


def _query(level: Level, keys: Sequence[int]) -> dict[str, Any]:
    return {
        **finding(WRITES_LIKE, {"_id": {"$in": list(keys)}}),
        "readConcern": {"level": _READ_CONCERNS[level]},
        "$readPreference": {"mode": "nearest"},
    }
