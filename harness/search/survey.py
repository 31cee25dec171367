# mypy: disallow-any-explicit
"""The runs that take a target through each situation, whether or not a claim covers its fault.

They are measuring runs: they use up no seed, and the search does not depend on them. Each has one fault, a light load
and the usual conditions, so that its figures describe the system. It checks the claims that cover its fault, if any.
Where they fall short of a database's ideals, it also checks for lost writes.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import chain, zip_longest
from math import ceil

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.json_types import Json
from splitbrain.harness.basics.units import format_duration
from splitbrain.harness.contracts.workload import traits_of
from splitbrain.harness.documents.campaign_record import TourEntry
from splitbrain.harness.history.events import RACING
from splitbrain.harness.history.faults import Effect, installed_description
from splitbrain.harness.impact.losses import LOST_WRITES, loss_checkers
from splitbrain.harness.plans.factories import make, offer_of
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.search import scripts, situations
from splitbrain.harness.search.candidates import claimed_families
from splitbrain.harness.search.goals import Errand, Row, Seeds, Table
from splitbrain.harness.search.ideals import Standards
from splitbrain.harness.search.plans import with_reused_disks
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.search.situations import Situation
from splitbrain.harness.search.space import (
    CLIENTS,
    SearchSpace,
    by_sight_of_losses,
    is_accepted,
    nodes_min,
)

SCHEDULE = "situation"
"""What the record calls the schedule of these runs."""

_USUAL_NODES = 3

_NO_STALLS = {"stall_reads": 0}
"""The simulator stalls threads in order to find bugs. That would lengthen an outage."""

_BEFORE_S = 3.0
"""The time before the fault, in which the system acknowledges writes that it can lose."""

_AFTERWARDS_S = 4.0
"""The time for which the load goes on once the system should have recovered."""

_RATE, _RATE_MIN = 20, 5
_OPERATIONS_MAX = 600
"""A load that must outlast a slow restart has a lower rate, so that its run stays as cheap as the search's."""

_CONTENDED_KEYS = 2

_FIRST_SHARE, _LATER_SHARE = 1 / 2, 1 / 8
"""The runs of the survey for each run with a seed: until every situation has had one, and afterwards."""

_UNCLAIMED_FIRST_SHARE, _UNCLAIMED_LATER_SHARE = 4, 1
"""The same if no claim covers a fault. The search then has no faults, so the survey has most of the runs."""


