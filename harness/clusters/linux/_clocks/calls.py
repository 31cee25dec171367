"""The system calls that the tracer must see, and the seccomp filter that stops a program at them."""

from __future__ import annotations

import struct
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from splitbrain.harness.clusters.linux._clocks.setting import WALL_CLOCKS
from splitbrain.harness.contracts._arch import Abi

ABSOLUTE = 1
"""TIMER_ABSTIME, and TFD_TIMER_ABSTIME."""

_MARK = 0x5B1C0000
"""The unused third argument of `clock_gettime` by which the clock code asks for the true time."""

_WORD = 0xFFFFFFFF
_PR_SET_PTRACER = 0x59616D61
_FUTEX_PRIVATE, _FUTEX_REALTIME = 128, 256
_LOCK_PI, _WAIT_BITSET, _WAIT_REQUEUE_PI, _LOCK_PI2 = 6, 9, 11, 13
_FUTEX_WAITS = (_LOCK_PI, *(wait | _FUTEX_REALTIME for wait in (_WAIT_BITSET, _WAIT_REQUEUE_PI, _LOCK_PI2)))


class _Test(NamedTuple):
    """A test of whether the masked lower half of an argument is among `values`, or, if `negated`, is not."""

    argument: int
    values: Sequence[int]
    mask: int = _WORD
    negated: bool = False

    def holds(self, arguments: Sequence[int]) -> bool:
        return (arguments[self.argument] & self.mask in self.values) != self.negated


_TRACED: Mapping[str, Sequence[_Test]] = {
    "futex": [_Test(1, _FUTEX_WAITS, mask=_WORD ^ _FUTEX_PRIVATE), _Test(3, [0], negated=True)],
    "clock_gettime": [_Test(2, [_MARK], negated=True), _Test(0, WALL_CLOCKS)],
    "gettimeofday": [],
    "time": [],
    "adjtimex": [],
    "clock_adjtime": [_Test(0, [0])],
    "clock_nanosleep": [_Test(1, [ABSOLUTE]), _Test(0, WALL_CLOCKS)],
    "futex_wait": [_Test(5, [0])],
    "futex_waitv": [_Test(4, [0])],
    "mq_timedsend": [],
    "mq_timedreceive": [],
    "timer_settime": [],
    "timerfd_settime": [_Test(1, [ABSOLUTE], mask=ABSOLUTE)],
    **dict.fromkeys(("stat", "lstat", "fstat", "newfstatat", "statx"), ()),
    **dict.fromkeys(("utime", "utimes", "futimesat", "utimensat"), ()),
    "io_uring_enter": [],
    "ptrace": [],
    "prctl": [_Test(0, [_PR_SET_PTRACER])],
}


def is_traced(name: str, arguments: Sequence[int]) -> bool:
    """Returns whether the filter stops a call."""
    return name in _TRACED and all(test.holds(arguments) for test in _TRACED[name])


def is_resumed_futex(name: str, arguments: Sequence[int]) -> bool:
    """Returns whether the kernel resumes a wait on a futex, with a wall-clock deadline that it has saved.

    The original call is known only by its arguments, of which the last is FUTEX_BITSET_MATCH_ANY.
    """
    return name == "restart_syscall" and is_traced("futex", arguments) and arguments[5] & _WORD == _WORD


INSTRUCTION = struct.Struct("<HBBI")
_LOAD, _AND, _JUMP_IF_EQUAL, _RETURN = 0x20, 0x54, 0x15, 0x06
_NUMBER_AT, _ARCH_AT, _ARGUMENTS_AT = 0, 4, 16
_RESULTS = {"allow": 0x7FFF0000, "trace": 0x7FF00000}


class _Instruction(NamedTuple):
    """A BPF instruction. A jump leads to a label, or by default to the next instruction."""

    code: int
    operand: int
    if_true: str = ""
    if_false: str = ""


def seccomp_filter(abi: Abi) -> bytes:
    """Returns the filter as a classic BPF program."""
    program: list[_Instruction | str] = [
        _Instruction(_LOAD, _ARCH_AT),
        _Instruction(_JUMP_IF_EQUAL, abi.audit_arch, if_false="allow"),
        _Instruction(_LOAD, _NUMBER_AT),
    ]
    for name, tests in _TRACED.items():
        if name not in abi.calls:
            continue
        steps = [*(f"{name} {place}" for place in range(len(tests))), "trace"]
        program.append(_Instruction(_JUMP_IF_EQUAL, abi.calls[name], steps[0], f"after {name}"))
        for place, test in enumerate(tests):
            program += [steps[place], *_compiled(test, then=steps[place + 1])]
        program.append(f"after {name}")
    for label, result in _RESULTS.items():
        program += [label, _Instruction(_RETURN, result)]
    return _assembled(program)


def _compiled(test: _Test, *, then: str) -> list[_Instruction]:
    found, absent = ("allow", then) if test.negated else (then, "allow")
    code = [_Instruction(_LOAD, _ARGUMENTS_AT + 8 * test.argument)]
    if test.mask != _WORD:
        code.append(_Instruction(_AND, test.mask))
    code += [_Instruction(_JUMP_IF_EQUAL, value, found) for value in test.values[:-1]]
    return [*code, _Instruction(_JUMP_IF_EQUAL, test.values[-1], found, absent)]


def _assembled(program: Sequence[_Instruction | str]) -> bytes:
    instructions: list[_Instruction] = []
    labels = {}
    for item in program:
        if isinstance(item, str):
            labels[item] = len(instructions)
        else:
            instructions.append(item)
    code = b""
    for following, one in enumerate(instructions, 1):
        jumps = (labels[label] - following if label else 0 for label in (one.if_true, one.if_false))
        code += INSTRUCTION.pack(one.code, *jumps, one.operand)
    return code
