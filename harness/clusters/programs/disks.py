"""Disk faults for simulated programs."""

import asyncio
import posixpath
from collections.abc import Mapping, Sequence
from dataclasses import asdict, replace
from pathlib import Path

from splitbrain.harness.basics.errors import UsageError, check_nodes
from splitbrain.harness.clusters.linux import data_files
from splitbrain.harness.clusters.linux.data_files import Place
from splitbrain.harness.clusters.programs.configuration import Node
from splitbrain.harness.clusters.programs.processes import PAUSED, STOPPED, Processes
from splitbrain.harness.clusters.programs.supervisor import Control
from splitbrain.harness.contracts import cluster as contracts
from splitbrain.harness.contracts.abilities import FILLING, Aim, SyncCount
from splitbrain.harness.contracts.aimed_faults import FAILED_CALL
from splitbrain.harness.contracts.cluster import IMPAIRMENTS, Corruption, Impairment
from splitbrain.harness.contracts.system import Volumes
from splitbrain.harness.history.faults import Evidence, Status
from splitbrain.harness.images import roots

POLL_S = 0.01
"""The polling interval while a fault waits for the event that triggers it, such as a sync."""

_DETAILS = (
    "file_system",
    "kept_bytes",
    "kept_names",
    "torn_pages",
    "reordered",
    "reverted",
    "files",
    "more_files",
    "unreached",
)
"""The fields of the supervisor's reply to a power loss. Non-empty fields are copied to the fault's evidence."""


