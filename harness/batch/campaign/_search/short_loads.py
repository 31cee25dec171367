# mypy: disallow-any-explicit
"""Moves the faults of a plan into a load that ends by itself, as a test command with `when: once` does."""

from __future__ import annotations

from collections.abc import Sequence
from random import Random

from splitbrain.harness.batch.campaign._search.sweeping import is_sweep_of_points
from splitbrain.harness.contracts._draws.requests import FAMILY_OF
from splitbrain.harness.contracts.units import duration_s, format_duration
from splitbrain.harness.running.planning._script.entries import Entry
from splitbrain.harness.running.planning.plan import Plan, PluginSpec

_LAST_START = 0.8
"""The share of the load within which a script's faults begin. Its last requests should still meet the last fault."""

_INTERVALS, _INTERVALS_OF_SWEEPS = 2, 4
"""The least numbers of intervals in the load. A sweep of crash points needs more, because it leaves out the first."""

_LOADS = 4
"""How many times as long as the load its faults recur. A command that they hold up gets its turn afterwards."""

_INTERVAL_S_MIN = 0.01
"""The shortest interval that a nemesis accepts."""

_USUAL_LATENCY_MS = 2.0
"""The simulator's default for `latency_ms_max`, with which the load was measured."""


def within_commands(plan: Plan, load_s: float, random: Random, *, keeps_pauses: bool = False) -> Plan:
    """Returns a plan whose faults begin within `load_s`, not counting the time for which they hold the load up.

    With `keeps_pauses`, a script only begins earlier.
    """
    moved = _with_earlier_script(plan, load_s, random, keeps_pauses) if plan.script else _with_intervals(plan, load_s)
    return plan if moved == plan else _without_fast_network(moved)


def _without_fast_network(plan: Plan) -> Plan:
    """Restores the usual latency. A command that mostly waits for replies would end far sooner than measured."""
    options = plan.cluster.options
    if options.get("latency_ms_max", _USUAL_LATENCY_MS) >= _USUAL_LATENCY_MS:
        return plan
    others = {name: value for name, value in options.items() if not name.startswith("latency_ms")}
    return plan.model_copy(update={"cluster": PluginSpec(name=plan.cluster.name, options=others)})


def _with_intervals(plan: Plan, load_s: float) -> Plan:
    nemeses = [_more_frequent(nemesis, load_s) for nemesis in plan.nemeses]
    if nemeses == plan.nemeses:
        return plan
    time_s = min(plan.time, round(_LOADS * max(load_s, _INTERVAL_S_MIN), 3))
    return plan.model_copy(update={"nemeses": nemeses, "time": time_s})


def _more_frequent(nemesis: PluginSpec, load_s: float) -> PluginSpec:
    if nemesis.name in FAMILY_OF.values():  # a sweep of requests can hit the first one
        return nemesis
    intervals = _INTERVALS_OF_SWEEPS if is_sweep_of_points(nemesis) else _INTERVALS
    longest_s = max(round(load_s / intervals, 3), _INTERVAL_S_MIN)
    if duration_s(nemesis.options["interval"]) <= longest_s:
        return nemesis
    return PluginSpec(name=nemesis.name, options=nemesis.options | {"interval": format_duration(longest_s)})


def _with_earlier_script(plan: Plan, load_s: float, random: Random, keeps_pauses: bool) -> Plan:
    """Shortens the pauses. The faults keep their durations, by which the account of experiments names them."""
    if all(entry.at <= _LAST_START * load_s for entry in plan.script):
        return plan
    pause_s = random.uniform(0.5, 1) * _LAST_START * load_s / len(plan.script)
    if keeps_pauses:
        saved_s = max(min(entry.at for entry in plan.script) - pause_s, 0)
        script = [_moved(entry, entry.at - saved_s) for entry in plan.script]
    else:
        script = _with_pauses(plan.script, pause_s)
    time_s = plan.time - _end_s(plan.script) + _end_s(script)
    return plan.model_copy(update={"script": script, "time": round(time_s, 3)})


def _with_pauses(script: Sequence[Entry], longest_s: float) -> list[Entry]:
    """Begins each fault at most `longest_s` after the starts and ends that precede it. The script is sorted by time."""
    moved: list[Entry] = []
    events_s = [(0.0, 0.0)]  # the old and the new time of each start and end
    for entry in script:
        olds_s, news_s = zip(*((old_s, new_s) for old_s, new_s in events_s if old_s <= entry.at), strict=True)
        moved.append(_moved(entry, max(news_s) + min(entry.at - max(olds_s), longest_s)))
        events_s += [(entry.at, moved[-1].at), (_end_s([entry]), _end_s(moved[-1:]))]
    return moved


def _moved(entry: Entry, at_s: float) -> Entry:
    return entry.model_copy(update={"at": round(at_s, 3)})


def _end_s(script: Sequence[Entry]) -> float:
    return round(max(entry.at + entry.lasts for entry in script), 3)
