"""The protocol `kafka`: its options and claims, the preparation of the brokers, and what they report."""

import re
import struct
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager, closing
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.options import choices, integer
from splitbrain.harness.contracts.client import Client
from splitbrain.harness.contracts.protocol import Servers, WireProtocol
from splitbrain.harness.contracts.service_settings import ServiceSettings
from splitbrain.harness.contracts.workload import Workload
from splitbrain.harness.history.operation import Operation
from splitbrain.targets.kafka import wire
from splitbrain.targets.kafka.clients import (
    PORT,
    LogClient,
    connect_to_broker,
    connected_to_leader,
    metadata_from,
    partition_leaders,
)
from splitbrain.targets.kafka.wire import DESCRIBE_CONFIGS, METHODS, TOPIC, Broker, framed
from splitbrain.targets.protocols.access import Access, LoginDemanded, Security, first_listed
from splitbrain.targets.protocols.connections import Tls, TlsOption
from splitbrain.targets.protocols.facts import SelfReport, Write, facts_of, switch, terms_of, writing
from splitbrain.targets.protocols.preparing import Doubt, Greeting, lacking, leftovers, prepared
from splitbrain.targets.protocols.products import ENOUGH, KAFKA, KAFKA_BROKERS, REDPANDA, TOO_FEW
from splitbrain.targets.protocols.promise_rows import ANY_FAULT, Trait, except_under, without
from splitbrain.targets.protocols.promises import Terms
from splitbrain.targets.protocols.request_errors import Broken, NotSent, Refusal
from splitbrain.workloads.log import Log
from splitbrain.workloads.stream import Stream

if TYPE_CHECKING:
    from splitbrain.targets.kafka.stream_client import Applications


FAULTS = ("partition", "kill", "pause", "clock", "packet", "membership")
ALL = -1

_USUAL_REPLICAS = 3

_KEEP_RECORDS = {"cleanup.policy": "delete", "retention.bytes": "-1", "compression.type": "producer"}
"""Topic settings that stop a broker's own defaults from compacting, deleting or compressing the records."""

_BROKER_TIME = {"message.timestamp.type": "LogAppendTime"}
"""A broker forgets an idempotent producer whose last record has an old timestamp."""


