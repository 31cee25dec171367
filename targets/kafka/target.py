"""The bundled target `kafka`: its options and claims, the startup of its nodes, and moves of replicas.

Every node is both a broker and a KRaft controller.
"""

import sys
from collections.abc import Mapping, Sequence
from contextlib import closing
from pathlib import Path

from splitbrain.harness.basics.options import duration, flag, integer
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.system import CommandService, Daemon
from splitbrain.harness.history.events import NO_CRASH
from splitbrain.targets.database import Database, MovedReplicas, claim_of, downloads, equal_servers, java
from splitbrain.targets.kafka.clients import PORT, connect_to_broker, metadata_from, partition_leaders
from splitbrain.targets.kafka.protocol import NAME, Kafka
from splitbrain.targets.protocols.access import Access
from splitbrain.targets.protocols.request_errors import NotSent
from splitbrain.workloads.stream import Stream

LATE_CONTROLLERS = "while waiting for the (controller to acknowledge|broker to be unfenced)"
"""The log of a broker that exits during its start, because the controllers respond too late."""


class _Protocol(Kafka):
    async def create(self, workload: str, servers: Access, replicas: int) -> None:
        if workload == Stream.name:
            from splitbrain.targets.kafka.stream_client import enable_newest_transactions

            await enable_newest_transactions(servers)
        await super().create(workload, servers, min(replicas, len(servers.nodes)))


def kafka(
    *,
    acks: int | str = "all",
    replicas: int = 3,
    min_in_sync: int = 2,
    unclean_election: bool = False,
    sync: str = "default",
    session_timeout: float | str = "3s",
    version: str = "4.4.0",
) -> Database:
    """Apache Kafka: a replicated log with a leader and in-sync replicas, on KRaft.

    Args:
        acks: the replicas that must have a record before it is acknowledged: `all` in-sync replicas, or `1` for the
            leader alone.
        replicas: number of replicas of a partition, capped at the number of nodes.
        min_in_sync: number of in-sync replicas that a write requires (`min.insync.replicas`).
        unclean_election: whether a replica that is not in sync may become the leader.
        sync: when brokers sync records to disk: `always`, or `default` to leave it to the operating system.
        session_timeout: how long a broker may miss heartbeats before it is removed as leader or in-sync replica.
        version: the release to download from Maven Central, 3.8 or later.
    """
    kept = integer(NAME, "replicas", replicas, min=1, max=100)
    protocol = _Protocol(acks=acks, replicas=kept, min_in_sync=min_in_sync, sync=sync)
    protocol.unclean_election = flag(NAME, "unclean_election", unclean_election)
    silent_ms = round(1000 * duration(NAME, "session_timeout", session_timeout, min_s=1, max_s=600))
    settings = {
        "broker.session.timeout.ms": silent_ms,
        "broker.heartbeat.interval.ms": silent_ms // 6,
        "replica.lag.time.max.ms": silent_ms,
    }

    def daemons(node: str, addresses: Mapping[str, str], data: str) -> Sequence[Daemon]:
        coordinators = _coordinator_settings(len(addresses)) if target.workload == Stream.name else {}
        return [broker_daemon(node, addresses, data, {**settings, **coordinators})]

    # After an unclean election, committed records may be lost, so the claims then cover only runs without faults.
    covered = {"nemeses": ()} if unclean_election else {}
    target: Database = Database(
        name=NAME,
        protocol=protocol,
        service=CommandService(daemons, ("default-jre-headless",), ("java",), downloads=downloads(NAME, version or "")),
        claims=[claim_of(NAME, **{**one, **covered}) for one in protocol.claims if one["expect"] != NO_CRASH],
        recovery_s=5,
        membership=MovedReplicas(NAME, replica_holders, move_replica),
        expected_exits=(LATE_CONTROLLERS,),
    )
    return target


