"""Words the part of a progress line that gives the share of the work that is done, and the time left."""

from __future__ import annotations

import math

_ESTIMATES_FROM_SHARE = 0.01
_ESTIMATES_FROM_S = 2.0
"""Before both are reached, the start of the worker processes would dominate an estimate."""

_STEP_S = 5
"""Seconds are rounded up to this step, so that the estimate does not flicker on a terminal."""


def share_and_time_left(share: float, elapsed_s: float, limit_s: float = math.inf, *, is_typical: bool = True) -> str:
    """Returns a text such as `42 % done, about 3 min left`, assuming that the rest of the work goes as fast.

    `share` is from 0 to 1. If a budget ends the work after `limit_s`, the share is at least that of the budget.
    Unless the work so far `is_typical` of the rest, there is no estimate.
    The text never says 100 %, because the command is still running.
    """
    share = min(max(share, elapsed_s / limit_s if limit_s else 1.0), 1.0)
    done = f"{min(math.floor(round(share * 100, 6)), 99)} % done"
    if share == 1:
        return f"{done}, finishing"
    if not is_typical or share < _ESTIMATES_FROM_SHARE or elapsed_s < _ESTIMATES_FROM_S:
        is_limited = math.isfinite(limit_s)
        return f"{done}, at most {_rounded(limit_s - elapsed_s)} left" if is_limited else f"{done}, time left unknown"
    return f"{done}, about {_rounded(elapsed_s * (1 - share) / share)} left"


def _rounded(seconds: float) -> str:
    """Formats a duration no more precisely than an estimate deserves."""
    stepped_s = math.ceil(round(seconds, 6) / _STEP_S) * _STEP_S
    if stepped_s < 120:
        return f"{max(stepped_s, _STEP_S)} s"
    minutes = round(seconds / 60)
    return f"{minutes} min" if minutes < 120 else f"{seconds / 3600:.1f} h"
