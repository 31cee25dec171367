"""What the counts of a simulated disk's syncs mean."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import nullcontext
from dataclasses import replace
from types import SimpleNamespace
from typing import Any

import pytest

from splitbrain.harness.contracts.client import Indeterminate
from splitbrain.harness.contracts.cluster import Impairment
from splitbrain.harness.contracts.faults import Evidence, Status
from splitbrain.harness.contracts.system import Container, Mount, System, SystemNode
from splitbrain.targets._promises.rows import FEWER_THAN_WRITES, FOR_EACH_WRITE, NEVER
from splitbrain.targets._protocols.facts import SelfReport, facts_of
from splitbrain.targets._protocols.observing import observed_syncs
from tests.targets.sql_protocols.fakes import Deployment, Server, virtually


class Disks:
    """Node `n1` syncs at every `periods[0]`th write, and so on. A period of 0 means never.

    A write waits while the node `storing` is paused, and also while its disk is stalled if `writes_first` is true.
    """

    lose_all_unsynced = sync_all = pause_at = staticmethod(print)  # these mark the simulator's disks

    def __init__(self, periods: tuple[int, ...], storing: str = "n3", *, writes_first: bool = False) -> None:
        self._periods = periods
        self._storing = storing
        self._writes_first = writes_first
        self._is_stalled = False
        self._running = asyncio.Event()
        self._running.set()
        self._writes = 0

    async def write(self, _number: int) -> None:
        self._writes += 1
        await self._running.wait()

    async def pause(self, nodes: Sequence[str]) -> None:
        if self._storing in nodes:
            self._running.clear()

    async def resume(self, _nodes: Sequence[str]) -> None:
        self._running.set()

    async def impair(self, _fault: str, nodes: Sequence[str], impairment: Impairment) -> None:
        self._writes = 0
        self._is_stalled = self._writes_first and impairment.kind == "hang"
        if self._is_stalled:
            await self.pause(nodes)

    async def repair(self, _fault: str) -> dict[str, Evidence]:
        if self._is_stalled:
            self._running.set()
            return {self._storing: Evidence(Status.APPLIED, {"affected_accesses": self._writes})}
        counts = (self._writes // period if period else 0 for period in self._periods)
        return {f"n{at}": Evidence(Status.APPLIED, {"affected_accesses": count}) for at, count in enumerate(counts, 1)}


def observed(disks: Any, write: Any) -> list[str]:
    cluster = SimpleNamespace(disks=disks, processes=disks)
    servers = replace(Deployment(Server(), Server(), Server(), hidden=1).servers, cluster=cluster)
    return list(virtually(observed_syncs(servers, servers.nodes, lambda: nullcontext(write))).values())


@pytest.mark.parametrize(
    ("periods", "syncs"),
    [
        ((1, 0, 1), [FOR_EACH_WRITE, NEVER]),
        ((8, 2, 0), [FEWER_THAN_WRITES] * 2),
        ((0, 0, 4), [NEVER] * 2),
        ((0, 0, 1), [FOR_EACH_WRITE] * 2),
    ],
    ids=["each-node-counts", "one-sync-is-not-none", "a-bystander", "proxies"],
)
def test_the_syncs_of_each_node(periods: tuple[int, ...], syncs: list[str]) -> None:
    disks = Disks(periods)
    assert observed(disks, disks.write) == syncs


def test_a_busy_neighbour_does_not_make_the_servers_proxies() -> None:
    disks = Disks((0, 0, 1), "n1")
    assert observed(disks, disks.write) == [NEVER] * 2


@pytest.mark.parametrize(
    ("period", "writes_first", "storage"),
    [(8, False, "perhaps memory"), (8, True, "disk"), (1, False, "disk")],
    ids=["syncs-a-log-file", "syncs-too-seldom", "replies-too-early"],
)
def test_the_storage_of_a_server_that_syncs_beside_a_tmpfs(period: int, writes_first: bool, storage: str) -> None:
    disks = Disks((period,), "n1", writes_first=writes_first)
    node = SystemNode("n1", container=Container("image", (Mount("/data", "data", temporary=True),)))
    servers = replace(Deployment().servers, system=System((node,)), cluster=SimpleNamespace(disks=disks))
    facts = virtually(facts_of(servers, {"n1": SelfReport("etcd")}, lambda: nullcontext(disks.write)))
    assert facts["n1"]["storage"] == storage


def test_nothing_is_concluded_from_failed_writes_or_real_disks() -> None:
    async def fail(_number: int) -> None:
        raise Indeterminate({"type": "timeout"})

    assert observed(Disks((0, 0, 0)), fail) == []
    assert observed(object(), Disks(()).write) == []
