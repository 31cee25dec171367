"""Lets the nodes of any cluster change between two versions of a target.

A node without an image changes by starting other programs. A container cannot change its image, so it gets a *twin*: a
second container with the new image, which shares the node's network namespace and volumes. Only one of the two runs at
a time. Network faults therefore outlast the change, and everything above this module sees a single node.
"""

import inspect
from annotationlib import Format
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, cast

from splitbrain.harness.basics.errors import NodeError, Unsupported
from splitbrain.harness.basics.plugins import Wrapper
from splitbrain.harness.contracts.abilities import Aim
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.system import (
    Command,
    CommandService,
    Daemon,
    Exit,
    Finished,
    Place,
    System,
    SystemNode,
    Volumes,
    system_of,
)
from splitbrain.harness.contracts.target import Successor, Target
from splitbrain.harness.history.faults import Evidence

_SUFFIX = "-upgraded"


class _Deployed(Wrapper[Target]):
    """A target with another service."""

    def __init__(self, target: Target, service: CommandService) -> None:
        super().__init__(target)
        self.service = service


class TwoVersions(Wrapper[Cluster]):
    """A cluster whose nodes can `switch` their version, on top of another. `make(nodes)` creates that cluster."""

    def __init__(self, make: Callable[[Sequence[str]], Cluster], nodes: Sequence[str], successor: Successor) -> None:
        self.nodes = tuple(nodes)
        self._successor = successor
        system = system_of(successor.target, nodes)
        self._twins = {node: node + _SUFFIX for node in successor.labels if system.node(node).container}
        if taken := [twin for twin in self._twins.values() if twin in nodes]:
            raise Unsupported(f"an upgrade needs the name {taken[0]} for itself: rename that service")
        self._logical = {twin: node for node, twin in self._twins.items()}
        self._running: dict[str, str] = {}
        self._replaced: dict[str, Sequence[Daemon]] = {}
        super().__init__(make([*nodes, *self._twins.values()]))
        for name in ("processes", "limits", "disks", "clocks") if self._twins else ():
            if (capability := getattr(self.wrapped, name)) is not None:
                setattr(self, name, _Routed(capability, self, both=name == "clocks"))

    async def switch(self, node: str, *, is_new: bool) -> None:
        if node in self._twins:
            if self.wrapped.disks:
                await self.wrapped.disks.sync_all()  # a power loss must not undo what the other container has built on
            self._running[node] = self._twins[node] if is_new else node
            return
        processes = self.wrapped.processes
        assert processes is not None, "a run is refused before it starts on any other cluster"
        if is_new and node not in self._replaced:
            place = self.place(node)
            daemons = self._successor.service().daemons(node, place.addresses, place.data)
            self._replaced[node] = await processes.replace(node, daemons)
        elif not is_new and node in self._replaced:
            await processes.replace(node, self._replaced.pop(node))

    def configuration(self, home: Path, target: Target, harness: Sequence[str], **how: Any) -> Any:
        how["variables"] = {**how["variables"], **self._successor.variables}
        return self.wrapped.configuration(home, self._deployed(target), harness, **how)

    async def create(self, target: Target, needs: frozenset[str] = frozenset()) -> None:
        await self.wrapped.create(self._deployed(target), needs)

    def place(self, node: str) -> Place:
        found = self.wrapped.place(node)
        return replace(found, addresses={name: found.addresses[name] for name in self.nodes})

    async def execute(self, node: str, command: Command) -> Finished:
        return await self.wrapped.execute(self.running(node), command)

    async def exits(self, since: int = 0) -> Sequence[Exit]:
        return [replace(one, node=self.logical(one.node)) for one in await self.wrapped.exits(since)]

    async def reports(self, last: bool = False) -> Mapping[str, Sequence[Mapping[str, Any]]]:
        merged: dict[str, list[Mapping[str, Any]]] = {}
        for node, messages in (await self.wrapped.reports(last)).items():
            merged.setdefault(self.logical(node), []).extend(messages)
        return merged

    async def fill_volumes(self, node: str, volumes: Volumes) -> None:
        await self.wrapped.fill_volumes(self.running(node), volumes)

    def set_capacities(self, capacities: Mapping[str, float]) -> None:
        of_twins = {twin: capacities[node] for node, twin in self._twins.items() if node in capacities}
        self.wrapped.set_capacities({**capacities, **of_twins})

    def upgraded(self, node: str) -> SystemNode | None:
        is_new = self.running(node) != node or node in self._replaced
        return system_of(self._successor.target, self.nodes).node(node) if is_new else None

    def running(self, node: str) -> str:
        """Returns the container that currently stands for a node."""
        return self._running.get(node, node)

    def logical(self, container: str) -> str:
        """Returns the node for which a container stands."""
        return self._logical.get(container, container)

    def idle(self, node: str) -> str | None:
        """Returns the container of a node's other version, if any."""
        return self._twins.get(node) if self.running(node) == node else node

    def _deployed(self, target: Target) -> Target:
        """Returns the target with the files and programs of both versions, and with the twins."""
        old, new = target.service, self._successor.service()
        assert isinstance(old, CommandService), "only such a service has a successor"
        names = ("packages", "programs", "files")
        both: dict[str, Any] = {one: tuple(dict.fromkeys((*getattr(old, one), *getattr(new, one)))) for one in names}
        if self._twins:
            system, upgraded = system_of(target, self.nodes), system_of(self._successor.target, self.nodes)
            twins = [_twin(upgraded, node, twin) for node, twin in self._twins.items()]
            both["system"] = lambda _: replace(system, nodes=(*system.nodes, *twins))
            both["daemons"] = lambda node, *place: (new if node in self._logical else old).daemons(
                self.logical(node), *place
            )
        return cast(Target, _Deployed(target, replace(old, **both)))


