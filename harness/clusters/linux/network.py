"""Network faults on real nodes, injected at their bridge or in each node's own network namespace."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from ipaddress import IPv4Address
from typing import Any, TypeVar

from splitbrain.harness.basics.errors import ClusterError, UsageError, check_nodes
from splitbrain.harness.clusters.linux import nftables, shaping, tc
from splitbrain.harness.clusters.linux.commands import to_its_end
from splitbrain.harness.clusters.linux.disruptions import HostDependencies
from splitbrain.harness.clusters.linux.node import ServiceNode
from splitbrain.harness.clusters.linux.shaping import Distances, Egress, Names, describe_shape
from splitbrain.harness.clusters.linux.undo import UndoLog, no_table
from splitbrain.harness.contracts.abilities import CLIENTS, Dependency, Disruption
from splitbrain.harness.contracts.cluster import Drops, Network, Shape, combine
from splitbrain.harness.history.faults import Evidence, Status

# The network capability for nodes that do not share a bridge on this machine.
#
# Faults are injected in each node's network namespace. On a remote machine, that is the machine's own namespace. Faults
# affect only packets between nodes. An nftables table filters incoming packets (`nftables.InboundRules`), and a qdisc
# or daemon shapes outgoing packets (`shaping`). The table, qdisc and daemon exist only while a fault needs them.

T = TypeVar("T")

PROOF = 0.9
"""The fraction of an injected delay that a probe must observe. If the probe observes less, the delay is not confirmed.

The fraction is below 1 because clocks and timers are imprecise.
"""

PROBE_S = 0.5
"""The time to wait for a probe's response, in addition to the injected delay."""


@dataclass(slots=True)
class _Blocked:
    """A fault that blocks incoming packets. `senders` maps each node to the addresses from which packets are blocked.
    `name` is the name of the nftables set that holds those addresses."""

    name: str
    refuses: bool
    senders: Mapping[str, frozenset[str]]
    over: bool = False


@dataclass(slots=True)
class _Shaped:
    """A fault that shapes outgoing packets. `begun` holds each node's counters at the time of injection."""

    nodes: tuple[str, ...]
    shape: Shape
    begun: dict[str, dict[str, int]] = field(default_factory=dict)
    over: bool = False


