# mypy: disallow-any-explicit
"""The plans with which half of a fix may still fail, after the reduced plan has passed.

A change often only moves a defect: behind more data, behind a second fault that must coincide with the first, into
state that a restart forgets, into a race that needs more clients, or onto a few of the keys.
"""

import math
from collections.abc import Collection, Iterator, Sequence
from itertools import cycle

from splitbrain.harness.basics.units import format_duration
from splitbrain.harness.contracts.aimed_faults import TRIGGER
from splitbrain.harness.contracts.checker import Expectation
from splitbrain.harness.failures.conditions import POWER
from splitbrain.harness.failures.failing_run import (
    MARGIN_S,
    keys_of,
    with_drawn_load,
    with_keys,
    without_failover_waits,
)
from splitbrain.harness.failures.reliable_plans import at_full_rate, with_busier_load, with_families
from splitbrain.harness.history.faults import Effect, installed_description
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.nemeses import PACKAGES
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.plans.script import Entry
from splitbrain.harness.plans.variations import variation

SECOND_FAULTS = PACKAGES["standard"]

LONGER = 4
"""The factor by which the load of the recorded run grows. Its run then costs about as much as all the others here."""

_SECOND_FAULTS = 4
"""The number of times that a second fault comes during a load, so that some of them overlap with the first."""

_RESTARTS_RUNS, _RESTART = 2, "50ms"
"""A restart must fall into the window of the defect, and leave time for requests. Each run has several."""

_CROWD, _CROWDED_RUNS = 24, 2
"""The clients of the search's smaller crowd. A race that three runs of four show then escapes once in sixteen times."""

_CRASHES, _CRASHED_KEYS = 32, 20
"""The crashes and the keys of one run. A budget may end after any run."""

_CRASH_PERIOD_S, _CRASH_S = 0.2, 0.02
"""At the usual 20 requests a second, about one write then precedes each crash."""

_CRASHING_RUNS = 8
"""A crash tests only the last few writes. A defect that is left on one key in twenty takes about 80 crashes."""

_PROGRAM_STARTS = 96
"""A start of a program costs a quarter of a CPU second with Python, so programs crash less often than stores."""

_AT_UNSYNCED_REPLY = {"aim": "unsynced-reply", "loses": "all", "interval": "400ms"}
"""The options with which one power loss of a program tests all the writes for which it waits."""

_PROGRAM_PERIOD_S = 0.6
"""The period has room for that wait, and for requests after the restart."""


def harder_plans(reduced: Plan, recorded: Plan, expect: Expectation, claimed: Collection[str]) -> Iterator[Plan]:
    """Yields the plans. `claimed` are the types of fault that may come at any time, beside those of `reduced`.

    A claim about time gets only the longer load, because more faults or requests may rightly slow a system down.
    """
    if not expect.measures_time:
        yield from _with_second_faults(at_full_rate(reduced), claimed)
    yield _with_longer_load(reduced, recorded)
    if not expect.measures_time:
        yield from _with_more_clients(with_drawn_load(reduced, recorded))


def with_frequent_crashes(reduced: Plan, expect: Expectation, claimed: Collection[str]) -> list[Plan]:
    """Returns plans that repeat the crashes of a failure several times a second, if it needs no other fault.

    Only in a simulation does a start take no time.
    """
    are_crashes = all(Effect.RESTARTS in installed_description(family).effects for family in reduced.families)
    is_allowed = set(reduced.families) <= set(claimed) and not expect.measures_time
    if not (reduced.script and not reduced.nemeses and are_crashes and is_allowed and reduced.cluster.name == "sim"):
        return []
    crashes = without_failover_waits(reduced, 0).script
    if not resolve(reduced).cluster_class.is_supervised:
        return [_crashing(reduced, crashes, _CRASH_PERIOD_S)] * _CRASHING_RUNS
    runs = math.ceil(_PROGRAM_STARTS / (_CRASHES * reduced.nodes))
    return [_crashing(reduced, list(map(_aimed, crashes)), _PROGRAM_PERIOD_S)] * runs


def _crashing(reduced: Plan, crashes: Sequence[Entry], period_s: float) -> Plan:
    script = [
        entry.model_copy(update={"at": round(number * period_s, 3), "lasts": _CRASH_S, "id": None})
        for number, entry in zip(range(1, _CRASHES + 1), cycle(crashes))
    ]
    fields = {"script": script, "faults": [], "operations": None, "time": script[-1].at + MARGIN_S}
    plan = reduced.model_copy(update=fields)
    return with_keys(plan, max(keys, _CRASHED_KEYS)) if (keys := keys_of(plan)) else plan


def _aimed(crash: Entry) -> Entry:
    """Aims a power loss at a reply that precedes its sync, unless it already waits for a moment of its own."""
    if crash.family != POWER or any(map(crash.options.get, (TRIGGER, "aim", "when"))):
        return crash
    draw = crash.draw and {**crash.draw, "aim": _AT_UNSYNCED_REPLY["aim"]}
    return crash.model_copy(update={"options": crash.options | _AT_UNSYNCED_REPLY, "draw": draw})


def _with_longer_load(reduced: Plan, recorded: Plan) -> Plan:
    """Returns the recorded plan with a longer load, and only the types of fault that the failure needs.

    Scripted faults move to the end of the load, so that they meet more data. Other faults go on throughout.
    """
    plan = with_families(recorded, reduced.families)
    added_s = (LONGER - 1) * plan.time
    script = [entry.model_copy(update={"at": round(entry.at + added_s, 3)}) for entry in plan.script]
    return plan.model_copy(update={"script": script, "faults": [], "time": round(plan.time + added_s, 3)})


def _with_more_clients(reduced: Plan) -> Iterator[Plan]:
    """Yields variations of a plan without faults that have more clients, more keys and more requests a second.

    A race has no fault to repeat or to combine.
    """
    busier = with_busier_load(reduced)
    if busier is None or reduced.families:
        return
    plan = busier.model_copy(update={"concurrency": max(reduced.concurrency, _CROWD)})
    if keys := keys_of(reduced):
        plan = with_keys(plan, LONGER * keys)
    yield from (variation(plan, number) for number in range(_CROWDED_RUNS))


def _with_second_faults(reduced: Plan, claimed: Collection[str]) -> Iterator[Plan]:
    """Yields the reduced plan together with each of the usual types of fault."""
    interval = format_duration(round(reduced.time / (2 * _SECOND_FAULTS), 3))  # a pause follows each fault
    for family in SECOND_FAULTS:
        has_enough_nodes = reduced.nodes >= installed_description(family).nodes_min
        if family in claimed and has_enough_nodes and family not in reduced.families:
            yield _with_fault(reduced, PluginSpec(name=family, options={"interval": interval}))
            if family == "kill":
                yield from _with_restarts(reduced, interval)


def _with_restarts(reduced: Plan, interval: str) -> Iterator[Plan]:
    """Yields variations in which the nodes that the scripted faults name are also killed, and restarted at once.

    The load is busier, because the restarts leave it only a part of the defect's window.
    """
    targets = (entry.options.get("targets") for entry in reduced.script)
    if nodes := sorted({node for named in targets if isinstance(named, list) for node in named}):
        restarts = PluginSpec(name="kill", options={"interval": interval, "lasts": _RESTART, "targets": nodes})
        plan = _with_fault(with_busier_load(reduced) or reduced, restarts)
        yield from (variation(plan, number) for number in range(_RESTARTS_RUNS))


def _with_fault(plan: Plan, nemesis: PluginSpec) -> Plan:
    return plan.model_copy(update={"nemeses": [*plan.nemeses, nemesis], "faults": []})
