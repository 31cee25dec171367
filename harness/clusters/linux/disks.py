"""Disk faults on real nodes: the capability, and slow or failing system calls.

The other faults act on a node's `volume` or on its `data_files`.
"""

from __future__ import annotations

import asyncio
import errno
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import lru_cache, partial
from pathlib import Path
from typing import IO, Any

from splitbrain.harness.basics import procfs
from splitbrain.harness.basics.errors import ClusterError, UsageError, check_nodes
from splitbrain.harness.clusters.linux import data_files, volume
from splitbrain.harness.clusters.linux.commands import to_its_end
from splitbrain.harness.clusters.linux.data_files import PROBE, Place
from splitbrain.harness.clusters.linux.node import ServiceNode, TrackedNode
from splitbrain.harness.clusters.linux.services import Services
from splitbrain.harness.clusters.linux.volume import Volume
from splitbrain.harness.contracts import cluster as contracts
from splitbrain.harness.contracts.cluster import IMPAIRMENTS, Corruption, Impairment
from splitbrain.harness.history.faults import Evidence, Status

# Slow syncs and I/O errors, injected into system calls with strace. This works for any program, even one that is
# statically linked.
#
# strace stops the service at every system call, so throughput drops while such a fault is active. A preloaded library
# would be cheaper, but would miss Go programs. Syncs through io_uring are not intercepted. strace exits when the thread
# that started strace exits, and the kernel then detaches the service. If the service is exiting, strace can wait
# forever for one of the service's threads, so strace is killed after a timeout.

SYNCS = "fsync,fdatasync,sync_file_range,syncfs,msync"

ATTACH_S = 5.0
DETACH_S = 5.0
POLL_S = 0.005

_TRACER = re.compile(r"^TracerPid:\t(\d+)$", re.MULTILINE)


class Interposed:
    """A fault that delays or fails the sync calls of some processes until `lift` is called."""

    def __init__(self, node: str, impairment: Impairment) -> None:
        self._node = node
        self._how = (
            f"delay_enter={round(impairment.delay_ms * 1000)}"
            if impairment.kind == "slow"
            else f"error={impairment.error}"
        )
        self._strace: subprocess.Popen[bytes] | None = None
        self._stderr: IO[bytes] | None = None
        self._hit = 0

    def put(self, pids: Sequence[int]) -> dict[str, Any]:
        """Attaches strace to every thread of the processes in `pids`. Any processes from an earlier call are detached
        first. Raises `ClusterError`."""
        self._drop()
        self._stderr = tempfile.TemporaryFile()  # noqa: SIM115 - closed when strace has exited
        command = ["setpriv", "--pdeathsig", "KILL", "strace", "-f", "-qq", "-e", "signal=none"]
        command += ["-e", f"trace={SYNCS}", "-e", f"inject={SYNCS}:{self._how}"]
        for pid in pids:
            command += ["-p", str(pid)]
        self._strace = subprocess.Popen(
            command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=self._stderr, start_new_session=True
        )
        deadline = time.monotonic() + ATTACH_S
        while (left := self._untraced(pids)) and time.monotonic() < deadline and self._strace.poll() is None:
            time.sleep(POLL_S)
        if left:
            last_line = self._text().strip().splitlines()[-1:] or ["no output"]
            self._drop()
            raise ClusterError(f"{self._node}: strace cannot attach to thread {left[0]}: {last_line[0][:200]}")
        return {"traced_threads": sum(len(_threads(pid)) for pid in pids), "injects": self._how}

    def lift(self) -> dict[str, Any]:
        """Detaches strace, and returns the number of syncs that were delayed or failed."""
        self._drop()
        return {"injected_syncs": self._hit}

    def _untraced(self, pids: Sequence[int]) -> list[int]:
        assert self._strace is not None
        return [thread for pid in pids for thread in _threads(pid) if _tracer(pid, thread) != self._strace.pid]

    def _drop(self) -> None:
        strace, self._strace = self._strace, None
        if strace is not None:
            strace.send_signal(signal.SIGTERM)
            try:
                strace.wait(DETACH_S)
            except subprocess.TimeoutExpired:
                strace.kill()
                strace.wait()
            text = self._text()
            self._hit += text.count("(DELAYED)") + text.count("(INJECTED)")
        if self._stderr is not None:
            self._stderr.close()
            self._stderr = None

    def _text(self) -> str:
        assert self._stderr is not None
        self._stderr.seek(0)
        return self._stderr.read().decode("utf-8", "replace")