class Kafka(WireProtocol):
    """Apache Kafka 3 and later, and compatible brokers.

    The clients use the topic `splitbrain`. Their group and transactional IDs begin with that name.

    Args:
        user: the user, if the listener demands SASL with SCRAM or PLAIN. By default, that of a compose service's
            `KAFKA_CLIENT_USERS`, `RP_BOOTSTRAP_USER` or `KAFKA_LISTENER_NAME_*_SASL_JAAS_CONFIG`.
        password: the user's password.
        tls: `true`, `false`, or a mapping with `ca`, `certificate` and `key`, each as `{from: FILE}`; by default TLS
            is used if the server demands it.
        acks: the replicas that must have a record before it is acknowledged: `all` in-sync replicas, or `1` for the
            leader alone. `stream` always uses `all`.
        replicas: number of replicas of a partition. By default, the number of brokers, up to 3.
        min_in_sync: number of in-sync replicas that a write requires (`min.insync.replicas`), at most all replicas.
        sync: when brokers sync records to disk: `always`, or `default` to leave it to the brokers.
        accepted: the facts that the servers have reported. splitbrain finds them out, and stores them in the plan.
    """

    port = PORT
    server_names = ("kafka", "kafka-native", "cp-kafka", "cp-server", "redpanda", "tansu", "kafka-server-start*")
    workloads = ("log", "stream")
    large_values = ("log",)
    unclean_election = False

    def __init__(
        self,
        *,
        user: str | None = None,
        password: str | None = None,
        tls: TlsOption = None,
        acks: int | str = "all",
        replicas: int | None = None,
        min_in_sync: int = 2,
        sync: str = "default",
        accepted: Mapping[str, Any] | None = None,
    ) -> None:
        self._security = Security(Tls.of(NAME, tls), user, password)
        self.acks = ALL if choices(NAME, "acks", str(acks), ("all", "1")) == ("all",) else 1
        self.replicas = None if replicas is None else integer(NAME, "replicas", replicas, min=1, max=100)
        self.min_in_sync = integer(NAME, "min_in_sync", min_in_sync, min=1, max=100)
        self.synced = choices(NAME, "sync", str(sync), ("default", "always")) == ("always",)
        of_clients = {"acks": str(acks), "sync": "always" if self.synced else "default"}
        terms = terms_of(NAME, accepted, KAFKA).given(of_clients)
        self.claims = self._claims(terms)
        self.claim_reasons = [*terms.reasons, *terms.explained(Trait.NO_COORDINATORS)]
        self.claim_basis = terms.basis
        self.ideals = {"log": ["log"]} | ({} if terms.has(Trait.NO_COORDINATORS) else {"stream": ["stream"]})
        self.excuses = terms.excuses
        self._partitions = 1
        self._applications: Applications | None = None

    @staticmethod
    def login_of(environment: Mapping[str, str], command: Sequence[str]) -> Mapping[str, Any]:
        return login_of(environment)

    @staticmethod
    def client_ports(node: ServiceSettings) -> Sequence[int] | None:
        return client_ports(node)

    def _claims(self, terms: Terms) -> Sequence[Mapping[str, Any]]:
        """The claims that no committed record is lost, as long as at least one in-sync replica retains its log.

        `stream` is not claimed under power losses, because `sync` does not apply to the coordinators' topics.
        """
        claims = [{"expect": "log", "workload": "log", "nemeses": [*FAULTS, "power"]}]
        if not terms.has(Trait.NO_COORDINATORS):
            claims.append({"expect": "stream", "workload": "stream", "nemeses": list(FAULTS)})
        if self.acks == ALL:
            return terms.limit(claims)
        # Every product may lose a record that only the leader has.
        return except_under(without(claims, terms.damaging), ANY_FAULT)

    def meet(self, workload: Workload) -> None:
        if isinstance(workload, Log):
            workload.from_start = workload.retained = True
        if isinstance(workload, Stream):
            workload.retained = True
            self._partitions = workload.keys

    async def probe(self, servers: Servers) -> Mapping[str, Any]:
        """Creates the topic only if its settings or its syncs are needed, because `stream` needs another one."""
        access = self._security.access(servers)
        reports = await prepared(NAME, access, GREETING, partial(self._self_reports, access))
        sender = writing(partial(self.client, Log.name, servers, servers.nodes[0]), _sending)
        is_first = True

        @asynccontextmanager
        async def writer() -> AsyncIterator[Write]:
            nonlocal is_first
            if is_first:
                is_first = False
                await self.prepare(Log.name, servers)
            async with sender() as send:
                yield send

        return {"facts": await facts_of(servers, reports, writer)}

    async def prepare(self, workload: str, servers: Servers) -> None:
        access = self._security.access(servers)
        await prepared(NAME, access, GREETING, partial(self._prepare, workload, access))

    def client(self, workload: str, servers: Servers, node: str) -> Client:
        """Returns a client that asks `node` for the leaders and coordinators."""
        access = self._security.access(servers)
        if workload != Stream.name:
            return LogClient(partial(connected_to_leader, access, node), self.acks)
        from splitbrain.targets.kafka.stream_client import Applications, StreamClient

        self._applications = self._applications or Applications()
        return StreamClient(access, node, self._applications)

    async def primaries(self, servers: Servers) -> Sequence[str]:
        return await partition_leaders(self._security.access(servers))

    async def create(self, workload: str, servers: Access, replicas: int) -> None:
        """Makes one attempt to create what a workload needs. Raises `Unanswered` or `UsageError`."""
        settings = {
            "min.insync.replicas": str(min(self.min_in_sync, replicas)),
            "unclean.leader.election.enable": str(self.unclean_election).lower(),
            "retention.ms": "-1",
            **({"flush.messages": "1"} if self.synced else {}),
            **_KEEP_RECORDS,
        }
        if workload != Stream.name:
            await create_topic(servers, replicas, settings)
            return
        from splitbrain.targets.kafka.stream_client import Applications, await_coordinators

        self._applications = Applications()
        await create_topic(servers, replicas, {**settings, **_BROKER_TIME}, self._partitions)
        await await_coordinators(servers, self._applications.directory)

    async def _prepare(self, workload: str, servers: Access) -> None:
        brokers = await count_brokers(servers)
        await self.create(workload, servers, self.replicas or min(brokers, _USUAL_REPLICAS))

    async def _self_reports(self, servers: Access) -> dict[str, SelfReport]:
        await count_brokers(servers)
        if not await is_redpanda(servers):
            return {node: await broker_report(servers, node) for node in servers.nodes}
        await self._prepare(Log.name, servers)
        return {node: await redpanda_report(servers, node) for node in servers.nodes}


def _sending(number: int) -> Operation:
    return Operation("send", None, [["send", 0, number]])


# The preparation of Kafka brokers for a load.

NAME = "kafka"


def _lists_versions(answer: bytes) -> bool:
    """Returns whether the answer has the request's correlation ID of 0, and the length of its list of versions."""
    length, correlation, _code, count = struct.unpack_from(">iihi", answer.ljust(14, b"\xff"))
    return (length, correlation) == (10 + 6 * count, 0)


