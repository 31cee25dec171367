# mypy: disallow-any-explicit
"""Says the settings and the phases of a run in words that need no manual."""

from __future__ import annotations

from collections.abc import Iterable

from splitbrain.harness.contracts._load.command_suite import WORKLOAD

_PHASES = {
    "creating": "starting the nodes",
    "load": "under load",
    "heal": "ending the faults",
    "settle": "waiting for recovery",
    "final": "reading the final state",
    "end": "stopping the nodes",
    "removing": "stopping the nodes",
}


def phase_in_words(phase: str) -> str:
    return _PHASES.get(phase, phase)


def workload_in_words(names: Iterable[str]) -> str:
    """Returns a text such as `workload register`. The workload that runs a target's own tests is `test commands`."""
    distinct = list(dict.fromkeys(names))
    if distinct == [WORKLOAD]:
        return "test commands"
    return f"workload{'s' * (len(distinct) > 1)} {', '.join(distinct)}"


def nodes_in_words(sizes: Iterable[int], cluster: str) -> str:
    """Returns a text such as `5 simulated nodes` or `3 or 5 nodes with --cluster docker`."""
    distinct = sorted(set(sizes))
    count, noun = " or ".join(map(str, distinct)), "node" if distinct == [1] else "nodes"
    return f"{count} simulated {noun}" if cluster == "sim" else f"{count} {noun} with --cluster {cluster}"
