"""Schedules with many crashes of a server that has no replica to repair it."""

from __future__ import annotations

from collections.abc import Collection

from splitbrain.harness.batch.campaign._profiling.profile import Profile
from splitbrain.harness.batch.campaign._schedules.groups import WRITING
from splitbrain.harness.batch.campaign._schedules.subject import Subject
from splitbrain.harness.batch.campaign._search.schedule import (
    Alternatives,
    Conditions,
    Load,
    RandomSchedule,
    Schedule,
    fault,
)
from splitbrain.harness.contracts.units import format_duration
from splitbrain.harness.contracts.workload import LOST_WRITES
from splitbrain.harness.running.planning.swarm import SYNC

_INTERVAL_S_MIN = 0.25
"""The least time between crashes, in which a server that restarts at once still completes a dozen operations."""

_STANDALONE_INTERVAL_S = 0.5
"""The time between the crashes of a group's member that runs alone. The group's restart time includes an election."""


def schedules(subject: Subject) -> list[Schedule]:
    if subject.has_roles:
        return _crashes_of_stores(subject)
    if not subject.groups:
        crashes = _crashes(subject, max(subject.restart_s, _INTERVAL_S_MIN))
        return [_storm(variant, crash) for variant, crash in crashes.items()]
    if subject.space.is_standalone:
        crashes = _crashes(subject, _STANDALONE_INTERVAL_S)
        del crashes["many kills"]  # the schedules of the group have those
        return [_storm("many crashes of a lone node", [crash for kind in crashes.values() for crash in kind])]
    return []


def _crashes(subject: Subject, interval_s: float) -> dict[str, Alternatives]:
    """Returns the ways to crash a server, by their names."""
    interval = format_duration(interval_s)
    events = _disk_events(subject.profile, subject.system.roles)
    return {
        "many kills": [fault("kill", interval=interval)],
        "many power losses": [fault("power", interval=interval)],
        "power loss after a reply": [fault("power", interval=interval, aim="unsynced-reply", loses="all")],
        "kill while writing": [fault("kill", interval=interval, aim=events)],
        "power loss while writing": [fault("power", interval=interval, aim=events)],
    }


def _storm(variant: str, crashes: Alternatives) -> Schedule:
    """Crashes a server several times a second, so that one crash finds a partial write. Clients do not wait."""
    return RandomSchedule(
        "crashes",
        [crashes],
        variant=variant,
        load=Load(rates=(50, 100), crowds=0.25, is_impatient=True, symptom=LOST_WRITES),
        conditions=Conditions(nodes=(1,), slow=[SYNC], is_harsh=True),
    )


def _crashes_of_stores(subject: Subject) -> list[Schedule]:
    """Crashes the unreplicated stores of an application while they write their files."""
    replicated = {role for group in subject.groups for role in group}
    stores = [role for role in subject.stores if role not in replicated]
    if not stores:
        return []
    events = _disk_events(subject.profile, stores)
    crashes = [fault("kill", aim=events), fault("power", aim=events)]
    return [RandomSchedule("crashes", [crashes], paces=(1,), roles=stores, variant="crash while writing")]


def _disk_events(profile: Profile, roles: Collection[str]) -> list[str]:
    """Returns the disk events that the roles were seen to cause, or else one that needs only a write."""
    if profile.syncing is None:
        return WRITING
    causing = {"sync": profile.syncing, "rename": profile.renaming}
    seen = [event for event in WRITING if any(role in roles for role in causing[event.partition("-")[2]])]
    return seen or ["unsynced-reply"]
