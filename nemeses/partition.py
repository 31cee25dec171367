"""Partitions: some nodes stop receiving messages from others. `nemeses.grudges` chooses which links to cut."""

import random as _random
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from splitbrain.harness.basics import options
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.contracts.abilities import CLIENTS, DISRUPTIONS, Disruption
from splitbrain.harness.contracts.cluster import Cluster, Network
from splitbrain.harness.contracts.nemesis import (
    COMMAND,
    ELECTION,
    FAILOVER,
    HANDOVER,
    OPERATED,
    PRIMARIES,
    ROLES,
    FaultImpact,
    Nemesis,
    Source,
    TooFewNodes,
    unless_scheduled,
)
from splitbrain.harness.contracts.system import System
from splitbrain.harness.history.faults import Effect, Evidence, Fault, FaultDescription, Injection
from splitbrain.nemeses import fault_timing, grudges
from splitbrain.nemeses.connections import callers_in, extend_to_clients, heal_with_clients, suggest_clients
from splitbrain.nemeses.targeted import Targeted
from splitbrain.nemeses.victims import SEED_BITS, Victims, require_nodes, resolve

DEFAULT = tuple(name for name in grudges.NAMES if name != "random")
"""The default partition shapes (grudges). The shape `random` is used only if requested by name.

With five nodes, two out of three random partitions leave at most one node connected to a majority. That node is then
the only possible leader, but it cannot be elected if another node has the newest log. Ng et al. call this a constrained
election ("Omni-Paxos: Breaking the Barriers of Partial Connectivity", EuroSys 2023).
"""

MANNERS = {"drop": "partition", "reject": "reject"}
"""Maps each value of the option `manner` to the cluster capability that it requires."""

EITHER_SIDE = "either-side"
"""The value of the option `others` with which each side of a split role has callers and callees of its own."""

_FOR_CLIENTS = {"drop": "cut", "reject": "refuse"}
"""The kind of `Disruption` with which each manner cuts off the clients."""


