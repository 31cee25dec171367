"""The network capability for nodes that each have their own `HostNetwork`.

Examples are remote machines, and containers that have a sidecar. Requests go to all nodes concurrently.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from typing import Any, cast

from splitbrain.harness.clusters.linux.disruptions import acting_nodes
from splitbrain.harness.contracts.cluster import Drops, Network, Shape
from splitbrain.harness.contracts.dependencies import Dependency, Disruption, DisruptsDependencies
from splitbrain.harness.contracts.errors import HarnessError, UsageError, check_nodes
from splitbrain.harness.contracts.faults import Evidence, Status


class SpreadNetwork:
    """A network capability that forwards each fault to the `HostNetwork` of every node.

    `at` maps each node to its `HostNetwork`. All of these networks use the same names, and each one injects faults only
    on its own node (see `HostNetwork`'s `here`). If a node is unreachable, the node's evidence is indeterminate, and
    the next call to `mend` tries that node again.
    """

    def __init__(self, at: Mapping[str, Network]) -> None:
        self._at = at
        self._asked = Asked()

    async def cut(self, fault: str, drops: Drops) -> Mapping[str, Evidence]:
        """Cuts links on all nodes concurrently. Unlike a cut at a bridge, the change is not atomic."""
        self._begin(fault, drops)
        return await ask({node: self._at[node].cut(fault, {node: list(drops[node])}) for node in drops})

    async def reject(self, fault: str, drops: Drops) -> Mapping[str, Evidence]:
        self._begin(fault, drops)
        return await ask({node: self._at[node].reject(fault, {node: list(drops[node])}) for node in drops})

    async def shape(self, fault: str, nodes: Sequence[str], shape: Shape) -> Mapping[str, Evidence]:
        """Applies `shape` to the packets that `nodes` send.

        Packet loss is injected on the receiving node. If `shape` includes loss, the request therefore goes to every
        node.
        """
        check(self._at, nodes)
        asked = self._at if shape.loss else dict.fromkeys(nodes)
        self._begin(fault, asked)
        return await ask({node: self._at[node].shape(fault, nodes, shape) for node in asked})

    async def set_distances(self, delays_ms: Mapping[str, Mapping[str, float]]) -> None:
        """See `HostNetwork.set_distances`."""
        networks: Iterable[Any] = self._at.values()
        await asyncio.gather(*(network.set_distances(delays_ms) for network in networks))

    async def dependencies(self) -> Sequence[Dependency]:
        """Returns the dependencies that the reachable nodes report."""

        async def of(node: str) -> Sequence[Dependency]:
            try:
                return await cast(DisruptsDependencies, self._at[node]).dependencies()
            except (HarnessError, OSError):
                return ()

        return sorted({link for links in await asyncio.gather(*map(of, self._at)) for link in links})

    async def disrupt(self, fault: str, links: Sequence[Dependency], disruption: Disruption) -> Mapping[str, Evidence]:
        nodes = acting_nodes(links, disruption, self._at)
        self._begin(fault, nodes)
        networks = {node: cast(DisruptsDependencies, self._at[node]) for node in nodes}
        return await ask({node: network.disrupt(fault, links, disruption) for node, network in networks.items()})

    async def mend(self, fault: str) -> Mapping[str, Evidence]:
        return await self._asked.mend(fault, lambda node: self._at[node].mend(fault))

    def _begin(self, fault: str, nodes: Iterable[str]) -> None:
        asked = list(nodes)
        check(self._at, asked)
        if fault in self._asked:
            raise UsageError(f"the fault {fault!r} is already active on the network; each fault needs its own id")
        self._asked.begin(fault, asked)


class Asked:
    """The nodes on which each fault may still be active.

    A node is added when it is asked to inject the fault. It is removed when it confirms that the fault is healed.
    """

    def __init__(self) -> None:
        self._nodes: dict[str, dict[str, None]] = {}

    def __contains__(self, fault: str) -> bool:
        return fault in self._nodes

    def begin(self, fault: str, nodes: Iterable[str]) -> None:
        """Records that a fault is about to be sent to these nodes."""
        self._nodes.setdefault(fault, {}).update(dict.fromkeys(nodes))

    def spare(self, fault: str, nodes: Iterable[str]) -> None:
        """Records that a fault was not applied on these nodes."""
        for node in nodes:
            self._nodes[fault].pop(node, None)

    async def mend(self, fault: str, mend: Callable[[str], Awaitable[Mapping[str, Evidence]]]) -> dict[str, Evidence]:
        """Heals a fault on every node to which the fault was sent.

        An agent may have no record of the fault. This means that an earlier loss of the connection has already ended
        the fault. The evidence for that node is then indeterminate, and the node is not asked again.
        """
        nodes = list(self._nodes.get(fault, ()))
        answers = await _each({node: mend(node) for node in nodes})
        for node, answer in answers.items():
            if not answer:
                answers[node] = {node: Evidence(Status.INDETERMINATE, why=_FORGOTTEN)}
            elif any(one.status is Status.INDETERMINATE for one in answer.values()):
                continue
            self._nodes[fault].pop(node)
        if not self._nodes.get(fault):
            self._nodes.pop(fault, None)
        return _by_name(answers)


_FORGOTTEN = "the connection to the node's agent was lost earlier, which ended the fault at an unknown time"


async def ask(asked: Mapping[str, Awaitable[Mapping[str, Evidence]]]) -> dict[str, Evidence]:
    """Awaits each node's request and merges the evidence. Unreachable nodes get indeterminate evidence."""
    return _by_name(await _each(asked))


def check(at: Mapping[str, Any], nodes: Iterable[str]) -> None:
    """Raises `UsageError` for an unknown node."""
    check_nodes(at, nodes)


async def _each(asked: Mapping[str, Awaitable[Mapping[str, Evidence]]]) -> dict[str, Mapping[str, Evidence]]:
    answers = await asyncio.gather(*asked.values(), return_exceptions=True)
    found: dict[str, Mapping[str, Evidence]] = {}
    for node, answer in zip(asked, answers, strict=True):
        if isinstance(answer, HarnessError | OSError):
            found[node] = {node: Evidence(Status.INDETERMINATE, why=f"{node}: {answer}")}
        elif isinstance(answer, BaseException):
            raise answer
        else:
            found[node] = answer
    return found


def _by_name(answers: Mapping[str, Mapping[str, Evidence]]) -> dict[str, Evidence]:
    found: dict[str, list[Evidence]] = {}
    for answer in answers.values():
        for name, evidence in answer.items():
            found.setdefault(name, []).append(evidence)
    return {name: merge(parts) for name, parts in found.items()}


def merge(parts: Sequence[Evidence]) -> Evidence:
    """Merges several pieces of evidence about one node.

    For the status, indeterminate overrides applied, and applied overrides skipped. Packet counts are summed, lists are
    merged, and every other field keeps its first value.
    """
    statuses = {one.status for one in parts}
    worst = next(one for one in (Status.INDETERMINATE, Status.APPLIED, Status.SKIPPED) if one in statuses)
    measured: dict[str, Any] = {}
    for one in parts:
        for name, value in one.measured.items():
            known = measured.get(name)
            if name not in measured:
                measured[name] = value
            elif name.endswith("_packets") and isinstance(known, int) and isinstance(value, int):
                measured[name] = known + value
            elif isinstance(known, list) and isinstance(value, list):
                measured[name] = sorted({*known, *value})
    return Evidence(worst, measured, "; ".join(dict.fromkeys(one.why for one in parts if one.why)))
