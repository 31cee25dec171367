"""Makes the runs of a claim with a loss window long enough to test it.

The claim protects only writes that are older than its window when a fault hits. The load therefore runs for longer than
the window before the first fault.
"""

from __future__ import annotations

from dataclasses import replace
from math import ceil

from splitbrain.harness.batch.campaign._search.drafting import Draft
from splitbrain.harness.batch.campaign._search.schedule import TrialSchedule
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace
from splitbrain.harness.contracts.units import duration_s
from splitbrain.harness.contracts.workload import LOSS_WINDOW
from splitbrain.harness.running.planning._loads.resting_keys import REGISTERS
from splitbrain.harness.running.planning.plan import Plan, PluginSpec

_PROTECTED_SHARE, _PROTECTED_S_MIN = 0.25, 4.0
"""The time in which the protected writes are made, as a share of the window. A load of registers leaves a key at least
every twentieth of its run, and only the last write of such a key shows a loss."""

_DEFAULT_WINDOW = "1s"
"""The window of a claim that omits the option `max`."""

_RATE_MIN = 5
"""The lowest rate to which the longer load is slowed. With fewer operations, short faults would meet none."""


def warm_up_s(space: SearchSpace, draft: Draft) -> float:
    """Returns the time that must precede a draft's faults. It is 0 if none is needed, or if the user leaves none."""
    windows = [claim.expect for claim in draft.checked if claim.expect.name == LOSS_WINDOW]
    if not windows or not draft.faults or isinstance(draft.schedule, TrialSchedule):
        return 0
    window_s = max(duration_s(window.options.get("max", _DEFAULT_WINDOW)) for window in windows)
    needed_s = round(window_s + max(_PROTECTED_SHARE * window_s, _PROTECTED_S_MIN), 1)
    return 0 if space.bounds.time_s and space.bounds.time_s <= needed_s else needed_s


def after_warm_up(space: SearchSpace, seconds: float) -> SearchSpace:
    """Returns the space for the part of a run that follows the warm-up, if the user has fixed the run's time."""
    if not (seconds and space.bounds.time_s):
        return space
    return replace(space, bounds=replace(space.bounds, time_s=space.bounds.time_s - seconds))


def with_warm_up(space: SearchSpace, plan: Plan, seconds: float) -> Plan:
    """Delays the faults of a plan. The longer load has about as many operations, and leaves its early writes alone."""
    if not seconds:
        return plan
    time_s, options = round(plan.time + seconds, 3), dict(plan.workload.options)
    options["rate"] = min(options["rate"], max(ceil(options["rate"] * plan.time / time_s), _RATE_MIN))
    options |= next(iter(space.revealing.get(plan.workload.name, ())), {})  # such as a queue without consumers
    if plan.workload.name in REGISTERS:
        options.pop("keys", None)
    fields = {
        "time": time_s,
        "warm_up": seconds if plan.nemeses else 0.0,
        "script": [entry.model_copy(update={"at": round(entry.at + seconds, 3)}) for entry in plan.script],
        "workload": PluginSpec(name=plan.workload.name, options=options),
    }
    return plan.model_copy(update=fields)
