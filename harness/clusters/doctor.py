"""Diagnosis of which clusters and faults are available on this machine, and why the others are not."""

from __future__ import annotations

from collections.abc import Mapping
from functools import cache
from typing import Any, NamedTuple

from splitbrain.harness.clusters.supervised import folder, machine
from splitbrain.harness.clusters.supervised._layers import storage
from splitbrain.harness.contracts import _placement, plugins
from splitbrain.harness.contracts.cluster import CAPABILITIES, HasKinds
from splitbrain.harness.contracts.errors import ClusterError, SplitbrainError

POWERS = ("available", *CAPABILITIES)
"""The columns of the `doctor` table: whether the cluster is available, and then one column per capability."""


ASK_THE_MACHINES = "depends on the machines: check them with --hosts"
"""The text that `doctor` shows for a capability that can be probed only on the remote machines."""


def examine() -> Mapping[str, Mapping[str, str | None]]:
    """Probes each capability of each cluster. A result is None if the capability is available, or else the reason why
    not.

    Probing changes nothing on the machine. If a cluster plugin fails to load, the error message is the result for all
    of that cluster's capabilities.
    """
    found: dict[str, Mapping[str, str | None]] = {}
    for name in plugins.names("clusters"):
        try:
            cluster = plugins.load("clusters", name)
        except SplitbrainError as problem:
            found[name] = dict.fromkeys(POWERS, str(problem))
            continue
        kinds = cluster.kinds() if isinstance(cluster, HasKinds) else {}
        found |= {name: _probe(cluster)} | {f"{name}, {kind}": _probe(each) for kind, each in kinds.items()}
        if name == "sim" and (programs := found.get("sim, programs")):
            obstacle = programs["available"] or _containers().obstacle
            found["sim, compose"] = dict.fromkeys(POWERS, obstacle) if obstacle else programs
    return found


def examine_machines(options: Mapping[str, Any]) -> Mapping[str, Mapping[str, str | None]]:
    """Probes each capability on each machine of an ssh cluster.

    A result is None if the capability is available, or else the reason why not. Raises `UsageError` if `options` are
    invalid.
    """
    answers: Mapping[str, Mapping[str, str | None]] = plugins.load("clusters", "ssh").probe_hosts(options)
    return answers


def simulator_caveat() -> str:
    """Returns a line for each way in which simulations on this machine differ from those on others, if any."""
    if _placement.obstacle("sim"):
        return ""
    lines = []
    if leaks := machine.describe(machine.support().leaks):
        lines.append(f"sim runs real programs here, but such runs may not replay exactly: {leaks}")
    if _containers().in_memory:
        lines.append(f"sim keeps what services write outside their volumes in memory; to use a disk, {storage.REMEDY}")
    return "\n".join(lines)


class _Containers(NamedTuple):
    """Why containers cannot be simulated, if so, and whether their writable layers are kept in memory."""

    obstacle: str | None = None
    in_memory: bool = False


@cache
def _containers() -> _Containers:
    if not machine.support().isolated:
        return _Containers(f"the simulator needs namespaces to run images: {machine.namespaces_remedy()}")
    try:
        with folder.taken() as home:
            return _Containers(in_memory=storage.are_in_memory(home))
    except ClusterError as problem:
        return _Containers(str(problem))


def _probe(cluster: Any) -> dict[str, str | None]:
    try:
        given = cluster.probe()
    except SplitbrainError as problem:
        return dict.fromkeys(POWERS, str(problem))
    if hasattr(cluster, "probe_hosts") and given.get("available") is None:
        return {"available": None, **dict.fromkeys(CAPABILITIES, ASK_THE_MACHINES)}
    return {power: given.get(power, "not supported by this cluster") for power in POWERS}
