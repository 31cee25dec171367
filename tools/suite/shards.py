"""Divides the long tier into shards of equal cost, without collecting it."""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import dataclass, field
from itertools import groupby

from tools.suite.durations import UNMEASURED_S, file_of

SHARD_S = 540
"""The sum of a shard's durations: five minutes of two cores, less a tenth for starting workers."""

BATCH_S_MAX = SHARD_S / 10
"""Neighbouring cases stay together up to this cost, to share fixtures. Larger batches would make shards uneven."""

ARM64 = "arm64"
"""The name of a shard without a number. Its tests share a machine that takes longer to build than a shard may run."""


def is_emulated(case: str) -> bool:
    """Returns whether a case belongs to the shard `ARM64`."""
    return case.startswith("tests/arm64/")


@dataclass
class Batch:
    cases: list[str] = field(default_factory=list)
    seconds: float = 0.0

    def add(self, cases: list[str], seconds: float) -> None:
        self.cases += cases
        self.seconds += seconds


def split(durations: Mapping[str, float | None], count: int | None = None) -> list[list[str]]:
    """Returns the cases of `count` numbered shards; by default, of as many as the cost requires."""
    batches = _batches({case: seconds for case, seconds in durations.items() if not is_emulated(case)})
    if count is None:
        count = max(1, math.ceil(sum(batch.seconds for batch in batches) / SHARD_S))
    shards = [Batch() for _ in range(count)]
    for batch in sorted(batches, key=lambda batch: batch.seconds, reverse=True):
        cheapest = min(shards, key=lambda shard: shard.seconds)
        cheapest.add(batch.cases, batch.seconds)
    return [shard.cases for shard in shards]


def _batches(durations: Mapping[str, float | None]) -> list[Batch]:
    batches = []
    for _, cases in groupby(sorted(durations), file_of):
        current = None
        for case in cases:
            seconds = durations[case]
            if seconds is None:
                batches.append(Batch([case], UNMEASURED_S))
                continue
            if current is None or current.seconds + seconds > BATCH_S_MAX:
                current = Batch()
                batches.append(current)
            current.add([case], seconds)
    return batches