def _twin(system: System, node: str, name: str) -> SystemNode:
    unnamed = replace(system.node(node), hostname=None, aliases=(), address=None, networks={}, links={}, extra_hosts=())
    return replace(unnamed, name=name, network_of=system.network_owner(node).name)


class _Routed:
    """A capability whose calls go to the container that stands for each node.

    With `both`, a call about one node goes to the node's other container too.
    """

    def __init__(self, capability: object, cluster: TwoVersions, *, both: bool) -> None:
        self._cluster = cluster
        self._both = both
        self._capability = capability

    def __getattr__(self, name: str) -> Any:
        member = getattr(self._capability, name)
        return self._routed(member) if inspect.iscoroutinefunction(member) else member

    def _routed(self, method: Callable[..., Any]) -> Callable[..., Any]:
        cluster, signature = self._cluster, inspect.signature(method, annotation_format=Format.FORWARDREF)

        async def call(*arguments: Any, **named: Any) -> Any:
            given = signature.bind(*arguments, **named).arguments
            asked = [cluster.running(node) for node in given.get("nodes", ())]
            if "nodes" in given:
                given["nodes"] = asked
            if isinstance(aim := given.get("aim"), Aim):
                given["aim"] = replace(aim, sync_delay_s={cluster.running(n): s for n, s in aim.sync_delay_s.items()})
            if node := given.get("node"):
                if self._both and (idle := cluster.idle(node)):
                    await method(**{**given, "node": idle})
                given["node"] = cluster.running(node)
            try:
                result = await method(**given)
            except NodeError as problem:
                raise NodeError(self._renamed(str(problem), asked)) from problem
            return self._by_node(result) if isinstance(result, Mapping) else result

        return call

    def _by_node(self, result: Mapping[str, Any]) -> dict[str, Any]:
        """Keeps evidence from either container of a node, but a state only from the one that stands for it."""
        cluster = self._cluster
        return {
            cluster.logical(name): value
            for name, value in result.items()
            if isinstance(value, Evidence) or cluster.running(cluster.logical(name)) == name
        }

    def _renamed(self, text: str, containers: Sequence[str]) -> str:
        for name in containers:
            text = text.replace(name, self._cluster.logical(name))
        return text
