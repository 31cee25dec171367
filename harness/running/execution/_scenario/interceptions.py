"""Loses or holds the one request, or its reply, at which a test aims."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from splitbrain.harness.contracts._changes import changes_of
from splitbrain.harness.contracts._requests import FAMILY_OF, Aim, AimsAtRequests, Hit
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.dependencies import CLIENTS
from splitbrain.harness.contracts.errors import Unsupported, UsageError
from splitbrain.harness.contracts.faults import Evidence, Status
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.contracts.suggestions import did_you_mean, listed
from splitbrain.harness.running.execution._scenario.faults import OwnFaults
from splitbrain.harness.running.execution._scenario.protocol import FaultNotApplied
from splitbrain.harness.running.execution.background import Spawn
from splitbrain.harness.running.planning.experiment import Experiment

_ACTIONS = ("lose-request", "lose-reply", "hold-request", "hold-reply")


@dataclass(slots=True)
class _Order:
    """An aim that is in place. `recording` ends once the start of its fault has been recorded."""

    callees: list[str]
    wanted: str
    recording: asyncio.Task[None] | None = None
    is_withdrawn: bool = False
    hit: Hit | None = None
    changed: asyncio.Event = field(default_factory=asyncio.Event)


class Interceptions:
    """The interceptions of one test. Each is recorded as a fault that starts when a request matches."""

    def __init__(self, experiment: Experiment, cluster: Cluster, faults: OwnFaults, spawn: Spawn) -> None:
        self._experiment = experiment
        self._cluster = cluster
        self._faults = faults
        self._spawn = spawn
        self._orders: dict[str, _Order] = {}
        self._is_described = False
        if changes := changes_of(cluster):
            changes.findings.listen(self._announce)

    async def aim(self, caller: str, callee: str, containing: str, action: str) -> str:
        """Aims at the next matching request, and returns the ID of the fault. Raises `UsageError`."""
        network = self._network()
        if action not in _ACTIONS:
            raise UsageError(f"intercept: action must be one of {listed(_ACTIONS)}, not {action!r}")
        if not isinstance(containing, str):
            raise UsageError(f"intercept: containing must be a text, not {containing!r:.80}")
        callers, callees = [CLIENTS] if caller == CLIENTS else self._nodes(caller), self._nodes(callee)
        links = [(one, other) for one in callers for other in callees if one != other]
        if not links:
            raise UsageError(f"intercept: the requests of {caller} to itself do not cross the network")
        if not self._is_described:
            await network.describe_system(self._experiment.system, self._experiment.confidential.masks.texts)
            self._is_described = True
        id = self._faults.next_id(FAMILY_OF[action])
        await network.aim(id, Aim(links, [action], containing=containing))
        text = f" that contains {containing!r}" if containing else ""
        self._orders[id] = order = _Order(callees, f"{caller} sent {callee} no request{text}")
        order.recording = self._spawn(self._record_start(id, {"kind": action, "containing": containing}))
        return id

    async def has_matched(self, id: str) -> bool:
        order = self._orders[id]
        return (order.hit if order.is_withdrawn else await self._network().hit_of(id)) is not None

    async def withdraw(self, id: str) -> None:
        """Ends an interception, and delivers what it holds. Raises `FaultNotApplied` if no request matched."""
        order = self._orders[id]
        await self._end(id, order)
        if order.hit is None:
            raise FaultNotApplied(f"{order.wanted} within the block")

    async def withdraw_all(self) -> None:
        for id, order in self._orders.items():
            await self._end(id, order)

    async def _end(self, id: str, order: _Order) -> None:
        if order.is_withdrawn or order.recording is None:
            return
        order.hit, order.is_withdrawn = await self._network().withdraw(id), True
        order.changed.set()
        await order.recording
        await self._faults.heal(id)

    async def _record_start(self, id: str, draw: Mapping[str, Any]) -> None:
        await self._faults.start(id, draw, partial(self._perform, id))

    async def _perform(self, id: str, op: Operation) -> dict[str, Any]:
        """Returns the completion of the fault's start or heal, as an injector would."""
        order = self._orders[id]
        if op.f.startswith("stop"):
            return {**op.value, "nodes": _plain(order.hit.healed() if order.hit else {})}
        if (hit := await self._awaited_hit(id, order)) is None:
            missed = dict.fromkeys(order.callees, Evidence(Status.SKIPPED, why=order.wanted))
            return {**op.value, "resolved": {}, "nodes": _plain(missed)}
        injection = hit.injection()
        described = {"description": injection.description.to_json()} if injection.description else {}
        return {**op.value, **described, "resolved": injection.resolved, "nodes": _plain(injection.nodes)}

    async def _awaited_hit(self, id: str, order: _Order) -> Hit | None:
        while not order.is_withdrawn:
            order.changed.clear()
            if hit := await self._network().hit_of(id):
                return hit
            await order.changed.wait()
        return order.hit

    def _announce(self) -> None:
        for order in self._orders.values():
            order.changed.set()

    def _nodes(self, name: str) -> list[str]:
        system = self._experiment.system
        known = [*filter(None, system.roles), *system.names]
        if name not in known:
            guess = did_you_mean(str(name), known)
            raise UsageError(
                f"intercept: there is no role or node {name!r}: {guess}the nodes are {listed(system.names)}"
            )
        return list(system.select([name]))

    def _network(self) -> AimsAtRequests:
        network: object = self._cluster.network
        if not isinstance(network, AimsAtRequests):
            raise Unsupported(f"cluster {self._cluster.name} cannot intercept a request: only the simulator sees them")
        return network


def _plain(evidence: Mapping[str, Evidence]) -> dict[str, Any]:
    return {node: found.to_json() for node, found in evidence.items()}
