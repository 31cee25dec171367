"""Faults on one dependency: the connections from some nodes to others are slow, stall, break or cannot be opened.

Unlike a partition, such a fault selects connections by the node that opened them. Everything else keeps working,
including the connections in the opposite direction, and the callee's health checks.
"""

from __future__ import annotations

import random as _random
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, ClassVar

from splitbrain.harness.contracts import dependencies, options
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.dependencies import DISRUPTIONS, Disruption, DisruptsDependencies
from splitbrain.harness.contracts.faults import Effect, Evidence, Fault, FaultDescription, Injection
from splitbrain.harness.contracts.nemesis import FaultImpact
from splitbrain.nemeses.endpoints import LINKS, OnDependencies, links_of, pick
from splitbrain.nemeses.victims import SEED_BITS

_USUAL = ("delay", "stall", "reset", "vanish", "vanish-caller")
_CUTTING = ("stall", "reset")
_DELAY_MS_MIN, _DELAY_MS_MAX = 50, 5000

_ACTIONS = {
    "delay": "Delay the connections from {callers} to {callees} by {delay_ms} ms in each direction",
    "stall": "Stall the connections from {callers} to {callees}",
    "reset": "Reset the connections from {callers} to {callees}",
    "vanish": "Make {callees} vanish from the open connections from {callers}, without closing them",
    "vanish-caller": "Make {callers} vanish from the open connections to {callees}, without closing them",
    "dns": "Fail the DNS lookups of {callees} by {callers}",
    "dns-timeout": "Leave the DNS lookups of {callees} by {callers} unanswered",
}


class Dependency(OnDependencies):
    """Faults on one dependency: the connections from some nodes to others are slow, stall, break or cannot be opened.

    A fault affects all the nodes that `callers` and `callees` name. For an option that is not set, it picks one node
    that has such connections.

    Args:
        behaviours: one or more of `delay`, `stall`, `reset`, `vanish` (the callee forgets the open connections without
            closing them), `vanish-caller`, `dns` (lookups of the callee fail) and `dns-timeout`, from which each fault
            picks one; by default, all but the last two.
        delay: latency added in each direction, such as `500ms`; by default, each fault picks one from 50 ms to 5 s.
    """

    family: ClassVar[str] = "dependency"
    description = FaultDescription(
        {Effect.DEGRADES},
        "Disrupt the connections from {callers} to {callees}",
        "stop",
        like=["partition", "packet"],
        on_request=True,
        nodes_min=2,
    )

    def __init__(
        self,
        *,
        interval: float | str = 10,
        callers: Any = None,
        callees: Any = None,
        behaviours: Any = None,
        delay: float | str | None = None,
    ) -> None:
        super().__init__(interval=interval, callers=callers, callees=callees)
        own = self.family
        self.kinds = options.choices(
            own, "behaviours", list(_USUAL) if behaviours is None else behaviours, [*DISRUPTIONS]
        )
        self.needs = frozenset(DISRUPTIONS[kind].capability for kind in self.kinds)
        self.delay_s = None if delay is None else options.duration(own, "delay", delay, min_s=0.001, max_s=60)

    def draw(self, random: _random.Random) -> Mapping[str, Any]:
        """Returns the random parameters of one fault: `kind`, `seed` and, for a delay, `delay_ms`."""
        draw = {"kind": random.choice(self.kinds), "seed": random.getrandbits(SEED_BITS)}
        usual_ms = _DELAY_MS_MIN * (_DELAY_MS_MAX / _DELAY_MS_MIN) ** random.random()
        delay_ms = round(self.delay_s * 1000 if self.delay_s else usual_ms)
        return draw | {"delay_ms": delay_ms} if draw["kind"] == "delay" else draw

    def describe(self, draw: Mapping[str, Any]) -> FaultDescription:
        kind = draw["kind"]
        effects = {Effect.CUTS if kind in _CUTTING else Effect.DEGRADES}
        return replace(self.description, effects=effects, action=_ACTIONS[kind], counter=DISRUPTIONS[kind].counter)

    async def choose(self, cluster: Cluster, draw: Mapping[str, Any]) -> Mapping[str, Any]:
        """Selects the fault's dependencies, preferring those that are in use."""
        candidates = self.candidates(cluster.nodes)
        in_use = () if self.callers and self.callees else await _network(cluster).dependencies()
        caller, callee = pick(candidates, in_use, draw["seed"])
        return {
            LINKS: [(a, b) for a, b in candidates if (self.callers or a == caller) and (self.callees or b == callee)]
        }

    def toll(self, nodes: Sequence[str], draw: Mapping[str, Any]) -> FaultImpact:
        """Counts a stalled or reset dependency as a cut link."""
        drops: dict[str, list[str]] = {}
        for caller, callee in links_of(draw) if draw["kind"] in _CUTTING else ():
            drops.setdefault(callee, []).append(caller)
        return FaultImpact(drops=drops)

    async def inject(self, cluster: Cluster, fault: Fault) -> Injection:
        links, draw = links_of(fault.draw), fault.draw
        names = self._host_names(links) if DISRUPTIONS[draw["kind"]].capability == "dns" else {}
        disruption = Disruption(draw["kind"], draw.get("delay_ms", 0), names)
        evidence = await _network(cluster).disrupt(fault.id, links, disruption)
        callers, callees = (list(dict.fromkeys(ends)) for ends in zip(*links, strict=True))
        resolved = {
            "nodes": list(dict.fromkeys(callers + callees)),
            "callers": ", ".join(callers),
            "callees": ", ".join(callees),
            "delay_ms": disruption.delay_ms,
            "drops": self.toll(cluster.nodes, draw).drops,
        }
        return Injection({name: value for name, value in resolved.items() if value}, evidence)

    async def heal(self, cluster: Cluster, fault: Fault) -> Mapping[str, Evidence]:
        assert cluster.network is not None, "a run is refused before it starts on a cluster without a network"
        return await cluster.network.mend(fault.id)

    def _host_names(self, links: Sequence[dependencies.Dependency]) -> dict[str, list[str]]:
        """Returns the names by which each caller knows its callees."""
        return {
            caller: [
                name
                for name, nodes in self.system.names_seen_by(caller).items()
                if any((caller, node) in links for node in nodes)
            ]
            for caller in dict(links)
        }


def _network(cluster: Cluster) -> DisruptsDependencies:
    network: object = cluster.network
    assert isinstance(network, DisruptsDependencies), "a run is refused before it starts on any other cluster"
    return network
