"""The fault capabilities of clusters in which each node has its own agent.

Examples are remote machines, and containers that have a sidecar. Requests go to all nodes concurrently. An
unreachable node does not affect the evidence from the other nodes.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from typing import Any, TypeVar

from splitbrain.harness.basics.errors import HarnessError, NodeError, UsageError, check_nodes
from splitbrain.harness.clusters.linux.disruptions import acting_nodes
from splitbrain.harness.contracts.abilities import Dependency, Disruption
from splitbrain.harness.contracts.cluster import (
    Clocks,
    Corruption,
    Disks,
    Drops,
    Files,
    Impairment,
    Limits,
    Network,
    Processes,
    Shape,
)
from splitbrain.harness.contracts.system import Daemon
from splitbrain.harness.history.faults import Evidence, Status


class SpreadNetwork(Network):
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
        return await ask_all({node: self._at[node].cut(fault, {node: list(drops[node])}) for node in drops})

    async def reject(self, fault: str, drops: Drops) -> Mapping[str, Evidence]:
        self._begin(fault, drops)
        return await ask_all({node: self._at[node].reject(fault, {node: list(drops[node])}) for node in drops})

    async def shape(self, fault: str, nodes: Sequence[str], shape: Shape) -> Mapping[str, Evidence]:
        """Applies `shape` to the packets that `nodes` send.

        Packet loss is injected on the receiving node. If `shape` includes loss, the request therefore goes to every
        node.
        """
        check_known(self._at, nodes)
        asked = self._at if shape.loss else dict.fromkeys(nodes)
        self._begin(fault, asked)
        return await ask_all({node: self._at[node].shape(fault, nodes, shape) for node in asked})

    async def set_distances(self, delays_ms: Mapping[str, Mapping[str, float]]) -> None:
        """See `HostNetwork.set_distances`."""
        networks: Iterable[Any] = self._at.values()
        await asyncio.gather(*(network.set_distances(delays_ms) for network in networks))

    async def dependencies(self) -> Sequence[Dependency]:
        """Returns the dependencies that the reachable nodes report."""

        async def of(node: str) -> Sequence[Dependency]:
            try:
                return await self._at[node].dependencies()
            except (HarnessError, OSError):
                return ()

        return sorted({link for links in await asyncio.gather(*map(of, self._at)) for link in links})

    async def disrupt(self, fault: str, links: Sequence[Dependency], disruption: Disruption) -> Mapping[str, Evidence]:
        nodes = acting_nodes(links, disruption, self._at)
        self._begin(fault, nodes)
        return await ask_all({node: self._at[node].disrupt(fault, links, disruption) for node in nodes})

    async def mend(self, fault: str) -> Mapping[str, Evidence]:
        return await self._asked.mend(fault, lambda node: self._at[node].mend(fault))

    def _begin(self, fault: str, nodes: Iterable[str]) -> None:
        asked = list(nodes)
        check_known(self._at, asked)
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


async def ask_all(asked: Mapping[str, Awaitable[Mapping[str, Evidence]]]) -> dict[str, Evidence]:
    """Awaits each node's request and merges the evidence. Unreachable nodes get indeterminate evidence."""
    return _by_name(await _each(asked))


def check_known(at: Mapping[str, Any], nodes: Iterable[str]) -> None:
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
    return {name: merge_evidence(parts) for name, parts in found.items()}


def merge_evidence(parts: Sequence[Evidence]) -> Evidence:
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


T = TypeVar("T")


async def _answered(calls: Iterable[Awaitable[Mapping[str, T]]]) -> dict[str, T]:
    """Merges the responses of all agents. Agents that fail to respond are left out."""
    found: dict[str, T] = {}
    for answer in await asyncio.gather(*calls, return_exceptions=True):
        if not isinstance(answer, BaseException):
            found |= answer
        elif not isinstance(answer, HarnessError | OSError):
            raise answer
    return found


