"""Startup of a Kafka node: one JVM that is both broker and controller.

This module formats the node's storage by writing `meta.properties` directly, because Kafka's formatting tool would
start another JVM. Kafka's jar files are found on Python's module path, because clusters pass that path on to nodes.
"""

from __future__ import annotations

import sys
from collections.abc import Mapping
from pathlib import Path

from splitbrain.harness.contracts.target import Daemon
from splitbrain.targets.java import java

CLIENT_PORT = 9092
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


def broker(node: str, addresses: Mapping[str, str], data: str, settings: Mapping[str, object]) -> Daemon:
    """Returns the Kafka daemon of `node`. The broker ID is the node's zero-based index in `addresses`.

    The daemon is considered started when the controller port is open, because the broker port opens only once there is
    a quorum.
    """
    number, address = list(addresses).index(node), addresses[node]
    voters = (f"{place}@{at}:{CONTROLLER_PORT}" for place, at in enumerate(addresses.values()))
    own = {
        "node.id": number,
        "controller.quorum.voters": ",".join(voters),
        "listeners": f"PLAINTEXT://{address}:{CLIENT_PORT},CONTROLLER://{address}:{CONTROLLER_PORT}",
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
