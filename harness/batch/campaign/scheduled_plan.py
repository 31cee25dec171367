"""Generation of plans that work for any target. A seed selects the fault schedule, load and simulated conditions.

`harness.batch.campaign.pairing` chooses the workload and the schedule. Everything else is sampled independently for
each run.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from math import ceil
from random import Random
from typing import Any

from splitbrain.harness.batch.campaign.pairing import paired
from splitbrain.harness.batch.campaign.schedules import Schedule
from splitbrain.harness.batch.campaign.search_space import SearchSpace, nodes_min
from splitbrain.harness.contracts.command_suite import WORKLOAD as COMMANDS
from splitbrain.harness.contracts.nemesis import ROLES
from splitbrain.harness.contracts.randomness import Streams
from splitbrain.harness.contracts.units import duration_s
from splitbrain.harness.running.planning import swarm
from splitbrain.harness.running.planning.plan import Plan, PluginSpec

CLIENTS = (5, 10, 15)
CROWDS = (24, 48)
"""The possible client counts for a crowded run. Some clients stay free while others wait for an isolated node."""

RECOVERY_S = 2.0
RECOVERIES_S = (1.0, 2.0, 4.0)
"""Defaults for a target that declares no recovery time.

`RECOVERY_S` is the assumed recovery time. Fault timing is scaled to one of `RECOVERIES_S`.
"""

TIME_S = 30.0
"""The default load duration."""

OPERATIONS = 1200
TIME_S_MIN = 12.0
"""The load of a CPU-intensive run ends after `OPERATIONS` operations, but lasts at least `TIME_S_MIN` seconds.

A run's CPU time depends mostly on its operations, so a run with a low rate can last longer and have more faults.
"""

OPERATIONS_MAX = 2400
"""A system that recovers slowly needs a long run. The rate is then lowered to plan about this many operations."""

TIMEOUT_S_MIN = 0.5
"""The shortest request timeout. It allows for several round trips and syncs under slow conditions."""

ROOM = 4
"""Fault intervals are kept short enough for each fault family to act about this many times during the load, or more."""

EXTENSION = 2
"""A run may extend its load phase by at most this multiple of the planned duration."""

SYNCED_SETUPS = 0.75
"""The share of the runs with power losses in which the files from the first start are synced beforehand.

Many systems do not sync those files. If that broke every run, it would hide all other defects.
"""

GRUDGE_NODES = 3
"""The number of nodes on which every partition shape is possible."""


def scheduled_plan(menu: SearchSpace, seed: int) -> Plan:
    """Returns the plan for a seed. At least one of the target's claims covers the plan's workload and faults."""
    random, bounds = Streams(seed).stream("schedule"), menu.bounds
    workload, schedule = paired(menu, seed)
    nodes, faults = _nodes_and_faults(menu, workload, schedule, random)
    families = {one.name for one in faults}
    is_timed = any(timed >= families for timed in menu.timed.get(workload, ()))
    scale_s = menu.recovery_s or random.choice(RECOVERIES_S)
    is_crowded = not is_timed and random.random() < schedule.crowds
    rate = random.choice(schedule.crowded_rates if is_crowded or workload == COMMANDS else schedule.rates)
    timing = _timing(menu, scale_s, rate, random)
    if menu.runs_programs and not bounds.time_s:
        rate = min(rate, ceil(OPERATIONS_MAX / timing["time"]))
    timing["timeout"] = _timeout_s(menu, schedule, is_timed, random)
    conditions = (
        swarm.cluster_options(menu.cluster, random, slow=not is_timed, prefers=schedule.prefers) if menu.cluster else {}
    )
    variant = random.choice(menu.variants) if menu.variants and random.random() < schedule.variants else {}
    role = _role(menu, Streams(seed).stream("role"))
    intervals_s = [_interval_s(menu, schedule, one, scale_s, timing["time"], random) for one in faults]
    nemeses = [_nemesis(menu, one, role, each_s, random) for one, each_s in zip(faults, intervals_s, strict=True)]
    fields = {
        "target": PluginSpec(name=menu.target.name, options={**variant, **menu.target.options}),
        "cluster": PluginSpec(name=bounds.cluster, options=conditions),
        "nodes": nodes,
        "nemeses": nemeses,
        "infer_leader": bounds.cluster == "sim",
        "seed": seed,
    }
    if workload == COMMANDS:  # the target's own commands set the load, and their exits say nothing about recovery
        return Plan.build(fields | timing | {"workload": workload, "await_recovery": 0})
    return Plan.build(fields | timing | _load(menu, workload, rate, is_crowded, random))


def _nodes_and_faults(
    menu: SearchSpace, workload: str, schedule: Schedule, random: Random
) -> tuple[int, list[PluginSpec]]:
    """Chooses the number of nodes, and faults that fit both the schedule and one of the workload's claims."""
    nodes = menu.bounds.nodes or random.choice(schedule.nodes)
    regime = random.choice([one for one in menu.regimes[workload] if schedule.fits(one)])
    # A larger cluster costs more, so it is not enlarged for a fault that the schedule can do without.
    usable = [family for family in regime if nodes_min(family) <= max(nodes, 2)]
    faults = schedule.faults(usable if usable and schedule.fits(usable) else regime, random)
    least = max((nodes_min(one.name) for one in faults), default=1)
    return menu.bounds.nodes or (nodes if nodes >= least else least | 1), faults


