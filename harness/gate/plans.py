"""The plans of a gate's runs: what each is for, what its claim states, and what the search has chosen."""

import hashlib
import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Any

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.units import duration_s
from splitbrain.harness.contracts.aimed_faults import TRIGGER
from splitbrain.harness.contracts.checker import Expectation
from splitbrain.harness.contracts.nemesis import COMMAND, ELECTION, LED
from splitbrain.harness.documents.gate import SearchChoice
from splitbrain.harness.gate.claims_file import Case
from splitbrain.harness.plans import migrations
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.factories import make
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.plans.script import Entry, plan_text
from splitbrain.harness.plans.targets import defining_option
from splitbrain.harness.search.experiments import Disturbance
from splitbrain.harness.search.measuring import Intent
from splitbrain.harness.search.plans import ROOM
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.search.space import is_accepted

# What a claim states about its runs. The search chooses everything else.

_PLUGINS = frozenset({"target", "cluster", "workload", "nemeses"})
"""The fields whose options are stated one by one."""

_VICTIMS = frozenset({"targets", "grudges", "roles", "spare", "callers", "callees"})
"""The options of a fault that select its nodes."""

_TIMING = frozenset({"interval", "lasts", "when", "turns"})
"""The options of a fault that say when it begins and ends."""

_FIXED_FAULTS = ("script", "faults")
"""The fields that leave nothing open about the faults."""

_OF_FAULT_WINDOWS = frozenset({"availability", "contained", "recovers", "stale-reads"})
"""The checkers whose threshold refers to faults of a certain length. Shorter ones would change what is claimed."""


@dataclass(frozen=True, slots=True)
class Stated:
    """A claim's plan as it is written, the names of the fields that the claim sets, and its expectation."""

    plan: Plan
    fields: frozenset[str]
    expect: Expectation

    @property
    def fixes_faults(self) -> bool:
        is_scripted = any(getattr(self.plan, name) for name in _FIXED_FAULTS)
        is_triggered = any(TRIGGER in fault.options for fault in self.plan.nemeses)
        return is_scripted or is_triggered or self.expect.name.replace("_", "-") in _OF_FAULT_WINDOWS

    @property
    def fixes_load(self) -> bool:
        """Whether the rate, the timeout and the numbers of clients and nodes were computed from each other."""
        return self.plan.arrivals == "fixed"

    @property
    def fixes_nodes(self) -> bool:
        """Whether the claim depends on the number of nodes, as a quorum size or the name of a node does."""
        options = self.plan.target.options
        is_configured = bool(options.keys() - {"bug"}) and not defining_option(options)
        names_victims = any(fault.options.keys() & _VICTIMS for fault in self.plan.nemeses)
        is_numbered = bool(self.fields & {"nodes", "first_node"})
        return is_numbered or is_configured or names_victims or self.fixes_faults or self.fixes_load

    @property
    def paced(self) -> tuple[str, ...]:
        """The fault families whose timing the claim states."""
        return tuple(fault.name for fault in self.plan.nemeses if fault.options.keys() & _TIMING)

    @property
    def digest(self) -> str:
        """A hash of the statements. It omits the seed and the target, so that it stays the same for a new build."""
        plan = self.plan.model_copy(update={"seed": 0, "target": PluginSpec(name=self.plan.target.name)})
        fields, stated = migrations.as_hashed(plan, self.fields)
        return hashlib.sha256(f"{stated} {plan_text(fields)}".encode()).hexdigest()[:16]

    def admits(self, fault: PluginSpec) -> bool:
        """Returns whether a fault of the search chooses only what the claim leaves open."""
        stated = self._options(fault.name)
        chosen = {name for name, value in fault.options.items() if stated.get(name) != value}
        if "when" in chosen and stated.keys() & (_VICTIMS | _TIMING):  # such a schedule also picks its own victims
            return False
        if chosen & {"targets", "grudges"} and stated.get("when") not in (None, ELECTION, COMMAND):
            return False
        if TRIGGER in chosen and not _allows_trigger(stated):
            return False
        if chosen & _VICTIMS and stated.keys() & _VICTIMS:
            return False
        return chosen.isdisjoint(stated)

    def imposed_on(self, chosen: Plan) -> Plan:
        """Returns a plan of the search with everything that the claim states."""
        plan = self.with_system_and_load(chosen)
        kept = self.fields - _PLUGINS
        if self.fixes_faults:
            kept |= {*_FIXED_FAULTS, "nemeses", "time", "extend"}
        if self.fixes_faults or self.paced:
            kept |= {"await_recovery", "await_failovers"}
        times = {"time": max(plan.time, self._paced_time_s), "settle": max(plan.settle, self.plan.settle)}
        return plan.model_copy(update=times | self._values(kept))

    def with_system_and_load(self, chosen: Plan) -> Plan:
        """Like `imposed_on`, but keeps the duration and the faults, as a short measuring run needs."""
        kept = (self.fields - _PLUGINS - {*_FIXED_FAULTS, "time"}) | {"quotas", "skip"}
        if self.fixes_load:
            kept |= {"arrivals", "workload", "concurrency", "timeout"}
        merged = {
            "target": _with_options(chosen.target, self.plan.target.options),
            "cluster": self._cluster(chosen.cluster),
            "workload": _with_options(chosen.workload, self.plan.workload.options),
            "nemeses": [_with_options(fault, _with_sole_aim(self._options(fault.name))) for fault in chosen.nemeses],
            "script": [self._entry(entry) for entry in chosen.script],
        }
        return chosen.model_copy(update=merged | self._values(kept))

    @property
    def _paced_time_s(self) -> float:
        """The duration of a load in which each fault with a stated interval occurs several times."""
        longest_s = max((duration_s(fault.options.get("interval", 0)) for fault in self.plan.nemeses), default=0)
        return min(ROOM * longest_s, self.plan.time)

    def _values(self, fields: frozenset[str]) -> dict[str, Any]:
        return {name: getattr(self.plan, name) for name in fields}

    def _options(self, family: str) -> dict[str, Any]:
        return next((fault.options for fault in self.plan.nemeses if fault.name == family), {})

    def _entry(self, entry: Entry) -> Entry:
        options = {**entry.options, **self._options(entry.family)}
        return Entry.of(entry.family, options, at_s=entry.at, lasts_s=entry.lasts, until=entry.until)

    def _cluster(self, chosen: PluginSpec) -> PluginSpec:
        """One stated option, such as `latency_ms_max`, fixes its whole condition."""
        stated = self.plan.cluster.options
        conditions = {name.partition("_")[0] for name in stated}
        others = {name: value for name, value in chosen.options.items() if name.partition("_")[0] not in conditions}
        return PluginSpec(name=chosen.name, options=others | stated)


