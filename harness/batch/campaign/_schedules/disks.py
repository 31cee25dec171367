"""Schedules that leave a part of a write on the disk, for simulated programs that were seen to sync files."""

from __future__ import annotations

from splitbrain.harness.batch.campaign._schedules.subject import USUAL_NODES, Subject
from splitbrain.harness.batch.campaign._search.schedule import Conditions, Load, RandomSchedule, Schedule, fault
from splitbrain.harness.contracts._abilities.simulated_disks import ACROSS_FILES, ACROSS_PAGES, FILLING
from splitbrain.harness.contracts.units import format_duration
from splitbrain.harness.contracts.workload import LOST_WRITES
from splitbrain.harness.running.planning.plan import PluginSpec

_FEW_PAGES = ("5KB", "9KB", "14KB")
"""The sizes of records that cross a page boundary wherever they begin. ext4 cuts an append only at one."""

_INTERVAL_S = 1.0
"""The least time between faults, and so the wait for an event."""

_RATE_OF_LARGE, _RATE_OF_SMALL = 10, 50
"""The request rates by the size of the values. At the higher one, records of 80 bytes fill a page in one interval."""

_FIRST_INTERVALS = {"power": 8, "disk": 16}
"""The length of a first run. Nearly each fault does damage, but a full disk and kills leave half the time to serve."""


def schedules(subject: Subject) -> list[Schedule]:
    if not (subject.space.runs_programs and subject.stores):
        return []
    interval = format_duration(_interval_s(subject))
    faults = {
        # Recovery must discard a record that is cut off, and reconcile files of which only some have a change.
        "torn-writes": fault("power", interval=interval, aim=[ACROSS_PAGES, ACROSS_PAGES, ACROSS_FILES]),
        # A program that goes on after a short write leaves a part of a record in the middle of its file.
        "filling-disk": fault("disk", interval=interval, kinds=FILLING),
    }
    # A kill must not stand in for the power loss, because it tears nothing.
    claimed = {family for regimes in subject.space.regimes.values() for regime in regimes for family in regime}
    return [_schedule(subject, name, damage) for name, damage in faults.items() if damage.name in claimed]


def _interval_s(subject: Subject) -> float:
    return max(subject.restart_s, _INTERVAL_S)


def _schedule(subject: Subject, name: str, damage: PluginSpec) -> Schedule:
    # Only a restart reads the damaged file.
    restarts = [[fault("kill")]] if damage.name == "disk" else []
    is_alone = subject.space.is_standalone or not subject.groups
    rate = _RATE_OF_LARGE if subject.profile.large_values else _RATE_OF_SMALL
    return RandomSchedule(
        name,
        [[damage], *restarts],
        paces=(1, 2),
        roles=[role for role in subject.stores if role],
        time_s=None if subject.depth else round(_FIRST_INTERVALS[damage.name] * _interval_s(subject), 1),
        about=damage.name,
        load=Load(rates=(rate,), crowds=0, is_impatient=True, symptom=LOST_WRITES, writes_only=True, sizes=_FEW_PAGES),
        conditions=Conditions(nodes=(1 if is_alone else USUAL_NODES,), is_harsh=True),
    )
