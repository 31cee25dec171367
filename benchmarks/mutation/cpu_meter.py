"""Measures the CPU time of a process tree by sampling /proc, because `wait` omits simulated programs' CPU time."""

from __future__ import annotations

import os
from contextlib import suppress
from pathlib import Path

_PARENT, _USER, _SYSTEM, _START = 1, 11, 12, 19
"""Field positions in /proc/PID/stat, counted from the first field after the program's name."""


class CpuMeter:
    """A meter that samples the CPU time of a process tree. The meter misses time used after a process's last sample."""

    def __init__(self, root: int) -> None:
        self._root = root
        self._ticks: dict[tuple[int, str], int] = {}

    def seconds(self) -> float:
        """Samples the process tree, and returns its total CPU time so far in seconds."""
        fields: dict[int, list[str]] = {}
        children: dict[int, list[int]] = {}
        for stat in Path("/proc").glob("[0-9]*/stat"):
            with suppress(OSError, IndexError):
                found, pid = stat.read_text().rpartition(")")[2].split(), int(stat.parent.name)
                children.setdefault(int(found[_PARENT]), []).append(pid)
                fields[pid] = found
        tree = [self._root] if self._root in fields else []
        for pid in tree:
            tree += children.pop(pid, [])
            self._ticks[pid, fields[pid][_START]] = int(fields[pid][_USER]) + int(fields[pid][_SYSTEM])
        return sum(self._ticks.values()) / os.sysconf("SC_CLK_TCK")
