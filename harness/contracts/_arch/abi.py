"""The description of how Linux programs call the kernel on one architecture."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass


class Listing:
    """Machine code beside its source, so that nodes need no assembler. A test checks that the two agree.

    Each line is either a label, or an instruction's bytes in hex, its source, and an optional comment after `;`.
    """

    def __init__(self, text: str) -> None:
        self.text = text
        self.code = b""
        self.labels: dict[str, int] = {}
        for line in text.strip().splitlines():
            word = line.split()[0]
            if word.endswith(":"):
                self.labels[word.removesuffix(":")] = len(self.code)
            else:
                self.code += bytes.fromhex(word)


@dataclass(frozen=True, slots=True, eq=False)
class Abi:
    """The conventions of an architecture. A register is an index into ptrace's general register set.

    - `audit_arch`: identifies native system calls to seccomp and ptrace.
    - `calls`: the numbers of system calls.
    - `number_register`: where a program puts the number of a call.
    - `saved_number_register`, `number_register_set`: where the kernel keeps that number during the call.
    - `call_size`: the size of the instruction that makes a call.
    - `vdso_functions`: the symbol of the vDSO that each label of `clock_code` replaces.
    - `jump`: takes a function's code and a distance, and returns a new beginning that jumps that far forward.
    - `clock_code`: see `harness.clusters.linux._clocks.vdso`.
    - `gate_code`: see `harness.clusters.linux._clocks.gate`.
    """

    audit_arch: int
    calls: Mapping[str, int]
    register_count: int
    argument_registers: tuple[int, ...]
    number_register: int
    saved_number_register: int
    number_register_set: int | None
    result_register: int
    program_counter: int
    call_size: int
    vdso_functions: Mapping[str, str]
    jump: Callable[[bytes, int], bytes]
    clock_code: Listing
    gate_code: Listing
