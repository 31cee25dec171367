"""A tiny static program that sleeps forever. It keeps a container running even if the image has no `sleep`."""

from __future__ import annotations

import struct

from splitbrain.harness.contracts import _arch
from splitbrain.harness.contracts.errors import Unsupported

_FILE_HEADER = struct.Struct("<16sHHIQQQIHHHHHH")
_PROGRAM_HEADER = struct.Struct("<IIQQQQQQ")
_BASE = 0x400000
_EXECUTABLE, _LOAD, _READ_AND_EXECUTE = 2, 1, 5


def executable(code: bytes = b"") -> bytes:
    """Returns `code`, or else the sleeping program, as an ELF file. Raises `Unsupported` except on x86-64 and arm64."""
    if _arch.HOST is None:
        raise Unsupported(f"the docker cluster runs compose files only on x86-64 and arm64, not on {_arch.HOST_NAME}")
    machine, code = _arch.HOST.elf_machine, code or _arch.HOST.sleep_forever
    start = _FILE_HEADER.size + _PROGRAM_HEADER.size
    size = start + len(code)
    layout = (_FILE_HEADER.size, 0, 0, _FILE_HEADER.size, _PROGRAM_HEADER.size, 1, 0, 0, 0)
    header = _FILE_HEADER.pack(b"\x7fELF\x02\x01\x01", _EXECUTABLE, machine, 1, _BASE + start, *layout)
    return header + _PROGRAM_HEADER.pack(_LOAD, _READ_AND_EXECUTE, 0, _BASE, _BASE, size, size, 0x10000) + code
