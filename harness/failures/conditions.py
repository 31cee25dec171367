# mypy: disallow-any-explicit
"""The plans that show which of its conditions a failure needs, such as a slow disk, a stall or a loss of unsynced data.

Unlike a fault, a condition lasts for the whole run. A failure may need one although it needs no fault.
"""

from collections.abc import Callable, Collection, Mapping
from typing import NamedTuple

from splitbrain.harness.batch.attempts import Attempt
from splitbrain.harness.contracts import abilities
from splitbrain.harness.contracts.abilities import Place
from splitbrain.harness.contracts.aimed_faults import TRIGGER
from splitbrain.harness.explaining.cause import NOISE_IN_WORDS
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.plans.script import Entry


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


def unusual_conditions(plan: Plan) -> dict[str, str]:
    """Returns a description of each unusual condition of a plan, by its name."""
    longest_ms = {delay: plan.cluster.options.get(f"{delay.name}_ms_max", 0) for delay in _DELAYS}
    delays = {delay.name: delay.words.format(ms=ms) for delay, ms in longest_ms.items() if ms > delay.usual_ms}
    return {option: NOISE_IN_WORDS[option] for option in noise_in(plan)} | delays


def noise_in(plan: Plan) -> list[str]:
    """Returns the options of the kinds of noise that a plan has."""
    return [option for option in abilities.NOISE_OPTIONS if plan.cluster.options.get(option)]


def with_only_conditions(plan: Plan, names: Collection[str]) -> Plan:
    """Returns a plan in which the other unusual conditions have their default values."""
    return without_conditions(plan, [name for name in unusual_conditions(plan) if name not in names])


def without_conditions(plan: Plan, names: Collection[str]) -> Plan:
    """Returns a plan in which some conditions have their default values."""

    def condition_of(option: str) -> str:
        return option if option in abilities.NOISE_OPTIONS else option.partition("_")[0]

    options = {option: value for option, value in plan.cluster.options.items() if condition_of(option) not in names}
    return plan.model_copy(update={"cluster": plan.cluster.model_copy(update={"options": options})})


def with_options(plan: Plan, options: Mapping[str, int]) -> Plan:
    """Returns a plan whose cluster has some other options."""
    cluster = plan.cluster.model_copy(update={"options": {**plan.cluster.options, **options}})
    return plan.model_copy(update={"cluster": cluster})


# Replaces the power losses of a plan by kills.
#
# A power loss also ends the process. If that suffices for a failure, no sync would prevent it.

POWER, _KILL = "power", "kill"

_OF_BOTH = ("targets", "when", "aim")
"""The options, besides the trigger, that choose the nodes and the moment of a power loss."""


def with_kills(plan: Plan) -> Plan | None:
    """Returns a plan whose script kills the same nodes at the same moments, or None if it has no power loss.

    A Python store gets none either. Its kill loses unsynced data too, and so would show nothing.
    """
    if plan.nemeses or all(entry.family != POWER for entry in plan.script):
        return None
    if not resolve(plan).cluster_class.is_supervised:
        return None
    script = [_as_kill(entry) if entry.family == POWER else entry for entry in plan.script]
    return plan.model_copy(update={"script": [entry.model_copy(update={"id": None}) for entry in script]})


def _as_kill(power_loss: Entry) -> Entry:
    options = {name: value for name, value in power_loss.options.items() if name in _OF_BOTH}
    if trigger := power_loss.options.get(TRIGGER):
        options[TRIGGER] = {name: value for name, value in trigger.items() if name != "outcome"}
    return power_loss.model_copy(update={"family": _KILL, "options": options})


# Finds the one stall or split that a failure needs.
#
# A run that keeps only its first stalls or splits is unchanged until the next one would be due. A bisection therefore
# ends with two runs that differ in a single one, and of which only one fails.

Replay = Callable[[Plan], Attempt | None]
"""Runs a plan, or returns None if the budget has no room for it."""


def needed_place(plan: Plan, option: str, replay: Replay) -> Place | None:
    """Returns the last stall or split with which a plan fails, if the replay without it did not fail."""
    failing = replay(plan)
    if failing is None or not failing.shows_failure or option not in failing.noise:
        return None
    without: Attempt | None = None
    # The first replay had no limit, so it has not described its last stall or split.
    too_few, enough = -1, failing.noise[option]["count"] + 1
    while enough - too_few > 1:
        middle = (too_few + enough) // 2
        if (attempt := replay(with_options(plan, {option: middle}))) is None:
            return None
        if attempt.shows_failure:
            failing, enough = attempt, middle
        else:
            without, too_few = attempt, middle
    return failing.noise[option]["last"] if without and without.shows_absence else None
