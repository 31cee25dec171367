# mypy: disallow-any-explicit
"""The plans whose variations should show a failure again and again, and the forms of them that test a fix.

The smallest failing run may owe its failure to luck. A plan that repeats its faults, or the recorded plan with dozens
of them, has more chances in each run.
"""

import math
from collections.abc import Collection, Iterator

from splitbrain.harness.contracts.aimed_faults import ANY_POINT, TRIGGER
from splitbrain.harness.explaining.cause import FEW_FAULTS
from splitbrain.harness.failures.conditions import noise_in, with_options
from splitbrain.harness.failures.failing_run import (
    FailingRun,
    keys_of,
    with_drawn_load,
    with_keys,
    without_failover_waits,
)
from splitbrain.harness.history.faults import family_of
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.operations import Step
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.plans.script import Entry, by_id, number_of, with_ids, within_load
from splitbrain.harness.plans.variations import is_hit

_REPEATS = 4
"""Four chances of 30 % each make a plan that fails in three runs of four."""

_IN_EACH_FAULT, _BACKGROUND_S_MIN, _BACKGROUND_S_MAX = 4, 0.02, 0.2
"""The operations that a thin load sends during each fault, so that one succeeds, and the limits of its pauses."""

_FOR_COVERAGE = 150
"""The operations for which its extension has room. They nearly always include a write on each of twenty keys."""

_BURST, _BURST_S = 40, 0.04
"""The operations around the start of a fault, and their time. Few take less than the millisecond between two."""

_VARIED_KEYS = 20
"""The most keys through which variations move a plan's operations. The test of a fix needs one run for each."""

_EXTENSION_S = 3.0
"""A short load may need this much more for the coverage of a pass, once the system is fixed."""

_SUBSTITUTE_S = 1.5
"""The load that follows the start of a substitute."""

_FAILOVER_WAIT_S = 90.0
"""The default of a plan's `patience`."""

_AWAITED_REQUEST = ("request", "containing")
"""The options with which an entry waits for one kind of request."""


def reliable_candidates(smallest: FailingRun, recorded: FailingRun, *, may_shorten: bool) -> Iterator[Plan]:
    """Yields plans with the types of fault that the smallest run has, the simplest first.

    `recorded` is the original run, with its sweeps. A load that the search may not shorten is not crowded either.
    """
    alone = smallest.with_only(smallest.ids)
    alone = with_options(alone, dict.fromkeys(noise_in(alone), True))  # a limit suits only one seed
    if not may_shorten:
        yield alone
    else:
        alone = with_extension(smallest.ending_at(alone, smallest.load_s))
        if alone.operations is not None:
            yield _with_background(alone, recorded.plan)
            alone = with_drawn_load(alone, recorded.plan)
        yield alone
        yield from filter(None, [_with_bursts(alone)])
        repeated = alone if alone.nemeses else _repeated(alone)
        busier = with_busier_load(repeated if smallest.faults else alone)
        yield from filter(None, [repeated, busier] if smallest.faults else [busier, repeated])
    alike = [fault for fault in recorded.faults if fault["family"] in smallest.families]
    if any(map(is_hit, alike)):  # a sweep finds its moments anew, whereas its hits would wait for the old ones
        yield with_families(recorded.plan, smallest.families)
    else:
        yield recorded.with_only([fault["id"] for fault in alike])


def _with_background(plan: Plan, recorded: Plan) -> Plan:
    """Adds a thin load beside a plan's operations, with its own clients and keys. A pass needs that coverage."""
    nodes = len(resolve(plan).system.serving)
    shortest_s = min((entry.lasts for entry in plan.script), default=math.inf)
    every_s = min(max(shortest_s / _IN_EACH_FAULT, _BACKGROUND_S_MIN), _BACKGROUND_S_MAX)
    steps = [Step(at=0, every=round(every_s, 3)), *(step for step in plan.operations or () if not step.is_endless)]
    extend_s = max(plan.extend, round(_FOR_COVERAGE * every_s, 3))
    concurrency = (math.ceil(plan.concurrency / nodes) + 1) * nodes
    plan = plan.model_copy(update={"operations": steps, "concurrency": concurrency, "extend": extend_s})
    keys = keys_of(plan)
    return with_keys(plan, max(keys, min(keys_of(recorded) or 0, _VARIED_KEYS))) if keys else plan


