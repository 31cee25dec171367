"""Estimates the cost of a plan, and limits it. Costs are in nominal CPU seconds (`model`)."""

from __future__ import annotations

from dataclasses import dataclass
from math import inf
from typing import Any

from splitbrain.harness.batch.campaign._costs.model import USUAL, Costs
from splitbrain.harness.batch.campaign._profiling.profile import Profile
from splitbrain.harness.contracts._draws.points import TRIGGER
from splitbrain.harness.contracts._load.traits import traits_of
from splitbrain.harness.contracts.faults.description import Effect, installed_description
from splitbrain.harness.contracts.units import duration_s, format_duration
from splitbrain.harness.running.execution._loads.plan_clock import THIN_RATE
from splitbrain.harness.running.planning.plan import Plan, PluginSpec

RUN_MAX = 30.0
"""The most that a run may cost. That is a fifth of a short campaign, so the estimate may be wrong by a factor of two
before one run takes half of it."""

MEASURING_MAX = 30.0
"""The most that the first runs may cost together, which leaves half of the first minute to the search. The rehearsal
and the run that measures the failover come on top."""

_LOAD_FIRST, _LOAD_LATER = 6.0, 12.0
"""What a load may cost in the first round, and later. A target that is dear to start gets more (`Allowance.of`)."""

_LOAD_MIN = 3.0
"""What a load may cost even if starting the target uses up `RUN_MAX`."""

_WAITING_SHARE = 0.7
"""The share of a run's limit that its wait may take. The rest is for the load around the wait."""

_SHORTENED_S = (12.0, 5.0)
"""The durations to which a load is shortened before its rate is lowered, and after that."""

_RATE_MIN = 5
"""The lowest rate to which a load is slowed. With fewer operations, short faults would meet none."""

_OPERATIONS_SHARE = 0.25
"""The share of a load's limit that is left to its operations."""

_INTERVALS = 4
"""The number of fault intervals that fit into a shortened load."""

_BURST_S_MIN = 0.1
"""The shortest load of a race. At 300 operations a second, most clients of a crowd still take part."""

_OVERRUN = 3
"""The factor by which a run may exceed its estimate, so that it gets at least `RUN_MAX`. Twice is common."""

_COST_PER_BYTE = 0.2e-6
"""The allowance for large values, which the estimates ignore: 40 seconds for the heaviest load of 200 MB."""

_DEFAULT_INTERVAL_S, _DEFAULT_RATE = 10, 100
"""The values of a plan that omits the options `interval` and `rate`."""


@dataclass(frozen=True, slots=True)
class Allowance:
    """What the load of one run may cost, and how long that lets a script last."""

    costs: Costs
    load: float

    @classmethod
    def of(cls, profile: Profile, depth: int) -> Allowance:
        """Returns the allowance in round `depth`. A load may cost twice its run's start, which is otherwise wasted."""
        costs = profile.costs or USUAL
        wanted = max(_LOAD_LATER if depth else _LOAD_FIRST, 2 * costs.fixed)
        return cls(costs, max(min(wanted, RUN_MAX - costs.fixed), _LOAD_MIN))

    @classmethod
    def of_waiting(cls, profile: Profile, depth: int) -> Allowance:
        """Returns the allowance of a run that waits for minutes. A shorter wait would test something else."""
        usual = cls.of(profile, depth)
        return cls(usual.costs, max(min(2 * usual.load, _WAITING_SHARE * (RUN_MAX - usual.costs.fixed)), _LOAD_MIN))

    def loaded_s(self, rate: float, at_most_s: float, restarts: int = 0) -> float:
        """Returns how long a load may last, with clients at `rate` or with the test commands if they cost more."""
        per_second = max(self.costs.loaded(rate), self.costs.loaded(None))
        left = max(self.load - restarts * self.costs.restart, self.load / 2)
        return min(left / per_second, at_most_s) if per_second else at_most_s

    def idle_s(self, at_most_s: float) -> float:
        """Returns how long the nodes may be left alone after a short load."""
        return min(self.load / self.costs.idle, at_most_s) if self.costs.idle else at_most_s


