"""The bundled target `nats`: its options and claims, the startup of its nodes, and moves of replicas."""

import asyncio
import json
from collections.abc import Mapping, Sequence

from splitbrain.harness.basics.options import duration, integer
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.protocol import Servers
from splitbrain.harness.contracts.system import CommandService, Daemon
from splitbrain.targets.database import Database, MovedReplicas, claim_of, downloads, equal_servers, operator_command
from splitbrain.targets.nats.clients import PORT, connection_to, holders_in, is_complete, stream_group
from splitbrain.targets.nats.protocol import FAULTS, LOSSLESS_CLAIMS, NAME, Nats
from splitbrain.targets.nats.wire import Connection, JetStream
from splitbrain.targets.protocols.products import NATS, SYNC_ALWAYS
from splitbrain.targets.protocols.promises import Terms
from splitbrain.targets.protocols.request_errors import NotSent


class _Protocol(Nats):
    def _kept(self, servers: Servers) -> int:
        return min(super()._kept(servers), len(servers.nodes))


def nats(*, sync: float | str = "default", replicas: int = 3, version: str | None = None) -> Database:
    """NATS JetStream: logs replicated by Raft, version 2.9 or later.

    Args:
        sync: when servers sync messages to disk: `always` (before acknowledging them), or an interval such as `10s`.
            With `default`, servers sync every two minutes.
        replicas: number of replicas of the stream, capped at 5 and at the number of nodes. The `membership` fault needs
            at least 2.
        version: a release to download from the Go module proxy; by default the installed one.
    """
    interval = None
    if sync == "always":
        interval = "always"
    elif sync != "default":
        interval = f"{round(1000 * duration('nats', 'sync', sync, min_s=0.001, max_s=3600))}ms"
    kept = integer("nats", "replicas", replicas, min=1, max=5)

    def daemons(node: str, addresses: Mapping[str, str], data: str) -> Sequence[Daemon]:
        return [nats_daemon(node, addresses, data, sync=interval)]

    # As in the NATS documentation, the claims cover power losses only if servers sync each message before they answer.
    unsafe = Terms.assumed(NATS, {SYNC_ALWAYS: "on" if interval == "always" else "off"}).unsafe
    faults = {*FAULTS, "power"}.difference(unsafe, () if kept > 1 else ["membership"])
    return Database(
        name=NAME,
        protocol=_Protocol(replicas=kept),
        service=CommandService(daemons, ("nats-server",), ("nats-server",), downloads=downloads(NAME, version)),
        claims=[claim_of(NAME, promise["workload"], promise["expect"], faults) for promise in LOSSLESS_CLAIMS],
        recovery_s=4,
        membership=MovedReplicas(NAME, _holders, _move) if kept > 1 else None,
        operator_commands={"step-down": operator_command(_step_down)},
        variants=({"sync": "always"},),
    )


async def _holders(cluster: Cluster) -> Sequence[str]:
    for group in await asyncio.gather(*(stream_group(_connection(cluster, node)) for node in cluster.nodes)):
        if group and group.get("leader"):
            return holders_in(group)
    raise NotSent("the stream has no leader")


async def _move(cluster: Cluster, node: str) -> None:
    """Moves the replica on `node` to another node.

    Raises `NotSent` unless all replicas are up to date, because the new replica starts empty.
    """
    if not is_complete(await stream_group(_connection(cluster, node))):
        raise NotSent("not all replicas of the stream are up to date")
    connection = _connection(cluster, node)
    try:
        await JetStream(connection).remove_peer(node)
    finally:
        connection.drop()


def _connection(cluster: Cluster, node: str) -> Connection:
    return connection_to(equal_servers(cluster, PORT), node)


async def _step_down(cluster: Cluster, node: str) -> None:
    connection = _connection(cluster, node)
    try:
        await JetStream(connection).step_down()
    finally:
        connection.drop()


# Startup of a NATS node: one foreground server, with a configuration file in the node's data directory.

CLUSTER_PORT = 6222
CONFIG = "nats.conf"

STORE_BYTES_MAX = 1 << 30


def nats_daemon(node: str, addresses: Mapping[str, str], data: str, *, sync: str | None) -> Daemon:
    """Returns the NATS daemon of `node`.

    `sync` is the value of the `sync_interval` setting, or None to omit the setting. Servers before 2.10 do not support
    `sync_interval`.
    """
    address = addresses[node]
    store: dict[str, object] = {"store_dir": f"{data}/store", "max_file_store": STORE_BYTES_MAX}
    if sync is not None:
        store["sync_interval"] = sync
    config = {"server_name": node, "listen": f"{address}:{PORT}", "jetstream": store}
    if len(addresses) > 1:  # JetStream rejects a cluster of one node
        config["cluster"] = {
            "name": "splitbrain",
            "listen": f"{address}:{CLUSTER_PORT}",
            "routes": [f"nats-route://{other}:{CLUSTER_PORT}" for name, other in addresses.items() if name != node],
        }
    text = json.dumps(config, indent=1) + "\n"  # NATS also accepts JSON
    return Daemon("nats", ("nats-server", "--config", f"{data}/{CONFIG}"), PORT, files={CONFIG: text})
