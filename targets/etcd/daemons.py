"""Startup of an etcd node: one foreground daemon, configured by a file in the node's data directory.

The file is written before the first start. It contains JSON, which etcd's YAML parser accepts.

etcd uses the initial cluster settings only when it starts without data. A removed member therefore needs an empty data
directory in order to rejoin. The member also needs a new configuration that lists the current members and sets the
cluster state to `existing`. `rejoining` generates that configuration. The new data directory is named after the new
member ID, so the old directory need not be deleted.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from splitbrain.harness.contracts.target import Daemon

CLIENT_PORT = 2379
PEER_PORT = 2380
CONFIG = "etcd.yml"

SNAPSHOT_COUNT = 1_000
"""The number of log entries between snapshots. A test would never reach etcd's default of 100,000 entries."""

CATCH_UP_ENTRIES = ("SnapshotCatchUpEntries", "experimental-snapshot-catch-up-entries")
"""The two names of the etcd setting that controls how many log entries are kept for lagging followers.

The setting was renamed in etcd 3.5.
"""


def peer_url(address: str) -> str:
    return f"http://{address}:{PEER_PORT}"


def etcd_daemon(
    node: str,
    addresses: Mapping[str, str],
    data: str,
    *,
    election_ms: int,
    heartbeat_ms: int,
    snapshot_count: int = SNAPSHOT_COUNT,
    catch_up_entries: int | None = None,
) -> Daemon:
    """Returns the etcd daemon of `node`. `addresses` maps the name of every member to its address."""
    client = f"http://{addresses[node]}:{CLIENT_PORT}"
    config = {
        "name": node,
        "data-dir": f"{data}/etcd",
        "listen-client-urls": client,
        "advertise-client-urls": client,
        "listen-peer-urls": peer_url(addresses[node]),
        "initial-advertise-peer-urls": peer_url(addresses[node]),
        "initial-cluster": initial_cluster({name: peer_url(address) for name, address in addresses.items()}),
        "initial-cluster-token": "splitbrain",
        "initial-cluster-state": "new",
        "election-timeout": election_ms,
        "heartbeat-interval": heartbeat_ms,
        "snapshot-count": snapshot_count,
        "enable-grpc-gateway": True,  # etcd's default for command-line flags, but not for a configuration file
        "logger": "zap",
        "log-outputs": ["stderr"],
        **({} if catch_up_entries is None else dict.fromkeys(CATCH_UP_ENTRIES, catch_up_entries)),
    }
    return Daemon("etcd", ("etcd", "--config-file", f"{data}/{CONFIG}"), CLIENT_PORT, files={CONFIG: written(config)})


def rejoining(config: Mapping[str, Any], members: Mapping[str, str], member: str) -> dict[str, Any]:
    """Returns the configuration of a node that rejoins as a new member with the ID `member`.

    `members` maps every member's name, including this node's, to its peer URL.
    """
    base = str(config["data-dir"]).partition("/etcd")[0]
    return {
        **config,
        "data-dir": f"{base}/etcd-{member}",
        "initial-cluster": initial_cluster(members),
        "initial-cluster-state": "existing",
    }


def initial_cluster(members: Mapping[str, str]) -> str:
    """Formats member names and peer URLs as the value of `initial-cluster`."""
    return ",".join(f"{name}={url}" for name, url in members.items())


def written(config: Mapping[str, Any]) -> str:
    return json.dumps(config, indent=1) + "\n"
