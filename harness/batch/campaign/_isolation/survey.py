"""The runs that fill the isolation table: contended transactions at each level, first without faults.

The search itself stays at the target's own level. In the record, a run at another level has a target of its own name,
so that its claims and failures are not mixed with those of other levels.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property
from random import Random
from typing import Any

from splitbrain.harness.batch import _contention
from splitbrain.harness.batch.campaign._isolation.table import SCHEDULE, name_at
from splitbrain.harness.batch.campaign._profiling.profile import Profile
from splitbrain.harness.batch.campaign._recording.record import ClaimKey, Run
from splitbrain.harness.batch.campaign._search.candidates import claimed_families
from splitbrain.harness.batch.campaign._search.drafting import Draft, drafts
from splitbrain.harness.batch.campaign._search.loads import CLIENTS, is_accepted
from splitbrain.harness.batch.campaign._search.owed_claims import required_claims
from splitbrain.harness.batch.campaign._search.plans import plan_of
from splitbrain.harness.batch.campaign._search.reused_disks import with_reused_disks
from splitbrain.harness.batch.campaign._search.schedule import Conditions, Load, RandomSchedule, fault
from splitbrain.harness.batch.campaign._search.search_space import NothingClaimed, SearchSpace, menu
from splitbrain.harness.contracts._statements import Form
from splitbrain.harness.contracts.faults.description import Effect, installed_description
from splitbrain.harness.contracts.optional_attributes import OfTarget
from splitbrain.harness.contracts.randomness import Streams
from splitbrain.harness.judging._isolation import TRANSACTIONAL, requested_by
from splitbrain.harness.running.planning._loads.statements import offered_by
from splitbrain.harness.running.planning._resolving.factories import make
from splitbrain.harness.running.planning._targets import target_files
from splitbrain.harness.running.planning._targets.protocol_options import ISOLATION
from splitbrain.harness.running.planning.plan import Plan, PluginSpec

_CONDITIONS = Conditions(nodes=(3,), variants=0, is_harsh=False)
_LOAD = Load(rates=(100,), crowds=0, operations=1200, patience=1)

_INSERTING = {"writes_per_key": 3}
"""Keys are replaced so soon that many reads race with the insert of their row."""

_SEARCH_RUNS = 8
"""The runs of the search for each further run of a level. With many levels, the search still has two runs in three."""


@dataclass
class Level:
    """One level of one target. `name` is the target in the record, and `runs` counts the runs that were begun."""

    name: str
    space: SearchSpace
    runs: int = 0

    @property
    def workload(self) -> str:
        return next(iter(self.space.regimes))

    @property
    def loads(self) -> list[dict[str, Any]]:
        """The options of the workload. A target with SQL statements also gets a load that tests predicates."""
        loads = _contention.loads(make("workloads", PluginSpec(name=self.workload), concurrency=CLIENTS))
        return [*loads, loads[-1] | _INSERTING] if self.forms else loads

    @cached_property
    def forms(self) -> list[Form]:
        return offered_by(make("targets", self.space.target))

    @property
    def opening_runs(self) -> int:
        """The runs that come before the search: one for each load, and one with a fault.

        A replicated database has only the first. Its runs are dear, and a short campaign must reach its failovers.
        """
        is_replicated = self.space.system is not None and len(self.space.system.serving) > 1
        return 1 if is_replicated else len(self.loads) + 1

    @property
    def families(self) -> list[str]:
        """The faults that a claim covers. Power losses and other crashes come first, because they lose writes."""
        families = claimed_families(self.space)
        crashes = [name for name in families if installed_description(name).has(Effect.RESTARTS)]
        return sorted(families, key=lambda name: (name != "power", name not in crashes))


class Survey:
    """The runs of one invocation. Their plans depend only on the seeds, the profiles and the number of earlier runs.

    Attributes:
        rows: The levels of each target that has a table.
        profiles: The profile of each target, once it is measured.
    """

    def __init__(self, menus: Sequence[SearchSpace], earlier: Sequence[Run] = ()) -> None:
        self.rows: dict[str, Sequence[str]] = {}
        self.profiles: Mapping[str, Profile] = {}
        self._levels: list[Level] = []
        self._fixed: list[Level] = []
        for space in menus:
            self._add(space)
        for level in self._levels:
            level.runs = sum(run.target == level.name and run.schedule == SCHEDULE for run in earlier)
        measured = {run.target for run in earlier if run.isolation}
        self._fixed = [level for level in self._fixed if level.name not in measured]
        # One more than a multiple of the number of targets, so that no target always loses its turn in the search.
        self._stride = len(menus) * max(_SEARCH_RUNS // max(len(self._levels), 1), 2) + 1

    def _add(self, space: SearchSpace) -> None:
        target, name = make("targets", space.target), space.target.name
        requested = requested_by(target)
        workload = _workload(space) if requested else None
        if requested is None or workload is None:
            return
        bounds = replace(space.bounds, workloads=(workload,))
        own = Level(name, menu(space.target, bounds))
        offered = OfTarget(target).isolation_levels
        self.rows[name] = [requested] if ISOLATION in space.target.options else [*offered] or [requested]
        if not offered:
            self._fixed.append(own)
            return
        for level in self.rows[name]:
            with suppress(NothingClaimed):  # its row says that it was not tested
                spec = at_level(space.target, level)
                self._levels.append(own if level == requested else Level(name_at(name, level), menu(spec, bounds)))

    def __bool__(self) -> bool:
        """Whether any of the campaign's runs are the survey's."""
        return bool(self._levels)

    def claims(self) -> list[ClaimKey]:
        """Returns the claims of the levels, without which the campaign does not pass."""
        return [(level.name, *claim[1:]) for level in self._levels for claim in required_claims([level.space])]

    def measuring_plans(self, seed: int) -> list[Plan]:
        """Returns a run without faults for each target that offers no choice of levels. The search does the rest."""
        return [self._reusing(level, _without_faults(level, level.loads[0], seed)) for level in self._fixed]

    def without_faults(self) -> Iterator[Level]:
        """Yields the levels that are yet to have each load without faults. The caller must count each run."""
        while waiting := [level for level in self._levels if level.runs < min(len(level.loads), level.opening_runs)]:
            yield min(waiting, key=lambda level: level.runs)

    def with_faults(self) -> Iterator[Level]:
        """Yields the levels that are yet to have their first run with faults."""
        return (
            level for level in self._levels if len(level.loads) == level.runs < level.opening_runs and level.families
        )

    def due(self, seed: int) -> Level | None:
        """Returns the level that takes a seed from the search, if any."""
        is_due = self._levels and seed % self._stride == 0
        return min(self._levels, key=lambda level: level.runs) if is_due else None

    def plan(self, level: Level, seed: int) -> Plan:
        """Returns the next plan of a level. After the first runs, it has each fault in turn, and then none."""
        random = Streams(seed).stream(SCHEDULE)
        loads = level.loads
        if level.runs < len(loads):
            return self._reusing(level, _without_faults(level, loads[level.runs], seed))
        turns = [*level.families, None]
        family, options = turns[(level.runs - len(loads)) % len(turns)], random.choice(loads)
        plan = self._with_fault(level, family, options, seed, random) if family else None
        return self._reusing(level, plan or _without_faults(level, options, seed))

    def _profile(self, level: Level) -> Profile:
        return self.profiles.get(level.space.target.name) or Profile()

    def _reusing(self, level: Level, plan: Plan) -> Plan:
        return with_reused_disks(level.space, self._profile(level), plan)

    def _with_fault(self, level: Level, family: str, load: Mapping[str, Any], seed: int, random: Random) -> Plan | None:
        schedule = RandomSchedule(SCHEDULE, [[fault(family)]], load=_LOAD, conditions=_CONDITIONS)
        draft = max(drafts(level.space, schedule, random), key=lambda draft: len(draft.checked), default=None)
        if draft is None:
            return None
        profile = self._profile(level).model_copy(update={"large_values": (), "padded_values": ()})
        plan = plan_of(level.space, profile, draft, seed, depth=1)
        return _contended(level, plan, load, plan.workload.options["rate"])


def _workload(space: SearchSpace) -> str | None:
    """Returns the claimed workload that tells the models apart best: lists show the order of their writes."""
    models = {name: make("workloads", PluginSpec(name=name), concurrency=CLIENTS).model for name in space.regimes}
    return next((name for wanted in TRANSACTIONAL for name, model in models.items() if model == wanted), None)


def at_level(target: PluginSpec, level: str) -> PluginSpec:
    """Returns the target at another level. The claims that its file states are about its own level."""
    options = {**target.options, ISOLATION: level}
    if kind := target_files.definition(options):
        options[kind] = {name: value for name, value in options[kind].items() if name not in ("claims", "trials")}
    return PluginSpec(name=target.name, options=options)


def _without_faults(level: Level, load: Mapping[str, Any], seed: int) -> Plan:
    bounds = replace(level.space.bounds, time_s=level.space.bounds.time_s or _contention.TIME_S)
    space = replace(level.space, bounds=bounds)
    schedule = RandomSchedule(SCHEDULE, load=_LOAD, conditions=_CONDITIONS)
    nodes = bounds.nodes or (1 if space.is_standalone else _CONDITIONS.nodes[0])
    plan = plan_of(space, Profile(), Draft(schedule, level.workload, nodes, checked=space.claims), seed, 0)
    return _contended(level, plan, load, _contention.rate_on(bounds.cluster))


def _contended(level: Level, plan: Plan, load: Mapping[str, Any], rate: float) -> Plan:
    """Returns the plan with a load under which transactions overlap and conflict."""
    workload = PluginSpec(name=level.workload, options={**load, "rate": rate})
    fields: dict[str, Any] = {"timeout": max(plan.timeout, _contention.TIMEOUT_S)}
    if is_accepted(make("targets", plan.target), workload):
        clients = max(_contention.CLIENTS, len(level.space.system_with(plan.nodes).serving))
        fields |= {"workload": workload, "concurrency": clients}
    if load.items() >= _INSERTING.items():
        fields["statements"] = level.forms
    if level.space.runs_programs:
        fields["cluster"] = PluginSpec(name=plan.cluster.name, options=plan.cluster.options | _contention.LATENCY)
    return plan.model_copy(update=fields)
