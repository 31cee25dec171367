"""The statistics of a verification.

A fix is confirmed when the new build fails less than a quarter as often as the old one. Two errors can confirm a wrong
fix, and each gets half of the allowed probability:

1. The old rate is overestimated. Its Clopper-Pearson lower bound prevents that. The bound also holds when measuring
   stops at a fixed number of failures.
2. The new build passes by luck. If a share p of its runs fail, n runs all pass with probability (1 - p)^n.
"""

from __future__ import annotations

import math

from splitbrain.harness.batch.gate.confidence import runs_for

RARER = 4
"""The factor by which a fix must make the failure rarer."""

_BISECTIONS = 50


def lowest_rate(failed: int, runs: int, confidence: float) -> float:
    """Returns a lower bound on the failure rate: the rate at which `failed` or more failures become plausible."""
    low, high = 0.0, failed / runs if runs else 0.0
    for _ in range(_BISECTIONS if failed else 0):
        rate = (low + high) / 2
        fewer = sum(math.comb(runs, k) * rate**k * (1 - rate) ** (runs - k) for k in range(failed))
        low, high = (rate, high) if fewer > confidence else (low, rate)
    return low


def runs_needed(failed: int, runs: int, confidence: float) -> int | None:
    """Returns how many runs of the new build must pass. Returns None if the old build never failed."""
    each = 1 - (1 - confidence) / 2
    return runs_for(each, lowest_rate(failed, runs, each) / RARER) if failed else None
