"""Faults on the connections of a dependency, injected in the network namespace of one of its nodes.

Each fault has its own nftables table, or its own delay daemon. Rules recognise a connection by the node's own port
(`sockets.Sockets`). Connection tracking would misjudge the connections that are older than the rules.

The clients run in a namespace that is not the run's to change, so their callee injects both directions of a fault.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from ipaddress import IPv4Address
from typing import Any

from splitbrain.harness.clusters.linux import nft, packets, sockets
from splitbrain.harness.clusters.linux.delays.started import Delays
from splitbrain.harness.clusters.linux.egress import describe
from splitbrain.harness.clusters.linux.node import ServiceNode
from splitbrain.harness.clusters.linux.undo import UndoLog, no_table
from splitbrain.harness.contracts.cluster import Shape
from splitbrain.harness.contracts.dependencies import CLIENTS, Dependency, Disruption

_FAMILY = "inet"
_PRIORITY = -290
"""The rules run just after those of partitions (`inbound`)."""

_NAME_SERVER = "127.0.0.11"
_NO_NAME_SERVER = "its nodes find each other in /etc/hosts, without DNS; use --cluster sim or --cluster docker"
_NAME_OFFSET = 8 + 12
"""The position of the name in a query, in bytes after the start of the UDP header."""
_MATCH_BYTES_MAX = 16

_NOT_HANDSHAKE = "tcp flags & syn == 0"
_COUNT = 'counter name "hits"'
_RESET = "reject with tcp reset"

_QUEUED = ("delay", "loss", "rate")
"""The kinds of disruption that a delay daemon applies."""


def problems(*, has_name_server: bool) -> dict[str, str | None]:
    """Maps each capability of a `Disruption` to the reason why it is unavailable, or to None."""
    filtering = nft.problem(_FAMILY) or sockets.listing_problem()
    aborting = filtering or sockets.destroying_problem()
    return {
        "connection-delay": filtering or packets.queueing_problem(),
        "connection-stall": filtering,
        "connection-reset": aborting,
        "connection-vanish": aborting,
        "dns": filtering if has_name_server else _NO_NAME_SERVER,
        CLIENTS: filtering,
    }


def acting_nodes(links: Sequence[Dependency], disruption: Disruption, nodes: Collection[str] = ()) -> list[str]:
    """Returns the nodes in whose namespaces a fault is injected. One of the `nodes` may be called `clients`."""
    callers = [callee if caller == CLIENTS and caller not in nodes else caller for caller, callee in links]
    callees = [callee for _, callee in links]
    if disruption.kind in _QUEUED:
        acting = {"requests": callers, "replies": callees, "both": callers + callees}[disruption.direction]
    else:
        acting = callers if disruption.kind in ("vanish-caller", "dns", "dns-timeout") else callees
    return list(dict.fromkeys(acting))


@dataclass(frozen=True, slots=True)
class Peers:
    """The addresses of the other ends of a node's disrupted dependencies. Those of `clients` are `FIRST-LAST`."""

    callers: Collection[str]
    callees: Collection[str]
    clients: Collection[str] = ()

    def is_client(self, address: str) -> bool:
        ranges = (map(IPv4Address, addresses.split("-")) for addresses in self.clients)
        return ":" not in address and any(first <= IPv4Address(address) <= last for first, last in ranges)


