"""Process inspection through /proc: the members of a pid namespace, their states, and the effect of signals.

A node's processes are found by their pid namespace. Other attributes are unreliable: a daemon leaves its process group
and its parent, and process names are not unique. Reading a process's namespace costs 2 to 8 us, so scanning a busy
machine takes about a millisecond.
"""

from __future__ import annotations

import os
import re
import signal
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path

DEAD_STATES = frozenset("ZX")
"""The states of a dead process. A zombie holds no resources except its exit status."""

STOPPED_STATES = frozenset("Tt")

POLL_S = 0.0005

_PAUSED_WHILE_TRACED = 128 << 8 | signal.SIGSTOP
"""The status of a traced thread that SIGSTOP has paused: PTRACE_EVENT_STOP, and the signal."""


@dataclass(frozen=True, slots=True)
class Process:
    """Selected fields of /proc/PID/stat. `state` is as in proc(5), and `start_ticks` is in clock ticks since boot."""

    pid: int
    command: str
    state: str
    parent: int
    start_ticks: int


def parse_stat(text: str) -> Process:
    """Parses a stat file. The parenthesised command may itself contain parentheses, spaces and newlines."""
    head, _, tail = text.rpartition(")")
    pid, _, command = head.partition("(")
    fields = tail.split()
    return Process(int(pid), command, fields[0], int(fields[1]), int(fields[19]))


def read(pid: int) -> Process:
    """Returns the status of a process. Raises ProcessLookupError if it does not exist."""
    return parse_stat(_stat(Path(f"/proc/{pid}/stat")))


def threads(pid: int) -> list[Process]:
    """Returns the status of every thread of a process. Raises ProcessLookupError if the process does not exist."""
    try:
        tasks = list(Path(f"/proc/{pid}/task").iterdir())
    except FileNotFoundError as gone:
        raise ProcessLookupError(pid) from gone
    found = []
    for task in tasks:
        try:
            found.append(parse_stat(_stat(task / "stat")))
        except ProcessLookupError:
            continue
    if not found:
        raise ProcessLookupError(pid)
    return found


def command_line(pid: int) -> list[str]:
    """Returns a process's arguments, or an empty list for a zombie. Raises ProcessLookupError if the process does not
    exist."""
    try:
        text = Path(f"/proc/{pid}/cmdline").read_bytes()
    except (FileNotFoundError, ProcessLookupError) as gone:
        raise ProcessLookupError(pid) from gone
    return [part.decode("utf-8", "replace") for part in text.split(b"\0")[:-1]]


def state(pid: int) -> str:
    """Returns a process's state letter (proc(5)), or `X` if the process does not exist."""
    try:
        return read(pid).state
    except ProcessLookupError:
        return "X"


def alive(pid: int) -> bool:
    """Returns whether a process exists and is not a zombie."""
    return state(pid) not in DEAD_STATES


def pid_namespace(pid: int) -> int:
    """Returns the inode of a process's pid namespace. Raises ProcessLookupError if the process does not exist, or
    PermissionError if the caller lacks ptrace access to the process."""
    try:
        target = Path(f"/proc/{pid}/ns/pid").readlink()
    except FileNotFoundError as gone:
        raise ProcessLookupError(pid) from gone
    return int(str(target).removeprefix("pid:[").removesuffix("]"))


def in_namespace(inode: int) -> list[int]:
    """Returns the sorted pids of all live, visible processes in a pid namespace. The pids are numbered as the caller
    sees them."""
    found = []
    for entry in Path("/proc").iterdir():
        if not entry.name.isdigit():
            continue
        pid = int(entry.name)
        try:
            if pid_namespace(pid) == inode and alive(pid):
                found.append(pid)
        except (ProcessLookupError, PermissionError):
            continue
    return sorted(found)


def number_of(inner: int, inode: int) -> int:
    """Translates the pid `inner` from a nested pid namespace to the caller's namespace. `inode` identifies the nested
    namespace. Raises ProcessLookupError."""
    for pid in in_namespace(inode):
        try:
            text = Path(f"/proc/{pid}/status").read_text(encoding="utf-8", errors="replace")
        except (FileNotFoundError, ProcessLookupError):
            continue
        if any(line.startswith("NSpid:") and int(line.split()[-1]) == inner for line in text.splitlines()):
            return pid
    raise ProcessLookupError(inner)


def send(pids: Iterable[int], number: int) -> None:
    """Sends a signal to each process that still exists."""
    for pid in pids:
        try:
            os.kill(pid, number)
        except ProcessLookupError:
            continue


def wait_gone(pids: Iterable[int], timeout_s: float) -> list[int]:
    """Waits until each process has exited, and returns the pids that are still alive after the timeout."""
    return _wait(pids, alive, timeout_s)


def wait_stopped(pids: Iterable[int], timeout_s: float) -> list[int]:
    """Waits until all threads of each process have stopped. If the timeout expires first, returns the pids of the
    processes that are still running."""
    return _wait(pids, _runs, timeout_s)


def _runs(pid: int) -> bool:
    try:
        return any(_thread_runs(pid, thread) for thread in threads(pid))
    except ProcessLookupError:
        return False


def _thread_runs(pid: int, thread: Process) -> bool:
    """Returns whether a thread is alive and not paused. One that waits for a running tracer is not paused."""
    if thread.state != "t":
        return thread.state not in STOPPED_STATES | DEAD_STATES
    task = Path(f"/proc/{pid}/task/{thread.pid}")
    try:
        exit_code = int(_stat(task / "stat").rpartition(")")[2].split()[49])
        [tracer] = re.findall(r"^TracerPid:\s*(\d+)", _stat(task / "status"), re.MULTILINE)
    except ProcessLookupError:
        return False
    return exit_code != _PAUSED_WHILE_TRACED and state(int(tracer)) != "T"


def stopped(pid: int) -> bool:
    """Returns whether a process is alive and all of its threads are stopped."""
    return alive(pid) and not _runs(pid)


def _wait(pids: Iterable[int], pending: Callable[[int], bool], timeout_s: float) -> list[int]:
    deadline = time.monotonic() + timeout_s
    left = list(pids)
    while True:
        left = [pid for pid in left if pending(pid)]
        if not left or time.monotonic() >= deadline:
            return left
        time.sleep(POLL_S)


def _stat(path: Path) -> str:
    try:
        return path.read_text(encoding="utf-8", errors="replace")
    except (FileNotFoundError, ProcessLookupError) as gone:
        raise ProcessLookupError(str(path)) from gone
