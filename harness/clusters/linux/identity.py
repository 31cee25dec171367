"""A process identity that is never reused, for checking whether the creator of a resource is still alive.

Every resource that splitbrain creates is labelled with the identity of the controller. A later run can thus tell the
leftovers of dead runs from resources in use. A pid is not enough, because pids are reused. The identity therefore also
holds the pid namespace, the start time and the boot id. The start time (clock ticks since boot, field 22 in proc(5))
distinguishes processes within one boot, and the boot id distinguishes boots.
"""

from __future__ import annotations

import os
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from splitbrain.harness.clusters.linux import processes

_INITIAL_PID_NAMESPACE = 0xEFFFFFFC
"""The fixed inode of the initial pid namespace (PROC_PID_INIT_INO), from which every process is visible."""


@dataclass(frozen=True, slots=True)
class Identity:
    """The identity of a process. `str()` converts an identity to text that is safe in labels and comments, and `parse`
    converts that text back."""

    boot: str
    pid_namespace: int
    pid: int
    start_ticks: int

    def __str__(self) -> str:
        return f"{self.boot}:{self.pid_namespace}:{self.pid}:{self.start_ticks}"

    @classmethod
    def parse(cls, text: str) -> Identity:
        """Parses the result of `str()`. Raises ValueError for any other text."""
        boot, namespace, pid, start = text.split(":")
        return cls(boot, int(namespace), int(pid), int(start))

    @classmethod
    def own(cls) -> Identity:
        return cls.of(os.getpid())

    @classmethod
    def of(cls, pid: int) -> Identity:
        """Returns the identity of a visible process. Raises ProcessLookupError if it has exited."""
        return cls(boot_id(), _own_pid_namespace(), pid, processes.read(pid).start_ticks)

    def alive(self) -> bool:
        """Returns False only if the process is known to be dead.

        If the state of the process cannot be determined, the result is True. This keeps cleanup from removing resources
        that may still be in use.
        """
        if self.boot != boot_id():
            return False
        if self.pid_namespace != _own_pid_namespace():
            # The pid is meaningless in this namespace. The process is known to be dead only if all processes are
            # visible and none is in its namespace.
            return _own_pid_namespace() != _INITIAL_PID_NAMESPACE or bool(processes.in_namespace(self.pid_namespace))
        try:
            process = processes.read(self.pid)
        except ProcessLookupError:
            return False
        return process.start_ticks == self.start_ticks and process.state not in processes.DEAD_STATES


@cache
def boot_id() -> str:
    return Path("/proc/sys/kernel/random/boot_id").read_text(encoding="ascii").strip()


@cache
def _own_pid_namespace() -> int:
    return processes.pid_namespace(os.getpid())