class NodeDisruption:
    """One fault on one node. `table` and `owner` label its rules. Methods block, and raise `ClusterError`."""

    def __init__(self, node: ServiceNode, disruption: Disruption, table: str, owner: str, log: UndoLog | None) -> None:
        self._node = node
        self._disruption = disruption
        self._table = nft.Table(table, owner, _FAMILY)
        self._log = log
        self._step: int | None = None
        self._has_table = False
        self._delays: Delays | None = None
        self._count = 0

    def begin(self, peers: Peers) -> dict[str, Any]:
        """Injects the fault, and returns what the kernel reports about it."""
        kind, enter = self._disruption.kind, self._node.enter
        if kind in ("dns", "dns-timeout"):
            return self._filter(_lookup_rules(self._disruption.names[self._node.name], is_silent=kind != "dns"), [])
        found = sockets.read(enter)
        if kind in _QUEUED:
            return self._queue(peers, found)
        if kind in ("stall", "cut"):
            return self._filter(*_blocking_rules(kind, peers, found.serving))
        opened = [one for one in found.connections if one.is_open]
        of_clients = [one for one in opened if one.is_accepted and peers.is_client(one.peer)]
        if kind == "vanish-caller":
            aborted = [one for one in opened if not one.is_accepted and one.peer in peers.callees]
            rules = _vanishing_rules(aborted, of_clients)
        else:
            aborted = [one for one in opened if one.is_accepted and one.peer in peers.callers] + of_clients
            rules = _vanishing_rules(aborted, []) if kind == "vanish" else _blocking_rules(kind, peers, found.serving)
        measured = self._filter(*rules) if any(rules) else {}
        self._count = sockets.destroy(enter, aborted)
        return measured | {"aborted_connections": self._count}

    def end(self) -> dict[str, Any]:
        """Heals the fault, and returns its counter. Retrying after an error is safe."""
        hits = 0
        if self._delays is not None:
            try:
                self._count = self._delays.reshape(Shape()).get(self._disruption.counter, 0)
            finally:
                self.close()
        if self._has_table:
            hits = sum(item["counter"]["packets"] for item in self._listing() if "counter" in item)
            nft.run(nft.delete(_FAMILY, self._table.name), enter=self._node.enter)
            self._has_table = False
        if self._log is not None and self._step is not None:
            self._log.strike(self._step)
        self._count, self._step = self._count + hits, None
        return {self._disruption.counter: self._count}

    def close(self) -> None:
        """Stops the delay daemon, if there is one."""
        if self._delays is not None:
            self._delays.stop()
            self._delays = None

    def _queue(self, peers: Peers, found: sockets.Sockets) -> dict[str, Any]:
        how, routes = self._disruption, []
        if how.direction != "requests":
            routes += [(peer, found.serving) for peer in (*peers.callers, *peers.clients)]
        if how.direction != "replies":
            routes += [(peer, found.calling) for peer in peers.callees]
            routes += [(f"<{peer}", found.serving) for peer in peers.clients]
        selected = [f"{peer}:{first}-{last}" for peer, ports in routes for first, last in ports]
        shape = Shape(how.delay_ms, how.jitter_ms, how.loss, rate_kbit=how.rate_kbit)
        self._delays = Delays(self._node.entering, self._table.name, self._table.owner, selected)
        self._delays.reshape(shape)
        return {**describe(shape), "delays_pid": self._delays.pid}

    def _filter(self, arriving: Sequence[str], leaving: Sequence[str]) -> dict[str, Any]:
        path = self._table.path
        lines = [f"add table {path}", f"add counter {path} hits"]
        for hook, rules in (("input", arriving), ("output", leaving)):
            lines.append(f"add chain {path} {hook} {{ type filter hook {hook} priority {_PRIORITY}; policy accept; }}")
            lines += [f'add rule {path} {hook} {rule} comment "{self._table.owner}"' for rule in rules]
        if self._log is not None:
            self._step = self._log.add(no_table(_FAMILY, self._table.name))
        nft.run("\n".join(lines) + "\n", enter=self._node.enter)
        self._has_table = True
        return {"rules": sum("rule" in item for item in self._listing())}

    def _listing(self) -> list[Mapping[str, Any]]:
        listing = nft.listing("table", _FAMILY, self._table.name, enter=self._node.enter)
        objects: list[Mapping[str, Any]] = json.loads(listing)["nftables"]
        return objects


def _blocking_rules(kind: str, peers: Peers, serving: sockets.Ports) -> tuple[list[str], list[str]]:
    """Returns the rules for the arriving and for the leaving packets of all connections from a node's callers."""
    addresses, ports = _set([*peers.callers, *peers.clients]), _set(f"{first}-{last}" for first, last in serving)
    arriving, leaving = f"ip saddr {addresses} tcp dport {ports}", f"ip daddr {addresses} tcp sport {ports}"
    if kind in ("reset", "refuse"):
        spared_flags = "(syn | rst)" if kind == "reset" else "rst"
        return [f"{arriving} tcp flags & {spared_flags} == 0 {_COUNT} {_RESET}"], []
    drop = f"{_NOT_HANDSHAKE if kind == 'stall' else ''} {_COUNT} drop"
    return [f"{arriving} {drop}"], [f"{leaving} {drop}"]


def _vanishing_rules(
    aborted: Sequence[sockets.Connection], of_clients: Sequence[sockets.Connection]
) -> tuple[list[str], list[str]]:
    """Returns the rules that keep one end of each connection from learning that the other is gone.

    The node's own ends of `aborted` are about to be destroyed. A client's end is reset when it next sends something.
    """
    source, destination = "ip saddr . tcp sport . tcp dport", "ip daddr . tcp dport . tcp sport"
    arriving, leaving = [], []
    if aborted:
        arriving.append(f"{source} {_ends(aborted)} drop")
        leaving.append(f"{destination} {_ends(aborted)} drop")
    if of_clients:
        arriving.append(f"{source} {_ends(of_clients)} {_COUNT} {_RESET}")
        leaving.append(f"{destination} {_ends(of_clients)} tcp flags & rst == 0 {_COUNT} drop")
    return arriving, leaving


def _ends(connections: Iterable[sockets.Connection]) -> str:
    return _set(f"{one.peer} . {one.peer_port} . {one.port}" for one in connections)


def _lookup_rules(names: Iterable[str], *, is_silent: bool) -> list[str]:
    """Returns the rules that block the queries for `names`, with or without a search domain."""
    rules = []
    for name in names:
        encoded = b"".join(bytes([len(label) % 256]) + label for label in name.encode().split(b"."))
        parts = ((at, encoded[at : at + _MATCH_BYTES_MAX]) for at in range(0, len(encoded), _MATCH_BYTES_MAX))
        matches = " ".join(f"@th,{8 * (_NAME_OFFSET + at)},{8 * len(part)} 0x{part.hex()}" for at, part in parts)
        rules.append(f"ip daddr {_NAME_SERVER} meta l4proto udp {matches} {_COUNT} {'drop' if is_silent else 'reject'}")
    return rules


def _set(elements: Iterable[str]) -> str:
    return "{ " + ", ".join(sorted(set(elements))) + " }"