class SpreadProcesses(Processes):
    """The process capability for clusters with one agent per node. `wanted` holds the nodes that should be running."""

    def __init__(self, at: Mapping[str, Processes]) -> None:
        self._at = at
        self.wanted: set[str] = set()

    async def kill(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        check_known(self._at, nodes)
        self.wanted -= set(nodes)
        return await ask_all({node: self._at[node].kill([node]) for node in nodes})

    async def signal(self, node: str, number: int, wait_s: float, *, main_only: bool = False) -> Evidence:
        check_known(self._at, [node])
        return await self._at[node].signal(node, number, wait_s, main_only=main_only)

    async def replace(self, node: str, daemons: Sequence[Daemon]) -> Sequence[Daemon]:
        check_known(self._at, [node])
        return await self._at[node].replace(node, daemons)

    async def start(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        check_known(self._at, nodes)
        self.wanted |= set(nodes)
        names = list(dict.fromkeys(nodes))
        answers = await asyncio.gather(*(self._at[node].start([node]) for node in names), return_exceptions=True)
        found: dict[str, Evidence] = {}
        problems = []
        for node, answer in zip(names, answers, strict=True):
            if isinstance(answer, HarnessError | OSError):
                problems.append(str(answer) if isinstance(answer, NodeError) else f"{node}: {answer}")
            elif isinstance(answer, BaseException):
                raise answer
            else:
                found |= answer
        if problems:
            raise NodeError("\n".join(problems))
        return found

    async def pause(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        check_known(self._at, nodes)
        return await ask_all({node: self._at[node].pause([node]) for node in nodes})

    async def resume(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        check_known(self._at, nodes)
        return await ask_all({node: self._at[node].resume([node]) for node in nodes})

    async def alive(self) -> Mapping[str, bool]:
        """Returns whether each service is running. A node whose agent does not respond is assumed to be alive."""
        return dict.fromkeys(self._at, True) | await _answered(each.alive() for each in self._at.values())


class SpreadClocks(Clocks):
    """A `harness.contracts.cluster.Clocks` with one agent per node."""

    def __init__(self, at: Mapping[str, Clocks]) -> None:
        self._at = at

    async def skew(self, node: str, offset_ms: float) -> Evidence:
        check_known(self._at, [node])
        try:
            return await self._at[node].skew(node, offset_ms)
        except (HarnessError, OSError) as problem:
            return Evidence(Status.INDETERMINATE, why=f"{node}: {problem}")

    async def drift(self, node: str, ppm: int) -> Evidence:
        check_known(self._at, [node])
        try:
            return await self._at[node].drift(node, ppm)
        except (HarnessError, OSError) as problem:
            return Evidence(Status.INDETERMINATE, why=f"{node}: {problem}")

    async def offsets(self) -> Mapping[str, float]:
        """Returns the clock offset of each reachable node."""
        return await _answered(each.offsets() for each in self._at.values())

    async def prepare(self, node: str) -> None:
        check_known(self._at, [node])
        await self._at[node].prepare(node)

    async def flaws(self) -> Mapping[str, Mapping[str, float]]:
        return await _answered(each.flaws() for each in self._at.values())


class SpreadLimits:
    """A `harness.contracts.cluster.Limits` with one agent per node."""

    def __init__(self, at: Mapping[str, Limits]) -> None:
        self._at = at
        self._asked = Asked()

    async def limit(
        self, fault: str, nodes: Sequence[str], *, memory_bytes: int | None = None, cpus: float | None = None
    ) -> Mapping[str, Evidence]:
        check_known(self._at, nodes)
        self._asked.begin(fault, nodes)
        return await ask_all(
            {node: self._at[node].limit(fault, [node], memory_bytes=memory_bytes, cpus=cpus) for node in nodes}
        )

    async def lift(self, fault: str) -> Mapping[str, Evidence]:
        return await self._asked.mend(fault, lambda node: self._at[node].lift(fault))


class SpreadDisks(Disks):
    """A `harness.contracts.cluster.Disks` with one agent per node."""

    def __init__(self, at: Mapping[str, Disks]) -> None:
        self._at = at
        self._asked = Asked()

    async def impair(self, fault: str, nodes: Sequence[str], impairment: Impairment) -> Mapping[str, Evidence]:
        check_known(self._at, nodes)
        self._asked.begin(fault, nodes)
        found = await ask_all({node: self._at[node].impair(fault, [node], impairment) for node in nodes})
        self._asked.spare(fault, [node for node in nodes if found[node].status is Status.SKIPPED])
        return found

    async def repair(self, fault: str) -> Mapping[str, Evidence]:
        return await self._asked.mend(fault, lambda node: self._at[node].repair(fault))

    async def lose_power(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        check_known(self._at, nodes)
        return await ask_all({node: self._at[node].lose_power([node]) for node in nodes})

    async def wipe(self, node: str, volumes: Mapping[str, Sequence[str]] | None = None) -> Evidence:
        check_known(self._at, [node])
        return await self._at[node].wipe(node, volumes)

    async def corrupt(self, nodes: Sequence[str], corruption: Corruption) -> Mapping[str, Evidence]:
        check_known(self._at, nodes)
        return await ask_all({node: self._at[node].corrupt([node], corruption) for node in nodes})


class SpreadFiles:
    """A `harness.contracts.cluster.Files` with one agent per node."""

    def __init__(self, at: Mapping[str, Files]) -> None:
        self._at = at

    async def get(self, node: str, path: str) -> str:
        check_known(self._at, [node])
        return await self._at[node].get(node, path)

    async def put(self, node: str, path: str, text: str) -> None:
        check_known(self._at, [node])
        await self._at[node].put(node, path, text)