@lru_cache(maxsize=1)
def interposing_problem() -> str | None:
    """Returns the reason why faults cannot be injected into system calls, or None if they can. The check injects a
    fault into a child process."""
    for program in ("strace", "setpriv"):
        if shutil.which(program) is None:
            return f"{program} is not installed"
    probe = ["strace", "-f", "-qq", "-e", "trace=fsync", "-e", "inject=fsync:error=EIO", "sync", "/"]
    tried = subprocess.run(probe, capture_output=True, stdin=subprocess.DEVNULL, check=False)
    if b"(INJECTED)" not in tried.stderr:
        last_line = tried.stderr.decode("utf-8", "replace").strip().splitlines()[-1:] or ["no output"]
        return f"strace cannot inject faults into system calls: {last_line[0][:200]}"
    return None


def _threads(pid: int) -> list[int]:
    try:
        return [thread.pid for thread in procfs.threads_of(pid) if thread.state not in procfs.DEAD_STATES]
    except ProcessLookupError:
        return []


def _tracer(pid: int, thread: int) -> int:
    try:
        found = _TRACER.search(Path(f"/proc/{pid}/task/{thread}/status").read_text(encoding="utf-8", errors="replace"))
    except OSError:
        return 0
    return int(found[1]) if found else 0


# The disk capability of a cluster whose services run as processes of this machine.

HANGS_S = 0.2
"""The time to wait for a test write to a frozen file system.

The write counts as hung if, after this time, the writing process is still in uninterruptible sleep.
"""

OF_A_VOLUME = frozenset({"disk-full", "disk-read-only", "disk-hang", "power-loss"})
"""The capabilities that require a dedicated file system (`Volume`). That file system must be created before the node's
service starts."""


NEEDS = (*(f"disk-{kind}" for kind in IMPAIRMENTS), "power-loss", "corrupt", "wipe")
"""The capabilities that this module provides."""


def problems() -> dict[str, str | None]:
    """Returns, for each disk capability, the reason why it is unavailable on this machine, or None if it is
    available."""
    return {need: problem(need) for need in NEEDS}


def problem(need: str) -> str | None:
    """Returns the reason why a disk capability is unavailable on this machine, or None."""
    if need in ("disk-slow", "disk-error"):
        return interposing_problem()
    if need == "disk-full":
        return volume.problem() and volume.memory_problem()
    return volume.problem() if need in OF_A_VOLUME else None


@dataclass(slots=True)
class _Trouble:
    fault: str
    impairment: Impairment
    interposed: Interposed | None = None
    waiting: subprocess.Popen[bytes] | None = None


@dataclass(slots=True)
class _State:
    trouble: _Trouble | None = None
    damaged: bool = False
    kept: dict[Place, bytes] = field(default_factory=dict)