@dataclass(frozen=True)
class Tour:
    """The situations of one target.

    Attributes:
        workload: The workload of all its runs.
        families: The fault families that the user has named, or None for all.
    """

    space: SearchSpace
    workload: str
    families: Collection[str] | None

    @classmethod
    def of(cls, space: SearchSpace, families: Collection[str] | None) -> Tour | None:
        """Returns None if the target has no workload whose clients show what a fault costs."""
        workload = _workload(space)
        return cls(space, workload, families) if workload else None

    @property
    def target(self) -> str:
        return self.space.target.name

    @cached_property
    def standards(self) -> Standards:
        return Standards.of(self.space)

    def to_json(self) -> TourEntry:
        obstacles = {situation.name: why for situation in situations.ROWS if (why := self.obstacle(situation))}
        return {"workload": self.workload, "obstacles": obstacles}

    def usual_families(self) -> Collection[str]:
        """Returns the faults that the user has named, or else all that need no request."""
        return self.families or [
            name for name in plugins.names("nemeses") if not installed_description(name).on_request
        ]

    def situations(self) -> list[Situation]:
        """Returns the situations that get runs of their own. Those whose faults a claim covers come first."""
        claimed = claimed_families(self.space)
        with_row = {situation.family for situation in situations.ROWS}
        unclaimed = [family for family in self.usual_families() if family not in claimed]
        others = [replace(situations.OTHER, family=family) for family in unclaimed if family not in with_row]
        possible = [situation for situation in (*situations.BY_URGENCY, *others) if not self.obstacle(situation)]
        # Where the user has set the timing, a run cannot add anything to those of the search under the same fault.
        needed = [situation for situation in possible if self.has_scripts or situation.family in unclaimed]
        return sorted(needed, key=lambda situation: situation.family in unclaimed)

    def precedes_search(self, situation: Situation, profile: Profile) -> bool:
        """Those about a database's primary do. Without replicas, each would wait for a failover in vain."""
        may_have_replicas = profile.groups != () or profile.failover_ending is not None
        is_about_primary = situation in situations.FAILOVERS and self._awaits_failover(situation)
        return self.space.is_database and may_have_replicas and self.has_scripts and is_about_primary

    def obstacle(self, situation: Situation) -> str:
        """Returns the reason why the campaign cannot have a situation, or "" if it can."""
        if not situation.family:
            return ""
        if self.families is not None and situation.family not in self.families:
            return "--nemesis excludes it"
        nodes = self.nodes(situation)
        if situation in (situations.PRIMARY_KILLED, situations.PRIMARY_CUT_OFF) and nodes == 1:
            return "the system has only one node"
        fault = PluginSpec(name=situation.family, options=dict(situation.forms[0]))
        return self.space.missing.get(situation.family) or self.space.refusal(fault, nodes)

    @property
    def has_scripts(self) -> bool:
        """Whether the user has left the timing of the faults open, and the load long enough for one of them."""
        bounds = self.space.bounds
        needed_s = _BEFORE_S + max(situation.lasts_s for situation in situations.ROWS) + _AFTERWARDS_S
        return not bounds.interval_s and (bounds.time_s is None or bounds.time_s >= needed_s)

    def fields(self, situation: Situation, profile: Profile, turn: int = 0) -> dict[str, Json]:
        """Returns the settings of a situation's run number `turn`, as a plan or a claim has them."""
        space, nodes = self.space, self.nodes(situation)
        usual = space.trials[0].fields if space.trials else {}
        regions = {name: region.model_dump(exclude_unset=True) for name, region in space.bounds.regions.items()}
        # Any fault may cause a failover, so replicas first get the time to find each other.
        before_s = max(_BEFORE_S, scripts.failover_warm_up_s(space) if situation.family and nodes > 1 else 0)
        time_s = space.bounds.time_s or ceil(before_s + _after_start_s(situation, profile))
        before_s = min(before_s, time_s - situation.lasts_s - _AFTERWARDS_S)
        return {
            "cluster": {"name": space.bounds.cluster, **_NO_STALLS} if space.runs_programs else space.bounds.cluster,
            **({"regions": regions} if regions else {}),
            **({"capacity": {}} if space.has_capacity else {}),
            **({"infer_leader": True} if space.bounds.cluster == "sim" else {}),
            **{name: usual[name] for name in ("timeout", "settle") if name in usual},
            "nodes": nodes,
            "workload": {"name": self.workload, **self._load(situation, time_s)},
            "arrivals": RACING,
            "concurrency": max(CLIENTS, len(self.space.system_with(nodes).serving)),
            "time": format_duration(time_s),
            "extend": format_duration(2 * _AFTERWARDS_S),
            **self._faults(situation, turn, before_s, time_s),
        }

    def plan(self, situation: Situation, profile: Profile, turn: int, ideals: Sequence[Json] | None = None) -> Plan:
        """By default, the unpromised ideals are reduced to lost writes, if the workload can show those."""
        if ideals is None:
            ideals = self.standards.unpromised(self.workload, situation.families)
            if ideals and loss_checkers(make("workloads", PluginSpec(name=self.workload), concurrency=CLIENTS)):
                ideals = [{LOST_WRITES: 0}]
        return self.completed(self.fields(situation, profile, turn), situation.families, ideals, profile, turn)

    def completed(
        self, fields: Mapping[str, object], families: Sequence[str], ideals: Sequence[Json], profile: Profile, turn: int
    ) -> Plan:
        """Returns the plan with a load and faults. It checks the `ideals`, and the claims that cover the `families`."""
        space = self.space
        own = {
            "target": space.target,
            "recovery": scripts.time_to_recover_s(space, profile),
            "seed": profile.first_seed + turn,
        }
        checks = self.standards.fields(self.workload, families, ideals)
        return with_reused_disks(space, profile, Plan.build({**own, **checks, **fields}))

    def _load(self, situation: Situation, time_s: float) -> dict[str, Json]:
        """Returns the options of the workload. Without a fault, only a read right after a write can be stale."""
        affordable = max(round(_OPERATIONS_MAX / time_s), _RATE_MIN)
        if situation.family:
            return {"rate": min(_RATE, affordable)}
        contended: dict[str, Json] = {"rate": affordable, "keys": _CONTENDED_KEYS}
        has_keys = is_accepted(make("targets", self.space.target), PluginSpec(name=self.workload, options=contended))
        return contended if has_keys else {"rate": affordable}

    def _faults(self, situation: Situation, turn: int, before_s: float, time_s: float) -> dict[str, Json]:
        if not situation.family:
            return {}
        options = situation.forms[turn % len(situation.forms)]
        if not self.has_scripts:
            interval_s = self.space.bounds.interval_s or time_s / 4
            return {"nemeses": [{"name": situation.family, **options, "interval": format_duration(interval_s)}]}
        until = {"until": "failover"} if self._awaits_failover(situation) else {}
        times = {"at": format_duration(before_s), **until, "lasts": format_duration(situation.lasts_s)}
        return {"script": [{**times, situation.family: options}]}

    def _awaits_failover(self, situation: Situation) -> bool:
        return situation.awaits_failover and self.nodes(situation) > 1

    def nodes(self, situation: Situation) -> int:
        return self.space.bounds.nodes or max(_USUAL_NODES, nodes_min(situation.family) if situation.family else 1)


