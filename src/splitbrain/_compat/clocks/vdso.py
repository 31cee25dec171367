"""Per-process wall-clock offsets, implemented by patching the vDSO.

Programs read the time through the vDSO, a set of functions that the kernel maps into every process. All processes share
the vDSO's pages, but a write through /proc/PID/mem gives the process a private copy of the page. While the process is
stopped, a small piece of code (see `stub`) is written into the zero bytes at the end of the vDSO. The first five bytes
of each wall-clock function are overwritten with a jump to the stub. Changing the offset then takes two small writes and
does not stop the process. A change takes microseconds, so a clock can be switched rapidly between offsets.
CLOCK_MONOTONIC is unaffected, just as when a real clock is set.

Rejected alternatives: libfaketime (needs LD_PRELOAD, which excludes static and Go programs, and hangs some servers at
startup), time namespaces (shift only MONOTONIC and BOOTTIME), ptrace on each call (slow), and the machine's clock
(shared by all nodes). The patch has these limitations:

- It survives fork, but not exec or a restart, so a service must be patched each time it starts.
- Direct system calls, and waits until an absolute REALTIME, use the true time.
- Each wall-clock or monotonic reading becomes a system call, which takes about 100 ns instead of 25.
- It works only on x86-64, and the caller needs ptrace access to the process.
"""

from __future__ import annotations

import os
import signal
import struct
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from splitbrain._compat.clocks import stub
from splitbrain._compat.clocks.vdso_image import (
    JUMP_SIZE,
    CannotPatch,
    Layout,
    image_of,
    is_patched,
    mapping,
    own_layout,
)
from splitbrain.harness.clusters.linux import processes

STOP_TIMEOUT_S = 2.0
ATTEMPTS = 50
RUN_S_MIN, RUN_S_MAX = 0.001, 0.05
"""The minimum and maximum delay between two attempts to patch a process's clock. The process runs during the delay.

An attempt fails if a thread has stopped inside the bytes to be patched. The delay doubles with each attempt, because on
a busy machine the thread may not get a CPU in a short time.
"""

MAX_OFFSET_NS = 100 * 365 * 86_400 * 10**9
"""The largest clock offset in either direction: one century. This limit keeps the shifted time within the 64 bits that
the stub uses."""


@dataclass(slots=True)
class Clock:
    """A handle to the patched clock of one process. The patch remains after `close`."""

    pid: int
    memory: int
    """A file descriptor for /proc/PID/mem. The descriptor refers to the address space rather than the pid. Reads and
    writes therefore transfer no data once the process exits or executes another program."""
    base: int
    layout: Layout

    def set(self, offset_ns: int) -> None:
        """Sets the offset from the true time. Raises ProcessLookupError if the patched program has exited."""
        if abs(offset_ns) > MAX_OFFSET_NS:
            raise ValueError(f"the clock offset of {offset_ns} ns exceeds the limit of 100 years")
        at = self.base + self.layout.stub_at
        (selector,) = self._read(at + stub.SELECTOR_AT, 1)
        other = 1 - selector
        self._write(at + stub.SLOTS_AT + 8 * other, offset_ns.to_bytes(8, "little", signed=True))
        self._write(at + stub.SELECTOR_AT, bytes([other]))

    def offset_ns(self) -> int:
        """Checks that the patch is still in place, and returns the clock offset stored in the process's memory. Raises
        ProcessLookupError if the patched program has exited, or `CannotPatch` if the patch is missing."""
        for at, jump in self.layout.jumps:
            if self._read(self.base + at, JUMP_SIZE) != jump:
                raise CannotPatch(f"the clock patch of process {self.pid} is no longer in place")
        return _offset_ns(self._read(self.base + self.layout.stub_at, stub.CODE_AT))

    def restore(self) -> None:
        """Restores the original vDSO bytes and closes the handle. The process then reads the true time at full
        speed."""
        with _quiet(self.pid, self.base, self.layout):
            for at, _ in self.layout.jumps:
                self._write(self.base + at, self.layout.original(at))
            self._write(self.base + self.layout.stub_at, bytes(len(self.layout.stub)))
        self.close()

    def close(self) -> None:
        """Closes the handle. Idempotent."""
        if self.memory >= 0:
            os.close(self.memory)
            self.memory = -1

    def _read(self, at: int, size: int) -> bytes:
        try:
            data = os.pread(self.memory, size, at)
        except OSError as gone:
            raise ProcessLookupError(self.pid) from gone
        if len(data) != size:
            raise ProcessLookupError(self.pid)
        return data

    def _write(self, at: int, data: bytes) -> None:
        try:
            written = os.pwrite(self.memory, data, at)
        except OSError as refused:
            if processes.alive(self.pid):
                raise CannotPatch(f"the kernel refuses writes to process {self.pid}: {refused.strerror}") from refused
            raise ProcessLookupError(self.pid) from refused
        if written != len(data):
            raise ProcessLookupError(self.pid)