class Disks(contracts.Disks):
    """Disk impairment, power loss and corruption for nodes' data directories. `volumes` holds the nodes' dedicated file
    systems. `locks` holds one lock per node, shared with `Services`."""

    def __init__(
        self,
        nodes: Mapping[str, ServiceNode],
        locks: Mapping[str, asyncio.Lock],
        services: Services,
        volumes: Mapping[str, Volume],
    ) -> None:
        self._nodes = nodes
        self._locks = locks
        self._services = services
        self._volumes = volumes
        self._states = {name: _State() for name in locks}
        services.attend(self)

    # Called by `Services`

    def allowed_failure(self, node: str) -> str | None:
        """Describes the disk fault that may cause a node to crash or fail to start.

        Returns None if the node's disk is healthy.
        """
        state = self._states[node]
        if state.trouble is not None:
            return f"its disk is impaired by {state.trouble.fault} ({state.trouble.impairment.kind})"
        return "its data was damaged" if state.damaged else None

    def launched(self, node: ServiceNode) -> Mapping[str, Any]:
        """Reapplies an active `slow` or `error` disk fault to a service that has just started. Returns fields to add to
        the evidence of the start."""
        trouble = self._states[node.name].trouble
        if trouble is None or trouble.interposed is None:
            return {}
        try:
            return {"disk": {"fault": trouble.fault, **trouble.interposed.put(node.pids())}}
        except ClusterError as refused:
            return {"disk": {"fault": trouble.fault, "not_in_force": str(refused)}}

    # Called by nemeses

    async def impair(self, fault: str, nodes: Sequence[str], impairment: Impairment) -> Mapping[str, Evidence]:
        if impairment.kind not in IMPAIRMENTS:
            raise UsageError(f"invalid disk fault {impairment.kind!r}; expected one of {', '.join(IMPAIRMENTS)}")
        if impairment.kind == "error" and impairment.error not in errno.errorcode.values():
            raise UsageError(f"unknown errno name {impairment.error!r}; expected one like `EIO`")
        return await self._on_each(nodes, partial(self._impair, fault, impairment))

    async def repair(self, fault: str) -> Mapping[str, Evidence]:
        """Heals a disk fault. A file system that was made read-only is checked and remounted. If the node's service is
        still running, the service is killed before the remount."""
        hit = [name for name, state in self._states.items() if state.trouble and state.trouble.fault == fault]
        return await self._on_each(hit, partial(self._repair, fault))

    async def lose_power(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        return await self._on_each(nodes, self._lose_power)

    async def corrupt(self, nodes: Sequence[str], corruption: Corruption) -> Mapping[str, Evidence]:
        return await self._on_each(nodes, partial(self._corrupt, corruption))

    async def wipe(self, node: str, volumes: Mapping[str, Sequence[str]] | None = None) -> Evidence:
        return (await self._on_each([node], partial(self._wipe, volumes)))[node]

    def close(self) -> None:
        """Thaws frozen file systems and detaches strace, so that neither blocks the removal of a node. Idempotent."""
        for name, state in self._states.items():
            if name in self._volumes:
                self._volumes[name].thaw()
            trouble, state.trouble = state.trouble, None
            if trouble is not None and trouble.interposed is not None:
                trouble.interposed.lift()
            if trouble is not None and trouble.waiting is not None:
                trouble.waiting.wait()

    async def _on_each(self, nodes: Sequence[str], act: Callable[[ServiceNode], Evidence]) -> Mapping[str, Evidence]:
        names = check_nodes(self._nodes, nodes)
        results = await asyncio.gather(*(self._locked(name, act) for name in names), return_exceptions=True)
        for result in results:
            if isinstance(result, BaseException):
                raise result  # only after all nodes have finished
        return {name: result for name, result in zip(names, results, strict=True) if isinstance(result, Evidence)}

    async def _locked(self, name: str, act: Callable[[ServiceNode], Evidence]) -> Evidence:
        async with self._locks[name]:
            return await to_its_end(partial(act, self._nodes[name]))

    def _impair(self, fault: str, impairment: Impairment, node: ServiceNode) -> Evidence:
        state = self._states[node.name]
        if state.trouble is not None:
            return Evidence(Status.SKIPPED, why=f"{state.trouble.fault} impairs this disk already")
        if impairment.kind in ("slow", "error"):
            pids = node.pids()
            if not pids:
                return Evidence(Status.SKIPPED, why="the node was not running")
            interposed = Interposed(node.name, impairment)
            state.trouble = _Trouble(fault, impairment, interposed)
            return Evidence(Status.APPLIED, {"impairment": impairment.kind, **interposed.put(pids)})
        own = self._volume(node)
        trouble = state.trouble = _Trouble(fault, impairment)
        measured: dict[str, Any] = {"impairment": impairment.kind}
        with data_files.as_cluster_error(f"{node.name}: inspecting its data directory"):
            if impairment.kind == "full":
                measured |= {"filled_bytes": own.fill(), "free_bytes": data_files.free_bytes(own.data)}
                measured |= data_files.write_probe(own.data)
                shown = measured.get("errno") == "ENOSPC"
            elif impairment.kind == "read-only":
                own.break_off()
                measured |= data_files.write_probe(own.data)  # statfs does not report this state on newer kernels
                shown = measured.get("errno") == "EROFS"
            else:
                own.freeze()
                trouble.waiting, waited = _waiting_write(own)
                measured |= waited
                shown = measured["state"] == "D"
        why = "" if shown else "no effect: an access to the data directory worked as usual"
        return Evidence(Status.APPLIED if shown else Status.INDETERMINATE, measured, why)

    def _repair(self, fault: str, node: ServiceNode) -> Evidence:
        state = self._states[node.name]
        trouble = state.trouble
        if trouble is None or trouble.fault != fault:
            return Evidence(Status.SKIPPED, why="already repaired")
        measured: dict[str, Any] = {}
        if trouble.interposed is not None:
            measured |= trouble.interposed.lift()
        elif trouble.impairment.kind == "full":
            self._volume(node).empty()
        elif trouble.impairment.kind == "hang":
            self._volume(node).thaw()
            if trouble.waiting is not None:
                measured["waiting_write_ended_with"] = trouble.waiting.wait()
        else:
            own = self._volume(node)
            if "errno" in data_files.write_probe(own.data):
                measured |= self._services.end(node).measured
                own.mend()
        state.trouble = None
        measured |= data_files.write_probe(node.data)
        if "errno" in measured:
            return Evidence(Status.INDETERMINATE, measured, "the data directory is still not writable")
        return Evidence(Status.APPLIED, measured)

    def _lose_power(self, node: ServiceNode) -> Evidence:
        state = self._states[node.name]
        if state.trouble is not None:
            return Evidence(Status.SKIPPED, why=f"{state.trouble.fault} impairs this disk already")
        if not node.pids():
            return Evidence(Status.SKIPPED, why="the node was not running")
        own = self._volume(node)
        with data_files.as_cluster_error(f"{node.name}: inspecting its data directory"):
            before = data_files.file_sizes(own.data)
            own.shut_down()
            refused = data_files.write_probe(own.data)
            killed = self._services.end(node)
            if isinstance(node, TrackedNode):
                node.clear_memory()
            own.unmount()
            own.mount()
            after = data_files.file_sizes(own.data)
        lost = {file: size - after.get(file, 0) for file, size in before.items() if size > after.get(file, 0)}
        measured = {
            "file_system": "ext4",
            "write_without_power": refused.get("errno", "went through"),
            **killed.measured,
            "lost_bytes": sum(lost.values()),
            "files_cut_short": sorted(file for file in lost if file in after)[:20],
            "files_lost": sorted(file for file in before if file not in after)[:20],
        }
        status = Status.APPLIED if "errno" in refused else Status.INDETERMINATE
        return Evidence(status, measured)

    def _corrupt(self, corruption: Corruption, node: ServiceNode) -> Evidence:
        state = self._states[node.name]
        if state.trouble is not None and state.trouble.impairment.kind in ("hang", "read-only"):
            return Evidence(Status.SKIPPED, why=f"{state.trouble.fault} impairs this disk already")
        with data_files.as_cluster_error(f"{node.name}: damaging its files"):
            places = data_files.corrupt(node.data, corruption, state.kept)
        if not places:
            return Evidence(Status.SKIPPED, why="there is no data that could be damaged")
        state.damaged = state.damaged or corruption.kind != "snapshot"
        return Evidence(Status.APPLIED, {corruption.kind: [place.to_json() for place in places]})

    def _wipe(self, volumes: Mapping[str, Sequence[str]] | None, node: ServiceNode) -> Evidence:
        state = self._states[node.name]
        if state.trouble is not None and state.trouble.impairment.kind in ("hang", "read-only", "full"):
            return Evidence(Status.SKIPPED, why=f"{state.trouble.fault} impairs this disk already")
        state.damaged = False
        if volumes is None:
            return data_files.wipe(node.name, {node.data: ()})
        root = node.data.parts[:4]
        assert root[1::2] == ("proc", "root"), "a container's files are reached through /proc/PID/root"
        return data_files.wipe(
            node.name, {Path(*root, os.path.normpath(at).lstrip("/")): volumes[at] for at in volumes}
        )

    def _volume(self, node: ServiceNode) -> Volume:
        own = self._volumes.get(node.name)
        if own is None:
            raise ClusterError(f"{node.name} has no separate file system, because the plan has no disk faults")
        return own


_WRITE = f"""
import os, sys
here = int(sys.argv[1])
os.write(1, b".")
file = os.open({PROBE!r}, os.O_WRONLY | os.O_CREAT | os.O_NOFOLLOW, 0o600, dir_fd=here)
os.write(file, b"?")
os.fsync(file)
os.unlink({PROBE!r}, dir_fd=here)
"""


def _waiting_write(own: Volume) -> tuple[subprocess.Popen[bytes], dict[str, Any]]:
    """Starts a process that writes to a frozen file system. Waits up to `HANGS_S` seconds to see whether the write
    blocks.

    Returns the process, and a dict with its state and the time waited. A process is used because a blocked thread
    cannot be terminated.
    """
    with data_files.open_directory(own.data) as here:
        writer = subprocess.Popen(
            [sys.executable, "-I", "-S", "-c", _WRITE, str(here)],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            pass_fds=[here],
            start_new_session=True,
        )
    assert writer.stdout is not None
    with writer.stdout as output:
        output.read(1)
    began = time.monotonic()
    while writer.poll() is None and time.monotonic() - began < HANGS_S:
        time.sleep(0.01)
    waited_ms = round((time.monotonic() - began) * 1000)
    return writer, {"write_unfinished_after_ms": waited_ms, "state": procfs.state_of(writer.pid)}