class Disks(contracts.Disks):
    """The capability to inject disk faults into simulated programs.

    The supervisor injects temporary faults into the programs' system calls. The harness corrupts files by editing them
    directly.
    """

    def __init__(self, control: Control, processes: Processes) -> None:
        self._control = control
        self._processes = processes
        self._impaired: dict[str, str] = {}
        self._failing_calls: set[str] = set()
        self._damaged: set[str] = set()
        self._kept: dict[str, dict[Place, bytes]] = {}
        processes.allowed_failure = self.allowed_failure

    def allowed_failure(self, node: str) -> str | None:
        """Returns a description of the disk fault that may keep the node from starting, or None if there is no such
        fault."""
        if fault := self._impaired.get(node):
            return f"its disk is impaired by {fault}"
        return "its data was damaged" if node in self._damaged else None

    async def lose_power(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        """See `harness.contracts.cluster.Disks`. The seed determines which unsynced changes survive."""
        return self._cut_power(nodes, loses="some")

    async def lose_all_unsynced(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        return self._cut_power(nodes, loses="all")

    async def sync_all(self) -> None:
        self._control.ask("sync")

    def take_sync_counts(self) -> Sequence[SyncCount]:
        return [SyncCount(**counted) for counted in self._control.ask("syncs")]

    def _cut_power(self, nodes: Sequence[str], *, loses: str) -> dict[str, Evidence]:
        evidence: dict[str, Evidence] = {}
        for node in check_nodes(self._processes.nodes, nodes):
            if self._processes.states()[node] == STOPPED:
                evidence[node] = Evidence(Status.SKIPPED, why="the node was not running")
            else:
                evidence[node] = self._power_off(node, loses)
        return evidence

    def _power_off(self, node: str, loses: str) -> Evidence:
        lost = self._control.ask("power", node=node, loses=loses)
        self._processes.killed(node)
        state = self._processes.states()[node]
        measured = {"state": state, "lost_bytes": lost["bytes"], "lost_names": lost["names"]}
        measured |= {name: lost[name] for name in _DETAILS if lost.get(name)}
        return Evidence(Status.APPLIED if state == STOPPED else Status.INDETERMINATE, measured)

    async def pause_at(self, fault: str, nodes: Sequence[str], aim: Aim) -> Mapping[str, str]:
        try:
            for node in check_nodes(self._processes.nodes, nodes):
                times = {"selective_ms": aim.selective_s * 1000, "sync_delay_ms": aim.sync_delay_s[node] * 1000}
                self._control.ask("aim", fault=fault, node=node, at=aim.event, **times)
            for _ in range(round(aim.patience_s / POLL_S)):
                if self._control.ask("hits", fault=fault):
                    break
                await asyncio.sleep(POLL_S)
            await asyncio.sleep(aim.grace_s)
        except asyncio.CancelledError:
            await self._processes.resume(list(self._control.ask("disarm", fault=fault)))
            raise
        hits: dict[str, str] = self._control.ask("disarm", fault=fault)
        states = self._processes.states()  # another fault may have killed or resumed a node meanwhile
        return {node: file for node, file in hits.items() if states[node] == PAUSED}

    async def impair(self, fault: str, nodes: Sequence[str], impairment: Impairment) -> Mapping[str, Evidence]:
        """See `harness.contracts.cluster.Disks`."""
        if impairment.kind not in (*IMPAIRMENTS, FILLING, FAILED_CALL):
            raise UsageError(f"unknown disk fault {impairment.kind!r}; expected one of {', '.join(IMPAIRMENTS)}")
        evidence: dict[str, Evidence] = {}
        for node in check_nodes(self._processes.nodes, nodes):
            if held := self._impaired.get(node):
                evidence[node] = Evidence(Status.SKIPPED, why=f"{held} impairs this disk already")
                continue
            self._control.ask("impair", fault=f"{fault}@{node}", node=node, **asdict(impairment))
            self._impaired[node] = fault
            if impairment.kind == FAILED_CALL:
                self._failing_calls.add(fault)
            evidence[node] = Evidence(Status.APPLIED, {"impairment": impairment.kind})
        return evidence

    async def repair(self, fault: str) -> Mapping[str, Evidence]:
        """See `harness.contracts.cluster.Disks`. Counts the accesses that the fault affected.

        A failed call ends with a power loss, even if the node has exited. The page cache would hide its damage.
        """
        evidence: dict[str, Evidence] = {}
        for node in [node for node, held in self._impaired.items() if held == fault]:
            found = self._control.ask("repair", fault=f"{fault}@{node}")
            del self._impaired[node]
            lost = self._power_off(node, "all").measured if fault in self._failing_calls and found["hits"] else {}
            evidence[node] = Evidence(Status.APPLIED, {"affected_accesses": found["hits"], **lost})
        self._failing_calls.discard(fault)
        return evidence

    async def corrupt(self, nodes: Sequence[str], corruption: Corruption) -> Mapping[str, Evidence]:
        """See `harness.contracts.cluster.Disks`."""
        evidence: dict[str, Evidence] = {}
        for node in check_nodes(self._processes.nodes, nodes):
            with data_files.as_cluster_error(f"{node}: corrupting its files"):
                places = [
                    replace(place, file=posixpath.join(at, place.file))
                    for at, directory in _directories(self._processes.nodes[node]).items()
                    for place in data_files.corrupt(directory, corruption, self._kept.setdefault(node + at, {}))
                ]
            if not places:
                evidence[node] = Evidence(Status.SKIPPED, why="there is no data that could be damaged")
                continue
            if corruption.kind != "snapshot":
                self._damaged.add(node)
            evidence[node] = Evidence(Status.APPLIED, {corruption.kind: [place.to_json() for place in places]})
        return evidence

    async def wipe(self, node: str, volumes: Volumes | None = None) -> Evidence:
        self._control.ask("sync", node=node)  # so that a later power loss has nothing to restore
        self._damaged.discard(node)
        stored = _directories(self._processes.nodes[node])
        volumes = {"": ()} if volumes is None else volumes
        return data_files.wipe(node, {stored[at]: kept for at, kept in volumes.items()})


def _directories(node: Node) -> Mapping[str, Path]:
    """Returns the host directories that hold a node's disk, keyed by the path prefix used to report their files."""
    return roots.disk_of(node.data.parent / "images", node.name) if node.described.container else {"": node.data}