GREETING = Greeting([framed(wire.API_VERSIONS, b"")], _lists_versions)

_NEEDED = {
    "Produce": wire.PRODUCE,
    "Fetch": wire.FETCH,
    "Metadata": wire.METADATA,
    "CreateTopics": wire.CREATE_TOPICS,
}

_DENIED = ("TOPIC_AUTHORIZATION_FAILED", "CLUSTER_AUTHORIZATION_FAILED")
_REJECTED = ("INVALID_CONFIG", "POLICY_VIOLATION")
"""The errors that waiting does not cure. A replication factor may become valid when another broker has started."""


async def count_brokers(servers: Access) -> int:
    """Checks that every node serves the clients' requests, and returns the number of brokers.

    Raises `Unanswered` or `UsageError`.
    """
    counts = set()
    for node in servers.nodes:
        with closing(await connect_to_broker(servers, node)) as broker:
            await _check_versions(broker, node)
            try:
                counts.add(len(await broker.brokers()))
            except Broken:  # how a broker answers before a login
                await _check_login(servers, node)
                raise
    if len(counts) > 1 or 0 in counts:
        raise NotSent("the nodes do not know the same brokers")
    return counts.pop()


async def create_topic(servers: Access, replicas: int, settings: Mapping[str, str], partitions: int = 1) -> None:
    """Creates the topic, and checks that its replicas are in sync and empty. Raises `Unanswered` or `UsageError`."""
    first = servers.nodes[0]
    try:
        with closing(await connect_to_broker(servers, first)) as broker:
            await broker.create(replicas, settings, partitions)
        for node in servers.nodes:
            partition = (await metadata_from(servers, node)).partition
            if len(partition.in_sync) < len(partition.replicas):
                raise NotSent("not all replicas are in sync")
        with closing(await connected_to_leader(servers, first)) as leader:
            if await leader.has_records():
                raise leftovers(NAME, f"the topic {TOPIC} already has records")
    except Refusal as refusal:
        if refusal.code in _DENIED:
            raise LoginDemanded(first, refusal, methods=()) from None
        if refusal.code in _REJECTED:
            raise Doubt(f"{first} rejects the topic; check `replicas`, `min_in_sync` and `sync`: {refusal}") from None
        raise


async def _check_versions(broker: Broker, node: str) -> None:
    offered = await broker.versions()
    for name, (key, version) in _NEEDED.items():
        if version not in offered.get(key, ()):
            has = f"versions {offered[key].start} to {offered[key].stop - 1}" if key in offered else "none"
            raise UsageError(
                f"{NAME}: the built-in client needs version {version} of the request {name}, but {node} offers {has}\n"
                "list only brokers under `clients`, check `port`, or write a client class (docs/your-store.md)"
            )


async def _check_login(servers: Access, node: str) -> None:
    if servers.security.login:
        return
    with closing(await connect_to_broker(servers, node)) as broker:
        offered = await broker.login_mechanisms()
    said = f"the SASL mechanisms are {', '.join(offered)}"
    if methods := [method for method in METHODS if method in offered]:
        raise LoginDemanded(node, said, methods)
    if offered:
        raise lacking(NAME, node, "a login other than PLAIN or SCRAM", said)


# The login and the listeners in the settings of Kafka's usual images.

_JAAS_LOGINS = (
    re.compile(r'\busername\s*=\s*"([^"]+)"\s+password\s*=\s*"([^"]+)"'),
    re.compile(r'\buser_([^\s=]+)\s*=\s*"([^"]+)"'),
)
"""The broker's own login, which has every permission, and the users whom PLAIN accepts."""

_LISTENER = re.compile(r"(?:([\w-]+)://)?(.*):(\d{1,5})")
_LOOPBACK = re.compile(r"localhost|127\.")
_PREFIX = "(?:KAFKA_(?:CFG_)?)?"


class _Listener(NamedTuple):
    name: str
    host: str
    port: int


def login_of(environment: Mapping[str, str]) -> dict[str, str]:
    """Reads the variables of Bitnami's and Redpanda's images, and the JAAS settings of Apache's and Confluent's."""
    if login := first_listed(environment.get("KAFKA_CLIENT_USERS", ""), environment.get("KAFKA_CLIENT_PASSWORDS", "")):
        return login
    if bootstrap := re.match("([^:]+):([^:]+)", environment.get("RP_BOOTSTRAP_USER", "")):
        return {"user": bootstrap[1], "password": bootstrap[2]}
    for name, value in environment.items():
        if re.fullmatch(f"{_PREFIX}LISTENER_NAME_(?!CONTROLLER_).+_SASL_JAAS_CONFIG", name):
            for jaas in filter(None, (pattern.search(value) for pattern in _JAAS_LOGINS)):
                return {"user": jaas[1], "password": jaas[2]}
    return {}