def _interval_s(
    menu: SearchSpace, schedule: Schedule, fault: PluginSpec, scale_s: float, time_s: float, random: Random
) -> float:
    """Chooses the mean time between the events of one nemesis. `scale_s` is the system's recovery time."""
    pace = random.choice(schedule.family_paces.get(fault.name, schedule.paces))
    return menu.bounds.interval_s or min(scale_s * pace, time_s / ROOM)


def _role(menu: SearchSpace, random: Random) -> str | None:
    """Chooses the node role that a run's faults will target, or None for all roles. Favours roles with more nodes."""
    roles = menu.system.roles if menu.system else {}
    if len(roles) < 2 or random.randrange(2):
        return None
    return random.choices(list(roles), [len(nodes) for nodes in roles.values()])[0] or None


def _nemesis(menu: SearchSpace, fault: PluginSpec, role: str | None, interval_s: float, random: Random) -> PluginSpec:
    """Returns `fault` with its interval set. Applies `role` and the partition shapes only if there are enough nodes."""
    options = fault.options | {"interval": f"{interval_s * 1000:g}ms"}
    if fault.name == "power" and menu.runs_programs and random.random() < SYNCED_SETUPS:
        options["sync_setup"] = True
    if role and (menu.exposed(fault.name, role) or 0) >= nodes_min(fault.name):
        options[ROLES] = [role]
    else:
        role = None
    if (menu.exposed(fault.name, role) or GRUDGE_NODES) < GRUDGE_NODES:
        options.pop("grudges", None)
    return PluginSpec(name=fault.name, options=options)


def _timing(menu: SearchSpace, scale_s: float, rate: int, random: Random) -> dict[str, Any]:
    """Returns a plan's durations, such as its load time.

    The settle time is at least that of the target's first predefined test, if there is one.
    """
    recovery_s = menu.recovery_s or RECOVERY_S
    usual = menu.trials[0].fields if menu.trials else {}
    time_s = min(max(OPERATIONS / rate, TIME_S_MIN), TIME_S) if menu.runs_programs or menu.trials else TIME_S
    time_s = menu.bounds.time_s or max(time_s, scale_s * random.choice((6, 8)))
    return {
        "time": time_s,
        "extend": EXTENSION * time_s,
        "await_recovery": 0 if menu.bounds.interval_s else min(ROOM * recovery_s, time_s / 2),
        "settle": max(ROOM * recovery_s + 1, duration_s(usual.get("settle", 0))),
    }


def _timeout_s(menu: SearchSpace, schedule: Schedule, is_timed: bool, random: Random) -> float:
    """Returns the request timeout. The usual timeout is that of the target's first predefined test, if there is one."""
    recovery_s = menu.recovery_s or RECOVERY_S
    fields = menu.trials[0].fields if menu.trials else {}
    usual_s = duration_s(fields.get("timeout", Plan.model_fields["timeout"].default))
    if is_timed:
        return usual_s
    if schedule.is_impatient and menu.bounds.cluster == "sim":
        return min(usual_s, max(recovery_s / 2, TIMEOUT_S_MIN))
    # With a long timeout, clients still wait for the response that a deposed leader sends after the heal.
    return max(usual_s, ROOM * recovery_s) if random.random() < schedule.patience else usual_s


def _load(menu: SearchSpace, workload: str, rate: int, is_crowded: bool, random: Random) -> dict[str, Any]:
    """Returns the workload with its options, and the number of clients."""
    usual, *_ = variants = menu.loads[workload]
    options = random.choice(_with_fewest_keys(variants) if is_crowded else [usual, random.choice(variants)])
    if (revealing := menu.revealing.get(workload)) and random.randrange(2):
        options = {**options, **random.choice(revealing)}
    return {
        "workload": PluginSpec(name=workload, options={**options, "rate": rate}),
        "concurrency": random.choice(CROWDS if is_crowded else CLIENTS),
    }


def _with_fewest_keys(variants: Sequence[Mapping[str, Any]]) -> Sequence[Mapping[str, Any]]:
    fewest = min((one["keys"] for one in variants if "keys" in one), default=None)
    return [one for one in variants if one.get("keys") == fewest]
