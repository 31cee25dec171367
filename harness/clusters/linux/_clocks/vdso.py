"""The patch of the vDSO, the kernel's code through which every process reads the time.

A write through /proc/PID/mem gives a process a private copy of the page. The patch fills the unused end of the vDSO
with the *clock code* (`Abi.clock_code`) and the seccomp filter, and makes each clock function jump to that code. The
code asks the kernel for the true time, and applies the `Setting` that precedes it.

The setting is guarded like a sequence lock. While its first byte is 1, a reader asks the tracer. A reader that sees the
version change tries again. All processes of a node therefore switch at the same instant, and a change of the rate never
makes a clock step back.
"""

from __future__ import annotations

import os
import struct
import sys
import time
from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import NamedTuple

from splitbrain.harness.clusters.linux import processes
from splitbrain.harness.clusters.linux._clocks import calls, elf
from splitbrain.harness.contracts import _arch
from splitbrain.harness.contracts._arch import Abi

SETTING = struct.Struct("<3xIqqq")
"""The version and the `Setting`, which follow the first byte of the clock code."""

EXEC_LOOKS = 25
EXEC_LOOK_S = 0.002
"""The interval between attempts to find a process's vDSO. The vDSO is briefly unmapped while a process executes a new
program."""


class CannotPatch(Exception):
    """An error that explains why the clock of a process cannot be patched."""


class Patch(NamedTuple):
    """The changes to a vDSO, `image`. Positions are offsets into it."""

    image: bytes
    code_at: int
    code: bytes
    seccomp_filter: bytes
    jumps: Mapping[int, bytes]

    @property
    def filter_at(self) -> int:
        return self.code_at + len(self.code)

    def splits_jump(self, at: int) -> bool:
        """Returns whether a thread that continues at this position would run only a part of a jump."""
        return any(start < at < start + len(jump) for start, jump in self.jumps.items())


def host_abi() -> Abi:
    """Returns the conventions of this machine. Raises `CannotPatch`."""
    if _arch.HOST is None or not sys.platform.startswith("linux"):
        raise CannotPatch(f"clock faults require Linux on x86-64 or arm64, not {sys.platform} on {_arch.HOST_NAME}")
    return _arch.HOST.abi


@cache
def own_patch() -> Patch:
    """Returns the patch for this kernel, whose vDSO is the same in every 64-bit process. Raises `CannotPatch`."""
    return plan(host_abi(), image_of(os.getpid()))


def plan(abi: Abi, image: bytes) -> Patch:
    """Returns the patch for a vDSO. Raises `CannotPatch`.

    If the padding at the end is too small, the patch also covers section headers, which only debuggers read.
    """
    try:
        symbols = elf.symbols(image)
    except ValueError as problem:
        raise CannotPatch(f"the vDSO cannot be read: {problem}") from problem
    code, seccomp_filter = abi.clock_code.code, calls.seccomp_filter(abi)
    code_at = (len(image) - len(code) - len(seccomp_filter)) // 16 * 16
    if code_at < elf.loaded_size(image):
        raise CannotPatch("the vDSO has no room for the clock code")
    jumps = {}
    for label, symbol in abi.vdso_functions.items():
        at, size = symbols.get(symbol, (0, 0))
        jumps[at] = abi.jump(image[at : at + size], code_at + abi.clock_code.labels[label] - at)
        if size < len(jumps[at]):
            raise CannotPatch(f"the vDSO function {symbol} is missing or too short to patch")
    return Patch(image, code_at, code, seccomp_filter, jumps)


def mapping(pid: int) -> tuple[int, int]:
    """Returns the start and end address of a process's vDSO. Raises ProcessLookupError or `CannotPatch`."""
    for _ in range(EXEC_LOOKS):
        found = _mapping(pid)
        if found is not None:
            return found
        time.sleep(EXEC_LOOK_S)
    raise CannotPatch(f"process {pid} has no vDSO")


def _mapping(pid: int) -> tuple[int, int] | None:
    try:
        lines = Path(f"/proc/{pid}/maps").read_text(encoding="utf-8", errors="replace").splitlines()
    except (FileNotFoundError, ProcessLookupError) as gone:
        raise ProcessLookupError(pid) from gone
    except PermissionError as refused:
        raise CannotPatch(f"no ptrace access to process {pid}") from refused
    if not lines and not processes.alive(pid):
        raise ProcessLookupError(pid)  # a zombie has no memory
    for line in lines:
        words = line.split(maxsplit=5)
        if words[-1] == "[vdso]":
            start, end = words[0].split("-")
            return int(start, 16), int(end, 16)
    return None


def image_of(pid: int) -> bytes:
    """Returns the contents of a process's vDSO. Raises ProcessLookupError or `CannotPatch`."""
    start, end = mapping(pid)
    try:
        with Path(f"/proc/{pid}/mem").open("rb", buffering=0) as memory:
            memory.seek(start)
            image = memory.read(end - start)
    except FileNotFoundError as gone:
        raise ProcessLookupError(pid) from gone
    except PermissionError as refused:
        raise CannotPatch(f"no ptrace access to process {pid}") from refused
    if len(image) != end - start:
        raise ProcessLookupError(pid)
    return image