def stated_by(case: Case) -> Stated | None:
    """Returns what a case states, or None if its plan is only repeated."""
    return None if case.stated is None else Stated(case.plan, case.stated, case.expect)


def _allows_trigger(stated: Mapping[str, Any]) -> bool:
    """Returns whether a fault's options leave its moment open. A node that a trigger holds cannot name the leader."""
    targets = stated.get("targets")
    groups = targets if isinstance(targets, list) else [targets]
    return stated.keys().isdisjoint(("aim", *_TIMING)) and not any(group in LED for group in groups)


def _with_sole_aim(options: Mapping[str, Any]) -> dict[str, Any]:
    """Turns `[primaries]` into `primaries`. In a search's plan, only that form needs a known leader for a pass."""
    sole = [name for name in ("targets", "grudges") if options.get(name) in [[group] for group in LED]]
    return {**options, **{name: options[name][0] for name in sole}}


def _with_options(plugin: PluginSpec, options: Mapping[str, Any]) -> PluginSpec:
    return PluginSpec(name=plugin.name, options={**plugin.options, **options})


# The kinds of run in a gate.

_EXPERIMENT = {"cluster", "nodes", "regions", "workload", "concurrency", "nemeses", "script", "faults", "time"}


class Purpose(Enum):
    REPLAY = auto()
    """A plan that failed in an earlier gate."""
    VARIATION = auto()
    """A variation of such a plan, if the plan itself no longer fails."""
    SAMPLE = auto()
    """A variation that measures the rate of a failure which is still there. It decides nothing."""
    CHEAPER = auto()
    """The plan of a known limit, with a shorter or lighter load. Only a violation counts."""
    TOTAL_LOSS = auto()
    """A short run whose power loss discards all unsynced data. Only a violation counts."""
    ESSENTIAL = auto()
    """A short run for the checklist. Its pass counts for that alone."""
    WRITTEN = auto()
    """The claim's plan as it is written. Only these runs are independent samples, which support a confidence."""
    MEASURING = auto()
    """A short run from which the search learns the system. Only a violation counts."""
    TRIAL = auto()
    """A measuring run in which the claim need not hold."""
    SEARCHED = auto()
    """A plan that the search has chosen."""

    @property
    def measures(self) -> bool:
        return self in (Purpose.MEASURING, Purpose.TRIAL)

    @property
    def rechecks(self) -> bool:
        return self in (Purpose.REPLAY, Purpose.VARIATION, Purpose.SAMPLE)


_REMARKS = {
    Purpose.REPLAY: "plan of an earlier failure",
    Purpose.VARIATION: "variation of an earlier failure",
    Purpose.CHEAPER: "lighter load",
    Purpose.TOTAL_LOSS: "loss of all unsynced data",
}


