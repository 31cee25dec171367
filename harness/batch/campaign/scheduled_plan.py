"""Completes a draft to a plan. The seed selects the load, the simulated conditions and the pace of the faults."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from math import ceil
from random import Random
from typing import Any

from splitbrain.harness.batch.campaign.drafts import Draft, draft_of
from splitbrain.harness.batch.campaign.profile import Profile
from splitbrain.harness.batch.campaign.schedules import SWARM, Episode
from splitbrain.harness.batch.campaign.search_space import SearchSpace, is_timed, measures_time
from splitbrain.harness.contracts.command_suite import WORKLOAD as COMMANDS
from splitbrain.harness.contracts.randomness import Streams, dealt
from splitbrain.harness.contracts.units import duration_s
from splitbrain.harness.running.planning import swarm
from splitbrain.harness.running.planning._script.entries import Entry
from splitbrain.harness.running.planning._script.trimming import within_load
from splitbrain.harness.running.planning.aiming import TURNS
from splitbrain.harness.running.planning.plan import Plan, PluginSpec

CLIENTS = (5, 10, 15)
CROWDS = (24, 48)
"""The possible client counts for a crowded run. Some clients stay free while others wait for an isolated node."""

RECOVERY_S = 2.0
RECOVERIES_S = (1.0, 2.0, 4.0)
"""Defaults for a target that declares no recovery time.

`RECOVERY_S` is the least time that is allowed for a recovery. Faults are paced by one of `RECOVERIES_S` if no failover
was measured.
"""

TIME_S_MIN, TIME_S = 12.0, 30.0
"""The shortest and the longest load, unless the system recovers slowly or the schedule has a script."""

_OPERATIONS_FIRST, OPERATIONS, OPERATIONS_MAX = 500, 1200, 2400
"""The numbers of operations that a run of real programs plans in the first round, and in later rounds.

A run's CPU time depends mostly on its operations, so a run with a low rate can last longer and have more faults.
"""

_PYTHON_FACTOR = 5
"""The factor by which the runs of Python stores have more operations, each of which costs far less.

A script triples it, because its faults must find the nodes busy for a long time.
"""

_RATE_MIN = 10

TIMEOUT_S_MIN = 0.5
"""The shortest request timeout in a cluster. It allows for several round trips and syncs under slow conditions."""

_SERVER_TIMEOUT_S_MIN = 0.06
"""The shortest request timeout of a single server, whose clients must be free again as soon as it has restarted."""

ROOM = 4
"""Fault intervals are kept short enough for each fault family to act about this many times during the load, or more."""

EXTENSION = 2
"""A run may extend its load phase by at most this multiple of the planned duration."""

SYNCED_SETUPS = 0.75
"""The share of the runs with power losses in which the files from the first start are synced beforehand.

