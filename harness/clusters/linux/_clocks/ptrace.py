"""The requests of ptrace(2) that the tracer uses. Each raises ProcessLookupError if the thread has been killed."""

from __future__ import annotations

import ctypes
import os
import struct
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from typing import Any

from splitbrain.harness.clusters.linux._clocks.vdso import host_abi

CONT, SYSCALL, SETOPTIONS, SEIZE, INTERRUPT, LISTEN = 7, 24, 0x4200, 0x4206, 0x4207, 0x4208
DETACH, _GETSIGINFO = 17, 0x4202
_GETREGSET, _SETREGSET, _GET_SYSCALL_INFO = 0x4204, 0x4205, 0x420E
_GENERAL_REGISTERS = 1

EVENT_EXEC, EVENT_SECCOMP, EVENT_STOP = 4, 7, 128
SYSCALL_STOP = 0x85

OPTIONS = 0x100091
"""TRACESYSGOOD, TRACEEXEC, TRACESECCOMP and EXITKILL. Without a tracer, the filtered calls would fail."""

FOLLOW_CHILDREN = 0xE
"""TRACEFORK, TRACEVFORK and TRACECLONE."""

_INFO = struct.Struct("<B3xI8xQq6Q")
_ENTRY, _EXIT = 1, 2

_SCRATCH_DEPTH = 128 + 32
"""The red zone below the stack pointer, and room for an itimerspec."""

_ABI = host_abi()
_NAMES = {number: name for name, number in _ABI.calls.items()}
_Words = ctypes.c_int64 * _ABI.register_count
_Vector = ctypes.c_uint64 * 2

_libc = ctypes.CDLL(None, use_errno=True)
_libc.ptrace.argtypes = (ctypes.c_int, ctypes.c_int, ctypes.c_void_p, ctypes.c_void_p)


def request(kind: int, tid: int, data: Any = 0, *, address: int = 0) -> None:
    _checked(_libc.ptrace(kind, tid, address, data))


def is_from_kernel(tid: int) -> bool:
    """Returns whether the signal at which a thread has stopped was not sent by a process."""
    info = (ctypes.c_int * 32)()
    request(_GETSIGINFO, tid, info)
    _number, _error, code, *_ = info
    return bool(code > 0)


def own_call(name: str, *arguments: int | bytes | None) -> int:
    """Makes a system call in the tracer itself. Raises OSError."""
    return _checked(_libc.syscall(_ABI.calls[name], *arguments))


@contextmanager
def borrowed(pid: int, fd: int) -> Iterator[int]:
    """Yields a copy of a traced process's descriptor. Raises OSError."""
    with ExitStack() as opened:
        pidfd = own_call("pidfd_open", pid, 0)  # a Python that was built for an old kernel lacks `os.pidfd_open`
        opened.callback(os.close, pidfd)
        copy = own_call("pidfd_getfd", pidfd, fd, 0)
        opened.callback(os.close, copy)
        yield copy


def _checked(result: int) -> int:
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


class Call:
    """The system call at which a thread has stopped. `scratch` is unused memory on the thread's stack."""

    def __init__(self, tid: int) -> None:
        info = ctypes.create_string_buffer(_INFO.size)
        request(_GET_SYSCALL_INFO, tid, info, address=_INFO.size)
        stop, arch, stack, number, *arguments = _INFO.unpack(info.raw)
        self.is_entry: bool = stop == _ENTRY
        self.is_exit: bool = stop == _EXIT
        self.is_native: bool = arch == _ABI.audit_arch
        self.name = _NAMES.get(number, "")
        self.arguments: Sequence[int] = arguments
        self.scratch: int = stack - _SCRATCH_DEPTH


class Registers:
    """A copy of the registers of a thread that has stopped at a system call. `store` writes it back."""

    def __init__(self, tid: int) -> None:
        self._tid = tid
        self._words = _Words()
        self._transfer(_GETREGSET, _GENERAL_REGISTERS, self._words)

    @property
    def result(self) -> int:
        return int(self._words[_ABI.result_register])

    @result.setter
    def result(self, value: int) -> None:
        self._words[_ABI.result_register] = value

    def set_argument(self, place: int, value: int) -> None:
        self._words[_ABI.argument_registers[place]] = value

    def replace_call(self, name: str, arguments: Sequence[int]) -> None:
        """Makes the thread, which is entering a call, make another one in its place."""
        self._words[_ABI.saved_number_register] = _ABI.calls[name]
        for place, value in enumerate(arguments):
            self.set_argument(place, value)
        self.store()
        if _ABI.number_register_set is not None:
            self._transfer(_SETREGSET, _ABI.number_register_set, ctypes.c_int(_ABI.calls[name]))

    def repeat_call(self) -> None:
        """Makes the thread, which is leaving a call, make the call at whose entry this copy was taken."""
        self._words[_ABI.number_register] = self._words[_ABI.saved_number_register]
        self._words[_ABI.program_counter] -= _ABI.call_size
        self.store()

    def store(self) -> None:
        self._transfer(_SETREGSET, _GENERAL_REGISTERS, self._words)

    def _transfer(self, kind: int, register_set: int, data: Any) -> None:
        request(kind, self._tid, _Vector(ctypes.addressof(data), ctypes.sizeof(data)), address=register_set)
