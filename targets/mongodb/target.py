"""The bundled target `mongodb`: its options and claims, and the startup of its replica set."""

import json
import math
from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any

from splitbrain.harness.basics.options import duration
from splitbrain.harness.contracts.checker import Claim
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.protocol import Servers
from splitbrain.harness.contracts.system import CommandService, Daemon
from splitbrain.targets.database import (
    Database,
    claim_of,
    downloads,
    numbered_port,
    numbered_servers,
    operator_command,
    replicas_agree,
)
from splitbrain.targets.mongodb.clients import CLIENTS, DATABASE, Concerns
from splitbrain.targets.mongodb.protocol import FAULTS, NAME, Mongodb, create_collection
from splitbrain.targets.mongodb.wire import PORT, ask, connection_to
from splitbrain.targets.protocols.preparing import until_ready
from splitbrain.targets.protocols.products import MONGODB
from splitbrain.targets.protocols.promise_rows import REPLICATION
from splitbrain.targets.protocols.promises import Terms
from splitbrain.targets.protocols.request_errors import Refusal

DIGEST_S_MAX = 5.0


def mongodb(
    *,
    write_concern: int | str = "default",
    read_concern: str = "default",
    read_preference: str = "primary",
    election_timeout: float | str = "2s",
    version: str | None = None,
) -> Database:
    """MongoDB 4.2 and later: documents on a replica set, with automatic failover.

    Simulated runs of 4.2.10 replay exactly. Those of 8.3.7 may not, because the simulator has to preempt the server.

    Args:
        write_concern: number of members that must have a write before it is acknowledged, or `majority`. `default` uses
            MongoDB's default, which is 1 before version 5.
        read_concern: the read concern: `local`, `majority` or `linearizable`. `default` uses MongoDB's default,
            `local`. In transactions, `linearizable` selects `snapshot`, the strongest level available.
        read_preference: the member that serves reads outside transactions: `primary`, or `nearest` for each client's
            own node.
        election_timeout: how long a primary may be unresponsive before another one is elected.
        version: a release to download from conda-forge; by default the installed one.
    """
    protocol = _Protocol(write_concern=write_concern, read_concern=str(read_concern), read_preference=read_preference)
    protocol.workloads = tuple(CLIENTS)
    protocol.election_ms = round(1000 * duration(NAME, "election_timeout", election_timeout, min_s=0.5, max_s=600))
    return Database(
        name=NAME,
        protocol=protocol,
        service=CommandService(daemons, ("mongodb-org-server",), ("mongod",), downloads=downloads(NAME, version)),
        claims=_claims(protocol.concerns),
        login={"database": DATABASE},
        has_numbered_ports=True,
        recovery_s=3,
        operator_commands={
            "step-down": operator_command(partial(_command, {"replSetStepDown": 11}), "primaries"),
            "fsync": operator_command(partial(_command, {"fsync": 1})),
        },
        replica=_digests,
    )


def _claims(concerns: Concerns) -> list[Claim]:
    """Returns the guarantees that MongoDB is expected to keep.

    Replicas always converge after faults heal. The other claims depend on the read and write concerns, as described
    under "Read Isolation, Consistency, and Recency" in MongoDB's manual:

    - Majority writes are never rolled back.
    - Linearizable reads see all previously acknowledged writes.
    - Transactions read from a snapshot.
    """
    claims = replicas_agree(NAME, CLIENTS, FAULTS)
    if Terms.assumed(MONGODB, {REPLICATION: "replica set", "write_concern": str(concerns.write), "j": "off"}).unsafe:
        return claims
    if concerns.read in ("majority", "linearizable"):
        # Reads of a set may be stale: `linearizable` covers only filters that identify a single document.
        claims.append(claim_of(NAME, "set", {"set-full": {"linearizable": False}}, FAULTS))
    if concerns.read == "linearizable":
        claims.append(claim_of(NAME, "register", "linearizable", FAULTS))
        claims.append(claim_of(NAME, "append", "snapshot-isolation", FAULTS))
    return claims


async def _digests(cluster: Cluster, node: str) -> Mapping[str, str] | None:
    """Returns the digest of each collection on the node."""
    answer = await ask(connection_to(numbered_servers(cluster, PORT), node), {"dbHash": 1}, DATABASE, DIGEST_S_MAX)
    return None if answer is None else dict(answer["collections"])


async def _command(command: Mapping[str, Any], cluster: Cluster, node: str) -> dict[str, Any]:
    """Sends an administrator's command on a new connection. Raises `Unanswered`."""
    line = connection_to(numbered_servers(cluster, PORT), node)
    try:
        return await line.call(command, "admin")
    finally:
        line.drop()


# Initiation of the replica set.

VOTERS_MAX = 7
"""The maximum number of voting members in a replica set. Any further members, up to 50 in total, do not vote."""

ALREADY_INITIALIZED = 23


class _Protocol(Mongodb):
    election_ms: int

    async def prepare(self, workload: str, servers: Servers) -> None:
        """Initiates the replica set, and waits until all members have the collections."""
        access, everywhere = self._security.access(servers), Concerns(write=len(servers.nodes))
        collections = (partial(create_collection, access, name, everywhere) for name in CLIENTS)
        await until_ready(NAME, servers, partial(self._initiate, servers), *collections)

    async def _initiate(self, servers: Servers) -> None:
        """Takes each member's address from the options that its server reports. Raises `Unanswered`."""
        members = []
        for place, node in enumerate(servers.nodes):
            network = (await _command({"getCmdLineOpts": 1}, servers.cluster, node))["parsed"]["net"]
            host, votes = f"{network['bindIp']}:{network['port']}", int(place < VOTERS_MAX)
            members.append({"_id": place, "host": host, "votes": votes, "priority": votes})
        settings = {
            "electionTimeoutMillis": self.election_ms,
            "heartbeatIntervalMillis": self.election_ms // 5,
            "heartbeatTimeoutSecs": math.ceil(self.election_ms / 1000),
        }
        config = {"_id": REPLICA_SET, "version": 1, "members": members, "settings": settings}
        try:
            await _command({"replSetInitiate": config}, servers.cluster, servers.nodes[0])
        except Refusal as refusal:
            if refusal.code != ALREADY_INITIALIZED:
                raise


# Startup of a MongoDB node: one foreground server, with a configuration file in the node's data directory.

CONFIG = "mongod.conf"
REPLICA_SET = "splitbrain"

OPLOG_MB = 64
CACHE_GB = 0.25

PARAMETERS = {"diagnosticDataCollectionEnabled": False, "oplogFetcherSteadyStateMaxFetcherRestarts": 0}
"""Server parameters that speed up replication after a failover.

A secondary stops replicating from an unresponsive member after 5 s, instead of retrying for another 7 s. With the
default, most test partitions would end before any secondary replicated from the new primary.
"""


def daemons(node: str, addresses: Mapping[str, str], data: str) -> Sequence[Daemon]:
    port = numbered_port(PORT, addresses, node)
    config = {
        "net": {"bindIp": addresses[node], "port": port, "unixDomainSocket": {"enabled": False}},
        "storage": {"dbPath": data, "wiredTiger": {"engineConfig": {"cacheSizeGB": CACHE_GB}}},
        "replication": {"replSetName": REPLICA_SET, "oplogSizeMB": OPLOG_MB},
        "setParameter": PARAMETERS,
    }
    text = json.dumps(config, indent=1) + "\n"  # the server reads YAML, which includes JSON
    return [Daemon("mongod", ("mongod", "--config", f"{data}/{CONFIG}"), port, files={CONFIG: text})]
