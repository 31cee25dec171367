"""Detects the requests to io_uring that involve the wall clock. They pass through shared memory, and are not converted.

A ring alone is no flaw, because Node.js opens one just to update its epoll set. A request stays in the ring's array
until its place is reused, so a look at each submission misses none.
"""

from __future__ import annotations

import mmap
from contextlib import suppress
from pathlib import Path

from splitbrain.harness.clusters.linux._clocks import ptrace
from splitbrain.harness.clusters.linux._clocks.tracee import Clock, Process, fields, name_of

_REQUESTS_AT = 0x10000000
_REQUEST_SIZE, _FLAGS_AT = 64, 28
_TIMEOUT, _LINK_TIMEOUT, _STATX = 11, 15, 21
_AT_WALL_TIME = 1 | 8
"""IORING_TIMEOUT_ABS and IORING_TIMEOUT_REALTIME."""

_UNSEEN = "uses io_uring in a way that cannot be inspected for wall-clock times"


def inspect_all(process: Process, clock: Clock) -> None:
    """Inspects the rings that a process has used before it was traced."""
    for entry in Path(f"/proc/{process.pid}/fd").iterdir():
        with suppress(FileNotFoundError):
            if entry.readlink().name == "anon_inode:[io_uring]":
                inspect(process, int(entry.name), clock)


def inspect(process: Process, fd: int, clock: Clock) -> None:
    """Reports a ring whose requests keep the true time, or may do so."""
    try:
        use = _use(process.pid, fd)
    except ProcessLookupError:
        raise
    except (OSError, KeyError, ValueError):  # an old kernel, or an index of a registered ring instead of a descriptor
        use = _UNSEEN
    if use:
        clock.report_if_ever_wrong(f"{name_of(process.pid)} {use}")


def _use(pid: int, fd: int) -> str | None:
    state = fields(pid, f"fdinfo/{fd}")
    if state["SqThread"] != "-1":  # the kernel takes the requests without a system call
        return _UNSEEN
    size = (int(state["SqMask"], 16) + 1) * _REQUEST_SIZE
    with ptrace.borrowed(pid, fd) as ring, mmap.mmap(ring, size, prot=mmap.PROT_READ, offset=_REQUESTS_AT) as array:
        requests = set(zip(array[::_REQUEST_SIZE], array[_FLAGS_AT::_REQUEST_SIZE], strict=True))
    if any(code in (_TIMEOUT, _LINK_TIMEOUT) and flags & _AT_WALL_TIME == _AT_WALL_TIME for code, flags in requests):
        return "gave io_uring a wall-clock deadline, which kept the true time"
    if any(code == _STATX for code, _ in requests):
        return "read the times of a file through io_uring, which kept the true time"
    return None
