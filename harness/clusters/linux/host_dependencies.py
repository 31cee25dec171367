"""The part of `HostNetwork` that injects faults on dependencies."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from ipaddress import IPv4Address
from itertools import pairwise
from typing import Any

from splitbrain.harness.clusters.linux import sockets
from splitbrain.harness.clusters.linux.disruptions import NodeDisruption, Peers, acting_nodes
from splitbrain.harness.clusters.linux.node import ServiceNode
from splitbrain.harness.clusters.linux.undo import UndoLog
from splitbrain.harness.clusters.linux.work import to_its_end
from splitbrain.harness.contracts.dependencies import Dependency, Disruption
from splitbrain.harness.contracts.errors import ClusterError
from splitbrain.harness.contracts.faults import Evidence, Status


class HostDependencies:
    """The active faults on dependencies. The arguments are those of `HostNetwork`, which serialises the calls."""

    def __init__(
        self, nodes: Mapping[str, ServiceNode], name: str, owner: str, here: str | None, log: UndoLog | None
    ) -> None:
        self._nodes, self._name, self._owner, self._here, self._log = nodes, name, owner, here, log
        self._faults: dict[str, dict[str, NodeDisruption]] = {}
        self._made = 0

    def __contains__(self, fault: str) -> bool:
        return fault in self._faults

    async def in_use(self) -> list[Dependency]:
        """Returns the dependencies of which the local nodes have sockets. Skips a node that cannot be entered."""
        local = [name for name in self._nodes if self._here in (None, name)]
        found = await asyncio.gather(*(asyncio.to_thread(self._used_by, name) for name in local))
        return sorted(set[Dependency]().union(*found))

    async def disrupt(self, fault: str, links: Sequence[Dependency], disruption: Disruption) -> dict[str, Evidence]:
        self._made += 1
        parts = self._faults[fault] = {
            node: NodeDisruption(self._nodes[node], disruption, self._table(node), self._owner, self._log)
            for node in acting_nodes(links, disruption, self._nodes)
            if self._here in (None, node)
        }
        return await _measure({node: partial(part.begin, self._peers(node, links)) for node, part in parts.items()})

    async def mend(self, fault: str) -> dict[str, Evidence]:
        evidence = await _measure({node: part.end for node, part in self._faults[fault].items()})
        if all(one.status is Status.APPLIED for one in evidence.values()):
            del self._faults[fault]
        return evidence

    def close(self) -> None:
        for parts in self._faults.values():
            for part in parts.values():
                part.close()

    def _table(self, node: str) -> str:
        # Nodes may share a network namespace.
        return f"{self._name}_dependency{self._made}_{list(self._nodes).index(node)}"

    def _peers(self, node: str, links: Sequence[Dependency]) -> Peers:
        addresses = {name: known.address for name, known in self._nodes.items()}
        callers = [caller for caller, callee in links if callee == node]
        return Peers(
            [addresses[caller] for caller in callers if caller in addresses],
            [addresses[callee] for caller, callee in links if caller == node],
            _all_except(addresses.values()) if set(callers) - addresses.keys() else (),
        )

    def _used_by(self, name: str) -> set[Dependency]:
        own = self._nodes[name]
        names = {node.address: other for other, node in reversed(list(self._nodes.items()))}
        try:
            connections = sockets.read(own.enter).connections
        except ClusterError:
            return set()
        peers = {(names[one.peer], one.is_accepted) for one in connections if one.peer in names.keys() - {own.address}}
        return {(peer, name) if is_accepted else (name, peer) for peer, is_accepted in peers}


def _all_except(addresses: Iterable[str]) -> list[str]:
    """Returns the ranges of the unicast addresses that belong neither to a node nor to a loopback device.

    The nodes' network is closed, so whatever else reaches them is a client, wherever the controller runs.
    """
    reserved = [("0.0.0.0", "0.255.255.255"), ("127.0.0.0", "127.255.255.255"), ("224.0.0.0", "255.255.255.255")]
    excluded = [*reserved, *((address, address) for address in addresses)]
    ordered = sorted((IPv4Address(first), IPv4Address(last)) for first, last in excluded)
    return [f"{end + 1}-{start - 1}" for (_, end), (start, _) in pairwise(ordered) if end + 1 < start]


async def _measure(steps: Mapping[str, Callable[[], Mapping[str, Any]]]) -> dict[str, Evidence]:
    def attempt(step: Callable[[], Mapping[str, Any]]) -> Evidence:
        try:
            return Evidence(Status.APPLIED, step())
        except ClusterError as problem:
            return Evidence(Status.INDETERMINATE, why=str(problem))

    results = await asyncio.gather(*(to_its_end(partial(attempt, step)) for step in steps.values()))
    return dict(zip(steps, results, strict=True))
