"""Network faults in the Python simulator. Faults may overlap. The evidence for a fault comes from the message counters
of the links."""

from __future__ import annotations

import random
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import asdict

from splitbrain.harness.clusters.sim.link import MS_NS, Deliver, Link
from splitbrain.harness.clusters.sim.loop import SimLoop
from splitbrain.harness.contracts._layout import Delays
from splitbrain.harness.contracts.cluster import Drops, Shape
from splitbrain.harness.contracts.dependencies import Dependency, Disruption
from splitbrain.harness.contracts.errors import Unsupported, UsageError
from splitbrain.harness.contracts.faults import Evidence, Status


class SimNetwork:
    """A network with one link for every ordered pair of nodes. Each node also has a link to itself.

    `base` holds packet faults that apply for the whole run, except on a node's link to itself. `make` creates each
    link. `delays` holds the mean latency of the links between regions.
    """

    def __init__(
        self,
        loop: SimLoop,
        deliver: Mapping[str, Deliver],
        *,
        latency_ns: tuple[int, int],
        base: Shape,
        stream: random.Random,
        make: Callable[..., Link] = Link,
        delays: Delays | None = None,
    ) -> None:
        self._links: dict[str, dict[str, Link]] = {}
        for source in deliver:
            self._links[source] = {}
            for dest, take in deliver.items():
                delay_ms = (delays or {}).get(source, {}).get(dest, 0)
                range_ns = _around(round(delay_ms * MS_NS), latency_ns) if source != dest else (0, 0)
                self._links[source][dest] = make(loop, source, dest, take, latency_ns=range_ns, stream=stream)
        self._base = base
        self._cut: dict[str, dict[Link, dict[str, int]]] = {}
        self._shaped: dict[str, dict[Link, dict[str, int]]] = {}
        self._shapes: dict[str, Shape] = {}
        self._delayed: set[str] = set()
        self._reshape(self._pairs())

    def links(self, source: str) -> Mapping[str, Link]:
        """Returns the outgoing links of a node, by destination."""
        return self._links[source]

    def cutting(self, link: Link) -> list[str]:
        """Returns the ids of the active faults that cut the link."""
        return [fault for fault, links in self._cut.items() if link in links]

    def losing(self, link: Link) -> list[str]:
        """Returns the ids of the active packet faults that can lose messages on the link."""
        shapes = [(fault, self._shapes[fault]) for fault, links in self._shaped.items() if link in links]
        return [fault for fault, shape in shapes if shape.loss or shape.rate_kbit]

    async def cut(self, fault: str, drops: Drops) -> Mapping[str, Evidence]:
        """Drops all messages in the given directions, including messages in flight. Raises `UsageError` if a fault with
        the id `fault` is already active."""
        self._check_new(fault)
        cut: dict[Link, dict[str, int]] = {}
        for dest, sources in drops.items():
            for source in sources:
                link = self._link(source, dest)
                if link not in cut:
                    cut[link] = link.counters()
                    link.cuts += 1
        self._cut[fault] = cut
        by_dest = _by(cut, lambda link: link.dest)
        return {
            dest: _applied({"drops_from": sorted(link.source for link in links if link.cuts)})
            for dest, links in by_dest.items()
        }

    async def reject(self, fault: str, drops: Drops) -> Mapping[str, Evidence]:
        """Raises `Unsupported`, because simulated messages have no connections to reset."""
        raise Unsupported("the simulator cannot reject packets, because it has no connections to reset")

    async def shape(self, fault: str, nodes: Sequence[str], shape: Shape) -> Mapping[str, Evidence]:
        """Applies a packet fault to the traffic from `nodes` to other nodes, in addition to any active faults."""
        return self._shape(fault, [link for node in nodes for link in self._others(node)], shape)

    async def dependencies(self) -> Sequence[Dependency]:
        """Returns the links that have carried a message. A node sends all of its messages on its own connections."""
        return sorted((link.source, link.dest) for link in self._pairs() if link.sent)

    async def contacts(self) -> Sequence[tuple[str, str]]:
        """See `harness.contracts._abilities.contacts.CountsContacts`."""
        return await self.dependencies()

    async def disrupt(self, fault: str, links: Sequence[Dependency], disruption: Disruption) -> Mapping[str, Evidence]:
        """Degrades or drops the messages from each caller to its callee. The `replies` are those that go back."""
        if disruption.kind in ("stall", "cut"):
            return await self.cut(fault, {dest: [a for a, b in links if b == dest] for _, dest in links})
        if disruption.kind not in ("delay", "loss", "rate"):
            raise Unsupported(f"the simulator cannot inject {disruption.kind}, because it has no connections or DNS")
        if disruption.direction == "replies":
            links = [(callee, caller) for caller, callee in links]
        shape = Shape(disruption.delay_ms, disruption.jitter_ms, disruption.loss, rate_kbit=disruption.rate_kbit)
        evidence = self._shape(fault, [self._link(*link) for link in links], shape)
        if disruption.kind != "loss":
            self._delayed.add(fault)
        return evidence

    def _shape(self, fault: str, links: Sequence[Link], shape: Shape) -> Mapping[str, Evidence]:
        self._check_new(fault)
        self._shapes[fault] = shape
        self._shaped[fault] = {link: link.counters() for link in links}
        self._reshape(links)
        return {
            source: _applied({"links": [link.dest for link in own]} | asdict(own[0].shape))
            for source, own in _by(links, lambda link: link.source).items()
        }

    async def mend(self, fault: str) -> Mapping[str, Evidence]:
        """Heals a partition or packet fault. If another fault was active on the same links, the evidence also counts
        the messages that the other fault affected."""
        cut = self._cut.pop(fault, {})
        for link in cut:
            link.cuts -= 1
        shaped = self._shaped.pop(fault, {})
        self._shapes.pop(fault, None)
        self._reshape(shaped)
        evidence: dict[str, Evidence] = {}
        for dest, links in _by(cut, lambda link: link.dest).items():
            still = sorted(link.source for link in links if link.cuts)
            dropped = {link.source: link.dropped - cut[link]["dropped_packets"] for link in links}
            evidence[dest] = _applied(
                {"drops_from": still, "dropped_packets": sum(dropped.values()), "dropped_by_source": dropped}
            )
        for source, links in _by(shaped, lambda link: link.source).items():
            counts = {
                name: sum(link.counters()[name] - shaped[link][name] for link in links) for name in links[0].counters()
            }
            if fault in self._delayed:
                counts = {"delayed_packets": counts["sent_packets"]}
            evidence[source] = _applied(counts | asdict(links[0].shape))
        self._delayed.discard(fault)
        return evidence

    def _check_new(self, fault: str) -> None:
        if fault in self._cut or fault in self._shaped:
            raise UsageError(f"the fault {fault!r} is already active on the network; each fault needs its own id")

    def _link(self, source: str, dest: str) -> Link:
        link = self._links.get(source, {}).get(dest)
        if link is None or source == dest:
            raise UsageError(
                f"cannot cut the unknown link from {source!r} to {dest!r}; nodes are {', '.join(self._links)}"
            )
        return link

    def _others(self, node: str) -> list[Link]:
        if node not in self._links:
            raise UsageError(
                f"cannot degrade the links of the unknown node {node!r}; nodes are {', '.join(self._links)}"
            )
        return [link for link in self._links[node].values() if link.dest != node]

    def _pairs(self) -> list[Link]:
        return [link for node in self._links for link in self._others(node)]

    def _reshape(self, links: Iterable[Link]) -> None:
        for link in links:
            link.reshape([self._base, *(shape for fault, shape in self._shapes.items() if link in self._shaped[fault])])


def _around(mean_ns: int, local_ns: tuple[int, int]) -> tuple[int, int]:
    """Shifts the latencies of a local link so that they have the given mean. No link is faster than a local one."""
    added_ns = max(0, mean_ns - sum(local_ns) // 2)
    return local_ns[0] + added_ns, local_ns[1] + added_ns


def _by(links: Iterable[Link], end: Callable[[Link], str]) -> dict[str, list[Link]]:
    grouped: dict[str, list[Link]] = {}
    for link in links:
        grouped.setdefault(end(link), []).append(link)
    return grouped


def _applied(measured: Mapping[str, object]) -> Evidence:
    return Evidence(Status.APPLIED, measured)