class Partition(Nemesis):
    """Partitions: some nodes stop receiving messages from others.

    If both `grudges` and `targets` are given, each fault picks one entry from the two lists combined.

    Args:
        interval: mean duration of a fault, and of the pause before the next one, such as `10s`.
        grudges: the partition shapes to choose from, one or more of `one`, `halves`, `majority`, `ring`, `bridge`,
            `one_way`, `primaries` and `random`, or maps such as `{n1: [n2, n3]}` from a node to the nodes whose
            messages it drops. The default is all except `random`, unless `targets` is given.
        targets: nodes to isolate from all others, as for `kill`; `all` isolates each node separately.
        manner: `drop` to lose packets silently, `reject` to respond with a reset, or a list of both.
        when: `scheduled`, `election` or `command`, as for `kill`; `failover` to isolate one leader after another; or
            `handover` to isolate some as soon as they are elected.
        clients: whether the `targets` (by default, `one`) are also cut off from the clients.
        others: where the nodes outside `roles` are: `together` with those that are not cut off, on `either-side`, or a
            list of both.
    """

    family = "partition"
    description = FaultDescription(
        {Effect.CUTS},
        "Partition the network ({nodes})",
        like=["partition"],
        nodes_min=2,
        variations={"grudges": DEFAULT},
    )

    def __init__(
        self,
        *,
        interval: float | str = 10,
        grudges: Any = None,
        targets: Any = None,
        manner: Any = "drop",
        when: Any = "scheduled",
        clients: bool = False,
        others: Any = "together",
    ) -> None:
        self.interval_s = options.interval(self.family, interval)
        if when in (FAILOVER, HANDOVER) and targets is None and grudges is None:
            targets = PRIMARIES
        self.victims = None if targets is None else Victims.of(self.family, targets, ())
        self.grudges = () if targets is not None and grudges is None else _grudges(grudges)
        if when == COMMAND and targets is None and grudges is None:
            self.victims, self.grudges = Victims(self.family, (OPERATED,)), ()
        self._by_default = grudges is None
        self.manners = options.choices(self.family, "manner", manner, MANNERS)
        self.others = options.choices(self.family, "others", others, ("together", EITHER_SIDE))
        if EITHER_SIDE in self.others and grudges is not None:
            raise UsageError(f"partition: `others: {EITHER_SIDE}` needs `targets`, so it cannot be used with `grudges`")
        self.when = fault_timing.part_of_draw(self.family, when, (*fault_timing.MOMENTS, FAILOVER, HANDOVER))
        self.needs = frozenset(MANNERS[one] for one in self.manners)
        self._others: Sequence[str] = ()
        self._client_callers: Sequence[str] = (CLIENTS,)
        self._cuts_clients = options.flag(self.family, "clients", clients)
        if clients:
            self._include_clients()

    def _include_clients(self) -> None:
        if not self._by_default:
            raise UsageError(
                "partition: `clients` cuts off the nodes in `targets`, so it cannot be used with `grudges`"
            )
        self.victims, self.grudges = self.victims or Victims(self.family, ("one",)), ()
        self.needs |= {CLIENTS, *(DISRUPTIONS[_FOR_CLIENTS[manner]].capability for manner in self.manners)}
        action = "Isolate {clients_of} from the clients and the other nodes"
        self.description = replace(self.description, action=action, nodes_min=1)

    def meet_system(self, system: System) -> None:
        self._client_callers = callers_in(system)

    def isolate_from(self, others: Sequence[str]) -> None:
        """Records the nodes that have other roles. A partition also separates them from the targeted nodes.

        If there are such nodes, the default changes from partition shapes to isolating nodes, because a shape cuts
        only the links within the targeted roles.
        """
        self._others = others
        if others and self._by_default and self.victims is None:
            self.victims, self.grudges = Victims.of(self.family, None, Targeted.usual_targets), ()

    def unused_options(self, source: Source) -> Mapping[str, str]:
        return unless_scheduled(source, waits=self.when.get("when") == ELECTION)

    def draw(self, random: _random.Random) -> Mapping[str, Any]:
        """Returns the random parameters of one partition.

        The result has a `seed` and either a `grudge` (a partition shape) or `targets` (the nodes to isolate). The seed
        selects the nodes at injection. `manner`, `others` and `when` are included only if they are not the defaults.
        """
        choice = random.randrange(len(self.grudges) + (len(self.victims.specs) if self.victims else 0))
        if self.victims and choice >= len(self.grudges):
            draw: dict[str, Any] = self.victims.draw(random)
        else:
            draw = {"grudge": self.grudges[choice], "seed": random.getrandbits(SEED_BITS)}
        manner = self.manners[random.randrange(len(self.manners))] if len(self.manners) > 1 else self.manners[0]
        if EITHER_SIDE in self.others and random.choice(self.others) == EITHER_SIDE:
            draw["others"] = EITHER_SIDE
        return {**draw, **({} if manner == "drop" else {"manner": manner}), **self.when}

    def toll(self, nodes: Sequence[str], draw: Mapping[str, Any]) -> FaultImpact:
        return FaultImpact(drops=_drops(nodes, draw, self._others))

    def check_nodes(self, nodes: Sequence[str]) -> None:
        """Raises `UsageError` if the requested partitions are impossible on these nodes.

        The check fails if there are fewer than two nodes, if a requested grudge does not fit the cluster, or if
        `targets` would cut no link.
        """
        with suggest_clients():
            require_nodes(self.family, self.description.nodes_min, [*nodes, *self._others])
        if EITHER_SIDE in self.others and not (self._others and len(nodes) > 1):
            raise TooFewNodes(
                f"partition: `others: {EITHER_SIDE}` needs `roles` with several nodes to split, and another role"
            )
        for grudge in () if self._by_default else self.grudges:
            _drops(nodes, {"grudge": grudge, "seed": 0})
        if self.victims:
            self.victims.check(nodes)
            cuts = (_drops(nodes, {"targets": spec, "seed": 0}, self._others) for spec in self.victims.specs)
            if not self.grudges and not any(cuts) and not self._cuts_clients:
                raise UsageError(
                    f"partition: the option `targets` selects all {len(nodes)} nodes, so no link would be cut"
                )

    async def setup(self, cluster: Cluster) -> None:
        """Validates the nodes, and discards any default partition shape that needs a larger cluster."""
        self.check_nodes(cluster.nodes)
        if self._by_default:
            self.grudges = tuple(grudge for grudge in self.grudges if _fits(grudge, cluster.nodes))

    async def inject(self, cluster: Cluster, fault: Fault) -> Injection:
        drops = _drops(cluster.nodes, fault.draw, self._others)
        network = _network(cluster)
        cut = network.reject if fault.draw.get("manner") == "reject" else network.cut
        nodes = await cut(fault.id, drops) if drops else {}
        isolated = resolve(fault.draw, cluster.nodes) if self._cuts_clients else []
        links = [(caller, node) for node in isolated for caller in self._client_callers if caller != node]
        disruption = Disruption(_FOR_CLIENTS[fault.draw.get("manner", "drop")])
        return await extend_to_clients(Injection({"drops": drops}, nodes), network, fault.id, links, disruption)

    async def heal(self, cluster: Cluster, fault: Fault) -> Mapping[str, Evidence]:
        if self._cuts_clients:
            return await heal_with_clients(_network(cluster), fault.id)
        return await _network(cluster).mend(fault.id)


