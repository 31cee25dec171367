"""Sweeps of crash points, for simulated programs that were seen to sync or rename files."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from splitbrain.harness.batch.campaign._schedules.subject import USUAL_NODES, Subject
from splitbrain.harness.batch.campaign._search.schedule import Conditions, Load, RandomSchedule, Schedule, fault
from splitbrain.harness.contracts._abilities.simulated_disks import FILLING
from splitbrain.harness.contracts._draws.outcomes import FAILED_CALL
from splitbrain.harness.contracts._draws.points import ANY, TRIGGER
from splitbrain.harness.contracts.units import format_duration
from splitbrain.harness.contracts.workload import LOST_WRITES
from splitbrain.harness.running.planning.plan import PluginSpec

CRASH_POINTS = "crash-points"

LOADS = 3
"""The kinds of load that take turns: records of a few pages, small records, and megabytes of data."""

_MANY_PAGES = ("64KB",)
"""The size of the values that fill the usual write buffer of a few megabytes several times in one run."""

_FEW_PAGES = ("5KB", "9KB", "14KB")
"""The sizes of records that cross a page boundary wherever they begin. ext4 cuts an append only at one."""

_INTERVAL_S_MIN = 0.25
"""The least time for each hit, in which a server that restarts at once still completes several writes."""

_FIRST_INTERVALS = 24
"""The length of a first run. It reaches the common points, and leaves a short campaign time for other faults."""

_RATE_OF_LARGE, _RATE_OF_SMALL = 100, 200
"""The request rates by the size of the values. Files must grow fast enough to be extended, rotated and compacted."""

_AFTER_FAILED_CALL = ("250ms", "1500ms")
"""The times until the power loss. After the first, little has been overwritten. The second outlasts a retry's pause."""

_FIRST_RATE_OF_FILLING = 12
"""A short write needs no growth. A run that has lost a large value reads all others many times, which is dear."""


def schedules(subject: Subject) -> list[Schedule]:
    if not (subject.space.runs_programs and _writers(subject)):
        return []
    claimed = {family for regimes in subject.space.regimes.values() for regime in regimes for family in regime}
    sweeps = []
    if "power" in claimed:  # recovery must discard a torn record, and reconcile files of which only some have a change
        sweeps.append([_sweep(subject, "power")])
    if "disk" in claimed:  # a short write leaves a part of a record in a file, which only a restart reads
        sweeps.append([_sweep(subject, "disk", kinds=FILLING, lasts=_interval(subject)), _sweep(subject, "kill")])
    elif "kill" in claimed:
        sweeps.append([_sweep(subject, "kill")])
    if {"disk", "power"} <= claimed:  # the second sweep limits the run to the claims that cover power losses
        failing = _sweep(subject, "disk", kinds=FAILED_CALL, lasts=subject.first_or_any(_AFTER_FAILED_CALL))
        sweeps.append([failing, _sweep(subject, "power")])
    return [_schedule(subject, faults) for faults in sweeps]


def _writers(subject: Subject) -> list[str]:
    """Returns the roles that keep files. A sweep of any other might find no point, and be inconclusive."""
    return [role for role in subject.system.roles if role in (*subject.stores, *subject.profile.renaming)]


def _interval_s(subject: Subject) -> float:
    return round(max(subject.restart_s, _INTERVAL_S_MIN), 3)


def _interval(subject: Subject) -> str:
    return format_duration(_interval_s(subject))


def _sweep(subject: Subject, family: str, **options: Any) -> PluginSpec:
    return fault(family, interval=_interval(subject), **{TRIGGER: {"point": ANY}}, **options)


def _schedule(subject: Subject, faults: Sequence[PluginSpec]) -> Schedule:
    is_alone = subject.space.is_standalone or not subject.groups
    sizes = (_FEW_PAGES, (), _MANY_PAGES)[subject.depth % LOADS] if subject.profile.large_values else ()
    is_first_filling = faults[0].options.get("kinds") == FILLING and not subject.depth
    rate_of_large = _FIRST_RATE_OF_FILLING if is_first_filling else _RATE_OF_LARGE
    # Slow syncs and stalls let threads overlap in new ways, but a fast server reaches more points.
    is_fast = is_alone and subject.depth % 4 != 3
    return RandomSchedule(
        CRASH_POINTS,
        [[sweep] for sweep in faults],
        roles=[role for role in _writers(subject) if role],
        time_s=None if subject.depth else round(_FIRST_INTERVALS * _interval_s(subject), 1),
        about=faults[0].name,
        load=Load(
            rates=(rate_of_large if sizes else _RATE_OF_SMALL,),
            crowds=0,
            is_impatient=True,
            symptom=LOST_WRITES,
            writes_only=True,
            sizes=sizes,
            churns=True,
        ),
        conditions=Conditions(nodes=(1 if is_alone else USUAL_NODES,), is_harsh=True, is_fast=is_fast),
    )
