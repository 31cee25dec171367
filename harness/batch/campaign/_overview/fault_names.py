# mypy: disallow-any-explicit
"""The fault families in plain words."""

from __future__ import annotations

_WORDS = {
    "clock": "wrong clocks",
    "corruption": "damaged files",
    "dependency": "slow or broken connections",
    "disk": "disk errors",
    "kill": "kills",
    "limits": "scarce resources",
    "membership": "changes of membership",
    "operator": "operator commands",
    "packet": "lost or slow packets",
    "partition": "partitions",
    "pause": "pauses",
    "power": "power losses",
    "restart": "planned stops",
    "surge": "surges of load",
    "sweep": "lost or late messages",
    "sweep-kill": "kills during a request",
    "sweep-pause": "stalls during a request",
}


def in_words(family: str) -> str:
    """Returns a plural such as `wrong clocks`. A fault of another package keeps its own name."""
    return _WORDS.get(family, family)