def _network(cluster: Cluster) -> Network:
    assert cluster.network is not None, "a run is refused before it starts on a cluster without partitions"
    return cluster.network


def _grudges(raw: Any) -> tuple[Any, ...]:
    items = list(DEFAULT) if raw is None else [raw] if isinstance(raw, str | Mapping) else raw
    if isinstance(items, list | tuple) and items and all(item in grudges.NAMES or _is_map(item) for item in items):
        return tuple(items)
    raise UsageError(
        f"partition: grudges must be one or more of {', '.join(grudges.NAMES)}, "
        f"or maps such as {{n1: [n2, n3]}} from a node to the nodes whose messages it drops, not {raw!r}"
    )


def _is_map(item: Any) -> bool:
    return isinstance(item, Mapping) and bool(item) and all(isinstance(value, list | tuple) for value in item.values())


def _fits(grudge: Any, nodes: Sequence[str]) -> bool:
    try:
        _drops(nodes, {"grudge": grudge, "seed": 0})
    except UsageError:
        return False
    return True


def _drops(nodes: Sequence[str], draw: Mapping[str, Any], others: Sequence[str] = ()) -> dict[str, list[str]]:
    if "targets" in draw:
        cut_off = resolve(draw, nodes)
        first, *rest = [[node] for node in cut_off] if draw["targets"] == "all" else [cut_off]
        if draw.get("others") == EITHER_SIDE:
            roles = [[node for node in role if node in others] for role in draw[ROLES]]
            first += grudges.every_other(roles, _random.Random(draw["seed"]))
        return grudges.split([*nodes, *others], [first, *rest])
    grudge = draw["grudge"]
    if isinstance(grudge, str):
        return grudges.draw(grudge, nodes, _random.Random(draw["seed"]), draw.get("primaries", ()))
    named = {*grudge, *(sender for senders in grudge.values() for sender in senders)}
    if unknown := sorted(str(name) for name in named if name not in nodes):
        raise UsageError(f"partition: there is no node {unknown[0]!r}: the nodes are {', '.join(nodes)}")
    if selfish := sorted(node for node, senders in grudge.items() if node in senders):
        raise UsageError(f"partition: {selfish[0]} cannot be cut off from itself")
    return {node: [name for name in nodes if name in grudge[node]] for node in nodes if grudge.get(node)}