def client_ports(node: ServiceSettings) -> Sequence[int] | None:
    """Returns the ports of the listeners that are not a controller's, the usual port first.

    A listener that advertises the service's own name is preferred, because the brokers then name each other's nodes.
    """
    roles = ",".join(node.values(f"{_PREFIX}process_roles"))
    if (roles and "broker" not in roles) or _is_redpanda_tool(node):
        return ()
    controllers = ",".join(node.values(f"{_PREFIX}controller_listener_names")).upper().replace(" ", "").split(",")
    advertised = _listeners(node, f"{_PREFIX}advertised_listeners|advertise_kafka_addr", controllers)
    listeners = _listeners(node, f"{_PREFIX}listeners|kafka_addr", controllers)
    listeners = [listener for listener in listeners if not _LOOPBACK.match(listener.host)]
    if not listeners and "KAFKA_ADVERTISED_LISTENERS" in node.environment and "bitnami" not in node.image:
        listeners = advertised  # Confluent's and Apache's images then listen on the advertised ports
    own = [listener for listener in advertised if listener.host in node.host_names]
    if reachable := [listener for listener in listeners or own if listener.name in {each.name for each in own}]:
        between_brokers = [name.upper() for name in node.values(f"{_PREFIX}inter_broker_listener_name")]
        return [min(reachable, key=lambda listener: (listener.name in between_brokers, listener.port != PORT)).port]
    ports = [listener.port for listener in listeners] or node.ports(r"KAFKA_PORT|redpanda_kafka_api(?:_\d+)?_port")
    return sorted(ports, key=lambda port: port != PORT) or None


def _listeners(node: ServiceSettings, setting: str, controllers: Sequence[str]) -> list[_Listener]:
    listeners = []
    for item in filter(None, map(str.strip, ",".join(node.values(setting)).split(","))):
        if not (match := _LISTENER.fullmatch(item)):
            node.unread[f"the listener {item}"] = "its port is not a number"
        elif (name := (match[1] or "").upper()) not in ("CONTROLLER", *filter(None, controllers)):
            listeners.append(_Listener(name, match[2], int(match[3])))
    return listeners


def _is_redpanda_tool(node: ServiceSettings) -> bool:
    """The entrypoint of Redpanda's image passes any other command than `redpanda start` to its client, `rpk`."""
    return node.runs("rpk", "topic", "cluster") and node.main is not None and "start" not in node.main.words


# Asks a broker which product it is, and for the settings on which its promises depend.

_INTERNAL_FACTORS = ("offsets.topic.replication.factor", "transaction.state.log.replication.factor")

_OF_KAFKA = "num.replica.fetchers"
"""A setting that brokers which only speak the protocol have no use for."""


async def is_redpanda(servers: Access) -> bool:
    """Raises `Unanswered`."""
    with closing(await connect_to_broker(servers, servers.nodes[0])) as broker:
        return (await broker.cluster_id()).startswith("redpanda.")


async def redpanda_report(servers: Access, node: str) -> SelfReport:
    """The topic must exist. It inherits the cluster's write caching, which releases before 24.1 lack.

    Raises `Unanswered`.
    """
    with closing(await connect_to_broker(servers, node)) as broker:
        settings = await broker.topic_settings()
    caching = {"write.caching": switch(settings.get("write.caching", "off"))} if settings else {}
    return SelfReport(REDPANDA.name, settings=caching)


async def broker_report(servers: Access, node: str) -> SelfReport:
    """Raises `Unanswered`."""
    with closing(await connect_to_broker(servers, node)) as broker:
        key, version = DESCRIBE_CONFIGS
        if version not in (await broker.versions()).get(key, ()):
            return SelfReport()
        brokers = await broker.brokers()
        settings = await broker.own_settings(list(brokers))
    if _OF_KAFKA not in settings:
        return SelfReport()
    has_enough = len(brokers) >= _brokers_needed(settings)
    directories = (settings.get("log.dirs") or settings.get("log.dir", "")).split(",")
    facts = {**settings, KAFKA_BROKERS: ENOUGH if has_enough else TOO_FEW}
    return SelfReport(KAFKA.name, settings=facts, directories=[path.strip() for path in directories if path])


def _brokers_needed(settings: Mapping[str, str]) -> int:
    """Returns the number of brokers without which Kafka creates no topic for offsets or transactions."""
    factors = (settings.get(name, "") for name in _INTERNAL_FACTORS)
    return max((int(factor) for factor in factors if factor.isdecimal()), default=1)