def cost_s(plan: Plan, profile: Profile) -> float:
    """Returns the estimated cost of a plan whose run needs no extension."""
    costs = _costs(plan, profile)
    waiting = plan.failover_waits * (profile.failover_s or 0) * costs.loaded(THIN_RATE)
    return costs.fixed + costs.idle * plan.settle + _load_cost(plan, costs) + waiting


def overrun_s(plan: Plan, profile: Profile, expected_cpu_s: float = 0) -> float:
    """Returns the CPU time at which a run has cost far more than its estimate, or infinity if it has none.

    `expected_cpu_s` follows from the runs on this machine. A run may wait for its failovers and twice for a recovery on
    top, so that a system which stays down is still blamed.
    """
    if profile.costs is None:
        return inf
    costs, estimate = _costs(plan, profile), max(cost_s(plan, profile), expected_cpu_s)
    waiting = (plan.failover_waits + 2) * plan.recovery * costs.loaded(THIN_RATE)
    extension = plan.extend * _load_cost(plan, costs) / plan.time
    values = plan.value_size * plan.time * (_rate(plan) or 0) * _COST_PER_BYTE
    return max(_OVERRUN * estimate, RUN_MAX) + _OVERRUN * waiting + extension + values


def final_reads_max(profile: Profile) -> float:
    """Returns the number of final reads that a run can afford. A run that fails repeats them about six times."""
    return _LOAD_MIN / profile.costs.operation if profile.costs and profile.costs.operation else inf


def as_burst(plan: Plan, profile: Profile) -> Plan:
    """Shortens a load without faults until it costs what a first one may. It keeps its rate, which a race needs."""
    if profile.costs is None:
        return plan
    affordable_s = max(
        round(Allowance(profile.costs, _LOAD_FIRST).loaded_s(_rate(plan) or 0, plan.time), 2), _BURST_S_MIN
    )
    return plan.model_copy(update={"time": min(plan.time, affordable_s), "extend": min(plan.extend, affordable_s)})


def fitted(plan: Plan, profile: Profile, depth: int, *, keeps_script: bool = False) -> Plan:
    """Returns a plan whose crashes leave time for restarts, and whose cost is within the limits.

    The plan of a target that has not been measured is not changed. With `keeps_script`, only the rate is lowered.
    That holds for a plan with `await_failovers` too. A wait for a failover cannot be shortened, and has no limit.
    """
    plan = _paced_by_restarts(plan, profile)
    if profile.costs is None:
        return plan
    costs = _costs(plan, profile)
    limit = max(RUN_MAX - costs.fixed - costs.idle * plan.settle, _LOAD_MIN)
    if plan.script:
        plan = _slowed(plan, costs, limit)
        plan = plan if keeps_script else _with_shorter_script(plan, costs, limit)
    elif plan.await_failovers:
        plan = _slowed(plan, costs, min(limit, 2 * Allowance.of(profile, depth).load))
    else:
        # A schedule that asks for a high rate needs it, so the usual allowance is a limit only if exceeded by far.
        limit = min(limit, 2 * Allowance.of(profile, depth).load)
        plan = _shortened(plan, costs, limit, _SHORTENED_S[0])
        plan = _shortened(_slowed(plan, costs, limit), costs, limit, _SHORTENED_S[1])
    return _with_affordable_extension(plan, costs)


def _costs(plan: Plan, profile: Profile) -> Costs:
    costs = profile.costs or USUAL
    if profile.load_s and profile.load_s < plan.time:  # the test commands do the same work in any longer plan
        costs = costs.model_copy(update={"commands": costs.commands * profile.load_s / plan.time})
    return costs if len(profile.services) > 1 else costs.with_nodes(plan.nodes)


def _rate(plan: Plan) -> float | None:
    if not traits_of(plan.workload.name).has_clients:
        return None
    return float(plan.workload.options.get("rate", _DEFAULT_RATE))


def _restarts(family: str) -> bool:
    return installed_description(family).has(Effect.RESTARTS)


def _interval_s(nemesis: PluginSpec) -> float:
    return duration_s(nemesis.options.get("interval", _DEFAULT_INTERVAL_S))


