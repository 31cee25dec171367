"""Counts the CPU time of a command and of all its descendants.

Unlike `wait`, this works while the command runs, and includes the simulated programs of releases up to 0.6.
"""

import ctypes
import os
import struct
import subprocess
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

_PERF_EVENT_OPEN = 241 if os.uname().machine == "aarch64" else 298
_SOFTWARE, _TASK_CLOCK = 1, 1
_INHERIT, _EXCLUDE_KERNEL, _EXCLUDE_HYPERVISOR = 1 << 1, 1 << 5, 1 << 6
"""Users without privileges must exclude the kernel. The task clock includes the time in the kernel all the same."""


@dataclass(frozen=True, slots=True)
class Measured:
    """What a command used and printed."""

    cpu_s: float
    output: str


def measure(words: Sequence[str], folder: Path, variables: Mapping[str, str] | None = None) -> Measured:
    """Runs a command in `folder` to its end."""
    with counting(words, folder, variables or {}, stdout=subprocess.PIPE) as (process, read_cpu_s):
        assert process.stdout
        output = process.stdout.read().decode()
        process.wait()
        return Measured(read_cpu_s(), output)


@contextmanager
def counting(
    words: Sequence[str], folder: Path, variables: Mapping[str, str], **streams: Any
) -> Iterator[tuple[subprocess.Popen[bytes], Callable[[], float]]]:
    """Starts a command in `folder`. Yields its process, and a function that returns the CPU seconds used so far.

    Needs root, or `kernel.perf_event_paranoid` of at most 2.
    """
    held = ["sh", "-c", 'read go && exec "$@"', "sh", *words]
    env = {**os.environ, **variables}
    with subprocess.Popen(held, cwd=folder, env=env, stdin=subprocess.PIPE, **streams) as process:
        assert process.stdin
        with os.fdopen(_open_counter(process.pid), "rb", buffering=0) as counter:
            process.stdin.write(b"\n")
            process.stdin.close()
            yield process, lambda: struct.unpack("Q", counter.read(8))[0] / 1e9


def _open_counter(pid: int) -> int:
    flags = _INHERIT | _EXCLUDE_KERNEL | _EXCLUDE_HYPERVISOR
    settings = struct.pack("IIQ24xQ16x", _SOFTWARE, 64, _TASK_CLOCK, flags)
    library = ctypes.CDLL(None, use_errno=True)
    counter: int = library.syscall(_PERF_EVENT_OPEN, settings, pid, -1, -1, ctypes.c_ulong(0))
    if counter < 0:
        raise SystemExit(f"cannot count CPU time with perf_event_open: {os.strerror(ctypes.get_errno())}")
    return counter
