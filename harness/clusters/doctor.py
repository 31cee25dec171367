"""Diagnosis of which clusters and faults are available on this machine, and why the others are not."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from splitbrain.harness.clusters.supervised import machine
from splitbrain.harness.contracts import plugins
from splitbrain.harness.contracts.cluster import CAPABILITIES, HasKinds
from splitbrain.harness.contracts.errors import SplitbrainError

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
    return found


def examine_machines(options: Mapping[str, Any]) -> Mapping[str, Mapping[str, str | None]]:
    """Probes each capability on each machine of an ssh cluster.

    A result is None if the capability is available, or else the reason why not. Raises `UsageError` if `options` are
    invalid.
    """
    answers: Mapping[str, Mapping[str, str | None]] = plugins.load("clusters", "ssh").probe_hosts(options)
    return answers


def simulator_caveat() -> str:
    """Returns a warning if a simulation that is recorded on this machine may not replay on another machine. Otherwise
    returns an empty string."""
    leaks = machine.describe(machine.support().leaks)
    return leaks and f"sim runs real programs here, but such runs may not replay exactly: {leaks}"


def _probe(cluster: Any) -> dict[str, str | None]:
    try:
        given = cluster.probe()
    except SplitbrainError as problem:
        return dict.fromkeys(POWERS, str(problem))
    if hasattr(cluster, "probe_hosts") and given.get("available") is None:
        return {"available": None, **dict.fromkeys(CAPABILITIES, ASK_THE_MACHINES)}
    return {power: given.get(power, "not supported by this cluster") for power in POWERS}
