"""Grudges: the shapes of network partitions, generated from a list of nodes and a random number generator.

A grudge maps each node to a list of senders, and the node drops all messages from those senders. A link is cut in both
directions only if both nodes list each other. Kyle Kingsbury's Jepsen introduced the term and most of the shapes. Nodes
are listed in the cluster's order, so that the same partition is always recorded in the same way.
"""

import random
from collections.abc import Callable, Collection, Mapping, Sequence

from splitbrain.harness.basics.errors import UsageError

Grudge = dict[str, list[str]]

Draw = Callable[[Sequence[str], random.Random], Grudge]


def one(nodes: Sequence[str], random: random.Random) -> Grudge:
    """Isolates one node from all others."""
    return split(nodes, [[random.choice(nodes)]])


def halves(nodes: Sequence[str], random: random.Random) -> Grudge:
    """Splits the nodes into two halves. With an odd number of nodes, one half is a bare majority."""
    shuffled = _shuffled(nodes, random)
    return split(nodes, [shuffled[: len(nodes) // 2]])


def majority(nodes: Sequence[str], random: random.Random) -> Grudge:
    """Splits the nodes into a majority and a minority of random size."""
    size = 1 + random.randrange((len(nodes) - 1) // 2)
    return split(nodes, [_shuffled(nodes, random)[:size]])


def ring(nodes: Sequence[str], random: random.Random) -> Grudge:
    """Arranges the nodes in a random ring, and connects each node only to its nearest neighbours.

    Every node can then reach a different majority. A ring of three nodes would be fully connected, so three nodes form
    a line instead. Both ends of the line are connected only to the middle node.
    """
    shuffled, count = _shuffled(nodes, random), len(nodes)
    if count == 3:
        return bridge(nodes, random)
    reach = -(-(count // 2) // 2)  # a majority is the node and count // 2 others, half of them on either side
    neighbours = {
        node: {shuffled[(place + step) % count] for step in range(-reach, reach + 1)}
        for place, node in enumerate(shuffled)
    }
    return _plain(nodes, {node: set(nodes) - neighbours[node] for node in nodes})


def bridge(nodes: Sequence[str], random: random.Random) -> Grudge:
    """Splits the nodes into two disconnected halves and one node that is connected to both."""
    shuffled = _shuffled(nodes, random)
    middle = len(nodes) // 2
    left, right = shuffled[:middle], shuffled[middle + 1 :]
    return _plain(nodes, {node: right if node in left else left if node in right else () for node in nodes})


def one_way(nodes: Sequence[str], random: random.Random) -> Grudge:
    """Cuts the links between a random minority and the other nodes, in one direction only.

    The direction is random: the minority either cannot send to the other nodes or cannot receive from them.
    """
    size = 1 + random.randrange(max(1, (len(nodes) - 1) // 2))
    few = set(_shuffled(nodes, random)[:size])
    many = set(nodes) - few
    inbound = random.getrandbits(1)
    return _plain(nodes, dict.fromkeys(few, many) if inbound else dict.fromkeys(many, few))


def any_direction(nodes: Sequence[str], random: random.Random) -> Grudge:
    """Cuts each direction of each link with probability 1/2. At least one direction is always cut."""
    drops: dict[str, set[str]] = {node: set() for node in nodes}
    for receiver in nodes:
        for sender in nodes:
            if sender != receiver and random.getrandbits(1):
                drops[receiver].add(sender)
    if not any(drops.values()):
        receiver, sender = random.sample(list(nodes), 2)
        drops[receiver].add(sender)
    return _plain(nodes, drops)


NAMES = ("one", "halves", "majority", "ring", "bridge", "one_way", "primaries", "random")
"""The names of all partition shapes."""

_DRAWS: Mapping[str, Draw] = {
    "one": one,
    "halves": halves,
    "majority": majority,
    "ring": ring,
    "bridge": bridge,
    "one_way": one_way,
    "random": any_direction,
}

NODES_MIN: Mapping[str, int] = dict.fromkeys(NAMES, 2) | {"majority": 3, "ring": 3, "bridge": 3}
"""The minimum number of nodes for each partition shape."""


def draw(name: str, nodes: Sequence[str], random: random.Random, primaries: Collection[str] = ()) -> Grudge:
    """Generates a partition of the shape `name`. Raises `UsageError` for an unknown name or too few nodes.

    The grudge `primaries` disconnects the nodes in `primaries` from the other nodes. If `primaries` is empty, one
    random node is isolated instead. If all nodes are primaries, no link is cut.
    """
    if name not in NODES_MIN:
        raise UsageError(f"unknown grudge (partition shape) {name!r}: choose from {', '.join(NAMES)}")
    if len(nodes) < NODES_MIN[name]:
        raise UsageError(f"the grudge {name} needs at least {NODES_MIN[name]} nodes, but this cluster has {len(nodes)}")
    if name == "primaries":
        return split(nodes, [[node for node in nodes if node in primaries]]) if primaries else one(nodes, random)
    return _DRAWS[name](nodes, random)


def split(nodes: Sequence[str], groups: Sequence[Collection[str]]) -> Grudge:
    """Returns a partition that disconnects the groups from each other. All remaining nodes form one more group."""
    side = {node: place for place, group in enumerate(groups) for node in group}
    return _plain(nodes, {node: [other for other in nodes if side.get(other) != side.get(node)] for node in nodes})


def every_other(roles: Sequence[Sequence[str]], random: random.Random) -> list[str]:
    """Returns half of the nodes, and at least one. Each role with several nodes has some in both halves."""
    return [node for role in random.sample(roles, len(roles)) for node in _shuffled(role, random)][::2]


def _plain(nodes: Sequence[str], drops: Mapping[str, Collection[str]]) -> Grudge:
    """Returns `drops` sorted in the order of `nodes`, without its empty entries."""
    return {node: [other for other in nodes if other in drops[node]] for node in nodes if drops.get(node)}


def _shuffled(nodes: Sequence[str], random: random.Random) -> list[str]:
    return random.sample(list(nodes), len(nodes))
