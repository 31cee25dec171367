"""Controller-side proxies that forward each call of a capability to an agent."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from splitbrain.harness.clusters.linux.agent.remote import Agent
from splitbrain.harness.contracts.cluster import Corruption, Drops, Impairment, Shape
from splitbrain.harness.contracts.dependencies import Dependency, Disruption
from splitbrain.harness.contracts.faults import Evidence
from splitbrain.harness.contracts.service import Daemon


class RemoteNetwork:
    """A `harness.contracts.cluster.Network` that forwards calls to an agent."""

    def __init__(self, agent: Agent) -> None:
        self._agent = agent

    async def cut(self, fault: str, drops: Drops) -> Mapping[str, Evidence]:
        return await self._agent.evidence("network.cut", fault, drops)

    async def reject(self, fault: str, drops: Drops) -> Mapping[str, Evidence]:
        return await self._agent.evidence("network.reject", fault, drops)

    async def shape(self, fault: str, nodes: Sequence[str], shape: Shape) -> Mapping[str, Evidence]:
        return await self._agent.evidence("network.shape", fault, nodes, shape)

    async def set_distances(self, delays_ms: Mapping[str, Mapping[str, float]]) -> None:
        await self._agent.call("network.set_distances", delays_ms)

    async def dependencies(self) -> Sequence[Dependency]:
        return [(caller, callee) for caller, callee in await self._agent.call("network.dependencies")]

    async def contacts(self) -> Sequence[tuple[str, str]] | None:
        pairs = await self._agent.call("network.contacts")
        return None if pairs is None else [(sender, receiver) for sender, receiver in pairs]

    async def disrupt(self, fault: str, links: Sequence[Dependency], disruption: Disruption) -> Mapping[str, Evidence]:
        return await self._agent.evidence("network.disrupt", fault, links, disruption)

    async def mend(self, fault: str) -> Mapping[str, Evidence]:
        return await self._agent.evidence("network.mend", fault)


class RemoteProcesses:
    """A `harness.contracts.cluster.Processes` that forwards calls to an agent."""

    def __init__(self, agent: Agent) -> None:
        self._agent = agent

    async def kill(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        return await self._agent.evidence("processes.kill", nodes)

    async def signal(self, node: str, number: int, wait_s: float, *, main_only: bool = False) -> Evidence:
        evidence: Evidence = await self._agent.call("processes.signal", node, number, wait_s, main_only=main_only)
        return evidence

    async def replace(self, node: str, daemons: Sequence[Daemon]) -> Sequence[Daemon]:
        previous: Sequence[Daemon] = await self._agent.call("processes.replace", node, daemons)
        return previous

    async def start(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        return await self._agent.evidence("processes.start", nodes)

    async def pause(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        return await self._agent.evidence("processes.pause", nodes)

    async def resume(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        return await self._agent.evidence("processes.resume", nodes)

    async def alive(self) -> Mapping[str, bool]:
        alive: Mapping[str, bool] = await self._agent.call("processes.alive")
        return alive


class RemoteClocks:
    """A `harness.contracts.cluster.Clocks` that forwards calls to an agent."""

    def __init__(self, agent: Agent) -> None:
        self._agent = agent

    async def skew(self, node: str, offset_ms: float) -> Evidence:
        evidence: Evidence = await self._agent.call("clocks.skew", node, offset_ms)
        return evidence

    async def drift(self, node: str, ppm: int) -> Evidence:
        evidence: Evidence = await self._agent.call("clocks.drift", node, ppm)
        return evidence

    async def offsets(self) -> Mapping[str, float]:
        offsets: Mapping[str, float] = await self._agent.call("clocks.offsets")
        return offsets

    async def prepare(self, node: str) -> None:
        await self._agent.call("clocks.prepare", node)

    async def flaws(self) -> Mapping[str, Mapping[str, float]]:
        flaws: Mapping[str, Mapping[str, float]] = await self._agent.call("clocks.flaws")
        return flaws


class RemoteLimits:
    """A `harness.contracts.cluster.Limits` that forwards calls to an agent."""

    def __init__(self, agent: Agent) -> None:
        self._agent = agent

    async def limit(
        self, fault: str, nodes: Sequence[str], *, memory_bytes: int | None = None, cpus: float | None = None
    ) -> Mapping[str, Evidence]:
        return await self._agent.evidence("limits.limit", fault, nodes, memory_bytes=memory_bytes, cpus=cpus)

    async def lift(self, fault: str) -> Mapping[str, Evidence]:
        return await self._agent.evidence("limits.lift", fault)


class RemoteDisks:
    """A `harness.contracts.cluster.Disks` that forwards calls to an agent."""

    def __init__(self, agent: Agent) -> None:
        self._agent = agent

    async def impair(self, fault: str, nodes: Sequence[str], impairment: Impairment) -> Mapping[str, Evidence]:
        return await self._agent.evidence("disks.impair", fault, nodes, impairment)

    async def repair(self, fault: str) -> Mapping[str, Evidence]:
        return await self._agent.evidence("disks.repair", fault)

    async def lose_power(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        return await self._agent.evidence("disks.lose_power", nodes)

    async def wipe(self, node: str, volumes: Mapping[str, Sequence[str]] | None = None) -> Evidence:
        evidence: Evidence = await self._agent.call("disks.wipe", node, volumes)
        return evidence

    async def corrupt(self, nodes: Sequence[str], corruption: Corruption) -> Mapping[str, Evidence]:
        return await self._agent.evidence("disks.corrupt", nodes, corruption)


class RemoteFiles:
    """A `harness.contracts.cluster.Files` that forwards calls to an agent."""

    def __init__(self, agent: Agent) -> None:
        self._agent = agent

    async def get(self, node: str, path: str) -> str:
        text: str = await self._agent.call("files.get", node, path)
        return text

    async def put(self, node: str, path: str, text: str) -> None:
        await self._agent.call("files.put", node, path, text)
