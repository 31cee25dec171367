"""Functions that query the status of a node and block until it responds. All of them except `accepts` require a node
that runs on splitbrain's node runtime (`harness.node`)."""

from __future__ import annotations

import socket
import time
from typing import Any

from splitbrain.harness.node.wire import Lines, Malformed, decode, encode

TIMEOUT_S = 1.0


def ask(name: str, address: str, port: int) -> dict[str, Any] | None:
    """Returns a node's response to `node_status` (see `harness.node`), or None if the node is down or still
    starting."""
    question = encode("splitbrain", name, {"type": "node_status", "msg_id": 1})
    lines = Lines()
    deadline = time.monotonic() + TIMEOUT_S
    try:
        with socket.create_connection((address, port), timeout=TIMEOUT_S) as connection:
            connection.sendall(question)
            while (left_s := deadline - time.monotonic()) > 0:
                connection.settimeout(left_s)
                data = connection.recv(65536)
                if not data:
                    return None
                for line in lines.feed(data):
                    body = decode(line).body
                    return body if body["type"] == "node_status_ok" else None
    except (OSError, Malformed):
        pass
    return None


def wall_ns(name: str, address: str, port: int) -> int | None:
    """Returns the time that a node reports, in nanoseconds since the epoch, or None if the node does not report the
    time."""
    wall = (ask(name, address, port) or {}).get("wall")
    return wall if isinstance(wall, int) else None


def accepts(address: str, port: int) -> bool:
    """Returns whether a TCP port accepts connections."""
    try:
        with socket.create_connection((address, port), timeout=TIMEOUT_S):
            return True
    except OSError:
        return False
