"""The TCP sockets in a node's network namespace, listed and destroyed with ss(8). Functions block."""

from __future__ import annotations

import socket
from collections.abc import Collection, Iterable
from dataclasses import dataclass
from functools import cache
from itertools import pairwise

from splitbrain.harness.clusters.linux import commands
from splitbrain.harness.contracts.errors import ClusterError

Ports = list[tuple[int, int]]
"""Sorted ranges of port numbers, each with its first and last port."""

_PORT_MAX = 65535
_TIMEOUT_S = 10.0
_DESTROYED_AT_ONCE = 100


@dataclass(frozen=True, slots=True, order=True)
class Connection:
    """One end of a connection. `is_accepted` is true if the peer opened it, and `is_open` if it is established."""

    port: int
    peer: str
    peer_port: int
    is_accepted: bool
    is_open: bool


@dataclass(frozen=True, slots=True)
class Sockets:
    """The connections of a namespace, including recently closed ones.

    The kernel does not record which end opened a connection. A port counts as `calling` if it is in the ephemeral
    range and nothing listens on it. Every other port is `serving`.
    """

    connections: list[Connection]
    calling: Ports

    @property
    def serving(self) -> Ports:
        return _between([(0, 0), *self.calling, (_PORT_MAX + 1, 0)])


def read(enter: commands.Enter) -> Sockets:
    """Lists the sockets of the namespace in which `enter` runs programs. Raises `ClusterError`."""
    low, high = map(int, _output(enter, "cat", "/proc/sys/net/ipv4/ip_local_port_range").split())
    return parse(_output(enter, "ss", "-Htan"), (low, high))


def parse(listing: str, ephemeral: tuple[int, int]) -> Sockets:
    """Parses the output of `ss -Htan`. `ephemeral` holds the first and the last ephemeral port."""
    rows = [(state, _split(own)[1], peer) for state, _, _, own, peer, *_ in map(str.split, listing.splitlines())]
    low, high = ephemeral
    listening = {port for state, port, _ in rows if state == "LISTEN" and low <= port <= high}
    calling = _between([(0, low - 1), *((port, port) for port in sorted(listening)), (high + 1, 0)])
    connections = [
        Connection(port, *_split(peer), port in listening or not low <= port <= high, state == "ESTAB")
        for state, port, peer in rows
        if state != "LISTEN"
    ]
    return Sockets(connections, calling)


def destroy(enter: commands.Enter, connections: Collection[Connection]) -> int:
    """Aborts connections, which sends a reset to each peer. Returns the number of aborted connections."""
    filters = [f"( sport = :{one.port} and dst {one.peer}:{one.peer_port} )" for one in connections]
    batches = (filters[first : first + _DESTROYED_AT_ONCE] for first in range(0, len(filters), _DESTROYED_AT_ONCE))
    return sum(len(_output(enter, "ss", "-HKtn", " or ".join(batch)).splitlines()) for batch in batches)


def listing_problem() -> str | None:
    return None if commands.found("ss") else "ss is not installed (on Debian: apt-get install iproute2)"


@cache
def destroying_problem() -> str | None:
    """Returns why connections cannot be aborted, or None. Tries it on a loopback connection of this process."""
    try:
        with socket.create_server(("127.0.0.1", 0)) as server, socket.create_connection(server.getsockname()) as own:
            peer, peer_port = own.getpeername()
            trial = Connection(own.getsockname()[1], peer, peer_port, is_accepted=False, is_open=True)
            destroy(commands.run, [trial])
            if own.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):
                return None
    except (OSError, ClusterError) as problem:
        return f"connections cannot be aborted: {problem}"
    return "this kernel cannot abort connections (it lacks CONFIG_INET_DIAG_DESTROY)"


def _between(ranges: Iterable[tuple[int, int]]) -> Ports:
    gaps = [(end + 1, start - 1) for (_, end), (start, _) in pairwise(ranges)]
    return [(first, last) for first, last in gaps if first <= last]


def _split(endpoint: str) -> tuple[str, int]:
    address, _, port = endpoint.rpartition(":")
    return address.strip("[]").removeprefix("::ffff:"), int(port) if port.isdecimal() else 0


def _output(enter: commands.Enter, *argv: str) -> str:
    done = enter(argv, b"", _TIMEOUT_S)
    if done.code:
        raise ClusterError(f"{argv[0]}: {done.complaint}")
    return done.out.decode("utf-8", "replace")
