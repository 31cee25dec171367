"""Inspection of the vDSO, the kernel code through which a process reads the time. This module reads the vDSO of a
process and finds space in it for the clock patch (see `stub`)."""

from __future__ import annotations

import os
import platform
import sys
from dataclasses import dataclass
from functools import cache

from splitbrain._compat.clocks import stub
from splitbrain.harness.clusters.linux._clocks import elf
from splitbrain.harness.clusters.linux._clocks.vdso import EXEC_LOOK_S as EXEC_LOOK_S
from splitbrain.harness.clusters.linux._clocks.vdso import EXEC_LOOKS as EXEC_LOOKS
from splitbrain.harness.clusters.linux._clocks.vdso import CannotPatch as CannotPatch
from splitbrain.harness.clusters.linux._clocks.vdso import image_of as image_of
from splitbrain.harness.clusters.linux._clocks.vdso import mapping as mapping

JUMP_SIZE = 5


@dataclass(frozen=True, slots=True)
class Layout:
    """The layout of this kernel's vDSO, which is the same in every 64-bit process.

    `image` is the unpatched vDSO. `stub` is the code of the clock patch, and belongs at offset `stub_at`. `jumps` lists
    the offset and bytes of each jump from a vDSO function to the stub.
    """

    image: bytes
    stub_at: int
    stub: bytes
    jumps: tuple[tuple[int, bytes], ...]

    def original(self, at: int) -> bytes:
        """Returns the original bytes that the jump at offset `at` overwrites."""
        return self.image[at : at + JUMP_SIZE]


@cache
def own_layout() -> Layout:
    """Returns the layout of this kernel's vDSO, read from the current process. Raises `CannotPatch`."""
    if not sys.platform.startswith("linux") or platform.machine() != "x86_64":
        raise CannotPatch(f"clock faults require x86-64 Linux, but this is {platform.machine()} {sys.platform}")
    return plan(image_of(os.getpid()))


def plan(image: bytes) -> Layout:
    """Returns the patch layout for a vDSO image. Raises `CannotPatch` if the image has no space for the stub, or lacks
    one of the functions to patch."""
    code, entries = stub.assemble()
    # Leave a 16-byte gap, since trailing zeros may belong to the last used data, and then align to 16 bytes.
    stub_at = (len(image.rstrip(b"\0")) + 16 + 15) // 16 * 16
    if stub_at + len(code) > len(image):
        raise CannotPatch(f"the vDSO has no room for {len(code)} bytes of code")
    try:
        found = elf.symbols(image)
    except ValueError as problem:
        raise CannotPatch(f"the vDSO cannot be read: {problem}") from problem
    jumps = []
    for name in stub.FUNCTIONS:
        at, size = found.get(f"__vdso_{name}", (0, 0))
        if size < JUMP_SIZE:
            raise CannotPatch(f"the vDSO function __vdso_{name} is missing or too short to patch")
        distance = stub_at + entries[name] - (at + JUMP_SIZE)
        jumps.append((at, b"\xe9" + distance.to_bytes(4, "little", signed=True)))
    return Layout(image, stub_at, code, tuple(jumps))


def is_patched(image: bytes, layout: Layout) -> bool:
    """Returns whether a modified vDSO image contains splitbrain's clock patch."""
    code_at = layout.stub_at + stub.CODE_AT
    return image[layout.stub_at :].startswith(stub.MAGIC) and image[code_at:].startswith(layout.stub[stub.CODE_AT :])
