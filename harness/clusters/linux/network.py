"""The network capability of a cluster whose nodes are connected through a bridge on this machine."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from contextlib import suppress

from splitbrain.harness.clusters.linux import _contacts, nft
from splitbrain.harness.clusters.linux.host_network import HostNetwork
from splitbrain.harness.clusters.linux.work import to_its_end
from splitbrain.harness.contracts.cluster import Drops, Shape
from splitbrain.harness.contracts.dependencies import Dependency, Disruption
from splitbrain.harness.contracts.errors import ClusterError, UsageError, check_nodes
from splitbrain.harness.contracts.faults import Evidence, Status


class BridgeNetwork:
    """The capability to inject network faults at a bridge.

    One nftables table (see `nft`) cuts links by IPv4 address, atomically for the whole cluster. Faults that a bridge
    cannot inject are injected in the nodes, by the `HostNetwork` passed as `inside`. `open` creates the table, which is
    removed together with the run. Changes are serialised and cannot be interrupted, so cancelling a nemesis leaves the
    table consistent with this object.
    """

    def __init__(self, table: nft.Table, inside: HostNetwork) -> None:
        self._table = table
        self._inside = inside
        self._addresses: Mapping[str, str] = {}
        self._names: Mapping[str, str] = {}
        self._sets: dict[str, str] = {}
        self._cuts: dict[str, frozenset[nft.Pair]] = {}
        self._made = 0
        self._lock = asyncio.Lock()

    def open(self, addresses: Mapping[str, str]) -> None:
        """Creates the table, with no links cut. Blocks for a few milliseconds. Raises `ClusterError`."""
        self._addresses = addresses
        self._names = {address: name for name, address in addresses.items()}
        nft.run(nft.create(self._table))
        with suppress(ClusterError):  # partitions work without these counters
            nft.run(_contacts.counting(self._table, self._names))

    async def cut(self, fault: str, drops: Drops) -> Mapping[str, Evidence]:
        """Cuts links atomically. Raises `UsageError` if the fault is already active. If `ClusterError` is raised, no
        link was changed."""
        pairs = frozenset(
            (self._address(source), self._address(node)) for node, sources in drops.items() for source in sources
        )
        async with self._lock:
            return await to_its_end(lambda: self._cut(fault, pairs))

    async def reject(self, fault: str, drops: Drops) -> Mapping[str, Evidence]:
        """Rejects packets. The rules are placed inside the nodes, because a bridge cannot reset connections."""
        return await self._inside.reject(fault, drops)

    async def shape(self, fault: str, nodes: Sequence[str], shape: Shape) -> Mapping[str, Evidence]:
        """Applies `shape` to the packets that `nodes` send. The shaping takes place inside the nodes."""
        return await self._inside.shape(fault, nodes, shape)

    async def set_distances(self, delays_ms: Mapping[str, Mapping[str, float]]) -> None:
        """See `HostNetwork.set_distances`."""
        await self._inside.set_distances(delays_ms)

    async def dependencies(self) -> Sequence[Dependency]:
        return await self._inside.dependencies()

    async def contacts(self) -> Sequence[tuple[str, str]] | None:
        """See `harness.contracts._abilities.contacts.CountsContacts`."""
        async with self._lock:
            pairs = _contacts.counted(await to_its_end(self._read), self._names)
        return None if pairs is None else [(self._names[source], self._names[dest]) for source, dest in pairs]

    async def disrupt(self, fault: str, links: Sequence[Dependency], disruption: Disruption) -> Mapping[str, Evidence]:
        """Injects a fault on dependencies inside the nodes, which know their own connections."""
        return await self._inside.disrupt(fault, links, disruption)

    async def mend(self, fault: str) -> Mapping[str, Evidence]:
        """Heals a fault at the bridge and inside the nodes. For each node, the evidence counts the packets that were
        blocked from each source."""
        cut: Mapping[str, Evidence] = {}
        async with self._lock:
            if fault in self._sets:
                cut = await to_its_end(lambda: self._mend(fault))
        return {**await self._inside.mend(fault), **cut}

    def _cut(self, fault: str, pairs: frozenset[nft.Pair]) -> dict[str, Evidence]:
        if fault in self._sets:
            raise UsageError(f"the fault {fault!r} is already active on the network; each fault needs its own id")
        self._made += 1
        name = f"f{self._made}"
        after = {**self._cuts, name: pairs}
        nft.run(nft.swap(self._table, self._cuts, after))
        self._cuts = after
        self._sets[fault] = name
        reading = self._read()
        return {
            node: self._injected(
                sources, {self._names[source] for source, to in reading.cut if self._names[to] == node}
            )
            for node, sources in self._by_node(pairs).items()
        }

    def _mend(self, fault: str) -> dict[str, Evidence]:
        name = self._sets[fault]
        pairs = self._cuts.get(name, frozenset())
        after = {other: kept for other, kept in self._cuts.items() if other != name}
        nft.run(nft.swap(self._table, self._cuts, after))
        # The fault is now inactive, and its set holds only counters. If reading or deleting it fails, retrying is safe.
        reading = self._read()
        nft.run(nft.forget(self._table, name))
        self._cuts = after
        del self._sets[fault]
        counts = reading.packets.get(name, {})
        return {
            node: self._lifted(
                {source: counts.get((self._addresses[source], self._addresses[node]), 0) for source in sources},
                {self._names[source] for source, to in reading.cut if self._names[to] == node},
            )
            for node, sources in self._by_node(pairs).items()
        }

    @staticmethod
    def _injected(wanted: Sequence[str], dropped: set[str]) -> Evidence:
        missing = sorted(set(wanted) - dropped)
        measured = {"drops_from": sorted(dropped)}
        if missing:
            return Evidence(Status.INDETERMINATE, measured, f"no rule drops packets from {', '.join(missing)}")
        return Evidence(Status.APPLIED, measured)

    @staticmethod
    def _lifted(counts: Mapping[str, int], still: set[str]) -> Evidence:
        measured = {
            "drops_from": sorted(still),
            "dropped_packets": sum(counts.values()),
            "dropped_by_source": dict(sorted(counts.items())),
        }
        return Evidence(Status.APPLIED, measured)

    def _by_node(self, pairs: frozenset[nft.Pair]) -> dict[str, list[str]]:
        found: dict[str, list[str]] = {}
        for source, node in sorted(pairs):
            found.setdefault(self._names[node], []).append(self._names[source])
        return found

    def _read(self) -> nft.Reading:
        return nft.parse(nft.listing("table", self._table.family, self._table.name))

    def _address(self, node: str) -> str:
        check_nodes(self._addresses, [node])
        return self._addresses[node]
