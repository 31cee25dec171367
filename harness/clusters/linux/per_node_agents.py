"""Fault capabilities for clusters in which each node has its own agent.

Requests go to all nodes concurrently. An unreachable node does not affect the evidence from the other nodes. The
network capability is in `fanout`.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Iterable, Mapping, Sequence
from typing import TypeVar, cast

from splitbrain.harness.clusters.linux.fanout import Asked, ask, check
from splitbrain.harness.contracts._abilities.clocks import ImitatedClocks
from splitbrain.harness.contracts.cluster import (
    Clocks,
    Corruption,
    Disks,
    Files,
    Impairment,
    Limits,
    Processes,
    Signals,
    WipesDisks,
)
from splitbrain.harness.contracts.errors import HarnessError, NodeError
from splitbrain.harness.contracts.faults import Evidence, Status
from splitbrain.harness.contracts.service import Daemon
from splitbrain.harness.contracts.versions import ReplacesPrograms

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


class SpreadProcesses:
    """The process capability for clusters with one agent per node. `wanted` holds the nodes that should be running."""

    def __init__(self, at: Mapping[str, Processes]) -> None:
        self._at = at
        self.wanted: set[str] = set()

    async def kill(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        check(self._at, nodes)
        self.wanted -= set(nodes)
        return await ask({node: self._at[node].kill([node]) for node in nodes})

    async def signal(self, node: str, number: int, wait_s: float, *, main_only: bool = False) -> Evidence:
        check(self._at, [node])
        return await cast(Signals, self._at[node]).signal(node, number, wait_s, main_only=main_only)

    async def replace(self, node: str, daemons: Sequence[Daemon]) -> Sequence[Daemon]:
        check(self._at, [node])
        return await cast(ReplacesPrograms, self._at[node]).replace(node, daemons)

    async def start(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        check(self._at, nodes)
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
        check(self._at, nodes)
        return await ask({node: self._at[node].pause([node]) for node in nodes})

    async def resume(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        check(self._at, nodes)
        return await ask({node: self._at[node].resume([node]) for node in nodes})

    async def alive(self) -> Mapping[str, bool]:
        """Returns whether each service is running. A node whose agent does not respond is assumed to be alive."""
        return dict.fromkeys(self._at, True) | await _answered(each.alive() for each in self._at.values())


class SpreadClocks:
    """A `harness.contracts.cluster.Clocks` with one agent per node."""

    def __init__(self, at: Mapping[str, Clocks]) -> None:
        self._at = at

    async def skew(self, node: str, offset_ms: float) -> Evidence:
        check(self._at, [node])
        try:
            return await self._at[node].skew(node, offset_ms)
        except (HarnessError, OSError) as problem:
            return Evidence(Status.INDETERMINATE, why=f"{node}: {problem}")

    async def drift(self, node: str, ppm: int) -> Evidence:
        check(self._at, [node])
        try:
            return await self._at[node].drift(node, ppm)
        except (HarnessError, OSError) as problem:
            return Evidence(Status.INDETERMINATE, why=f"{node}: {problem}")

    async def offsets(self) -> Mapping[str, float]:
        """Returns the clock offset of each reachable node."""
        return await _answered(each.offsets() for each in self._at.values())

    async def prepare(self, node: str) -> None:
        check(self._at, [node])
        clocks: object = self._at[node]
        if isinstance(clocks, ImitatedClocks):
            await clocks.prepare(node)

    async def flaws(self) -> Mapping[str, Mapping[str, float]]:
        return await _answered(each.flaws() for each in self._at.values() if isinstance(each, ImitatedClocks))


class SpreadLimits:
    """A `harness.contracts.cluster.Limits` with one agent per node."""

    def __init__(self, at: Mapping[str, Limits]) -> None:
        self._at = at
        self._asked = Asked()

    async def limit(
        self, fault: str, nodes: Sequence[str], *, memory_bytes: int | None = None, cpus: float | None = None
    ) -> Mapping[str, Evidence]:
        check(self._at, nodes)
        self._asked.begin(fault, nodes)
        return await ask(
            {node: self._at[node].limit(fault, [node], memory_bytes=memory_bytes, cpus=cpus) for node in nodes}
        )

    async def lift(self, fault: str) -> Mapping[str, Evidence]:
        return await self._asked.mend(fault, lambda node: self._at[node].lift(fault))


class SpreadDisks:
    """A `harness.contracts.cluster.Disks` with one agent per node."""

    def __init__(self, at: Mapping[str, Disks]) -> None:
        self._at = at
        self._asked = Asked()

    async def impair(self, fault: str, nodes: Sequence[str], impairment: Impairment) -> Mapping[str, Evidence]:
        check(self._at, nodes)
        self._asked.begin(fault, nodes)
        found = await ask({node: self._at[node].impair(fault, [node], impairment) for node in nodes})
        self._asked.spare(fault, [node for node in nodes if found[node].status is Status.SKIPPED])
        return found

    async def repair(self, fault: str) -> Mapping[str, Evidence]:
        return await self._asked.mend(fault, lambda node: self._at[node].repair(fault))

    async def lose_power(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        check(self._at, nodes)
        return await ask({node: self._at[node].lose_power([node]) for node in nodes})

    async def wipe(self, node: str, volumes: Mapping[str, Sequence[str]] | None = None) -> Evidence:
        check(self._at, [node])
        return await cast(WipesDisks, self._at[node]).wipe(node, volumes)

    async def corrupt(self, nodes: Sequence[str], corruption: Corruption) -> Mapping[str, Evidence]:
        check(self._at, nodes)
        return await ask({node: self._at[node].corrupt([node], corruption) for node in nodes})


class SpreadFiles:
    """A `harness.contracts.cluster.Files` with one agent per node."""

    def __init__(self, at: Mapping[str, Files]) -> None:
        self._at = at

    async def get(self, node: str, path: str) -> str:
        check(self._at, [node])
        return await self._at[node].get(node, path)

    async def put(self, node: str, path: str, text: str) -> None:
        check(self._at, [node])
        await self._at[node].put(node, path, text)
