"""Faults on one dependency: the connections from some nodes to others are slow, stall, break or cannot be opened.

Unlike a partition, such a fault selects connections by the node that opened them. Everything else keeps working,
including the connections in the opposite direction, and the callee's health checks.
"""

import random as _random
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, ClassVar

from splitbrain.harness.basics import options
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.contracts import abilities
from splitbrain.harness.contracts.abilities import CLIENTS, DISRUPTIONS, Disruption
from splitbrain.harness.contracts.cluster import Cluster, Network
from splitbrain.harness.contracts.nemesis import CLIENTS_OF, FaultImpact, Source, unless_chosen, unless_scheduled
from splitbrain.harness.contracts.system import System
from splitbrain.harness.history.faults import Effect, Evidence, Fault, FaultDescription, Injection
from splitbrain.nemeses.connections import BEHAVIOURS, BEHAVIOURS_BY_OPTION, callers_in, disruption_fields
from splitbrain.nemeses.endpoints import LINKS, OnDependencies, links_of, pick
from splitbrain.nemeses.victims import SEED_BITS

_USUAL = ("delay", "stall", "reset", "vanish", "vanish-caller")
_DELAY_MS_MIN, _DELAY_MS_MAX = 50, 5000


class Dependency(OnDependencies):
    """Faults on one dependency: the connections from some nodes to others are slow, stall, break or cannot be opened.

    A fault affects all the nodes that `callers` and `callees` name. For an option that is not set, it picks one node
    that has such connections. The caller `clients` includes the test commands, and is affected at all callees.

    Args:
        behaviours: by default, each fault picks one of `delay`, `stall`, `reset`, `vanish` and `vanish-caller`. The
            others are `cut`, `refuse`, `loss`, `rate`, `slice`, `truncate`, `limit`, `slow-close`, `abort`, `discard`,
            `dns` and `dns-timeout`.
        delay: latency added in each direction; 50 ms to 5 s by default. Also the pause before each piece of `slice` (1
            ms by default), and before the end of a connection under `slow-close` (1 s), `truncate` or `abort` (none).
            Under `discard`, the silence that ends a connection.
        jitter: maximum variation of the latency, such as `10ms`; none by default.
        loss: probability that `loss` loses a packet; `20%` by default.
        rate: bandwidth of each connection under `rate`; `1mbit` by default.
        size: the bytes in each piece of `slice`, or those that `truncate` and `limit` let through, such as `4KB`; 1 by
            default.
        direction: `requests`, `replies` or `both`. The default is `both` for `delay`, `loss` and `rate`, and otherwise
            `replies`.
    """

    family = "dependency"
    allows_clients: ClassVar[bool] = True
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
        jitter: float | str | None = None,
        loss: float | str | None = None,
        rate: str | None = None,
        size: int | str | None = None,
        direction: str | None = None,
    ) -> None:
        super().__init__(interval=interval, callers=callers, callees=callees)
        own = self.family
        self.kinds = options.choices(
            own, "behaviours", list(_USUAL) if behaviours is None else behaviours, [*DISRUPTIONS]
        )
        self.needs = frozenset(DISRUPTIONS[kind].capability for kind in self.kinds)
        self.delay_s = None if delay is None else options.duration(own, "delay", delay, min_s=0.001, max_s=60)
        self._fields = disruption_fields(
            own, self.kinds, jitter=jitter, loss=loss, rate=rate, size=size, direction=direction
        )
        if self.delay_s:
            self._fields["delay_ms"] = round(self.delay_s * 1000)

    def meet_system(self, system: System) -> None:
        """Resolves the names in the options. A role or node that is called `clients` keeps its name."""
        super().meet_system(system)
        if system.select([CLIENTS]):
            self._clients = ()
        if self._clients and "dns" in self.needs:
            raise UsageError(f"{self.family}: the DNS faults affect only the lookups of nodes, not those of `clients`")
        if self._clients:
            self._clients = callers_in(system)
            self.needs |= {CLIENTS}

    def unused_options(self, source: Source) -> Mapping[str, str]:
        return unless_scheduled(source) | unless_chosen("behaviours", self.kinds, **BEHAVIOURS_BY_OPTION)

    def draw(self, random: _random.Random) -> Mapping[str, Any]:
        """Returns the random parameters of one fault: `kind`, `seed` and, for a delay, `delay_ms`."""
        draw = {"kind": random.choice(self.kinds), "seed": random.getrandbits(SEED_BITS)}
        usual_ms = _DELAY_MS_MIN * (_DELAY_MS_MAX / _DELAY_MS_MIN) ** random.random()
        delay_ms = round(self.delay_s * 1000 if self.delay_s else usual_ms)
        return draw | {"delay_ms": delay_ms} if draw["kind"] == "delay" else draw

    def describe(self, draw: Mapping[str, Any]) -> FaultDescription:
        kind = draw["kind"]
        effects = {Effect.CUTS if BEHAVIOURS[kind].cuts else Effect.DEGRADES}
        action = BEHAVIOURS[kind].action
        if kind == "delay" and self._parameters(draw)["direction"] == "both":
            action += " in each direction"
        return replace(self.description, effects=effects, action=action, counter=DISRUPTIONS[kind].counter)

    async def choose(self, cluster: Cluster, draw: Mapping[str, Any]) -> Mapping[str, Any]:
        """Selects the fault's dependencies, preferring those that are in use."""
        candidates = self.candidates(cluster.nodes)
        if self._clients:
            return {LINKS: candidates}
        in_use = () if self.callers and self.callees else await _network(cluster).dependencies()
        caller, callee = pick(candidates, in_use, draw["seed"])
        return {
            LINKS: [(a, b) for a, b in candidates if (self.callers or a == caller) and (self.callees or b == callee)]
        }

    def toll(self, nodes: Sequence[str], draw: Mapping[str, Any]) -> FaultImpact:
        """Counts a dependency between nodes that carries no data as a cut link."""
        drops: dict[str, list[str]] = {}
        for caller, callee in links_of(draw) if BEHAVIOURS[draw["kind"]].cuts else ():
            if caller not in self._clients:
                drops.setdefault(callee, []).append(caller)
        return FaultImpact(drops=drops)

    async def inject(self, cluster: Cluster, fault: Fault) -> Injection:
        links, draw = links_of(fault.draw), fault.draw
        names = self._host_names(links) if DISRUPTIONS[draw["kind"]].capability == "dns" else {}
        disruption = Disruption(draw["kind"], names=names, **self._parameters(draw))
        evidence = await _network(cluster).disrupt(fault.id, links, disruption)
        callers, callees = (list(dict.fromkeys(ends)) for ends in zip(*links, strict=True))
        resolved = {
            "nodes": [node for node in dict.fromkeys(callers + callees) if node not in self._clients],
            "callers": ", ".join(dict.fromkeys(CLIENTS if one in self._clients else one for one in callers)),
            "callees": ", ".join(callees),
            **{name: value for name, value in self._parameters(draw).items() if value != "both"},
            "drops": self.toll(cluster.nodes, draw).drops,
            CLIENTS_OF: ", ".join(callees) if self._clients else "",
        }
        return Injection({name: value for name, value in resolved.items() if value or name == "size"}, evidence)

    async def heal(self, cluster: Cluster, fault: Fault) -> Mapping[str, Evidence]:
        assert cluster.network is not None, "a run is refused before it starts on a cluster without a network"
        return await cluster.network.mend(fault.id)

    def _parameters(self, draw: Mapping[str, Any]) -> dict[str, Any]:
        """Returns the fields of a fault's `Disruption` that its behaviour uses."""
        defaults = BEHAVIOURS[draw["kind"]].defaults
        drawn = {"delay_ms": draw["delay_ms"]} if "delay_ms" in draw else {}
        return {name: self._fields.get(name, default) for name, default in defaults.items()} | drawn

    def _host_names(self, links: Sequence[abilities.Dependency]) -> dict[str, list[str]]:
        """Returns the names by which each caller knows its callees."""
        return {
            caller: [
                name
                for name, nodes in self.system.names_seen_by(caller).items()
                if any((caller, node) in links for node in nodes)
            ]
            for caller in dict(links)
        }


def _network(cluster: Cluster) -> Network:
    network = cluster.network
    assert network is not None, "a run is refused before it starts on any other cluster"
    return network
