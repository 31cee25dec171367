"""The protocol `kafka`: its options and claims."""

from __future__ import annotations

from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager
from functools import partial
from typing import TYPE_CHECKING, Any

from splitbrain.harness.contracts._service_settings import ServiceSettings
from splitbrain.harness.contracts._wire_protocol import Servers
from splitbrain.harness.contracts.client import Client
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.contracts.options import choices, integer
from splitbrain.harness.contracts.workload import Workload
from splitbrain.targets._promises.claims import except_under, without
from splitbrain.targets._promises.products.kafka import KAFKA
from splitbrain.targets._promises.rows import ANY_FAULT, Trait
from splitbrain.targets._protocols.access import Access, Security
from splitbrain.targets._protocols.facts import SelfReport, facts_of, terms_of
from splitbrain.targets._protocols.kafka import images, self_report
from splitbrain.targets._protocols.kafka.brokers import PORT, connected_to_leader, leaders
from splitbrain.targets._protocols.kafka.clients import LogClient
from splitbrain.targets._protocols.kafka.setup import GREETING, NAME, count_brokers, create_topic
from splitbrain.targets._protocols.observing import Write, writing
from splitbrain.targets._protocols.preparing import prepared
from splitbrain.targets._protocols.tls import Tls, TlsOption
from splitbrain.workloads._stream import Stream
from splitbrain.workloads.log import Log

if TYPE_CHECKING:
    from splitbrain.targets._protocols.kafka.streaming.client import Applications

FAULTS = ("partition", "kill", "pause", "clock", "packet", "membership")
ALL = -1

_USUAL_REPLICAS = 3

_KEEP_RECORDS = {"cleanup.policy": "delete", "retention.bytes": "-1", "compression.type": "producer"}
"""Topic settings that stop a broker's own defaults from compacting, deleting or compressing the records."""

_BROKER_TIME = {"message.timestamp.type": "LogAppendTime"}
"""A broker forgets an idempotent producer whose last record has an old timestamp."""


class Kafka:
    """Apache Kafka 3 and later, and compatible brokers.

    The clients use the topic `splitbrain`. It has one partition for `log`, and one for each key of `stream`, whose
    consumer group and transactional IDs also begin with `splitbrain`.

    Args:
        user: the user, if the listener demands SASL with SCRAM or PLAIN. By default, that of a compose service's
            `KAFKA_CLIENT_USERS`, `RP_BOOTSTRAP_USER` or `KAFKA_LISTENER_NAME_*_SASL_JAAS_CONFIG`.
        password: the user's password. By default, that of the same service.
        tls: `true`, `false`, or a mapping with `ca`, `certificate` and `key`, each as `{from: FILE}`; by default TLS
            is used if the server demands it.
        acks: the replicas that must have a record before it is acknowledged: `all` in-sync replicas, or `1` for the
            leader alone. Only `all` is claimed to survive faults, and `stream` always uses it.
        replicas: number of replicas of a partition. By default, the number of brokers, up to 3.
        min_in_sync: number of in-sync replicas that a write requires (`min.insync.replicas`), at most all replicas.
        sync: when brokers sync records to disk: `always`, or `default` to leave it to the brokers. Only `always` is
            claimed to survive a power failure.
        accepted: the facts that the servers have reported. splitbrain finds them out, and stores them in the plan.
    """

    port = PORT
    server_names = ("kafka", "kafka-native", "cp-kafka", "cp-server", "redpanda", "tansu", "kafka-server-start*")
    proxy_ports: Mapping[str, int] = {}
    workloads = ("log", "stream")
    large_values = ("log",)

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
        self._terms = terms_of(NAME, accepted, KAFKA).given(of_clients)
        self._partitions = 1
        self._applications: Applications | None = None

    @staticmethod
    def login_of(environment: Mapping[str, str], command: Sequence[str]) -> Mapping[str, Any]:
        return images.login_of(environment)

    @staticmethod
    def client_ports(node: ServiceSettings) -> Sequence[int] | None:
        return images.client_ports(node)

    @property
    def claims(self) -> Sequence[Mapping[str, Any]]:
        """The claims that no committed record is lost, as long as at least one in-sync replica retains its log.

        `stream` is not claimed under power losses, because `sync` does not apply to the coordinators' topics.
        """
        claims = [{"expect": "log", "workload": "log", "nemeses": [*FAULTS, "power"]}]
        if not self._terms.has(Trait.NO_COORDINATORS):
            claims.append({"expect": "stream", "workload": "stream", "nemeses": list(FAULTS)})
        if self.acks == ALL:
            return self._terms.limit(claims)
        # Every product may lose a record that only the leader has.
        return except_under(without(claims, self._terms.damaging), ANY_FAULT)

    @property
    def claim_reasons(self) -> Sequence[str]:
        terms = self._terms
        return [*terms.reasons, *terms.explained(Trait.NO_COORDINATORS)]

    @property
    def claim_basis(self) -> str:
        return self._terms.basis

    def topic_settings(self, replicas: int, *, unclean_election: bool = False) -> dict[str, str]:
        return {
            "min.insync.replicas": str(min(self.min_in_sync, replicas)),
            "unclean.leader.election.enable": str(unclean_election).lower(),
            "retention.ms": "-1",
            **({"flush.messages": "1"} if self.synced else {}),
        }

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
        from splitbrain.targets._protocols.kafka.streaming.client import Applications, StreamClient

        self._applications = self._applications or Applications()
        return StreamClient(access, node, self._applications)

    async def primaries(self, servers: Servers) -> Sequence[str]:
        return await leaders(self._security.access(servers))

    async def create(self, workload: str, servers: Access, replicas: int, settings: Mapping[str, str]) -> None:
        """Makes one attempt to create what a workload needs. Raises `Unanswered` or `UsageError`."""
        if workload != Stream.name:
            await create_topic(servers, replicas, settings)
            return
        from splitbrain.targets._protocols.kafka.streaming.client import Applications
        from splitbrain.targets._protocols.kafka.streaming.setup import await_coordinators

        self._applications = Applications()
        await create_topic(servers, replicas, {**settings, **_BROKER_TIME}, self._partitions)
        await await_coordinators(servers, self._applications.directory)

    async def _prepare(self, workload: str, servers: Access) -> None:
        brokers = await count_brokers(servers)
        replicas = self.replicas or min(brokers, _USUAL_REPLICAS)
        await self.create(workload, servers, replicas, {**self.topic_settings(replicas), **_KEEP_RECORDS})

    async def _self_reports(self, servers: Access) -> dict[str, SelfReport]:
        await count_brokers(servers)
        if not await self_report.is_redpanda(servers):
            return {node: await self_report.of_broker(servers, node) for node in servers.nodes}
        await self._prepare(Log.name, servers)
        return {node: await self_report.of_redpanda(servers, node) for node in servers.nodes}


def _sending(number: int) -> Operation:
    return Operation("send", None, [["send", 0, number]])
