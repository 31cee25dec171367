"""Partitions and packet faults between simulated programs."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass
from itertools import permutations
from typing import Any

from splitbrain.harness.clusters.supervised._aiming import Aiming
from splitbrain.harness.clusters.supervised.control import Control
from splitbrain.harness.clusters.supervised.dependencies import Dependencies
from splitbrain.harness.contracts.cluster import Drops, Shape
from splitbrain.harness.contracts.errors import UsageError, check_nodes
from splitbrain.harness.contracts.faults import Evidence, Status

Link = tuple[str, str]
"""A (source, destination) pair of nodes."""

_COUNTING = "contacts"
"""The id of a packet fault without any effect, whose counters show which nodes contact each other."""


@dataclass(frozen=True, slots=True)
class _Cut:
    """A partition and the links that it blocks.

    `does` and `did` are key prefixes for its evidence, such as "drops" and "dropped".
    """

    links: Sequence[Link]
    does: str
    did: str


class Network(Dependencies, Aiming):
    """The capability to inject network faults between simulated programs. If a partition blocks data, the sender's TCP
    keeps retransmitting the data until the partition is healed."""

    def __init__(self, control: Control, nodes: Sequence[str]) -> None:
        super().__init__(control, nodes)
        self._cut: dict[str, _Cut] = {}
        self._shaped: dict[str, list[Link]] = {}

    def count_contacts(self) -> None:
        """Begins to count the packets for `contacts`. Call it before the nodes start."""
        self._control.ask("shape", fault=_COUNTING, links=list(permutations(self._nodes, 2)), **asdict(Shape()))

    async def contacts(self) -> Sequence[Link] | None:
        """See `harness.contracts._abilities.contacts.CountsContacts`."""
        counted = self._control.ask("mend", fault=_COUNTING)["links"]
        return [(source, dest) for source, dest, packets in counted if packets] if counted else None

    async def cut(self, fault: str, drops: Drops) -> Mapping[str, Evidence]:
        """See `harness.contracts.cluster.Network`."""
        return self._cut_links(fault, drops, reject=False)

    async def reject(self, fault: str, drops: Drops) -> Mapping[str, Evidence]:
        """See `harness.contracts.cluster.Network`."""
        return self._cut_links(fault, drops, reject=True)

    async def shape(self, fault: str, nodes: Sequence[str], shape: Shape) -> Mapping[str, Evidence]:
        """See `harness.contracts.cluster.Network`."""
        self._check(fault, nodes)
        links = [(node, other) for node in dict.fromkeys(nodes) for other in self._nodes if other != node]
        found = self._control.ask("shape", fault=fault, links=links, **asdict(shape))
        self._shaped[fault] = links
        return {
            source: _read({"links": dests, **asdict(shape)}, complete=len(dests) == len(self._nodes) - 1)
            for source, dests in _grouped(_links(found, links), nodes, by=0).items()
        }

    async def mend(self, fault: str) -> Mapping[str, Evidence]:
        """See `harness.contracts.cluster.Network`. Counts the packets that the fault blocked, lost or delayed."""
        cut, shaped = self._cut.pop(fault, None), self._shaped.pop(fault, [])
        if cut is None and not shaped:
            return await super().mend(fault)
        counts = {(source, dest): count for source, dest, count in self._control.ask("mend", fault=fault)["links"]}
        evidence = self._restored(cut, counts) if cut else {}
        for source, dests in _grouped(shaped, (), by=0).items():
            affected = sum(counts.get((source, dest), 0) for dest in dests)
            evidence[source] = Evidence(Status.APPLIED, {"shaped_packets": affected})
        return evidence

    def _restored(self, cut: _Cut, counts: Mapping[Link, int]) -> dict[str, Evidence]:
        others = [link for one in self._cut.values() if one.does == cut.does for link in one.links]
        evidence = {}
        for dest, sources in _grouped(cut.links, (), by=1).items():
            still = sorted({source for source, other in others if other == dest})
            stopped = {source: counts.get((source, dest), 0) for source in sources}
            total = {f"{cut.did}_packets": sum(stopped.values()), f"{cut.did}_by_source": stopped}
            evidence[dest] = Evidence(Status.APPLIED, {f"{cut.does}_from": still} | total)
        return evidence

    def _cut_links(self, fault: str, drops: Drops, *, reject: bool) -> Mapping[str, Evidence]:
        wanted = {dest: sorted(set(sources)) for dest, sources in drops.items()}
        self._check(fault, [*wanted, *(source for sources in wanted.values() for source in sources)])
        links = [(source, dest) for dest, sources in wanted.items() for source in sources]
        found = self._control.ask("cut", fault=fault, links=links, reject=reject)
        does, did = ("rejects", "rejected") if reject else ("drops", "dropped")
        self._cut[fault] = _Cut(links, does, did)
        return {
            dest: _read({f"{does}_from": sorted(sources)}, complete=set(sources) >= set(wanted[dest]))
            for dest, sources in _grouped(_links(found, links), wanted, by=1).items()
        }

    def _check(self, fault: str, nodes: Iterable[str]) -> None:
        if fault in self._cut or fault in self._shaped:
            raise UsageError(f"the fault {fault!r} is already active on the network; each fault needs its own id")
        check_nodes(self._nodes, nodes)


def _links(found: Mapping[str, Any] | None, links: Sequence[Link]) -> Sequence[Link]:
    """Returns those of `links` that the supervisor reports as affected by a fault."""
    reported = {(source, dest) for source, dest, *_ in (found or {}).get("links", links)}
    return [link for link in links if link in reported]


def _grouped(links: Iterable[Link], ends: Iterable[str], *, by: int) -> dict[str, list[str]]:
    """Groups links by one of their ends. With `by=0`, maps each source node to its destinations. With `by=1`, maps each
    destination node to its sources. Every node in `ends` gets an entry, even if the node has no links."""
    grouped: dict[str, list[str]] = {end: [] for end in ends}
    for link in links:
        grouped.setdefault(link[by], []).append(link[1 - by])
    return grouped


def _read(measured: Mapping[str, Any], *, complete: bool) -> Evidence:
    if complete:
        return Evidence(Status.APPLIED, measured)
    return Evidence(Status.INDETERMINATE, measured, "the supervisor reports fewer links than were asked for")