Many systems do not sync those files. If that broke every run, it would hide all other defects.
"""

_FIRST_STARTS = 0.25
"""The share of the runs that test the first start of a target whose disks can be reused."""

LARGE_VALUES = ("4KB", "64KB", "300KB")
"""The value sizes for a third of the runs of a server that accepts large values."""

_LARGE_BYTES_MAX = 30_000_000
"""The amount of data that a run with large values plans to write."""


def scheduled_plan(menu: SearchSpace, seed: int) -> Plan:
    """Returns a plan with random faults from `menu.regimes`. The run checks every claim that covers them."""
    workload, random = dealt("workloads", sorted(menu.regimes), seed), Streams(seed).stream("draft")
    draft = draft_of(menu, replace(SWARM, is_harsh=False), workload, random)
    assert draft is not None, "every workload of a search space has a claim, and this schedule needs no fault"
    return plan_of(menu, Profile(), draft, seed, 0)


def plan_of(menu: SearchSpace, profile: Profile, draft: Draft, seed: int, depth: int) -> Plan:
    """Returns the plan of a draft. `depth` is the number of the round, from 0."""
    random, schedule = Streams(seed).stream("schedule"), draft.schedule
    if schedule.trial:
        return within_load(Plan.build(_of_trial(menu, draft, depth, random) | {"seed": seed}))
    is_harsh = not any(map(is_timed, draft.checked)) and schedule.is_harsh is not False
    is_crowded = is_harsh and random.random() < schedule.crowds
    rate = random.choice(rates := schedule.crowded_rates if is_crowded else schedule.rates)
    operations = random.choice((OPERATIONS, OPERATIONS_MAX)) if depth else _OPERATIONS_FIRST
    operations *= 1 if menu.runs_programs else _PYTHON_FACTOR * (3 if schedule.script else 1)
    scale_s = menu.recovery_s or _scale_s(profile, random)
    time_s = max(min(max(operations / rate, TIME_S_MIN), TIME_S), 6 * scale_s)
    time_s = menu.bounds.time_s or _script_s(draft, profile, scale_s) or time_s
    if not schedule.script:  # a race that needs a high rate does not occur at a lower one
        operations = max(operations, min(round(min(rates) * time_s), OPERATIONS_MAX))
    rate = rate if menu.bounds.time_s else min(rate, max(ceil(operations / time_s), _RATE_MIN))
    conditions = (
        swarm.cluster_options(menu.cluster, random, slow=is_harsh, prefers=schedule.prefers) if menu.cluster else {}
    )
    variant = random.choice(menu.variants) if menu.variants and random.random() < schedule.variants else {}
    fields = {
        "target": PluginSpec(name=menu.target.name, options={**variant, **menu.target.options}),
        "cluster": PluginSpec(name=menu.bounds.cluster, options=conditions),
        "nodes": draft.nodes,
        "regions": menu.bounds.regions,
        "skip": [claim.id for claim in draft.skipped],
        "infer_leader": menu.bounds.cluster == "sim",
        "timeout": _timeout_s(menu, profile, draft, conditions, random),
        "reuse_disks": menu.reuses_disks and Streams(seed).stream("disks").random() >= _FIRST_STARTS,
        "seed": seed,
    }
    fields |= _waits(menu, profile, draft, time_s) | _faults(menu, draft, scale_s, time_s, random)
    if draft.workload == COMMANDS:  # the target's own commands set the load, and their exits say nothing about recovery
        return Plan.build(fields | {"workload": COMMANDS, "await_recovery": 0})
    if draft.workload in profile.large_values and draft.faults and not random.randrange(3):
        fields["value_size"] = size = Plan.build(fields | {"value_size": random.choice(LARGE_VALUES)}).value_size
        rate = min(rate, max(round(_LARGE_BYTES_MAX / size / time_s), _RATE_MIN))
    return Plan.build(fields | _load(menu, draft, rate, is_crowded, random))


def _scale_s(profile: Profile, random: Random) -> float:
    """Returns the time by which faults are paced. Some runs are slower than the failover, to outlast other timers."""
    usual_s = random.choice(RECOVERIES_S)
    return max(min(profile.failover_s, 10), usual_s / 2) if profile.failover_s else usual_s


def _script_s(draft: Draft, profile: Profile, scale_s: float) -> float:
    """Returns the duration of the load for a script, or 0. It includes the recovery from the last fault."""
    script = draft.schedule.script
    recovery_s = 2 if draft.workload == COMMANDS else 2 * max(scale_s, min(profile.restart_s or 0, 10))
    return round(sum(one.after_s + one.lasts_s for one in script) + recovery_s, 1) if script else 0


def _faults(menu: SearchSpace, draft: Draft, scale_s: float, time_s: float, random: Random) -> dict[str, Any]:
    """Returns the field `script` or `nemeses`.

    If the user has set the interval, or too short a time for a script, its faults follow the seed instead.
    """
    schedule = draft.schedule
    is_synced = menu.runs_programs and random.random() < SYNCED_SETUPS
    nemeses = []
    for family in draft.families:
        turns = [one.options for one in draft.faults if one.name == family]
        options = {name: value for name, value in turns[0].items() if all(one.get(name) == value for one in turns)}
        if any(one != options for one in turns):
            options[TURNS] = [{name: value for name, value in one.items() if name not in options} for one in turns]
        pace = random.choice(schedule.family_paces.get(family, schedule.paces))
        interval_s = menu.bounds.interval_s or min(duration_s(options.get("interval", scale_s * pace)), time_s / ROOM)
        options["interval"] = f"{interval_s * 1000:g}ms"
        options |= {"sync_setup": True} if family == "power" and is_synced else {}
        nemeses.append(PluginSpec(name=family, options=options))
    script = _script(schedule.script, nemeses)
    if script and not menu.bounds.interval_s and all(entry.at + entry.lasts <= time_s for entry in script):
        return {"script": script, "await_recovery": 0}
    return {"nemeses": nemeses}


def _script(episodes: Sequence[Episode], nemeses: Sequence[PluginSpec]) -> list[Entry]:
    """Returns an entry for each episode. `nemeses` has the options that all faults of a family share."""
    shared = {part.name: {name: value for name, value in part.options.items() if name != TURNS} for part in nemeses}
    script, end_s = [], 0.0
    for episode in episodes:
        family, at_s = episode.fault.name, max(end_s + episode.after_s, 0)
        options = episode.fault.options | shared[family]
        script.append(Entry.of(family, options, at_s=round(at_s, 3), lasts_s=round(episode.lasts_s, 3)))
        end_s = at_s + episode.lasts_s
    return script


def _waits(menu: SearchSpace, profile: Profile, draft: Draft, time_s: float) -> dict[str, Any]:
    """Returns a plan's durations. The settle time is at least that of the target's first trial, if there is one.

    Final reads are repeated until the system has settled, so only claims about time and test commands need a long one.
    """
    recovery_s = menu.recovery_s or max(RECOVERY_S, min(max(profile.failover_s or 0, profile.restart_s or 0), 10))
    is_patient = draft.workload == COMMANDS or any(map(measures_time, draft.checked))
    settle_s = (ROOM * recovery_s if is_patient and draft.faults else recovery_s) + 1
    usual = menu.trials[0].fields if menu.trials else {}
    return {
        "time": time_s,
        "extend": EXTENSION * min(time_s, TIME_S) if not draft.schedule.script else ROOM * recovery_s,
        "await_recovery": 0 if menu.bounds.interval_s else min(ROOM * recovery_s, time_s / 2),
        "settle": max(settle_s, duration_s(usual.get("settle", 0))),
    }


def _timeout_s(
    menu: SearchSpace, profile: Profile, draft: Draft, conditions: Mapping[str, Any], random: Random
) -> float:
    """Returns the request timeout. The usual timeout is that of the target's first trial, if there is one."""
    recovery_s = menu.recovery_s or RECOVERY_S
    fields = menu.trials[0].fields if menu.trials else {}
    usual_s = duration_s(fields.get("timeout", Plan.model_fields["timeout"].default))
    if any(map(measures_time, draft.checked)):
        return usual_s
    if draft.schedule.is_impatient and menu.bounds.cluster == "sim":
        if draft.nodes == 1 and profile.latency_s:
            slowed_ms = 5 * conditions.get("sync_ms_max", 0) + 4 * conditions.get("latency_ms_max", 0)
            return round(min(usual_s, max(_SERVER_TIMEOUT_S_MIN, 2 * profile.latency_s) + slowed_ms / 1000), 3)
        return min(usual_s, max(recovery_s / 2, TIMEOUT_S_MIN, 2 * (profile.latency_s or 0)))
    # With a long timeout, clients still wait for the response that a deposed leader sends after the heal.
    return max(usual_s, ROOM * recovery_s) if random.random() < draft.schedule.patience else usual_s


