"""A per-cluster record of the faults that keep each node down.

Kills, power losses and corruption all stop a service until the fault is healed, and these faults can overlap. Each
nemesis tracks only its own faults, so this module tracks them all. A node is restarted only when no fault keeps the
node down. Healing a fault does not restart a node that was already down before the injection.
"""

from collections.abc import Collection, Mapping, Sequence

from splitbrain.harness.contracts.cluster import RETIRED, Cluster, Processes, held_nodes, starts_by_heals_ns
from splitbrain.harness.faults.schedules import board_of
from splitbrain.harness.history.faults import Evidence, Status, family_of


def want(cluster: Cluster, fault: str, nodes: Sequence[str]) -> None:
    """Records the nodes that a fault is about to take down.

    Healing can then restart those nodes even if the injection fails partway.
    """
    held_nodes(cluster)[fault] = list(nodes)
    board_of(cluster).note_crash(nodes)


def settle(cluster: Cluster, fault: str, evidence: Mapping[str, Evidence]) -> None:
    """Updates the list of nodes that `fault` keeps down. A node is removed if the fault was skipped on that node."""
    wanted = held_nodes(cluster)
    nodes = wanted.get(fault, [])
    wanted[fault] = [node for node in nodes if node not in evidence or evidence[node].status is not Status.SKIPPED]


def held(cluster: Cluster) -> set[str]:
    """Returns the nodes that active faults keep down."""
    return {node for nodes in held_nodes(cluster).values() for node in nodes}


async def release(cluster: Cluster, fault: str) -> dict[str, Evidence]:
    """Restarts the nodes that `fault` took down, except those that another fault keeps down.

    Does nothing if `fault` is unknown.
    """
    # A start takes time. A fault that is healed in the meantime must not leave its nodes to this one.
    mine = held_nodes(cluster).pop(fault, [])
    still_held = {node: _still_held(cluster, node) for node in mine if node in held(cluster)}
    try:
        return still_held | dict(await start_unheld(cluster, mine))
    except BaseException:
        want(cluster, fault, mine)  # so that the next heal tries again
        raise


def _still_held(cluster: Cluster, node: str) -> Evidence:
    if node in held_nodes(cluster).get(RETIRED, ()):
        return Evidence(Status.SKIPPED, why="this node was retired when a standby was promoted")
    return Evidence(Status.SKIPPED, why="another fault still holds this node down")


async def release_all(cluster: Cluster, family: str) -> None:
    """Ends all faults of one family, such as `kill`, and restarts the nodes unless another fault keeps them down."""
    wanted = held_nodes(cluster)
    for fault in [fault for fault in wanted if family_of(fault) == family]:
        del wanted[fault]
    await start_unheld(cluster, cluster.nodes)


async def start_unheld(cluster: Cluster, nodes: Collection[str]) -> Mapping[str, Evidence]:
    """Starts the given nodes. Skips any node that must stay down because of an active fault."""
    others = held(cluster)
    unheld = [node for node in nodes if node not in others]
    starts_ns = starts_by_heals_ns(cluster)
    earlier_ns = dict(starts_ns)
    starts_ns |= dict.fromkeys(unheld, cluster.now())  # a restart policy must know of a start that is in progress
    evidence = await processes(cluster).start(unheld)
    starts_ns |= {node: earlier_ns.get(node, -1) for node, one in evidence.items() if one.status is Status.SKIPPED}
    return evidence


def processes(cluster: Cluster) -> Processes:
    assert cluster.processes is not None, "a run is refused before it starts on a cluster that cannot kill"
    return cluster.processes
