"""What the counts of a simulated disk's syncs mean."""

import asyncio
from collections.abc import Sequence
from contextlib import nullcontext
from dataclasses import dataclass, replace
from types import SimpleNamespace
from typing import Any

import pytest

from splitbrain.harness.contracts.abilities import SyncCount
from splitbrain.harness.contracts.client import Indeterminate
from splitbrain.harness.contracts.cluster import Impairment
from splitbrain.harness.contracts.system import Container, Mount, System, SystemNode
from splitbrain.harness.history.faults import Evidence, Status
from splitbrain.targets.protocols.facts import SelfReport, facts_of, observed_syncs
from splitbrain.targets.protocols.promise_rows import FEWER_THAN_WRITES, FOR_EACH_WRITE, NEVER
from tests.targets.sql_protocols.fakes import Deployment, Server, virtually


@dataclass(frozen=True)
class Program:
    """A process that syncs a file at every `period`th write, and also `rate` times a second. 0 means never."""

    node: str
    period: int = 0
    rate: float = 0
    is_server: bool = True
    file: str = "log"


class Disks:
    """A write waits while the node `storing` is paused, and also while its disk is impaired if `writes_first`."""

    def __init__(self, *programs: Program, storing: str = "n3", writes_first: bool = False) -> None:
        self._programs = programs
        self._storing = storing
        self._writes_first = writes_first
        self._running = asyncio.Event()
        self._running.set()
        self._writes = 0
        self._counted_s = 0.0

    async def write(self, _number: int) -> None:
        self._writes += 1
        await self._running.wait()

    async def pause(self, nodes: Sequence[str]) -> None:
        if self._storing in nodes:
            self._running.clear()

    async def resume(self, _nodes: Sequence[str]) -> None:
        self._running.set()

    def take_sync_counts(self) -> list[SyncCount]:
        now_s, counts = asyncio.get_running_loop().time(), []
        for program in self._programs:
            by_timer = int(now_s * program.rate) - int(self._counted_s * program.rate)
            by_writes = self._writes // program.period if program.period else 0
            ports = [Deployment().servers.port_of("n1") if program.is_server else 1]
            counts.append(SyncCount(program.node, ports, program.file, by_timer + by_writes))
        self._writes, self._counted_s = 0, now_s
        return [counted for counted in counts if counted.count]

    async def impair(self, _fault: str, nodes: Sequence[str], _impairment: Impairment) -> None:
        self._writes = 0
        if self._writes_first:
            await self.pause(nodes)

    async def repair(self, _fault: str) -> dict[str, Evidence]:
        self._running.set()
        return {self._storing: Evidence(Status.APPLIED, {"affected_accesses": self._writes})}


def observed(disks: Any, write: Any, *, is_simulated: bool = True) -> list[str]:
    """Returns the facts of the clients' nodes n1 and n2. n3 has no clients."""
    cluster = SimpleNamespace(is_supervised=is_simulated, disks=disks, processes=disks)
    servers = replace(Deployment(Server(), Server(), Server(), hidden=1).servers, cluster=cluster)
    return list(virtually(observed_syncs(servers, servers.nodes, lambda: nullcontext(write))).values())


_NEIGHBOUR = Program("n1", period=1, is_server=False)

_CASES = {
    "each-node-counts": (Disks(Program("n1", 1), Program("n3", 1)), [FOR_EACH_WRITE, NEVER]),
    "one-sync-is-not-none": (Disks(Program("n1", 8), Program("n2", rate=1)), [FEWER_THAN_WRITES] * 2),
    "a-timer-is-no-write": (Disks(Program("n1", rate=500), Program("n2", 1, 500)), [FEWER_THAN_WRITES, FOR_EACH_WRITE]),
    "files-do-not-add-up": (Disks(Program("n1", 2), Program("n1", 2, file="audit")), [FEWER_THAN_WRITES, NEVER]),
    "an-agent": (Disks(Program("n1", rate=500, is_server=False), storing="n1", writes_first=True), [NEVER] * 2),
    "an-audit-log": (Disks(_NEIGHBOUR, storing="n1"), [NEVER] * 2),
    "a-proxy-on-the-node": (Disks(_NEIGHBOUR, storing="n1", writes_first=True), [FOR_EACH_WRITE, NEVER]),
    "a-bystander": (Disks(Program("n3", 4)), [NEVER] * 2),
    "a-busy-bystander": (Disks(Program("n3", 1), storing="n1"), [NEVER] * 2),
    "proxies": (Disks(Program("n3", 1)), [FOR_EACH_WRITE] * 2),
}


@pytest.mark.parametrize("name", _CASES)
def test_the_syncs_of_each_server(name: str) -> None:
    disks, syncs = _CASES[name]
    assert observed(disks, disks.write) == syncs


@pytest.mark.parametrize(
    ("period", "writes_first", "storage"),
    [(8, False, "perhaps memory"), (8, True, "disk"), (1, False, "disk")],
    ids=["syncs-a-log-file", "syncs-too-seldom", "replies-too-early"],
)
def test_the_storage_of_a_server_that_syncs_beside_a_tmpfs(period: int, writes_first: bool, storage: str) -> None:
    disks = Disks(Program("n1", period), storing="n1", writes_first=writes_first)
    node = SystemNode("n1", container=Container("image", (Mount("/data", "data", temporary=True),)))
    servers = replace(
        Deployment().servers, system=System((node,)), cluster=SimpleNamespace(is_supervised=True, disks=disks)
    )
    facts = virtually(facts_of(servers, {"n1": SelfReport("etcd")}, lambda: nullcontext(disks.write)))
    assert facts["n1"]["storage"] == storage


def test_nothing_is_concluded_from_failed_writes_or_real_disks() -> None:
    async def fail(_number: int) -> None:
        raise Indeterminate({"type": "timeout"})

    assert observed(Disks(), fail) == []
    disks = Disks()
    assert observed(disks, disks.write, is_simulated=False) == []
