"""Runs the programs that a target file names for its operator, on a node."""

from __future__ import annotations

import shlex
from collections.abc import Sequence

from splitbrain.harness.contracts.client import Failed, Indeterminate
from splitbrain.harness.contracts.cluster import Cluster, RunsCommands
from splitbrain.harness.contracts.errors import NodeError, Unsupported
from splitbrain.harness.contracts.system import Command
from splitbrain.targets.program._node_access import NodeAccess
from splitbrain.targets.request_errors import plain

_LOG = "operator"


async def execute(
    target: NodeAccess, words: Sequence[str], cluster: Cluster, node: str, timeout_s: float | None = None, **values: str
) -> str:
    """Runs a command and returns its output. Raises `Failed` if the node is down, and `Indeterminate` if the command
    does not succeed."""
    if not isinstance(cluster, RunsCommands):
        raise Unsupported(f"cluster {cluster.name} cannot run commands on its nodes")
    argv = target.placeholders(cluster.place(node)).words(words, **values)
    try:
        finished = await cluster.execute(node, Command(argv, timeout_s=timeout_s, log=_LOG))
    except NodeError as problem:
        raise Failed({"type": "not-sent", "text": str(problem)}) from problem
    if finished.status:
        ending = "timed out" if finished.timed_out else f"ended with status {finished.status}"
        text = f"{shlex.join(argv)[:100]} {ending}: {finished.output.strip()[-150:] or 'no output'}"
        raise Indeterminate({"type": "command", "text": plain(text)})
    return finished.output


async def rejoin(target: NodeAccess, words: Sequence[str], cluster: Cluster, node: str, primary: str) -> None:
    """Runs the command of the field `rejoin` on a retired primary."""
    addresses = cluster.place(node).addresses if isinstance(cluster, RunsCommands) else {}
    await execute(target, words, cluster, node, None, primary=primary, primary_address=addresses.get(primary, ""))