@dataclass(frozen=True, slots=True)
class PlannedRun:
    """A run of a gate.

    Attributes:
        seed: The number that identifies the run. The plan of a regression test has another seed, and a variation has
            the number of the run that it varies.
        schedule: The name of the search's schedule, if any.
        choice: What the search chose, as JSON, so that the next gate can replay it.
        effort: The share of the claim's default effort that has been made with this run.
        lacks_failover: Whether the run has ended without the change of the primary that its schedule needs.
        intent: The experiments that a short run is to make for the checklist.
        recorded: Such a run once it has ended, as the checklist reads it. Each case adds its own verdict.
        sweep_hits: How often the run has hit each kind of request and each crash outcome that its sweeps saw.
    """

    purpose: Purpose
    seed: int
    plan: Plan
    schedule: str = ""
    choice: SearchChoice | None = None
    effort: float = 0.0
    lacks_failover: bool = False
    intent: Intent | None = field(default=None, compare=False)
    recorded: Run | None = field(default=None, compare=False)
    sweep_hits: Mapping[Disturbance, int] = field(default_factory=dict, compare=False)

    @property
    def digest(self) -> str:
        """A hash of the load and the faults. It stays the same for another build, and for settings that are added."""
        fields = self.plan.model_dump(mode="json", include=_EXPERIMENT, exclude_defaults=True)
        return hashlib.sha256(json.dumps(fields, sort_keys=True).encode()).hexdigest()[:16]

    @property
    def remark(self) -> str:
        """What tells the run from the claim's usual run with the same seed. Empty for that one."""
        if self.purpose is Purpose.ESSENTIAL and self.intent:
            return f"short run of the schedule {self.intent.schedule}"
        if not self.purpose.measures:
            return _REMARKS.get(self.purpose, "")
        return f"short run with {', '.join(self.plan.families)}" if self.plan.families else "short run"

    @property
    def has_measuring_plan(self) -> bool:
        """Whether the plan is the short one of a measuring run, whatever the purpose of this run is."""
        return self.choice is not None and self.choice.get("measures", False)

    @property
    def ends_search(self) -> bool:
        return self.effort >= 1


# What the search chose for a run, as JSON, so that a later gate can make the same plan for another build.


def plan_of(chosen: Plan, stated: Stated, *, measures: bool = False) -> Plan:
    """Returns a plan of the search with what the claim states. A run that `measures` keeps its duration and faults.

    If the target or the workload rejects the chosen options, the plan has the claim's own workload.
    """
    plan = stated.with_system_and_load(chosen) if measures else stated.imposed_on(chosen)
    if is_accepted(make("targets", plan.target), plan.workload, plan.concurrency):
        return plan
    return plan.model_copy(update={"workload": stated.plan.workload, "concurrency": stated.plan.concurrency})


def stored_choices(chosen: Plan, stated: Stated, *, measures: bool = False) -> SearchChoice:
    """Returns the search's choices as JSON. They omit the claim's own settings, which may hold secrets."""
    variant = {name: value for name, value in chosen.target.options.items() if name not in stated.plan.target.options}
    plan = chosen.model_copy(update={"target": PluginSpec(name=chosen.target.name, options=variant)})
    choice: SearchChoice = {"claim": stated.digest, "plan": plan.model_dump(mode="json")}
    return choice | {"measures": True} if measures else choice


def restored_plan(choice: SearchChoice, stated: Stated) -> Plan | None:
    """Returns the plan of a stored choice for today's target, or None if the claim or the target no longer allow it."""
    try:
        chosen = migrations.with_todays_wait(Plan.model_validate(choice["plan"]))
        if choice["claim"] != stated.digest and not _is_allowed(chosen, stated):
            return None
        renamed = chosen.target.model_copy(update={"name": stated.plan.target.name})
        plan = plan_of(chosen.model_copy(update={"target": renamed}), stated, measures=bool(choice.get("measures")))
        resolve(plan.model_copy(update={"expect": [stated.expect.to_json()]}))
    except UsageError, ValueError:
        return None
    return plan


def _is_allowed(chosen: Plan, stated: Stated) -> bool:
    """Returns whether the search could have made a plan for a claim that has been edited since."""
    claimed = stated.plan
    if (chosen.workload.name, chosen.cluster.name) != (claimed.workload.name, claimed.cluster.name):
        return False
    if chosen.nodes != claimed.nodes and (stated.fixes_nodes or stated.expect.measures_time):
        return False
    if stated.fixes_faults:  # the claim's faults replace the chosen ones
        return True
    scripted = {entry.family for entry in chosen.script}
    has_claimed_faults = set(chosen.families) <= set(claimed.families)
    return has_claimed_faults and scripted.isdisjoint(stated.paced) and all(map(stated.admits, chosen.nemeses))


# The cheap first run of a known limit. One violation decides such a claim, and most show at once.

_TIME_SHARE = 0.25
"""A quarter of the default load includes the first fault."""

_RATE_SHARE = 0.1
"""A tenth of the usual rate is the lowest that the search gives any claim."""


def cheaper_plan(stated: Stated) -> Plan | None:
    """Returns the claim's plan with a shorter or a lighter load, if the claim allows either.

    A threshold, such as a share of the requests, refers to faults of the usual length, so its load is only lighter.
    """
    plan = stated.plan
    if not (stated.fixes_faults or stated.paced or stated.expect.measures_time or "time" in stated.fields):
        return plan.model_copy(update={"time": plan.time * _TIME_SHARE})
    rate = make("workloads", plan.workload, concurrency=plan.concurrency).rate
    if not rate or "time" in stated.fields:  # a claim that states its time is usually short already
        return None
    workload = PluginSpec(name=plan.workload.name, options={**plan.workload.options, "rate": rate * _RATE_SHARE})
    lighter = plan_of(plan.model_copy(update={"workload": workload}), stated)
    return None if lighter == plan else lighter
