"""Measures the CPU time of a process tree by sampling, since `wait` does not report that of simulated programs."""

from __future__ import annotations

import os
from contextlib import suppress
from pathlib import Path

_PARENT, _USER, _SYSTEM, _START = 1, 11, 12, 19
"""Positions in /proc/PID/stat, counted from the field after the program's name."""


class CpuMeter:
    """The CPU time of a process and its descendants. What a process uses after its last sample is not counted."""

    def __init__(self, root: int) -> None:
        self._root = root
        self._ticks: dict[tuple[int, str], int] = {}

    def seconds(self) -> float:
        """Takes a sample, and returns the total so far."""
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
