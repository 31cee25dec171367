"""Faults on the connections of a dependency, injected in the network namespace of one of its nodes.

Each fault has its own nftables table, or its own delay daemon. Rules recognise a connection by the node's own port
(`sockets.Sockets`). Connection tracking would misjudge the connections that are older than the rules.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from splitbrain.harness.clusters.linux import nft, packets, sockets
from splitbrain.harness.clusters.linux.delays.started import Delays
from splitbrain.harness.clusters.linux.node import ServiceNode
from splitbrain.harness.clusters.linux.undo import UndoLog, no_table
from splitbrain.harness.contracts.cluster import Shape
from splitbrain.harness.contracts.dependencies import Dependency, Disruption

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
    }


def acting_nodes(links: Sequence[Dependency], disruption: Disruption) -> list[str]:
    """Returns the nodes in whose namespaces a fault is injected."""
    ends = {"delay": (0, 1), "vanish-caller": (0,), "dns": (0,), "dns-timeout": (0,)}.get(disruption.kind, (1,))
    return list(dict.fromkeys(link[end] for end in ends for link in links))


@dataclass(frozen=True, slots=True)
class Peers:
    """The addresses of the other ends of a node's disrupted dependencies."""

    callers: Collection[str]
    callees: Collection[str]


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
        if kind == "delay":
            return self._delay([(peers.callers, found.serving), (peers.callees, found.calling)])
        is_accepted = kind != "vanish-caller"
        others = peers.callers if is_accepted else peers.callees
        opened = [one for one in found.connections if one.is_open and one.is_accepted == is_accepted]
        opened = [one for one in opened if one.peer in others]
        addresses, ports = _set(others), _set(f"{first}-{last}" for first, last in found.serving)
        arriving = f"ip saddr {addresses} tcp dport {ports}"
        if kind == "stall":
            stall = f"{_NOT_HANDSHAKE} {_COUNT} drop"
            return self._filter([f"{arriving} {stall}"], [f"ip daddr {addresses} tcp sport {ports} {stall}"])
        if kind == "reset":
            measured = self._filter([f"{arriving} tcp flags & (syn | rst) == 0 {_COUNT} reject with tcp reset"], [])
        elif opened:
            ends = _set(f"{one.peer} . {one.peer_port} . {one.port}" for one in opened)
            rules = (f"ip saddr . tcp sport . tcp dport {ends} drop", f"ip daddr . tcp dport . tcp sport {ends} drop")
            measured = self._filter(rules[:1], rules[1:])
        else:
            measured = {}
        self._count = sockets.destroy(enter, opened)
        return measured | {"aborted_connections": self._count}

    def end(self) -> dict[str, Any]:
        """Heals the fault, and returns its counter. Retrying after an error is safe."""
        hits = 0
        if self._delays is not None:
            try:
                self._count = self._delays.reshape(Shape())["delayed_packets"]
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

    def _delay(self, routes: Sequence[tuple[Collection[str], sockets.Ports]]) -> dict[str, Any]:
        peers = [f"{peer}:{first}-{last}" for some, ports in routes for peer in some for first, last in ports]
        self._delays = Delays(self._node.entering, self._table.name, self._table.owner, peers)
        self._delays.reshape(Shape(delay_ms=self._disruption.delay_ms))
        return {"delay_ms": self._disruption.delay_ms, "delays_pid": self._delays.pid}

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