def attach(pid: int) -> Clock:
    """Patches a process's clock with a zero offset, and returns a handle to the clock.

    If the process already has a patch, that patch is reused. The process may have inherited it through fork, or another
    controller may have applied it.

    A running process is paused for about a millisecond. A process that was already stopped stays stopped. Raises
    ProcessLookupError if the process has exited, and `CannotPatch` if it cannot be patched.
    """
    layout = own_layout()
    base, _ = mapping(pid)
    try:
        memory = os.open(f"/proc/{pid}/mem", os.O_RDWR | os.O_CLOEXEC)
    except FileNotFoundError as gone:
        raise ProcessLookupError(pid) from gone
    except PermissionError as refused:
        raise CannotPatch(f"no ptrace access to process {pid}") from refused
    clock = Clock(pid, memory, base, layout)
    try:
        image = clock._read(base, len(layout.image))
        if image == layout.image:
            _install(clock)
        elif not is_patched(image, layout):
            raise CannotPatch(f"the vDSO of process {pid} differs from this kernel's 64-bit vDSO")
    except BaseException:
        clock.close()
        raise
    return clock


def offset_ns(pid: int) -> int:
    """Returns the clock offset stored in a process's memory, or zero if the process is not patched.

    Raises the same errors as `attach`.
    """
    layout = own_layout()
    image = image_of(pid)
    if image == layout.image:
        return 0
    if not is_patched(image, layout):
        raise CannotPatch(f"the vDSO of process {pid} has been modified by another program")
    return _offset_ns(image[layout.stub_at :])


def restore(pid: int) -> bool:
    """Removes the clock patch from a process, even if another controller applied the patch.

    Returns whether the process was patched. Raises the same errors as `attach`.
    """
    layout = own_layout()
    image = image_of(pid)
    if image == layout.image or not is_patched(image, layout):
        return False
    attach(pid).restore()
    return True


def _offset_ns(data: bytes) -> int:
    return int(struct.unpack_from("<q", data, stub.SLOTS_AT + 8 * data[stub.SELECTOR_AT])[0])


def _install(clock: Clock) -> None:
    layout = clock.layout
    with _quiet(clock.pid, clock.base, layout):
        # Write the stub first, so that a jump never leads to missing code.
        clock._write(clock.base + layout.stub_at, layout.stub)
        for at, jump in layout.jumps:
            clock._write(clock.base + at, jump)


@contextmanager
def _quiet(pid: int, base: int, layout: Layout) -> Iterator[None]:
    """Stops a process for the duration of the `with` block. If a thread stops inside the code to be patched, resumes
    the process and tries again.

    One case is not detected: a thread may be in a signal handler that interrupted the first instructions of a vDSO
    function. Each clock read spends only a few nanoseconds in those instructions.
    """
    spans = [(base + at + 1, base + at + JUMP_SIZE) for at, _ in layout.jumps]
    spans.append((base + layout.stub_at, base + layout.stub_at + len(layout.stub)))
    was_stopped = processes.stopped(pid)
    try:
        for attempt in range(ATTEMPTS):
            if not was_stopped:
                os.kill(pid, signal.SIGSTOP)
            if processes.wait_stopped([pid], STOP_TIMEOUT_S):
                raise CannotPatch(f"process {pid} did not stop within {STOP_TIMEOUT_S:g} s")
            if not any(start <= counter < end for counter in _program_counters(pid) for start, end in spans):
                yield
                return
            if was_stopped:
                break
            os.kill(pid, signal.SIGCONT)
            time.sleep(min(RUN_S_MIN * 2**attempt, RUN_S_MAX))
        raise CannotPatch(f"cannot patch process {pid}: it was executing a clock function each time it was stopped")
    finally:
        if not was_stopped:
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGCONT)


def _program_counters(pid: int) -> Iterator[int]:
    """Yields each thread's program counter, from the last field of /proc/PID/task/TID/syscall."""
    for thread in processes.threads(pid):
        try:
            text = Path(f"/proc/{pid}/task/{thread.pid}/syscall").read_text(encoding="ascii")
        except FileNotFoundError, ProcessLookupError:
            continue
        except PermissionError as refused:
            raise CannotPatch(f"no ptrace access to process {pid}") from refused
        if text.startswith("running"):
            raise CannotPatch(f"thread {thread.pid} of process {pid} is still running after SIGSTOP")
        yield int(text.split()[-1], 16)
