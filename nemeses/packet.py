"""Packet faults: messages from some nodes are delayed, lost, duplicated, reordered or rate-limited.

Each fault has one of these effects. The default amounts are the same as in Jepsen. They are noticeable, but still let a
majority make progress.
"""

import random as _random
from collections.abc import Mapping, Sequence
from dataclasses import asdict, replace
from typing import Any, ClassVar

from splitbrain.harness.basics import options
from splitbrain.harness.contracts.abilities import CLIENTS, DISRUPTIONS, Disruption
from splitbrain.harness.contracts.cluster import PACKETS, Cluster, Network, Shape
from splitbrain.harness.contracts.nemesis import FaultImpact, Source, unless_chosen, unless_scheduled
from splitbrain.harness.contracts.system import System
from splitbrain.harness.history.faults import Effect, Evidence, Fault, FaultDescription, Injection
from splitbrain.nemeses.connections import extend_to_clients, heal_with_clients, rate_kbit, suggest_clients
from splitbrain.nemeses.targeted import Targeted
from splitbrain.nemeses.victims import resolve

TARGETS = ("one", "minority", "majority", "primaries", "all")

_FOR_CLIENTS = {"delay": "delay_ms", "loss": "loss", "rate": "rate_kbit"}
"""The behaviours that TCP does not hide from a client, each with the field of a `Shape` that it sets."""


class Packet(Targeted):
    """Packet faults: messages from some nodes are delayed, lost, duplicated, reordered or rate-limited.

    The options are named as in `tc netem`.

    Args:
        behaviours: one or more of `delay`, `loss`, `duplicate`, `reorder` and `rate`, from which each fault picks one;
            all by default.
        delay: latency added to each message, up to 60 s.
        jitter: maximum variation of the delay in either direction.
        loss: probability that a message is lost, such as 0.2 or `20%`.
        duplicate: probability that a message arrives twice.
        reorder: probability that a message arrives out of order.
        rate: bandwidth of each link.
        clients: whether the replies to the clients are affected too. The behaviours are then `delay`, `loss` and
            `rate`.
    """

    family = "packet"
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
        clients: bool = False,
    ) -> None:
        own = self.family
        super().__init__(interval=interval, targets=targets)
        self._reaches_clients = options.flag(own, "clients", clients)
        self._has_peers = True
        known = list(_FOR_CLIENTS if clients else PACKETS)
        option = "behaviours with `clients`" if clients else "behaviours"
        drawn = options.choices(own, option, known if behaviours is None else behaviours, known)
        self._behaviours = drawn
        self.needs = frozenset(drawn)
        if clients:
            self.needs |= {CLIENTS, *(DISRUPTIONS[kind].capability for kind in drawn)}
            action = f"{self.description.action}, also to the clients"
            self.description = replace(self.description, action=action, nodes_min=1)
        delay_ms = options.duration(own, "delay", delay, min_s=0.001, max_s=60) * 1000
        jitter_ms = options.duration(own, "jitter", jitter, min_s=0, max_s=60) * 1000
        shapes = {
            "delay": Shape(delay_ms=delay_ms, jitter_ms=jitter_ms),
            "loss": Shape(loss=options.chance(own, "loss", loss)),
            "duplicate": Shape(duplicate=options.chance(own, "duplicate", duplicate)),
            "reorder": Shape(reorder=options.chance(own, "reorder", reorder)),
            "rate": Shape(rate_kbit=rate_kbit(own, rate)),
        }
        self.shapes = tuple(shapes[behaviour] for behaviour in drawn)

    def meet_system(self, system: System) -> None:
        self._has_peers = len(system.nodes) > 1

    def check_nodes(self, nodes: Sequence[str]) -> None:
        with suggest_clients():
            super().check_nodes(nodes)

    def unused_options(self, source: Source) -> Mapping[str, str]:
        users = {behaviour: [behaviour] for behaviour in PACKETS}  # each has an option of its own name
        return unless_scheduled(source) | unless_chosen("behaviours", self._behaviours, jitter=["delay"], **users)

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
        network, shape = _network(cluster), dict(fault.draw["shape"])
        is_between_nodes = nodes and (self._has_peers or not self._reaches_clients)
        evidence = await network.shape(fault.id, nodes, Shape(**shape)) if is_between_nodes else {}
        injection = Injection({"nodes": nodes, "shape": shape}, evidence)
        if not self._reaches_clients:
            return injection
        kind = next(kind for kind, field in _FOR_CLIENTS.items() if field in shape)
        disruption = Disruption(kind, direction="replies", **shape)
        links = [(CLIENTS, node) for node in nodes]  # `shape` has covered the nodes that run test commands
        return await extend_to_clients(injection, network, fault.id, links, disruption)

    async def heal(self, cluster: Cluster, fault: Fault) -> Mapping[str, Evidence]:
        if self._reaches_clients:
            return await heal_with_clients(_network(cluster), fault.id)
        return await _network(cluster).mend(fault.id)


def _network(cluster: Cluster) -> Network:
    assert cluster.network is not None, "a run is refused before it starts on a cluster that cannot shape links"
    return cluster.network