def _load(menu: SearchSpace, draft: Draft, rate: int, is_crowded: bool, random: Random) -> dict[str, Any]:
    """Returns the workload with its options, and the number of clients."""
    usual, *_ = variants = menu.loads[draft.workload]
    options = random.choice(_with_fewest_keys(variants) if is_crowded else [usual, random.choice(variants)])
    revealing = menu.revealing.get(draft.workload)
    if revealing and random.random() < (0.75 if draft.schedule.symptom else 0.5):
        options = {**options, **random.choice(revealing)}
    return {
        "workload": PluginSpec(name=draft.workload, options={**options, "rate": rate}),
        "concurrency": random.choice(CROWDS if is_crowded else CLIENTS),
    }


def _with_fewest_keys(variants: Sequence[Mapping[str, Any]]) -> Sequence[Mapping[str, Any]]:
    fewest = min((one["keys"] for one in variants if "keys" in one), default=None)
    return [one for one in variants if one.get("keys") == fewest]


def _of_trial(menu: SearchSpace, draft: Draft, depth: int, random: Random) -> dict[str, Any]:
    """Returns the fields of a trial's plan. After the first round, some runs have more frequent faults."""
    trial, bounds = draft.schedule.trial, menu.bounds
    assert trial is not None, "only called for the draft of a trial"
    speed = random.choice((1, 1, 2, 4)) if depth else 1

    def paced(fault: PluginSpec) -> PluginSpec:
        faster_s = duration_s(fault.options.get("interval", 0)) / speed
        interval_s = bounds.interval_s or (faster_s if faster_s >= TIMEOUT_S_MIN else None)
        interval = {"interval": f"{interval_s * 1000:g}ms"} if interval_s else {}
        return PluginSpec(name=fault.name, options=fault.options | interval)

    time_s = bounds.time_s or duration_s(trial.fields.get("time", TIME_S) if bounds.cluster == "sim" else TIME_S)
    return {"workload": trial.workload, **trial.fields} | {
        "target": PluginSpec(name=menu.target.name, options={**trial.options, **menu.target.options}),
        "cluster": bounds.cluster,
        "nodes": draft.nodes,
        "regions": bounds.regions,
        "nemeses": list(map(paced, draft.faults)),
        "time": time_s,
        "extend": EXTENSION * time_s,
    }
