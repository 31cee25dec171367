"""An amount of wall time and CPU time: what a run costs, or what a budget allows."""

from __future__ import annotations

import os
import time
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Cost:
    wall_s: float = 0.0
    cpu_s: float = 0.0

    def __add__(self, other: Cost) -> Cost:
        return Cost(self.wall_s + other.wall_s, self.cpu_s + other.cpu_s)

    def __sub__(self, other: Cost) -> Cost:
        return Cost(self.wall_s - other.wall_s, self.cpu_s - other.cpu_s)

    def __mul__(self, factor: float) -> Cost:
        return Cost(self.wall_s * factor, self.cpu_s * factor)

    def is_below(self, limit: Cost) -> bool:
        return self.wall_s < limit.wall_s and self.cpu_s < limit.cpu_s

    def at_most(self, limit: Cost) -> Cost:
        return Cost(min(self.wall_s, limit.wall_s), min(self.cpu_s, limit.cpu_s))


def process_cpu_s() -> float:
    """Returns the CPU time of this process and of its children that have ended, including simulated programs."""
    times = os.times()
    return times.user + times.system + times.children_user + times.children_system


def process_clocks() -> Cost:
    """Reads both clocks of this process. The difference between two readings is the cost of the work between them."""
    return Cost(time.monotonic(), process_cpu_s())
