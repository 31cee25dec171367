"""Swarm testing: each simulated run gets its own network latency, sync time and thread stalls.

A defect often needs one condition to be extreme for a whole run, such as syncs that take longer than a round trip. Runs
that all use the default conditions never meet it (Groce et al., "Swarm Testing", ISSTA 2012).
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from random import Random
from typing import Any

from splitbrain.harness.contracts.option_signatures import options_of

Options = Mapping[str, Any]


@dataclass(frozen=True, slots=True)
class Condition:
    """The possible values of one simulator setting, such as network latency.

    Every system must cope with the `ordinary` values. The `slow` values may violate a system's timing assumptions.
    """

    ordinary: Sequence[Options]
    slow: Sequence[Options] = ()


def _ms(what: str, least: float, most: float, **more: Any) -> Options:
    return {f"{what}_ms_min": least, f"{what}_ms_max": most, **more}


LATENCY = Condition(({}, _ms("latency", 0.05, 0.2)), (_ms("latency", 2, 10), _ms("latency", 1, 40)))
SYNC = Condition(({}, _ms("sync", 0.5, 2)), (_ms("sync", 2, 10), _ms("sync", 10, 40)))
STALLS = Condition(
    ({}, {"stall_reads": 0}, _ms("stall", 1, 5, stall_reads=100)),
    (_ms("stall", 20, 80, stall_reads=500), _ms("stall", 50, 300, stall_reads=3000)),
)
CONDITIONS = (LATENCY, SYNC, STALLS)


def cluster_options(cluster: type, random: Random, *, slow: bool, prefers: Sequence[Condition] = ()) -> dict[str, Any]:
    """Returns random latency, sync and stall options. Omits options that the class `cluster` does not accept.

    Slow values are used only if `slow` is true. The conditions in `prefers` are then always slow.
    """
    known = {option.name for option in options_of(cluster)}
    values = [
        (one.slow if one in prefers else [*one.ordinary, *one.slow]) if slow else one.ordinary for one in CONDITIONS
    ]
    drawn = [random.choice(one) for one in values]
    return {name: value for options in drawn if options.keys() <= known for name, value in options.items()}