class HostNetwork(Network):
    """Network faults that are injected inside each node.

    `nodes` may be filled in later, but must not change after the first fault. `name` (`splitbrain_<run>`) and `owner`
    label the objects created on each node. If each node has its own `HostNetwork` (see `fanout`), `here` names the
    local node. The other nodes are then needed only for their addresses. Pass an undo log as `log` for nodes that
    outlive the run.

    Changes are serialised and cannot be interrupted. If a change fails on one node, that node's evidence is
    indeterminate, and the fault stays active on the other nodes. `mend` may be retried.
    """

    def __init__(
        self,
        nodes: Mapping[str, ServiceNode],
        name: str,
        owner: str,
        *,
        here: str | None = None,
        log: UndoLog | None = None,
    ) -> None:
        self._nodes = nodes
        self._here = here
        self._log = log
        self._table = nftables.inbound_table(name, owner)
        self._names = Names(f"{name}_delays", owner, tc.handle(name))
        self._filters: dict[str, Filter] = {}
        self._egress: dict[str, Egress] = {}
        self._faults: dict[str, _Blocked | _Shaped] = {}
        self._dependencies = HostDependencies(nodes, name, owner, here, log)
        self._distances = Distances(f"{name}_regions", owner)
        self._made = 0
        self._lock = asyncio.Lock()

    async def cut(self, fault: str, drops: Drops) -> Mapping[str, Evidence]:
        """Cuts links node by node, within a few milliseconds. Unlike a cut at a bridge, the change is not atomic."""
        return await self._block(fault, drops, refuses=False)

    async def reject(self, fault: str, drops: Drops) -> Mapping[str, Evidence]:
        return await self._block(fault, drops, refuses=True)

    async def shape(self, fault: str, nodes: Sequence[str], shape: Shape) -> Mapping[str, Evidence]:
        """Applies `shape` to the packets that `nodes` send. A delay is verified by measuring round-trip times before
        and after the change."""
        senders = tuple(dict.fromkeys(nodes))
        for node in senders:
            self._address(node)
        async with self._lock:
            self._check_new(fault)
            own = self._local(senders)
            before = await self._measured(own, shape)
            self._faults[fault] = found = _Shaped(senders, shape)
            sent = await self._each(own, self._reshape)
            received = await self._losses(senders)
            for node in senders:
                if isinstance(counters := sent.get(node, {}), dict):
                    found.begun[node] = counters | self._lost(node, received)
            seen = await self._each(own, lambda node: self._egress[node].read())
            after = await self._measured(own, shape)
            return {
                node: self._shaped(
                    node, sent.get(node, {}), seen.get(node, {}), received, (before.get(node), after.get(node))
                )
                for node in senders
                if node in own or received
            }

    async def set_distances(self, delays_ms: Mapping[str, Mapping[str, float]]) -> None:
        """Delays the packets from each sender to each receiver until `close`. Raises `ClusterError`.

        A node that this network does not know has no network of its own, and is ignored.
        """
        by_address = {
            sender: {self._address(receiver): ms for receiver, ms in delays.items() if receiver in self._nodes}
            for sender, delays in delays_ms.items()
        }
        senders = [node for node in self._local(self._nodes) if by_address.get(node)]

        def start(node: str) -> None:
            self._distances.start(self._nodes[node], by_address[node])

        def confirm(node: str) -> None:
            self._distances.confirm(self._nodes[node], share=PROOF, spare_s=PROBE_S)

        async with self._lock:
            for step in start, confirm:
                for node, problem in (await self._each(senders, step)).items():
                    if problem is not None:
                        raise ClusterError(f"the links from {node} to other regions cannot be delayed: {problem}")

    async def dependencies(self) -> Sequence[Dependency]:
        return await self._dependencies.in_use()

    async def contacts(self) -> None:
        """Returns None, because the nodes filter packets only during faults. Only a bridge counts all of them."""

    async def disrupt(self, fault: str, links: Sequence[Dependency], disruption: Disruption) -> Mapping[str, Evidence]:
        if any(caller == CLIENTS for caller, _ in links):
            # By default they call every node, including those that have no network of their own.
            links = [link for link in links if {CLIENTS, *self._nodes}.issuperset(link)]
        for node in {node for link in links for node in link} - {CLIENTS}:
            self._address(node)
        async with self._lock:
            self._check_new(fault)
            return await self._dependencies.disrupt(fault, links, disruption)

    async def mend(self, fault: str) -> Mapping[str, Evidence]:
        async with self._lock:
            if fault in self._dependencies:
                return await self._dependencies.mend(fault)
            found = self._faults.get(fault)
            if found is None:
                return {}
            found.over = True
            evidence = await (self._unblock(found) if isinstance(found, _Blocked) else self._unshape(found))
            if all(one.status is not Status.INDETERMINATE for one in evidence.values()):
                del self._faults[fault]
            return evidence

    def close(self) -> None:
        """Stops the daemons that delay packets. Call this before the nodes are removed."""
        for egress in self._egress.values():
            egress.close()
        self._dependencies.close()
        self._distances.close()

    async def _block(self, fault: str, drops: Drops, *, refuses: bool) -> Mapping[str, Evidence]:
        senders = {node: frozenset(map(self._address, sources)) for node, sources in drops.items()}
        for node in senders:
            self._address(node)
            if not self._local([node]):
                raise UsageError(f"a request for {node} reached the agent of {self._here}")
        async with self._lock:
            self._check_new(fault)
            self._made += 1
            self._faults[fault] = found = _Blocked(f"f{self._made}", refuses, senders)
            readings = await self._each(senders, self._refilter)
            return {node: self._injected(found, node, readings[node]) for node in senders}

    async def _unblock(self, fault: _Blocked) -> dict[str, Evidence]:
        readings = await self._each(fault.senders, self._refilter)
        return {node: self._lifted(fault, node, readings[node]) for node in fault.senders}

    async def _unshape(self, fault: _Shaped) -> dict[str, Evidence]:
        own = self._local(fault.nodes)
        sent = await self._each(own, self._reshape)
        received = await self._losses(fault.nodes) if fault.shape.loss else {}
        return {
            node: self._unshaped(fault, node, sent.get(node, {}), received)
            for node in fault.nodes
            if node in own or received
        }

    def _injected(self, fault: _Blocked, node: str, reading: nftables.InboundReading | ClusterError) -> Evidence:
        if isinstance(reading, ClusterError):
            return Evidence(Status.INDETERMINATE, why=str(reading))
        decided = reading.refused if fault.refuses else reading.cut
        measured = {f"{'rejects' if fault.refuses else 'drops'}_from": self._names_of(decided)}
        if missing := self._names_of(fault.senders[node] - decided):
            return Evidence(Status.INDETERMINATE, measured, f"no rule is active for {', '.join(missing)}")
        return Evidence(Status.APPLIED, measured)

    def _lifted(self, fault: _Blocked, node: str, reading: nftables.InboundReading | ClusterError) -> Evidence:
        if isinstance(reading, ClusterError):
            return Evidence(Status.INDETERMINATE, why=str(reading))
        counts = reading.packets.get(fault.name, {})
        by_source = {name: counts.get(self._address(name), 0) for name in self._names_of(fault.senders[node])}
        verb, did = ("rejects", "rejected") if fault.refuses else ("drops", "dropped")
        still = self._names_of(reading.refused if fault.refuses else reading.cut)
        total = {f"{did}_packets": sum(by_source.values()), f"{did}_by_source": by_source}
        return Evidence(Status.APPLIED, {f"{verb}_from": still} | total)

    def _shaped(
        self,
        node: str,
        sent: dict[str, int] | ClusterError,
        seen: dict[str, Any] | ClusterError,
        received: Mapping[str, nftables.InboundReading | ClusterError],
        probes: tuple[dict[str, float] | None, dict[str, float] | None],
    ) -> Evidence:
        for result in (sent, seen, *received.values()):
            if isinstance(result, ClusterError):
                return Evidence(Status.INDETERMINATE, why=str(result))
        assert isinstance(seen, dict)
        active = self._combined(node)
        links = {"links": self._peers(node)} if self._local([node]) else {}
        measured: dict[str, Any] = {**links, **describe_shape(active), **seen}
        lossy_at = [
            peer
            for peer, reading in received.items()
            if isinstance(reading, nftables.InboundReading) and self._address(node) in reading.lossy
        ]
        if active.loss:
            measured["lost_at"] = lossy_at
            if missing := [peer for peer in self._local(self._peers(node)) if peer not in lossy_at]:
                return Evidence(
                    Status.INDETERMINATE, measured, f"no packet loss rule is active on {', '.join(missing)}"
                )
        before, after = probes
        if before is None or after is None:
            return Evidence(Status.APPLIED, measured)
        measured |= {"round_trip_ms_before": self._by_name(before), "round_trip_ms": self._by_name(after)}
        least_ms = PROOF * max(0.0, active.delay_ms - active.jitter_ms)
        added_ms = {address: ms - self._distances.round_trip_ms(node, address) for address, ms in after.items()}
        if fast := [name for name, ms in self._by_name(added_ms).items() if ms < least_ms]:
            return Evidence(Status.INDETERMINATE, measured, f"a test packet to {', '.join(fast)} was not delayed")
        return Evidence(Status.APPLIED, measured)

    def _unshaped(
        self,
        fault: _Shaped,
        node: str,
        sent: dict[str, int] | ClusterError,
        received: Mapping[str, nftables.InboundReading | ClusterError],
    ) -> Evidence:
        for result in (sent, *received.values()):
            if isinstance(result, ClusterError):
                return Evidence(Status.INDETERMINATE, why=str(result))
        assert isinstance(sent, dict)
        now = sent | self._lost(node, received)
        begun = fault.begun.get(node, {})
        did = {name: count - begun.get(name, 0) for name, count in now.items()}
        return Evidence(Status.APPLIED, {**did, "still": dict(describe_shape(self._combined(node)))})

    async def _measured(self, senders: Sequence[str], shape: Shape) -> dict[str, dict[str, float]]:
        if not shape.delay_ms:
            return {}

        def probe(node: str) -> dict[str, float]:
            wait_ms = shape.delay_ms + shape.jitter_ms + self._distances.longest_round_trip_ms(node)
            peers, reorder = self._peer_addresses(node), self._combined(node).reorder
            return shaping.round_trips(self._nodes[node], peers, wait_ms / 1000 + PROBE_S, skipping=reorder)

        found = await self._each(senders, probe)
        return {node: result for node, result in found.items() if isinstance(result, dict)}

    async def _losses(self, senders: Sequence[str]) -> dict[str, nftables.InboundReading | ClusterError]:
        """Updates the packet loss rules on the local nodes, and returns the state of each node's table.

        If no fault causes packet loss for any of `senders`, does nothing and returns an empty dict.
        """
        losing = any(
            isinstance(fault, _Shaped) and fault.shape.loss and set(senders) & set(fault.nodes)
            for fault in self._faults.values()
        )
        return await self._each(self._local(self._nodes) if losing else [], self._refilter)

    def _refilter(self, node: str) -> nftables.InboundReading:
        if node not in self._filters:
            self._filters[node] = Filter(self._nodes[node], self._table, self._log)
        return self._filters[node].change(self._rules(node))

    def _reshape(self, node: str) -> dict[str, int]:
        if node not in self._egress:
            self._egress[node] = Egress(self._nodes[node], self._names, self._log, netem=shaping.netem_does)
        return self._egress[node].reshape(self._combined(node), self._peer_addresses(node))

    def _rules(self, node: str) -> nftables.InboundRules:
        blocked = [
            fault
            for fault in self._faults.values()
            if isinstance(fault, _Blocked) and not fault.over and node in fault.senders
        ]
        losses = {self._address(peer): self._combined(peer).loss for peer in self._peers(node)}
        return nftables.InboundRules(
            {fault.name: fault.senders[node] for fault in blocked if not fault.refuses},
            {fault.name: fault.senders[node] for fault in blocked if fault.refuses},
            {address: loss for address, loss in losses.items() if loss},
        )

    def _combined(self, node: str) -> Shape:
        """Returns one `Shape` that combines all active faults on a node's outgoing packets."""
        return combine(
            fault.shape
            for fault in self._faults.values()
            if isinstance(fault, _Shaped) and not fault.over and node in fault.nodes
        )

    def _lost(self, node: str, received: Mapping[str, nftables.InboundReading | ClusterError]) -> dict[str, int]:
        address = self._address(node)
        readings = [reading for reading in received.values() if isinstance(reading, nftables.InboundReading)]
        return {"lost_packets": sum(reading.lost.get(address, 0) for reading in readings)} if readings else {}

    async def _each(self, nodes: Iterable[str], act: Callable[[str], T]) -> dict[str, T | ClusterError]:
        def attempt(node: str) -> T | ClusterError:
            try:
                return act(node)
            except ClusterError as problem:
                return problem

        names = list(nodes)
        # Finish every call even on cancellation, so that no change overlaps the next one.
        working = (to_its_end(partial(attempt, node)) for node in names)
        results = await asyncio.gather(*working, return_exceptions=True)
        found: dict[str, T | ClusterError] = {}
        for name, result in zip(names, results, strict=True):
            if isinstance(result, BaseException) and not isinstance(result, ClusterError):
                raise result
            found[name] = result
        return found

    def _local(self, nodes: Iterable[str]) -> list[str]:
        return [node for node in nodes if self._here in (None, node)]

    def _peers(self, node: str) -> list[str]:
        return [other for other in self._nodes if other != node]

    def _peer_addresses(self, node: str) -> list[str]:
        return [self._address(peer) for peer in self._peers(node)]

    def _names_of(self, addresses: Iterable[str]) -> list[str]:
        wanted = set(addresses)
        return sorted(name for name, node in self._nodes.items() if node.address in wanted)

    def _by_name(self, by_address: Mapping[str, float]) -> dict[str, float]:
        return {name: by_address[node.address] for name, node in self._nodes.items() if node.address in by_address}

    def _check_new(self, fault: str) -> None:
        if fault in self._faults or fault in self._dependencies:
            raise UsageError(f"the fault {fault!r} is already active on the network; each fault needs its own id")

    def _address(self, node: str) -> str:
        """Returns a node's address. Raises `UsageError` if the node is unknown or its address is not IPv4."""
        check_nodes(self._nodes, [node])
        try:
            return str(IPv4Address(self._nodes[node].address))
        except ValueError:
            raise UsageError(
                f"network faults need an IPv4 address, but the address of {node} is {self._nodes[node].address!r}"
            ) from None


