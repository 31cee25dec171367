"""Process faults and disk faults in the Python simulator."""

import asyncio
import errno
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from splitbrain.harness.basics.errors import NodeError, UsageError, check_nodes
from splitbrain.harness.clusters.linux.data_files import PROBE
from splitbrain.harness.clusters.sim.disk import SimDisk
from splitbrain.harness.clusters.sim.machine import KILLED, LOST_POWER, PAUSED, RUNNING, STOPPED, Machine, Process
from splitbrain.harness.contracts.cluster import IMPAIRMENTS, Corruption, Disks, Impairment, Processes
from splitbrain.harness.history.faults import Evidence, Status
from splitbrain.harness.node import Node

# Process faults in the Python simulator. The evidence for a fault is the state of the machine after the change.

START_S_MAX = 30.0
"""The virtual time within which a node must start serving requests."""

LOG_LINES_SHOWN = 15


class SimProcesses(Processes):
    """The capability to kill, start, pause and resume simulated nodes.

    The cluster's `create` sets `service` to the node class and its options. `allowed_failure(node)` returns a reason if
    a fault may keep the node from starting, and None otherwise.
    """

    def __init__(self, machines: Mapping[str, Machine], allowed_failure: Callable[[str], str | None]) -> None:
        self._machines = machines
        self._allowed_failure = allowed_failure
        self.service: tuple[Callable[..., Node], Mapping[str, Any]] | None = None

    async def kill(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        """Kills the processes immediately and discards their unsynced data."""
        evidence: dict[str, Evidence] = {}
        for machine in self._named(nodes):
            if machine.state == STOPPED:
                evidence[machine.name] = _skipped("the node was not running")
                continue
            cost = machine.kill()
            evidence[machine.name] = _read(machine, STOPPED, cost)
        return evidence

    async def signal(self, node: str, number: int, wait_s: float, *, main_only: bool = False) -> Evidence:
        """A store has no shutdown code, but its unsynced data survives."""
        [machine] = self._named([node])
        if machine.state != RUNNING:
            return _skipped(f"the node was {machine.state}")
        machine.disk.write_back()
        machine.kill()
        return _read(machine, STOPPED, {"exited": True, "stop_ms": 0})

    async def start(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        """Starts the stopped nodes and waits until they serve requests.

        Raises `NodeError` if a node fails to start, unless `allowed_failure` returns a reason for that node. The error
        is raised only after every node has been tried.
        """
        assert self.service is not None, "the cluster has no target yet"
        evidence: dict[str, Evidence] = {}
        starting: dict[Machine, Process] = {}
        began_ns: dict[Machine, int] = {}
        for machine in self._named(nodes):
            if machine.state == STOPPED:
                began_ns[machine] = machine.root.now_ns
                starting[machine] = machine.start(*self.service)
            else:
                evidence[machine.name] = _skipped(f"the node was {machine.state}")
        if starting:
            await asyncio.wait([process.started for process in starting.values()], timeout=START_S_MAX)
        failed = {machine: why for machine, process in starting.items() if (why := _start_failure(machine, process))}
        failures = [
            _start_error(machine, why) for machine, why in failed.items() if not self._allowed_failure(machine.name)
        ]
        if failures:
            raise NodeError("\n".join(failures))
        for machine, why in failed.items():
            state = {"state": machine.state}
            text = f"{self._allowed_failure(machine.name)}, and it does not start: {why}"
            evidence[machine.name] = Evidence(Status.INDETERMINATE, state, text)
            del starting[machine]
        for machine, process in starting.items():
            if machine.process is not process or machine.state != RUNNING:
                state = {"state": machine.state}
                evidence[machine.name] = Evidence(
                    Status.INDETERMINATE, state, f"it was {machine.state} while it started"
                )
                continue
            took_ms = (machine.root.now_ns - began_ns[machine]) / 1e6
            evidence[machine.name] = _read(machine, RUNNING, {"incarnation": machine.incarnation, "start_ms": took_ms})
        return evidence

    async def pause(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        """Suspends running nodes, preserving their state."""
        evidence: dict[str, Evidence] = {}
        for machine in self._named(nodes):
            if machine.state != RUNNING:
                evidence[machine.name] = _skipped(f"the node was {machine.state}")
                continue
            machine.pause()
            evidence[machine.name] = _read(machine, PAUSED, {})
        return evidence

    async def resume(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        evidence: dict[str, Evidence] = {}
        for machine in self._named(nodes):
            if machine.state != PAUSED:
                evidence[machine.name] = _skipped(f"the node was {machine.state}")
                continue
            measured_pause = machine.resume()
            evidence[machine.name] = _read(machine, RUNNING, measured_pause)
        return evidence

    async def alive(self) -> Mapping[str, bool]:
        """See `harness.contracts.cluster.Processes`."""
        return {name: machine.state != STOPPED for name, machine in self._machines.items()}

    def _named(self, nodes: Sequence[str]) -> list[Machine]:
        return [self._machines[node] for node in check_nodes(self._machines, nodes)]


def _read(machine: Machine, expected: str, measured: Mapping[str, Any]) -> Evidence:
    status = Status.APPLIED if machine.state == expected else Status.INDETERMINATE
    return Evidence(status, {"state": machine.state, **measured})


def _skipped(why: str) -> Evidence:
    return Evidence(Status.SKIPPED, why=why)


def _start_failure(machine: Machine, process: Process) -> str | None:
    if process.started.done():
        why = process.started.result()
        if why in (None, KILLED, LOST_POWER):
            return None
    elif machine.state == PAUSED:
        return None
    else:
        why = f"it did not finish starting within {START_S_MAX:g} s"
    return why


def _start_error(machine: Machine, why: str) -> str:
    last = "\n".join(f"    {line}" for line in "\n".join(machine.lines).splitlines()[-LOG_LINES_SHOWN:])
    return f"node {machine.name} did not start: {why}; the last lines of its log:\n{last}"


# Disk faults in the Python simulator. Each temporary fault is verified by writing and syncing a probe file.

PATIENCE_S = 0.05
"""A test sync counts as hung once it has taken this much longer than the slowest normal sync."""


class SimDisks(Disks):
    """The capability to impair, power off and corrupt the simulated disks."""

    def __init__(self, machines: Mapping[str, Machine]) -> None:
        self._machines = machines
        self._impaired: dict[str, str] = {}
        self._damaged: set[str] = set()

    def allowed_failure(self, node: str) -> str | None:
        """Describes the disk fault that may prevent the node from starting. Returns None if there is no such fault."""
        if fault := self._impaired.get(node):
            impairment = self._machines[node].disk.impairment
            return f"its disk is impaired by {fault} ({impairment.kind if impairment else ''})"
        return "its data was damaged" if node in self._damaged else None

    async def impair(self, fault: str, nodes: Sequence[str], impairment: Impairment) -> Mapping[str, Evidence]:
        """See `harness.contracts.cluster.Disks`."""
        if impairment.kind not in IMPAIRMENTS:
            raise UsageError(f"unknown disk fault {impairment.kind!r}; expected one of {', '.join(IMPAIRMENTS)}")
        if impairment.kind == "error" and not hasattr(errno, impairment.error):
            raise UsageError(f"unknown errno {impairment.error!r}; expected a name such as EIO")
        evidence: dict[str, Evidence] = {}
        hit: list[Machine] = []
        for machine in self._named(nodes):
            if held := self._impaired.get(machine.name):
                evidence[machine.name] = Evidence(Status.SKIPPED, why=f"{held} impairs this disk already")
                continue
            self._impaired[machine.name] = fault
            machine.disk.impair(impairment)
            hit.append(machine)
        measured = await asyncio.gather(*(_probe(machine) for machine in hit))
        for machine, one in zip(hit, measured, strict=True):
            status = Status.APPLIED if _shows_effect(one, impairment) else Status.INDETERMINATE
            evidence[machine.name] = Evidence(status, {"impairment": impairment.kind, **one})
        return evidence

    async def repair(self, fault: str) -> Mapping[str, Evidence]:
        """See `harness.contracts.cluster.Disks`."""
        hit = [machine for machine in self._machines.values() if self._impaired.get(machine.name) == fault]
        for machine in hit:
            machine.disk.impair(None)
            del self._impaired[machine.name]
        measured = await asyncio.gather(*(_probe(machine) for machine in hit))
        return {
            machine.name: Evidence(Status.APPLIED if "errno" not in one else Status.INDETERMINATE, one)
            for machine, one in zip(hit, measured, strict=True)
        }

    async def lose_power(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        """See `harness.contracts.cluster.Disks`."""
        evidence: dict[str, Evidence] = {}
        for machine in self._named(nodes):
            if machine.state == STOPPED:
                evidence[machine.name] = Evidence(Status.SKIPPED, why="the node was not running")
            else:
                cost = machine.kill(LOST_POWER)
                evidence[machine.name] = Evidence(Status.APPLIED, {"state": machine.state, **cost})
        return evidence

    async def corrupt(self, nodes: Sequence[str], corruption: Corruption) -> Mapping[str, Evidence]:
        """See `harness.contracts.cluster.Disks`."""
        evidence: dict[str, Evidence] = {}
        for machine in self._named(nodes):
            places = machine.disk.corrupt(corruption)
            if not places:
                evidence[machine.name] = Evidence(Status.SKIPPED, why="there is no data that could be damaged")
                continue
            if corruption.kind != "snapshot":
                self._damaged.add(machine.name)
            changes = [place.to_json() for place in places]
            evidence[machine.name] = Evidence(Status.APPLIED, {corruption.kind: changes})
        return evidence

    async def wipe(self, node: str, volumes: Mapping[str, Sequence[str]] | None = None) -> Evidence:
        self._damaged.discard(node)
        return Evidence(Status.APPLIED, self._named([node])[0].disk.erase())

    def _named(self, nodes: Sequence[str]) -> list[Machine]:
        return [self._machines[node] for node in check_nodes(self._machines, nodes)]


async def _probe(machine: Machine) -> dict[str, Any]:
    """Writes and syncs a probe file, and returns one measurement.

    The measurement is `sync_ms` on success, `errno` on failure, or `sync_hangs_after_ms` if the sync hangs.
    """
    disk: SimDisk = machine.disk
    began_ns = machine.root.now_ns
    try:
        disk.touch(PROBE)
        sync = disk.sync(PROBE, machine.root)
        delay_s = disk.impairment.delay_ms / 1000 if disk.impairment else 0
        done, _ = await asyncio.wait([sync], timeout=PATIENCE_S + disk.slowest_s + delay_s)
        if not done:
            sync.cancel()
            return {"sync_hangs_after_ms": (machine.root.now_ns - began_ns) / 1e6}
        sync.result()
    except OSError as refused:
        return {"errno": errno.errorcode[refused.errno or 0]}
    finally:
        disk.forget(PROBE)
    return {"sync_ms": (machine.root.now_ns - began_ns) / 1e6}


def _shows_effect(measured: Mapping[str, Any], impairment: Impairment) -> bool:
    if impairment.kind == "slow":
        return float(measured.get("sync_ms", 0)) >= impairment.delay_ms
    if impairment.kind == "hang":
        return "sync_hangs_after_ms" in measured
    wanted = {"full": "ENOSPC", "read-only": "EROFS", "error": impairment.error}
    return bool(measured.get("errno") == wanted[impairment.kind])
