# mypy: disallow-any-explicit
"""The unusual conditions of a simulated run, such as a slow disk, and the plans without them.

Unlike a fault, a condition lasts for the whole run. A failure may need one although it needs no fault.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import NamedTuple

from splitbrain.harness._explaining.noise import NOISE_IN_WORDS
from splitbrain.harness.contracts._abilities import noise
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
    delays = {delay.name: delay.words.format(ms=ms) for delay, ms in longest_ms.items() if ms > delay.usual_ms}
    return {option: NOISE_IN_WORDS[option] for option in noise_in(plan)} | delays


def noise_in(plan: Plan) -> list[str]:
    """Returns the options of the kinds of noise that a plan has."""
    return [option for option in noise.OPTIONS if plan.cluster.options.get(option)]


def with_only(plan: Plan, names: Collection[str]) -> Plan:
    """Returns a plan in which the other unusual conditions have their default values."""
    return without(plan, [name for name in unusual(plan) if name not in names])


def without(plan: Plan, names: Collection[str]) -> Plan:
    """Returns a plan in which some conditions have their default values."""

    def condition_of(option: str) -> str:
        return option if option in noise.OPTIONS else option.partition("_")[0]

    options = {option: value for option, value in plan.cluster.options.items() if condition_of(option) not in names}
    return plan.model_copy(update={"cluster": plan.cluster.model_copy(update={"options": options})})


def with_options(plan: Plan, options: Mapping[str, int]) -> Plan:
    """Returns a plan whose cluster has some other options."""
    cluster = plan.cluster.model_copy(update={"options": {**plan.cluster.options, **options}})
    return plan.model_copy(update={"cluster": cluster})