# The network capability of a cluster whose nodes are connected through a bridge on this machine.


class BridgeNetwork(Network):
    """The capability to inject network faults at a bridge.

    One nftables table (see `nftables`) cuts links by IPv4 address, atomically for the whole cluster. Faults that a
    bridge cannot inject are injected in the nodes, by the `HostNetwork` passed as `inside`. `open` creates the table,
    which is removed together with the run. Changes are serialised and cannot be interrupted, so cancelling a nemesis
    leaves the table consistent with this object.
    """

    def __init__(self, table: nftables.Table, inside: HostNetwork) -> None:
        self._table = table
        self._inside = inside
        self._addresses: Mapping[str, str] = {}
        self._names: Mapping[str, str] = {}
        self._sets: dict[str, str] = {}
        self._cuts: dict[str, frozenset[nftables.Pair]] = {}
        self._made = 0
        self._lock = asyncio.Lock()

    def open(self, addresses: Mapping[str, str]) -> None:
        """Creates the table, with no links cut. Blocks for a few milliseconds. Raises `ClusterError`."""
        self._addresses = addresses
        self._names = {address: name for name, address in addresses.items()}
        nftables.run(nftables.create_bridge_table(self._table))
        with suppress(ClusterError):  # partitions work without these counters
            nftables.run(nftables.count_contacts(self._table, self._names))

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
        async with self._lock:
            pairs = nftables.counted_contacts(await to_its_end(self._read), self._names)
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

    def _cut(self, fault: str, pairs: frozenset[nftables.Pair]) -> dict[str, Evidence]:
        if fault in self._sets:
            raise UsageError(f"the fault {fault!r} is already active on the network; each fault needs its own id")
        self._made += 1
        name = f"f{self._made}"
        after = {**self._cuts, name: pairs}
        nftables.run(nftables.swap_cuts(self._table, self._cuts, after))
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
        nftables.run(nftables.swap_cuts(self._table, self._cuts, after))
        # The fault is now inactive, and its set holds only counters. If reading or deleting it fails, retrying is safe.
        reading = self._read()
        nftables.run(nftables.forget_cut(self._table, name))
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

    def _by_node(self, pairs: frozenset[nftables.Pair]) -> dict[str, list[str]]:
        found: dict[str, list[str]] = {}
        for source, node in sorted(pairs):
            found.setdefault(self._names[node], []).append(self._names[source])
        return found

    def _read(self) -> nftables.BridgeReading:
        return nftables.parse_bridge_table(nftables.listing("table", self._table.family, self._table.name))

    def _address(self, node: str) -> str:
        check_nodes(self._addresses, [node])
        return self._addresses[node]


