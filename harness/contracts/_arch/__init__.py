"""The processor architectures that splitbrain supports, and the facts in which they differ."""

from __future__ import annotations

import platform
from dataclasses import dataclass

from splitbrain.harness.contracts._arch import arm64, x86_64
from splitbrain.harness.contracts._arch.abi import Abi


@dataclass(frozen=True, slots=True)
class Architecture:
    """A processor architecture.

    - `name`: its name in messages and in stored runs.
    - `kernel_name`, `image_name`: its names in `uname -m` on Linux, and in container images.
    - `elf_machine`: the machine type in the header of its ELF files.
    - `sleep_forever`: the machine code of a Linux program that never wakes.
    - `abi`: its system calls and registers, and the machine code of clock faults.
    """

    name: str
    kernel_name: str
    image_name: str
    elf_machine: int
    sleep_forever: bytes
    abi: Abi


X86_64 = Architecture(
    name="x86-64",
    kernel_name="x86_64",
    image_name="amd64",
    elf_machine=62,
    # mov eax, 34 (pause); syscall; jmp to the start
    sleep_forever=bytes.fromhex("b822000000 0f05 ebf7"),
    abi=x86_64.ABI,
)
ARM64 = Architecture(
    name="arm64",
    kernel_name="aarch64",
    image_name="arm64",
    elf_machine=183,
    # mov x0..x3, 0; mov x8, 73 (ppoll); svc 0; b to the start
    sleep_forever=bytes.fromhex("000080d2 010080d2 020080d2 030080d2 280980d2 010000d4 faffff17"),
    abi=arm64.ABI,
)
ALL = (X86_64, ARM64)


def named(name: str) -> Architecture | None:
    """Returns the architecture that has `name` as any of its names, or None if it is not supported."""
    return next((one for one in ALL if name.lower() in (one.name, one.kernel_name, one.image_name)), None)


def image_name(name: str) -> str:
    """Returns the name that container images use for an architecture. An unknown name is returned unchanged."""
    known = named(name)
    return known.image_name if known else name


HOST = named(platform.machine())
"""This machine's architecture, or None if it is not supported."""

HOST_NAME = HOST.name if HOST else platform.machine()