def _coordinator_settings(brokers: int) -> Mapping[str, object]:
    """Returns the settings of the internal topics. Their usual 50 partitions each would take most of a run to start."""
    replicas = min(brokers, 3)
    return {
        "offsets.topic.num.partitions": 1,
        "offsets.topic.replication.factor": replicas,
        "transaction.state.log.num.partitions": brokers,
        "transaction.state.log.replication.factor": replicas,
        "transaction.state.log.min.isr": min(replicas, 2),
        "transaction.abort.timed.out.transaction.cleanup.interval.ms": 1000,
        "group.initial.rebalance.delay.ms": 0,
    }


# Startup of a Kafka node: one JVM that is both broker and controller.
#
# This module formats the node's storage by writing `meta.properties` directly, because Kafka's formatting tool would
# start another JVM. Kafka's jar files are found on Python's module path, because clusters pass that path on to nodes.

CONTROLLER_PORT = 9093

CLUSTER_ID = "c3BsaXRicmFpbi1rYWZrYQ"

SETTINGS: Mapping[str, object] = {
    "process.roles": "broker,controller",
    "controller.listener.names": "CONTROLLER",
    "auto.create.topics.enable": "false",
    "initial.broker.registration.timeout.ms": 3_600_000,  # lets a broker that starts during a partition keep waiting
    "num.network.threads": 1,
    "num.io.threads": 2,
    "background.threads": 2,
    "log.cleaner.dedupe.buffer.size": 2 << 20,
    "log.index.size.max.bytes": 64 << 10,
}

JAVA = (*java(heap_mb=512), "-Dorg.slf4j.simpleLogger.showDateTime=true")


def broker_daemon(node: str, addresses: Mapping[str, str], data: str, settings: Mapping[str, object]) -> Daemon:
    """Returns the Kafka daemon of `node`. The broker ID is the node's zero-based index in `addresses`.

    The daemon is considered started when the controller port is open, because the broker port opens only once there is
    a quorum.
    """
    number, address = list(addresses).index(node), addresses[node]
    voters = (f"{place}@{at}:{CONTROLLER_PORT}" for place, at in enumerate(addresses.values()))
    own = {
        "node.id": number,
        "controller.quorum.voters": ",".join(voters),
        "listeners": f"PLAINTEXT://{address}:{PORT},CONTROLLER://{address}:{CONTROLLER_PORT}",
        "log.dirs": f"{data}/logs",
    }
    files = {
        "server.properties": _properties({**own, **SETTINGS, **settings}),
        "logs/meta.properties": _properties({"version": 1, "cluster.id": CLUSTER_ID, "node.id": number}),
    }
    jars = [str(jar) for folder in sys.path if folder for jar in sorted(Path(folder).glob("*.jar"))]
    argv = (*JAVA, "-cp", ":".join(jars), "kafka.Kafka", f"{data}/server.properties")
    return Daemon("kafka", argv, CONTROLLER_PORT, files=files)


def _properties(values: Mapping[str, object]) -> str:
    return "".join(f"{name}={value}\n" for name, value in values.items())


# Lookup of the partition's replicas, and reassignment of a replica.


async def replica_holders(cluster: Cluster) -> Sequence[str]:
    """Returns the nodes that have a replica, according to the leader. Raises `Unanswered`."""
    servers = equal_servers(cluster, PORT)
    for leader in await partition_leaders(servers):
        replicas = (await metadata_from(servers, leader)).partition.replicas
        return [node for number, node in enumerate(cluster.nodes) if number in replicas]
    raise NotSent("no broker reports a partition leader")


async def move_replica(cluster: Cluster, node: str) -> None:
    """Moves the replica on `node` to the first node that has no replica. Raises `Unanswered`."""
    before = await replica_holders(cluster)
    after = [one for one in before if one != node] + [one for one in cluster.nodes if one not in before][:1]
    with closing(await connect_to_broker(equal_servers(cluster, PORT), node)) as broker:
        await broker.reassign([cluster.nodes.index(one) for one in after])
