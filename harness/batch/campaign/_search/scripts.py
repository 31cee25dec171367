"""Changes to a script, for runs that cannot have it as it is written."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from splitbrain.harness.batch.campaign._search.schedule import AT_RANDOM, Episode, RandomSchedule, ScriptedSchedule
from splitbrain.harness.batch.campaign._search.search_space import Bounds
from splitbrain.harness.running.planning.plan import PluginSpec


def fits(schedule: ScriptedSchedule, bounds: Bounds) -> bool:
    """Returns whether the user has left the times of faults open, and the load long enough for the script."""
    if bounds.interval_s or any(episode.fault.name in bounds.paced for episode in schedule.script):
        return False
    return bounds.time_s is None or all(episode.end_s <= bounds.time_s for episode in schedule.script)


def at_random(schedule: ScriptedSchedule) -> RandomSchedule:
    """Returns a schedule in which a fault of each of the script's families recurs at random times."""
    by_family: dict[str, list[PluginSpec]] = {}
    for episode in schedule.script:
        if not episode.prepares:
            by_family.setdefault(episode.fault.name, []).append(episode.fault)
    return RandomSchedule(
        schedule.name,
        list(by_family.values()),
        about=schedule.about,
        variant=AT_RANDOM,
        load=schedule.load,
        conditions=schedule.conditions,
    )


def with_faults(replacements: Sequence[tuple[Episode, PluginSpec | None]]) -> list[Episode]:
    """Returns a script in which each episode has the fault that it is paired with, in the order of their times.

    An episode without a fault is left out. Later episodes then move up, unless it overlaps one that stays.
    """
    script, saved_s, previous_end_s = [], 0.0, 0.0
    for group in _overlapping(replacements):
        end_s = max(episode.end_s for episode, _ in group)
        kept = [replace(episode, fault=fault, at_s=episode.at_s - saved_s) for episode, fault in group if fault]
        if not kept:
            saved_s += end_s - previous_end_s
        script += kept
        previous_end_s = end_s
    return script


def _overlapping(
    replacements: Sequence[tuple[Episode, PluginSpec | None]],
) -> list[list[tuple[Episode, PluginSpec | None]]]:
    """Groups the episodes so that no two groups overlap in time."""
    groups: list[list[tuple[Episode, PluginSpec | None]]] = []
    end_s = 0.0
    for episode, fault in sorted(replacements, key=lambda pair: pair[0].at_s):
        if not groups or episode.at_s >= end_s:
            groups.append([])
        groups[-1].append((episode, fault))
        end_s = max(end_s, episode.end_s)
    return groups