def _with_bursts(plan: Plan) -> Plan | None:
    """Returns a plan that keeps each node busy while a fault begins, or None if its faults have no fixed times."""
    experiment = resolve(plan)
    rate = experiment.workload.rate if experiment.load.has_clients and plan.arrivals != "fixed" else None
    if not rate or not 0 < len(plan.script) <= FEW_FAULTS or plan.nemeses or plan.failover_waits:
        return None
    bursts = (
        Step(at=round(max(entry.at - _BURST_S / 2, 0), 3), node=node, times=_BURST, every=_BURST_S / _BURST)
        for entry in plan.script
        for node in experiment.system.serving[: plan.concurrency]
    )
    return within_load(plan.model_copy(update={"operations": [Step(at=0, every=1 / rate), *bursts]}))


def with_extension(plan: Plan) -> Plan:
    """Returns a plan whose load goes on if it still lacks the coverage for a pass."""
    return plan.model_copy(update={"extend": max(plan.extend, _EXTENSION_S)})


def with_busier_load(plan: Plan) -> Plan | None:
    """Returns a plan with more requests a second, so that more meet a short window, or None if it has no rate."""
    rate = resolve(plan).workload.rate
    if not isinstance(rate, int | float) or not rate:
        return None
    workload = plan.workload.model_copy(update={"options": {**plan.workload.options, "rate": rate * _REPEATS}})
    return at_full_rate(plan.model_copy(update={"workload": workload}))


def at_full_rate(plan: Plan) -> Plan:
    """Gives the background of a plan's operations the rate of its workload."""
    if not (plan.operations and (rate := resolve(plan).workload.rate)):
        return plan
    steps = [step.model_copy(update={"every": 1 / rate}) if step.is_endless else step for step in plan.operations]
    return plan.model_copy(update={"operations": steps})


def _repeated(plan: Plan) -> Plan:
    """Repeats the load from the first fault on, with all its faults."""
    start_s = min((entry.at for entry in plan.script), default=0.0)
    period_s = plan.time - start_s
    script = by_id(plan.script)
    for repeat in range(1, _REPEATS):
        for entry in plan.script:
            _add(script, entry.model_copy(update={"at": round(entry.at + repeat * period_s, 3)}))
    time_s = round(start_s + _REPEATS * period_s, 3)
    return plan.model_copy(update={"script": with_ids(script), "time": time_s})


def with_families(plan: Plan, families: Collection[str]) -> Plan:
    """Returns a plan that injects only some types of its faults."""
    fields = {
        "nemeses": [nemesis for nemesis in plan.nemeses if nemesis.name in families],
        "script": [entry for entry in plan.script if entry.family in families],
        "faults": [id for id in plan.faults if family_of(id) in families],
    }
    return plan.model_copy(update=fields)


def awaited_faults(plan: Plan) -> list[str]:
    """Returns the IDs of the faults that wait for the program to reach a crash point, log a text or send a request."""
    selected = by_id(plan.script).items()
    return [id for id, entry in selected if _substitute(entry) and (not plan.faults or id in plan.faults)]


def with_substitutes(plan: Plan) -> Plan:
    """Returns a plan that injects each type of fault even if the program no longer does what a fault waits for.

    After the longest load of `plan`, such a fault comes once more, at any crash point or request. A fault that waits
    for a failover lasts as long as the longest wait instead.
    """
    plan = without_failover_waits(plan, plan.patience or plan.recovery or _FAILOVER_WAIT_S)
    script = by_id(plan.script)
    originals = set(script)
    substitutes = {entry.family: substitute for entry in plan.script if (substitute := _substitute(entry))}
    if not substitutes:
        return plan
    end_s = plan.time + plan.extend
    for substitute in substitutes.values():
        _add(script, substitute.model_copy(update={"at": round(end_s, 3)}))
        end_s += substitute.lasts + _SUBSTITUTE_S
    faults = [*plan.faults, *sorted(set(script) - originals)] if plan.faults else []
    return plan.model_copy(update={"script": with_ids(script), "faults": faults, "time": round(end_s, 3)})


def _substitute(entry: Entry) -> Entry | None:
    """Returns the same fault at any crash point or request, or None if the entry waits for no particular one."""
    if trigger := entry.options.get(TRIGGER):
        if trigger.get("point") == ANY_POINT:
            return None
        anywhere = {"point": ANY_POINT} | {name: trigger[name] for name in ("nodes",) if name in trigger}
        return entry.model_copy(update={"options": entry.options | {TRIGGER: anywhere}, "draw": None})
    if any(map(entry.options.get, _AWAITED_REQUEST)):
        options = {name: value for name, value in entry.options.items() if name not in _AWAITED_REQUEST}
        return entry.model_copy(update={"options": options, "lasts": _SUBSTITUTE_S})
    return None


def _add(script: dict[str, Entry], entry: Entry) -> None:
    """Adds an entry under the next number of its family."""
    numbers = (number_of(id) for id in script if family_of(id) == entry.family)
    script[f"{entry.family}-{max(numbers, default=0) + 1}"] = entry
