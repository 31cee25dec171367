"""Packet faults: messages from some nodes are delayed, lost, duplicated, reordered or rate-limited.

Each fault has one of these effects. The default amounts are the same as in Jepsen. They are noticeable, but still let a
majority make progress.
"""

from __future__ import annotations

import random as _random
from collections.abc import Mapping, Sequence
from dataclasses import asdict
from typing import Any, ClassVar

from splitbrain.harness.contracts import options
from splitbrain.harness.contracts.cluster import PACKETS, Cluster, Network, Shape
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.faults import Effect, Evidence, Fault, FaultDescription, Injection
from splitbrain.harness.contracts.nemesis import FaultImpact
from splitbrain.harness.contracts.units import rate_kbit
from splitbrain.nemeses.targeted import Targeted
from splitbrain.nemeses.victims import resolve

TARGETS = ("one", "minority", "majority", "primaries", "all")


class Packet(Targeted):
    """Packet faults: messages from some nodes are delayed, lost, duplicated, reordered or rate-limited.

    The options are named as in `tc netem`.

    Args:
        behaviours: one or more of `delay`, `loss`, `duplicate`, `reorder` and `rate`, from which each fault picks one;
            all by default.
        delay: latency added to each message, such as `50ms`; from 1 ms to 60 s.
        jitter: maximum variation of the delay in either direction, such as `10ms`; up to 60 s.
        loss: probability that a message is lost, such as 0.2 or `20%`.
        duplicate: probability that a message arrives twice, such as 0.2 or `20%`.
        reorder: probability that a message arrives out of order, such as 0.2 or `20%`.
        rate: bandwidth of each link, such as `1mbit`.
    """

    family: ClassVar[str] = "packet"
    description = FaultDescription(
        {Effect.DEGRADES}, "Disturb the packets that {nodes} sends", "stop", like=["packet"], nodes_min=2
    )
    usual_targets: ClassVar[Sequence[str]] = TARGETS

    def __init__(
        self,
        *,
        interval: float | str = 10,
        behaviours: Any = None,
        targets: Any = None,
        delay: float | str = 0.05,
        jitter: float | str = 0.01,
        loss: float | str = 0.2,
        duplicate: float | str = 0.2,
        reorder: float | str = 0.2,
        rate: str = "1mbit",
    ) -> None:
        own = self.family
        super().__init__(interval=interval, targets=targets)
        drawn = options.choices(own, "behaviours", list(PACKETS) if behaviours is None else behaviours, PACKETS)
        self.needs = frozenset(drawn)
        delay_ms = options.duration(own, "delay", delay, min_s=0.001, max_s=60) * 1000
        jitter_ms = options.duration(own, "jitter", jitter, min_s=0, max_s=60) * 1000
        shapes = {
            "delay": Shape(delay_ms=delay_ms, jitter_ms=jitter_ms),
            "loss": Shape(loss=options.chance(own, "loss", loss)),
            "duplicate": Shape(duplicate=options.chance(own, "duplicate", duplicate)),
            "reorder": Shape(reorder=options.chance(own, "reorder", reorder)),
            "rate": Shape(rate_kbit=_rate_kbit(rate)),
        }
        self.shapes = tuple(shapes[behaviour] for behaviour in drawn)

    def draw(self, random: _random.Random) -> Mapping[str, Any]:
        """Returns the random parameters of one fault: `shape`, `targets` and `seed`.

        `shape` describes the delay, loss or other effect. It holds the non-zero fields of a `Shape`.
        """
        shape = asdict(self.shapes[random.randrange(len(self.shapes))])
        return {"shape": {name: value for name, value in shape.items() if value}} | self.victims.draw(random)

    def toll(self, nodes: Sequence[str], draw: Mapping[str, Any]) -> FaultImpact:
        """Returns an empty impact, because the affected links still deliver messages."""
        return FaultImpact()

    async def inject(self, cluster: Cluster, fault: Fault) -> Injection:
        nodes = resolve(fault.draw, cluster.nodes)
        evidence = await _network(cluster).shape(fault.id, nodes, Shape(**fault.draw["shape"])) if nodes else {}
        return Injection({"nodes": nodes, "shape": dict(fault.draw["shape"])}, evidence)

    async def heal(self, cluster: Cluster, fault: Fault) -> Mapping[str, Evidence]:
        return await _network(cluster).mend(fault.id)

    async def teardown(self, cluster: Cluster) -> None:
        """Does nothing, because the cluster removes any remaining packet faults when it shuts down."""


def _rate_kbit(raw: Any) -> float:
    try:
        kbit = rate_kbit(raw)
    except UsageError as problem:
        raise UsageError(f"packet: rate: {problem}") from None
    return options.number("packet", "rate in kbit", kbit, min=1, max=1e8)


def _network(cluster: Cluster) -> Network:
    assert cluster.network is not None, "a run is refused before it starts on a cluster that cannot shape links"
    return cluster.network