def _workload(space: SearchSpace) -> str | None:
    """Returns the workload that shows lost writes best. It need not have a claim."""
    target = make("targets", space.target)
    offered = space.bounds.workloads or offer_of(space.target).workloads
    driven = [name for name in offered if traits_of(name).has_clients and not traits_of(name).needs_preparation]
    usable = [name for name in driven if is_accepted(target, PluginSpec(name=name, options={"rate": _RATE}))]
    claimed_first = sorted(usable, key=lambda name: name not in space.regimes)
    return next(iter(by_sight_of_losses(claimed_first)), None)


def _after_start_s(situation: Situation, profile: Profile) -> float:
    """Returns the time from a fault's start to the end of the load. A restart varies, so it gets twice its time."""
    if not situation.family:
        return _AFTERWARDS_S
    recovery_s = 0.0
    if installed_description(situation.family).has(Effect.RESTARTS, Effect.IMPAIRS):
        # Without a wait for the failover, the restart may be followed by an election.
        election_s = 0 if situation.awaits_failover else profile.failover_s or 0
        recovery_s = 2 * profile.expected_restart_s + election_s
    return situation.lasts_s + recovery_s + _AFTERWARDS_S


def table(tours: Sequence[Tour], profiles: Mapping[str, Profile], earlier: Sequence[Run], seeds: Seeds) -> Table:
    """Returns the goal that fills the table of situations. The targets take turns."""
    of_targets = [[(tour, situation) for situation in tour.situations()] for tour in tours]
    stops = list(filter(None, chain.from_iterable(zip_longest(*of_targets))))
    if not any(situation.family for _, situation in stops):  # the search has enough runs without faults
        stops = []
    rows = [_row(tour, situation, profiles.get(tour.target) or Profile(), earlier) for tour, situation in stops]
    if any(claimed_families(tour.space) for tour in tours):
        return Table(rows, seeds, _FIRST_SHARE, _LATER_SHARE)
    return Table(rows, seeds, _UNCLAIMED_FIRST_SHARE, _UNCLAIMED_LATER_SHARE, lead=1)


def _row(tour: Tour, situation: Situation, profile: Profile, earlier: Sequence[Run]) -> Row:
    """Counts a situation's earlier runs. A run that measured the failover may have been one."""
    key = tour.target, tour.workload, situation.families
    alike = (run for run in earlier if (run.target, run.workload, run.nemeses) == key)
    # A run whose fault had no effect has no situation. It counts too, or it would be repeated for ever.
    own = [run for run in alike if run.schedule == SCHEDULE or (run.is_controlled and situation.awaits_failover)]
    return Row(
        errand=lambda turn: Errand(tour.plan(situation, profile, turn), SCHEDULE),
        runs=sum(run.situation in (situation.name, "") for run in own),
        opening_runs=int(tour.precedes_search(situation, profile)),
    )
