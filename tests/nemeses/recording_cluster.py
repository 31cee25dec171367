"""A cluster that only records what a nemesis asks of it, so that the effects of two sets of options can be compared."""

from __future__ import annotations

import asyncio
import inspect
from annotationlib import Format, get_annotations
from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import cache
from random import Random
from types import SimpleNamespace
from typing import Any

from splitbrain.harness.basics.plugins import adapted
from splitbrain.harness.clusters.linux import data_files
from splitbrain.harness.clusters.sim.loop import SimLoop
from splitbrain.harness.contracts import cluster as contracts
from splitbrain.harness.contracts.abilities import (
    Interception,
)
from splitbrain.harness.contracts.aimed_faults import Aim
from splitbrain.harness.contracts.system import CommandService, System
from splitbrain.harness.contracts.target import OperatorCommand, Successor, Target
from splitbrain.harness.contracts.workload import demand_on
from splitbrain.harness.faults.schedules import board_of
from splitbrain.harness.faults.timing import Scene, timing_of
from splitbrain.harness.history.faults import Evidence, Fault, Status

NODES = [f"n{number}" for number in range(1, 8)]
"""The fewest nodes of which every group but `one` has several."""

_SYSTEM = System.of_equals(NODES)
_APPLIED = Evidence(Status.APPLIED, {"exited": True})

_ABILITIES = (
    contracts.Network,
    contracts.Processes,
    contracts.Clocks,
    contracts.Limits,
    contracts.Disks,
    contracts.Cluster,
)


class _Cluster:
    """It is its own network, disks and so on, and has every method of `_ABILITIES`."""

    nodes = NODES

    def __init__(self) -> None:
        self.calls: list[Any] = []
        self.network = self.processes = self.clocks = self.limits = self.disks = self

    def upgraded(self, node: str) -> None:
        return None

    def now(self) -> int:
        return round(asyncio.get_running_loop().time() * 1e9)

    async def intercept(self, fault: str, links: Any, how: Interception) -> None:
        self.calls.append((links, replace(how, patience_s=0, until=None) if how.until else how))

    async def hold_thread(self, nodes: list[str], seed: int, wait_s: float) -> Mapping[str, Evidence]:
        self.calls.append((nodes, seed, wait_s))
        return {nodes[0]: Evidence(Status.APPLIED, {"call": "rename", "file": "lock"})}

    async def corrupt(self, nodes: list[str], corruption: contracts.Corruption) -> Mapping[str, Evidence]:
        self.calls.append((nodes, corruption.kind, _damaged(corruption)))
        return dict.fromkeys(nodes, _APPLIED)


@cache
def _damaged(corruption: contracts.Corruption) -> Any:
    """Returns the damage to one file, whose name is the pattern itself."""
    return data_files.places_to_corrupt(corruption, {corruption.files: 10 * corruption.chunk_bytes})


def _recorder(name: str, result_type: str) -> Callable[..., Any]:
    results = {"Evidence": _APPLIED, "Mapping[str, Evidence]": dict.fromkeys(NODES, _APPLIED)}

    async def record(self: _Cluster, *arguments: Any, **keywords: Any) -> Any:
        self.calls.append((name, arguments, keywords))
        return None if result_type.endswith("None") else results.get(result_type, {})

    return record


for _ability in _ABILITIES:
    for _name, _method in inspect.getmembers(_ability, inspect.iscoroutinefunction):
        if not hasattr(_Cluster, _name):
            setattr(_Cluster, _name, _recorder(_name, get_annotations(_method, format=Format.STRING)["return"]))


async def _hang(*_: Any) -> None:
    await asyncio.Event().wait()


async def _all_nodes(*_: Any) -> list[str]:
    return NODES


async def _leaders() -> list[str]:
    return NODES[:2]


def _hanging_command(name: str) -> OperatorCommand:
    async def run(cluster: Any, node: str) -> None:
        cluster.calls.append((name, node))
        await _hang()

    return OperatorCommand(run)


_STUCK = SimpleNamespace(
    name="stuck",
    service=CommandService(lambda *_: (), (), ()),
    node_ready=_hang,
    upgraded=lambda: TARGET,
    membership=SimpleNamespace(members=_all_nodes, leave=_all_nodes, join=_all_nodes),
    operator_commands={name: _hanging_command(name) for name in ("compact", "backup")},
)
TARGET = adapted(_STUCK, Target)
"""A target that never completes anything, so that every limit on a wait shows in the time."""


def prepared(nemesis: Any) -> Any:
    """Introduces a nemesis to its system, as a run does. Raises `UsageError`."""
    successor = Successor(TARGET, dict.fromkeys(NODES, ("old", "new")), lambda: TARGET)
    steps = {"meet_system": _SYSTEM, "meet": TARGET, "meet_successor": successor, "check_nodes": NODES}
    for method, argument in steps.items():
        if getattr(nemesis, method):
            getattr(nemesis, method)(argument)
    return nemesis


def effects(nemesis: Any, source: str, seed: int) -> list[Any]:
    """Returns all that one fault of a prepared nemesis does. What it only reports does not count."""
    loop = SimLoop()
    try:
        return loop.run_until_complete(_effects(nemesis, source, seed))
    finally:
        loop.close()


async def _effects(nemesis: Any, source: str, seed: int) -> list[Any]:
    cluster: Any = _Cluster()
    demand_on(cluster).nodes = NODES
    await nemesis.setup(cluster)
    draw = {**nemesis.draw(Random(seed)), "number": 1}
    if source == "script":
        draw["lasts_s"] = 100
    draw |= await nemesis.choose(cluster, draw)
    if isinstance(draw.get("aim"), Aim):
        return [_as_armed(draw["aim"], source)]

    scene = Scene(_leaders, nemesis.interval_s, 0, lambda: board_of(cluster))
    waited = await timing_of(draw.get("when")).wait(scene, draw)
    fault = Fault(f"{nemesis.family}-1", nemesis.family, draw)
    if source == "test" and nemesis.block_of:
        nemesis.block_of(fault.id)
    injection = await nemesis.inject(cluster, fault)
    during = [injection.resolved.get("nodes"), demand_on(cluster).factor, board_of(cluster).gap_s]
    during.append(nemesis.toll(NODES, draw).down)
    await nemesis.heal(cluster, fault)

    upgrade = [nemesis.version, nemesis.packages, nemesis.faults_max]
    schedule = [nemesis.interval_s, draw.get("when")] if source == "schedule" else []
    return [cluster.calls, cluster.now(), waited, during, upgrade, schedule]


def _as_armed(aim: Aim, source: str) -> Aim:
    """Returns the parts of a sweep's order on which the simulator acts."""
    if source == "test":
        return replace(aim, durations_s=None, repetition=None)
    assert aim.durations_s is not None
    aim = replace(aim, durations_s={behaviour: aim.durations_s[behaviour] for behaviour in aim.behaviours})
    if aim.repetition and "hold-request" not in aim.behaviours:
        return replace(aim, repetition=replace(aim.repetition, max_delay_s=None))
    return aim
