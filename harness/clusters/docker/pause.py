"""A tiny static program that sleeps forever. It keeps a container running even if the image has no `sleep`."""

from __future__ import annotations

import platform
import struct

from splitbrain.harness.contracts.errors import Unsupported

_MACHINES = {
    # mov eax, 34 (pause); syscall; jmp to the start
    "x86_64": (62, bytes.fromhex("b822000000 0f05 ebf7")),
    # mov x0..x3, 0; mov x8, 73 (ppoll); svc 0; b to the start
    "aarch64": (183, bytes.fromhex("000080d2 010080d2 020080d2 030080d2 280980d2 010000d4 faffff17")),
}
"""The ELF machine type and the program's machine code, for each architecture."""

_FILE_HEADER = struct.Struct("<16sHHIQQQIHHHHHH")
_PROGRAM_HEADER = struct.Struct("<IIQQQQQQ")
_BASE = 0x400000
_EXECUTABLE, _LOAD, _READ_AND_EXECUTE = 2, 1, 5


def executable() -> bytes:
    """Returns the sleeping program as a single-segment ELF file. Raises `Unsupported` except on x86-64 and ARM64."""
    if platform.machine() not in _MACHINES:
        raise Unsupported(
            f"the docker cluster runs compose files only on x86-64 and ARM64, not on {platform.machine()}"
        )
    machine, code = _MACHINES[platform.machine()]
    start = _FILE_HEADER.size + _PROGRAM_HEADER.size
    size = start + len(code)
    layout = (_FILE_HEADER.size, 0, 0, _FILE_HEADER.size, _PROGRAM_HEADER.size, 1, 0, 0, 0)
    header = _FILE_HEADER.pack(b"\x7fELF\x02\x01\x01", _EXECUTABLE, machine, 1, _BASE + start, *layout)
    return header + _PROGRAM_HEADER.pack(_LOAD, _READ_AND_EXECUTE, 0, _BASE, _BASE, size, size, 0x10000) + code
