"""The steps of a planned restart: stopping nodes as a service manager does, and waiting until they are ready again."""

import asyncio
import signal
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace

from splitbrain.harness.basics.errors import NodeError
from splitbrain.harness.basics.procfs import signal_name
from splitbrain.harness.contracts.abilities import as_running
from splitbrain.harness.contracts.cluster import Cluster, whole
from splitbrain.harness.contracts.system import Command, SystemNode, system_of
from splitbrain.harness.contracts.target import Target
from splitbrain.harness.history.faults import Evidence, Status
from splitbrain.nemeses import down

GRACE_S_MAX = 100.0
"""The longest grace period. It must be below the two-minute timeout of nemesis operations."""

_RETRY_S = 0.1


async def stop(
    cluster: Cluster,
    target: Target,
    fault: str,
    nodes: Sequence[str],
    *,
    number: int | None = None,
    grace_s: float | None = None,
) -> dict[str, Evidence]:
    """Sends each node its stop signal, and kills what still runs after the grace period.

    The nodes stay down until `start` or `down.release` ends `fault`. `number` and `grace_s` override the nodes' own
    signal and grace period.
    """
    processes = down.processes(cluster)

    async def one(node: SystemNode) -> Evidence:
        sent = number or node.stop_signal
        limit_s = min(node.stop_grace_s if grace_s is None else grace_s, GRACE_S_MAX)
        if sent == signal.SIGKILL:
            return (await processes.kill([node.name]))[node.name]
        found = await processes.signal(node.name, sent, limit_s, main_only=node.container is not None)
        if found.status is not Status.APPLIED:
            return found
        killed = (await processes.kill([node.name]))[node.name]
        measured = {"signal": signal_name(sent), **found.measured, "killed_after_grace": not found.measured["exited"]}
        return replace(killed if killed.status is Status.INDETERMINATE else found, measured=measured)

    down.want(cluster, fault, nodes)
    evidence = dict(zip(nodes, await asyncio.gather(*(one(_node(cluster, target, n)) for n in nodes)), strict=True))
    down.settle(cluster, fault, evidence)
    return evidence


async def start(
    cluster: Cluster, target: Target, fault: str, patience_s: float, version: Target | None = None
) -> Mapping[str, Evidence]:
    """Starts the nodes that `fault` stopped, and waits up to `patience_s` seconds until they are ready.

    A node that is not ready in time still counts as started, because another fault may keep it from its peers.
    `version` is the target whose health checks apply, if not `target`.
    """

    async def one(node: str, started: Evidence) -> Evidence:
        if started.status is not Status.APPLIED:
            return started
        began_ns = cluster.now()
        with suppress(TimeoutError, NodeError):
            async with asyncio.timeout(patience_s):
                await ready(cluster, target, _node(cluster, version or target, node))
                return replace(started, measured={**started.measured, "ready_ms": (cluster.now() - began_ns) // 10**6})
        return replace(started, why=f"the node was not ready within {patience_s:g} s")

    found = await down.release(cluster, fault)
    return dict(zip(found, await asyncio.gather(*(one(*each) for each in found.items())), strict=True))


def _node(cluster: Cluster, target: Target, name: str) -> SystemNode:
    return as_running(cluster, system_of(target, whole(cluster).nodes).node(name))


async def ready(cluster: Cluster, target: Target, node: SystemNode) -> None:
    """Waits until a node passes its health check and the target's own check. The caller limits the time."""
    entire = whole(cluster)
    if node.health and entire.runs_programs:
        check = node.health.command
        command = check if isinstance(check, Command) else check(entire.place(node.name))
        while True:
            with suppress(NodeError):  # the node may be waiting for its restart
                if (await entire.execute(node.name, command)).status == 0:
                    break
            await asyncio.sleep(max(min(node.health.interval_s, 1.0), _RETRY_S))
    await target.node_ready(entire, node.name)
