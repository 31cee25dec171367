"""The network capability for nodes that do not share a bridge on this machine.

Faults are injected in each node's network namespace. On a remote machine, that is the machine's own namespace. Faults
affect only packets between nodes. An nftables table filters incoming packets (`inbound`), and a qdisc or daemon shapes
outgoing packets (`egress`). The table, qdisc and daemon exist only while a fault needs them.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from ipaddress import IPv4Address
from typing import Any, TypeVar

from splitbrain.harness.clusters.linux import echo, inbound, packets, tc
from splitbrain.harness.clusters.linux._distances import Distances
from splitbrain.harness.clusters.linux.egress import Egress, Names, describe
from splitbrain.harness.clusters.linux.filter import Filter
from splitbrain.harness.clusters.linux.host_dependencies import HostDependencies
from splitbrain.harness.clusters.linux.node import ServiceNode
from splitbrain.harness.clusters.linux.undo import UndoLog
from splitbrain.harness.clusters.linux.work import to_its_end
from splitbrain.harness.contracts.cluster import Drops, Shape, combine
from splitbrain.harness.contracts.dependencies import CLIENTS, Dependency, Disruption
from splitbrain.harness.contracts.errors import ClusterError, UsageError, check_nodes
from splitbrain.harness.contracts.faults import Evidence, Status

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


class HostNetwork:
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
        self._table = inbound.table(name, owner)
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
        """See `harness.contracts.dependencies.DisruptsDependencies`."""
        return await self._dependencies.in_use()

    async def contacts(self) -> None:
        """Returns None, because the nodes filter packets only during faults. Only a bridge counts all of them."""

    async def disrupt(self, fault: str, links: Sequence[Dependency], disruption: Disruption) -> Mapping[str, Evidence]:
        """See `harness.contracts.dependencies.DisruptsDependencies`."""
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

    def _injected(self, fault: _Blocked, node: str, reading: inbound.Reading | ClusterError) -> Evidence:
        if isinstance(reading, ClusterError):
            return Evidence(Status.INDETERMINATE, why=str(reading))
        decided = reading.refused if fault.refuses else reading.cut
        measured = {f"{'rejects' if fault.refuses else 'drops'}_from": self._names_of(decided)}
        if missing := self._names_of(fault.senders[node] - decided):
            return Evidence(Status.INDETERMINATE, measured, f"no rule is active for {', '.join(missing)}")
        return Evidence(Status.APPLIED, measured)

    def _lifted(self, fault: _Blocked, node: str, reading: inbound.Reading | ClusterError) -> Evidence:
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
        received: Mapping[str, inbound.Reading | ClusterError],
        probes: tuple[dict[str, float] | None, dict[str, float] | None],
    ) -> Evidence:
        for result in (sent, seen, *received.values()):
            if isinstance(result, ClusterError):
                return Evidence(Status.INDETERMINATE, why=str(result))
        assert isinstance(seen, dict)
        active = self._combined(node)
        links = {"links": self._peers(node)} if self._local([node]) else {}
        measured: dict[str, Any] = {**links, **describe(active), **seen}
        lossy_at = [
            peer
            for peer, reading in received.items()
            if isinstance(reading, inbound.Reading) and self._address(node) in reading.lossy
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
        received: Mapping[str, inbound.Reading | ClusterError],
    ) -> Evidence:
        for result in (sent, *received.values()):
            if isinstance(result, ClusterError):
                return Evidence(Status.INDETERMINATE, why=str(result))
        assert isinstance(sent, dict)
        now = sent | self._lost(node, received)
        begun = fault.begun.get(node, {})
        did = {name: count - begun.get(name, 0) for name, count in now.items()}
        return Evidence(Status.APPLIED, {**did, "still": dict(describe(self._combined(node)))})

    async def _measured(self, senders: Sequence[str], shape: Shape) -> dict[str, dict[str, float]]:
        if not shape.delay_ms:
            return {}

        def probe(node: str) -> dict[str, float]:
            wait_ms = shape.delay_ms + shape.jitter_ms + self._distances.longest_round_trip_ms(node)
            peers, reorder = self._peer_addresses(node), self._combined(node).reorder
            return echo.round_trips(self._nodes[node], peers, wait_ms / 1000 + PROBE_S, skipping=reorder)

        found = await self._each(senders, probe)
        return {node: result for node, result in found.items() if isinstance(result, dict)}

    async def _losses(self, senders: Sequence[str]) -> dict[str, inbound.Reading | ClusterError]:
        """Updates the packet loss rules on the local nodes, and returns the state of each node's table.

        If no fault causes packet loss for any of `senders`, does nothing and returns an empty dict.
        """
        losing = any(
            isinstance(fault, _Shaped) and fault.shape.loss and set(senders) & set(fault.nodes)
            for fault in self._faults.values()
        )
        return await self._each(self._local(self._nodes) if losing else [], self._refilter)

    def _refilter(self, node: str) -> inbound.Reading:
        if node not in self._filters:
            self._filters[node] = Filter(self._nodes[node], self._table, self._log)
        return self._filters[node].change(self._rules(node))

    def _reshape(self, node: str) -> dict[str, int]:
        if node not in self._egress:
            self._egress[node] = Egress(self._nodes[node], self._names, self._log, netem=packets.netem_does)
        return self._egress[node].reshape(self._combined(node), self._peer_addresses(node))

    def _rules(self, node: str) -> inbound.Rules:
        blocked = [
            fault
            for fault in self._faults.values()
            if isinstance(fault, _Blocked) and not fault.over and node in fault.senders
        ]
        losses = {self._address(peer): self._combined(peer).loss for peer in self._peers(node)}
        return inbound.Rules(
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

    def _lost(self, node: str, received: Mapping[str, inbound.Reading | ClusterError]) -> dict[str, int]:
        address = self._address(node)
        readings = [reading for reading in received.values() if isinstance(reading, inbound.Reading)]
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
