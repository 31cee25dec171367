# mypy: disallow-any-explicit
"""The unusual conditions of a simulated run, such as a slow disk, and the plans without them.

Unlike a fault, a condition lasts for the whole run. A failure may need one although it needs no fault.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import NamedTuple

from splitbrain.harness.running.planning.plan import Plan


class _Delay(NamedTuple):
    """The cluster options that begin with `name`. Up to `usual_ms`, the delay is that of an ordinary machine."""

    name: str
    usual_ms: float
    words: str


_DELAYS = (
    _Delay("latency", 2, "a slow network (messages take up to {ms:g} ms)"),
    _Delay("sync", 2, "a slow disk (syncs take up to {ms:g} ms)"),
    _Delay("stall", 40, "a busy machine (threads stall for up to {ms:g} ms)"),
)


def unusual(plan: Plan) -> dict[str, str]:
    """Returns a description of each unusual condition of a plan, by its name."""
    longest_ms = {delay: plan.cluster.options.get(f"{delay.name}_ms_max", 0) for delay in _DELAYS}
    return {delay.name: delay.words.format(ms=ms) for delay, ms in longest_ms.items() if ms > delay.usual_ms}


def with_only(plan: Plan, names: Collection[str]) -> Plan:
    """Returns a plan in which the other unusual conditions have their default values."""
    prefixes = tuple(f"{name}_" for name in unusual(plan) if name not in names)
    options = {option: value for option, value in plan.cluster.options.items() if not option.startswith(prefixes)}
    return plan.model_copy(update={"cluster": plan.cluster.model_copy(update={"options": options})})
