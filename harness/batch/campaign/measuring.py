"""The short runs with which a campaign begins. They check every claim without faults, and yield its profile."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any

from splitbrain.harness.batch.campaign.derived_schedules import groups_of, probe
from splitbrain.harness.batch.campaign.drafts import Draft, draft_of
from splitbrain.harness.batch.campaign.profile import Profile
from splitbrain.harness.batch.campaign.readings import Instruments, profile_of
from splitbrain.harness.batch.campaign.scheduled_plan import CLIENTS, LARGE_VALUES, plan_of
from splitbrain.harness.batch.campaign.schedules import RATES, Schedule
from splitbrain.harness.batch.campaign.search_space import SearchSpace
from splitbrain.harness.batch.gate.judged_run import Observe
from splitbrain.harness.contracts.command_suite import WORKLOAD as COMMANDS
from splitbrain.harness.contracts.randomness import Streams
from splitbrain.harness.contracts.workload import LOST_WRITES
from splitbrain.harness.running.planning.plan import Plan, PluginSpec

Execute = Callable[[Sequence[Plan], Observe], Sequence[Any]]
"""A function that runs plans with an observer. It returns what the observer saw, or None for a run that did not end."""

_LOAD_S, _COMMANDS_S = 2.0, 5.0
"""The duration of the load without faults. Test commands get longer, so that periodic jobs make their calls."""

_SYNCS = {"sync_ms_min": 0.5, "sync_ms_max": 2}
"""The simulator tracks the disks of real programs only if syncs take this long, or a fault needs them."""

_QUIET = Schedule("no-faults", (), crowds=0, rates=RATES[:1], patience=0, variants=0, is_harsh=False)


def measure(menu: SearchSpace, first_seed: int, execute: Execute, try_out: Execute | None = None) -> Profile:
    """Runs each workload without faults, and then one probe with faults. Returns what these runs showed.

    `try_out` runs plans whose failure is no finding, because the target may not accept their requests.
    """
    quiet = [
        _without_faults(menu, workload, first_seed).model_copy(update={"reuse_disks": menu.reuses_disks and place > 0})
        for place, workload in enumerate(menu.regimes)
    ]
    readings = list(filter(None, execute(quiet, Instruments)))
    profile = profile_of(readings, first_seed)
    if readings and (probing := _probing(menu, profile)):
        profile = profile_of([*readings, *filter(None, execute([probing], Instruments))], first_seed)
    if readings and try_out and menu.runs_programs and not groups_of(menu, profile):
        large = [_with_large_values(plan) for plan in quiet if plan.workload.name in menu.large_values]
        seen = zip(large, try_out(large, Instruments), strict=True)
        working = tuple(plan.workload.name for plan, one in seen if one and one.is_flawless)
        profile = profile.model_copy(update={"large_values": working})
    return profile


def _with_large_values(plan: Plan) -> Plan:
    size = Plan.build({"target": "none", "value_size": LARGE_VALUES[-1]}).value_size
    return plan.model_copy(update={"value_size": size, "time": 1.0, "extend": 2.0})


def _without_faults(menu: SearchSpace, workload: str, seed: int) -> Plan:
    time_s = min(_COMMANDS_S if workload == COMMANDS else _LOAD_S, menu.bounds.time_s or _COMMANDS_S)
    plain = replace(menu, bounds=replace(menu.bounds, time_s=time_s), revealing={})
    fewest = min(menu.loads[workload], key=lambda options: options.get("keys", float("inf")))  # few final reads
    plain = replace(plain, loads={workload: [fewest]})
    claims = [claim for claim in menu.claims if claim.workload == workload]
    plan = plan_of(plain, Profile(), Draft(_QUIET, workload, menu.bounds.nodes or 3, (), claims), seed, 0)
    return _under_usual_conditions(menu, plan).model_copy(update={"extend": 10 * time_s, "concurrency": CLIENTS[0]})


def _probing(menu: SearchSpace, profile: Profile) -> Plan | None:
    """Returns the plan of the probe, unless no claim covers its faults or the user has chosen their timing."""
    schedule, random = probe(menu, profile), Streams(profile.first_seed).stream("probe")
    workloads = sorted(menu.regimes, key=lambda one: LOST_WRITES not in menu.detects.get(one, ()))
    draft = next(filter(None, (draft_of(menu, schedule, one, random) for one in workloads)), None)
    plan = draft and plan_of(menu, profile, draft, profile.first_seed, 0)
    return _under_usual_conditions(menu, plan) if plan and plan.script else None


def _under_usual_conditions(menu: SearchSpace, plan: Plan) -> Plan:
    cluster = PluginSpec(name=plan.cluster.name, options=dict(_SYNCS) if menu.runs_programs else {})
    return plan.model_copy(update={"cluster": cluster})