# Creates, updates and removes the nftables table that filters one node's incoming packets (see
# `nftables.InboundRules`).


class Filter:
    """One node's nftables table, which exists only while it has rules. Methods block."""

    def __init__(self, node: ServiceNode, table: nftables.Table, log: UndoLog | None = None) -> None:
        """Creates the filter without changing the node. Pass an undo log as `log` if the node is a machine that
        outlives the run."""
        self._node = node
        self._log = log
        self._step = 0
        self._table = table
        self._made = False
        self._sets: set[str] = set()
        """The names of the nftables sets that exist in the kernel, including the sets of healed faults."""

    def change(self, rules: nftables.InboundRules) -> nftables.InboundReading:
        """Applies rules, and returns the table's state as read back from the kernel. The state includes the final
        counters of healed faults. Raises `ClusterError`; retrying is safe."""
        if not self._made and not rules:
            return nftables.InboundReading()
        enter = self._node.enter
        made = "" if self._made else nftables.create_inbound_table(self._table)
        if made and self._log is not None:
            self._step = self._log.add(no_table(self._table.family, self._table.name))
        nftables.run(made + nftables.change_inbound_rules(self._table, rules), enter=enter)
        self._made = True
        self._sets |= set(rules.sets)
        reading = nftables.parse_inbound_table(
            nftables.listing("table", self._table.family, self._table.name, enter=enter)
        )
        if not rules:
            nftables.run(nftables.delete_table(self._table.family, self._table.name), enter=enter)
            self._made, self._sets = False, set()
            if self._log is not None:
                self._log.strike(self._step)
        elif over := self._sets - set(rules.sets):
            nftables.run(nftables.forget_inbound_sets(self._table, sorted(over)), enter=enter)
            self._sets -= over
        return reading