def _period_s(nemesis: PluginSpec) -> float:
    """Returns the time for a crash and the pause after it. A node that a trigger has crashed restarts at once."""
    usual_downtime_s = 0 if TRIGGER in nemesis.options else _interval_s(nemesis)
    return _interval_s(nemesis) + duration_s(nemesis.options.get("lasts", usual_downtime_s))


def _load_cost(plan: Plan, costs: Costs) -> float:
    scripted = sum(_restarts(entry.family) for entry in plan.script)
    scheduled = sum(plan.time / _period_s(nemesis) for nemesis in plan.nemeses if _restarts(nemesis.name))
    return plan.time * costs.loaded(_rate(plan)) + (scripted + scheduled) * costs.restart


def _with_option(plugin: PluginSpec, name: str, value: Any) -> PluginSpec:
    return PluginSpec(name=plugin.name, options=plugin.options | {name: value})


def _paced_by_restarts(plan: Plan, profile: Profile) -> Plan:
    """Lets a restarted node serve before the next crash. In a replicated group, the other nodes serve meanwhile."""
    if profile.groups or not profile.expected_restart_s:
        return plan
    least_s = min(profile.expected_restart_s, plan.time / _INTERVALS)

    def paced(nemesis: PluginSpec) -> PluginSpec:
        is_too_fast = _restarts(nemesis.name) and _interval_s(nemesis) < least_s
        return _with_option(nemesis, "interval", format_duration(round(least_s, 3))) if is_too_fast else nemesis

    return plan.model_copy(update={"nemeses": list(map(paced, plan.nemeses))})


def _shortened(plan: Plan, costs: Costs, limit: float, least_s: float) -> Plan:
    """Shortens a load that exceeds `limit`, but not below `least_s`. Every nemesis still acts several times."""
    cost = _load_cost(plan, costs)
    if cost <= limit or plan.time <= least_s:
        return plan
    time_s = round(max(plan.time * limit / cost, least_s), 1)
    longest_s = round(time_s / _INTERVALS, 3)
    nemeses = [
        _with_option(nemesis, "interval", format_duration(longest_s)) if _interval_s(nemesis) > longest_s else nemesis
        for nemesis in plan.nemeses
    ]
    return plan.model_copy(
        update={"time": time_s, "nemeses": nemeses, "await_recovery": min(plan.await_recovery, time_s / 2)}
    )


def _slowed(plan: Plan, costs: Costs, limit: float) -> Plan:
    """Lowers the rate of a load that exceeds `limit`. Operations keep a share, even if restarts cause the excess."""
    rate, excess = _rate(plan), _load_cost(plan, costs) - limit
    if rate is None or rate <= _RATE_MIN or excess <= 0 or not costs.operation:
        return plan
    operations = max(rate * plan.time - excess / costs.operation, _OPERATIONS_SHARE * limit / costs.operation)
    slower = min(max(int(operations / plan.time), _RATE_MIN), rate)
    return plan.model_copy(update={"workload": _with_option(plan.workload, "rate", slower)})


def _with_shorter_script(plan: Plan, costs: Costs, limit: float) -> Plan:
    """Drops the last faults of a script that exceeds `limit`. The first fault, and the final recovery, remain."""

    def end_s(planned: Plan) -> float:
        return max(entry.at + entry.lasts for entry in planned.script)

    recovery_s = plan.time - end_s(plan)
    while len(plan.script) > 1 and _load_cost(plan, costs) > limit:
        plan = plan.model_copy(update={"script": plan.script[:-1]})
        plan = plan.model_copy(update={"time": round(end_s(plan) + recovery_s, 3)})
    return plan


def _with_affordable_extension(plan: Plan, costs: Costs) -> Plan:
    """Limits the extension of the load, so that it adds at most half of `RUN_MAX`."""
    per_second = _load_cost(plan, costs) / plan.time
    if plan.extend * per_second <= RUN_MAX / 2:
        return plan
    return plan.model_copy(update={"extend": round(RUN_MAX / 2 / per_second, 1)})
