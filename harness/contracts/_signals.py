"""The names of Linux's signals, including the real-time ones, which `signal.Signals` lacks."""

from __future__ import annotations

import signal

_REAL_TIME_MIN = 34


def signal_name(number: int) -> str:
    """Returns a name such as `SIGTERM` or `SIGRTMIN+3`."""
    try:
        return signal.Signals(number).name
    except ValueError:
        return f"SIGRTMIN+{number - _REAL_TIME_MIN}" if number > _REAL_TIME_MIN else f"signal {number}"
