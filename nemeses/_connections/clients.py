"""The connections of the clients, and the part of a partition or packet fault that affects them.

The clients are not nodes, so they count towards no majority, and appear in no partition's `drops`.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from typing import cast

from splitbrain.harness.clusters.linux.fanout import merge
from splitbrain.harness.contracts._draws.clients import CLIENTS_OF
from splitbrain.harness.contracts.cluster import Network
from splitbrain.harness.contracts.dependencies import CLIENTS, Dependency, Disruption, DisruptsDependencies
from splitbrain.harness.contracts.faults import Evidence, Injection
from splitbrain.harness.contracts.nemesis import TooFewNodes
from splitbrain.harness.contracts.system import System


def callers_in(system: System) -> list[str]:
    """Returns the callers for which `clients` stands: the harness's side, and the nodes that only run commands."""
    return [CLIENTS, *(node.name for node in system.nodes if node.idle)]


async def extend(
    injection: Injection, network: Network, fault: str, links: Sequence[Dependency], disruption: Disruption
) -> Injection:
    """Extends a fault between nodes to the clients' connections `links`."""
    if not links:
        return injection
    evidence = await cast(DisruptsDependencies, network).disrupt(_part_of(fault), links, disruption)
    nodes = list(dict.fromkeys(callee for _, callee in links))
    resolved = {**injection.resolved, "nodes": nodes, CLIENTS_OF: ", ".join(nodes)}
    return Injection(resolved, _merged(injection.nodes, evidence))


async def mend(network: Network, fault: str) -> dict[str, Evidence]:
    """Heals both parts of an extended fault. The measurement `clients` has the clients' share of the counters."""
    of_clients = await network.mend(_part_of(fault))
    labelled = {
        node: replace(evidence, measured={**evidence.measured, CLIENTS: evidence.measured})
        for node, evidence in of_clients.items()
    }
    return _merged(await network.mend(fault), labelled)


@contextmanager
def suggested() -> Iterator[None]:
    """Adds the option `clients` to the remedies for too few nodes."""
    try:
        yield
    except TooFewNodes as problem:
        raise type(problem)(f"{problem}; with `clients: true`, it affects the connections of the clients") from None


def _part_of(fault: str) -> str:
    return f"{fault}/{CLIENTS}"


def _merged(first: Mapping[str, Evidence], second: Mapping[str, Evidence]) -> dict[str, Evidence]:
    return {node: merge([part[node] for part in (first, second) if node in part]) for node in {**first, **second}}
