# mypy: disallow-any-explicit
"""Plans the runs that take a database beyond its promises. They use up no seed, and the search does not depend on them.

- Each excuse of the vendor predicts a violation, and gets one short run before any other work. If a crash of all nodes
  may lose writes, a second run asks whether that of a single node suffices.
- Long runs have no faults, but many clients on fresh keys. Half of Jepsen's findings need nothing else.
- A gap is a workload under a fault for which no claim states the workload's ideals. The gaps take turns.

Each run also checks the claims that cover its faults, so that a defect is not taken for a surprise.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.json_types import Json
from splitbrain.harness.contracts.excuse import Excuse
from splitbrain.harness.documents.campaign_record import ITEMS_MAX, ExcuseEntry, ProspectsEntry
from splitbrain.harness.history.faults import Effect, installed_description
from splitbrain.harness.plans.claims import claim_id
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.factories import make
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.search import overload, scripts, situations
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.search.situations import NO_FAULT, OTHER, Situation
from splitbrain.harness.search.space import by_sight_of_losses, is_accepted, racing
from splitbrain.harness.search.survey import Tour
from splitbrain.harness.verdicts.models import TRANSACTIONAL

EXCUSE, LONG, GAP = "excuse", "long", "gap"
"""What the record calls the schedules of these runs."""

_LONG_SHARE, _GAP_SHARE = 1 / 3, 1 / 6
"""The shares of the search's time. The other half is left to the runs that have only claimed faults."""

_RUN_S_MIN = 1.0
"""The least time that a run counts for, so that those which end at once do not crowd the record."""

_MILDEST_FIRST = (
    situations.PRIMARY_CUT_OFF,
    situations.PRIMARY_PAUSED,
    situations.ALL_KILLED,
    situations.POWER_LOSSES,
    situations.WRONG_CLOCKS,
    situations.FAILING_DISK,
)

_CROWD = 20
"""The clients of a long run. PostgreSQL 12.3 needs about as many to miss a new row."""

_FRESH_KEYS = {"writes_per_key": 4}
"""Keys are replaced so soon that many reads race with the insert of their row."""

_PLAIN_RATE = 100
"""The rate of a workload without transactions. Its reads may return all earlier writes, so a higher one is dear."""

_CHEAP_CPU_S, _DOUBLINGS_MAX = 10, 4
"""The load of a long run doubles after each that cost less. Estimates fail where reads grow with each write."""

_GAP_S, _GAP_INTERVAL = 24, "4s"
"""The load of a gap has room for about three faults, and for the recovery from each."""

_GAP_RATE = 10

_CUT_OFF_S = 12.0
"""The least time for which a replica is cut off. It outlasts the usual election timeouts, which are at most 10 s."""

_DAMAGEABLE_SIZE = 4096
"""With values as large as a damaged chunk, most of a node's files hold the clients' data, so random damage hits it."""


class Excursion(NamedTuple):
    """A plan, with its schedule and its target as the record names them."""

    plan: Plan
    schedule: str
    target: str


class _Prediction(NamedTuple):
    """The run that tests an excuse. `target` is the name in the record, which includes an isolation level."""

    target: str
    tour: Tour
    situation: Situation
    excuse: Excuse


class Explorer:
    """The excursions of one database in one invocation.

    Args:
        levels: Its tours at the other isolation levels, by their names in the record.
        profile: What is known of it. The excuses come before any measurement, so the caller replaces it later.
        earlier: The runs of earlier invocations that count.
    """

    def __init__(self, tour: Tour, levels: Mapping[str, Tour], profile: Profile, earlier: Sequence[Run]) -> None:
        self._tour = tour
        self.profile = profile
        self._earlier = earlier
        own = _predictions(tour.target, tour)
        # A fault does the same harm at every level.
        at_levels = (one for name in levels for one in _predictions(name, levels[name]) if not one.excuse.faults)
        self._predictions = [*own, *at_levels]
        self._gaps = list(_gaps(tour))
        self._turns = Counter(
            (run.schedule, run.workload, run.nemeses[0] if run.nemeses else "")
            for run in earlier
            if run.target == tour.target
        )

    def to_json(self) -> ProspectsEntry:
        workloads = self._tour.standards.ideals
        gaps = {name: [family for workload, family in self._gaps if workload == name] for name in workloads}
        return {"excuses": [*map(_entry, self._predictions)][:ITEMS_MAX], "gaps": gaps}

    def first_runs(self) -> list[Excursion]:
        """Returns the runs of the excuses that have had none. Those with the fewest faults come first."""
        alike: dict[tuple[str, str, tuple[str, ...]], list[_Prediction]] = {}
        for one in self._predictions:
            alike.setdefault((one.target, one.tour.workload, one.situation.families), []).append(one)
        planned = [Excursion(plan, EXCUSE, key[0]) for key in alike for plan in self._plans_of_excuses(alike[key])]
        tested = {(run.target, run.workload, run.nemeses) for run in self._earlier if run.schedule == EXCUSE}
        untested = (one for one in planned if (one.target, one.plan.workload.name, (*one.plan.families,)) not in tested)
        return sorted(filter(_can_run, untested), key=lambda one: len(one.plan.families))

    def _plans_of_excuses(self, alike: Sequence[_Prediction]) -> list[Plan]:
        """If only losses are predicted, the runs check for nothing else, which might have another cause."""
        _, tour, situation, _ = alike[0]
        if situation is NO_FAULT:
            return [self._contended(tour, overload.CLIENTS, overload.TIME_S, turn=0, has_fresh_keys=False)]
        if any(one.excuse.workload for one in alike):
            return [tour.plan(situation, self.profile, 0, tour.standards.unpromised(tour.workload, situation.families))]
        plan = tour.plan(situation, self.profile, turn=0)
        return [plan, *filter(None, [self._with_forgetful_replica(tour, situation.family, 0, plan.ideals)])]

    def first_long_run(self) -> Excursion | None:
        """Returns a long run, unless the database has had one. See `begin`."""
        has_had_one = any((run.target, run.schedule) == (self._tour.target, LONG) for run in self._earlier)
        return None if has_had_one else self._long_run(())

    def due(self, ended: Sequence[Run], opening: int = 0) -> Iterator[Excursion]:
        """Yields a long run and the run of a gap, if those have had less than their share. See `begin`.

        `ended` has the database's runs in this invocation, of which the first `opening` ones preceded the search. Those
        earn no share, or else the search would have to wait for as long again.
        """
        runs, shared = [*self._earlier, *ended], ended[opening:]
        total_s = sum(run.wall_s for run in shared)

        def spent_s(schedule: str) -> float:
            return sum(max(run.wall_s, _RUN_S_MIN) for run in shared if run.schedule == schedule)

        # Whoever names faults wants the time spent on them.
        long_share = 0 if self._tour.families else _LONG_SHARE
        if spent_s(LONG) < long_share * total_s and (excursion := self._long_run(runs)):
            yield excursion
        if spent_s(GAP) < _GAP_SHARE * total_s and (excursion := self._run_of_gap(runs)):
            yield excursion

    def begin(self, excursion: Excursion) -> None:
        """Counts the run that was due."""
        plan = excursion.plan
        self._turns[excursion.schedule, plan.workload.name, next(iter(plan.families), "")] += 1

    def _long_run(self, runs: Sequence[Run]) -> Excursion | None:
        """Transactions conflict in more ways than any other requests. Without them, the workloads take turns."""
        offered = by_sight_of_losses(self._tour.standards.ideals)
        workloads = [name for name in offered if _has_transactions(name)][:1] or offered
        if not workloads:
            return None
        workload = min(workloads, key=lambda name: self._turns[LONG, name, ""])
        tour, turn = replace(self._tour, workload=workload), self._turns[LONG, workload, ""]
        alike = (run for run in runs if (run.target, run.schedule, run.workload) == (tour.target, LONG, workload))
        doublings = min(sum(run.cpu_s < _CHEAP_CPU_S for run in alike), _DOUBLINGS_MAX)
        plan = self._contended(tour, _CROWD, overload.TIME_S * 2**doublings, turn, has_fresh_keys=True)
        return self._checked(Excursion(plan, LONG, tour.target))

    def _contended(self, tour: Tour, clients: int, time_s: float, turn: int, *, has_fresh_keys: bool) -> Plan:
        """Returns a plan without faults whose requests overlap and conflict."""
        space, name = tour.space, tour.workload
        target = make("targets", space.target)
        load = {**racing(target, name), "rate": _PLAIN_RATE}
        if _has_transactions(name):
            load = overload.contended_loads(make("workloads", PluginSpec(name=name), concurrency=clients))[0]
            load |= {
                "rate": overload.contended_rate_on(space.bounds.cluster),
                **(_FRESH_KEYS if has_fresh_keys else {}),
            }
        plan = tour.plan(NO_FAULT, self.profile, turn, ideals=tour.standards.unpromised(name, ()))
        fields: dict[str, object] = {
            "time": space.bounds.time_s or float(time_s),
            "timeout": max(plan.timeout, overload.CONTENDED_TIMEOUT_S),
            "statements": None if turn % 2 else [],  # a statement that locks can hide a race
        }
        if is_accepted(target, workload := PluginSpec(name=name, options=load), clients):
            fields |= {"workload": workload, "concurrency": max(clients, plan.concurrency)}
        if space.runs_programs:
            fields["cluster"] = PluginSpec(name=plan.cluster.name, options=overload.CONTENDED_LATENCY)
        return plan.model_copy(update=fields)

    def _run_of_gap(self, runs: Sequence[Run]) -> Excursion | None:
        """Chooses the fault with the fewest runs. An ideal that fails without any fault says nothing about one."""
        tour = self._tour
        calm = (run for run in runs if run.target == tour.target and not run.nemeses)
        known = {(run.workload, surprise.claim) for run in calm for surprise in run.surprises}

        def open_ideals(workload: str, family: str) -> list[Json]:
            unpromised = tour.standards.unpromised(workload, [family] if family else [])
            return [ideal for ideal in unpromised if (workload, claim_id(ideal)) not in known]

        def order(gap: tuple[str, str]) -> tuple[int, int]:
            return sum(self._turns[GAP, name, gap[1]] for name in tour.standards.ideals), self._turns[GAP, *gap]

        gap = min((gap for gap in self._gaps if open_ideals(*gap)), key=order, default=None)
        if gap is None:
            return None
        (workload, family), (turn, _) = gap, order(gap)
        tour, ideals = replace(tour, workload=workload), open_ideals(*gap)
        if not family:
            plan = self._contended(tour, overload.CLIENTS, overload.TIME_S, turn, has_fresh_keys=False)
        else:
            forgetful = self._with_forgetful_replica(tour, family, turn, ideals)
            plan = forgetful or self._with_recurring_fault(tour, family, turn, ideals)
        return self._checked(Excursion(plan, GAP, tour.target))

    def _with_recurring_fault(self, tour: Tour, family: str, turn: int, ideals: Sequence[Json]) -> Plan:
        bounds = tour.space.bounds
        fault = {"name": family, "interval": bounds.interval_s or _GAP_INTERVAL}
        fields = {**self._light_load(tour, family), "nemeses": [fault], "time": bounds.time_s or _GAP_S}
        return tour.completed(fields, [family], ideals, self.profile, turn)

    def _with_forgetful_replica(self, tour: Tour, family: str, turn: int, ideals: Sequence[Json]) -> Plan | None:
        """Returns a plan in which no replica can repair what a crash does to one node, if the system allows that.

        Some replicas are cut off, and miss the writes. The node then crashes, and returns to find only those replicas.
        """
        space, description = tour.space, installed_description(family)
        names = list(space.system_with(tour.nodes(replace(OTHER, family=family))).serving)
        is_timed_by_user = space.bounds.interval_s or space.bounds.time_s
        may_cut_off = len(names) >= scripts.USUAL_NODES and not tour.obstacle(situations.PRIMARY_CUT_OFF)
        is_crash = description.has(Effect.RESTARTS) and not description.has(Effect.IMPAIRS)
        if is_timed_by_user or not (is_crash and may_cut_off):
            return None
        crashed = names.pop(turn % len(names))
        lagging, informed = names[: len(names) // 2], names[len(names) // 2 :]
        forms = next((row.forms for row in reversed(situations.ROWS) if row.family == family), OTHER.forms)
        crash = {**forms[turn % len(forms)], "targets": [crashed]}
        if not space.can_inject(PluginSpec(name=family, options=crash), len(names) + 1):
            return None
        began_s, lasts_s = 2.0, max(_CUT_OFF_S, 2 * (self.profile.failover_s or 0))
        swapped_s = began_s + lasts_s
        script = [  # the node is down while the partition changes, and the first fault names the run
            {"at": swapped_s - 0.5, "lasts": 1, family: crash},
            {"at": began_s, "lasts": lasts_s, "partition": {"targets": lagging}},
            {"at": swapped_s, "lasts": lasts_s, "partition": {"targets": informed}},
        ]
        fields = {**self._light_load(tour, family), "script": script, "time": swapped_s + 1.5 * lasts_s}
        if description.has(Effect.DAMAGES) and tour.workload in space.large_values:
            fields["value_size"] = _DAMAGEABLE_SIZE
        return tour.completed(fields, [family, "partition"], ideals, self.profile, turn)

    def _light_load(self, tour: Tour, family: str) -> dict[str, object]:
        """Returns the fields of a situation's run, without its fault."""
        fields = tour.fields(replace(OTHER, family=family), self.profile)
        return {**fields, "script": [], "nemeses": [], "workload": {"name": tour.workload, "rate": _GAP_RATE}}

    def _checked(self, excursion: Excursion) -> Excursion | None:
        """A plan that the target rejects loses its turn, and stays untried."""
        if _can_run(excursion):
            return excursion
        self.begin(excursion)
        return None


def _predictions(target: str, usual: Tour) -> Iterator[_Prediction]:
    """Leaves out the excuses that the campaign cannot test, and those that the user's own claims do not accept."""
    for excuse in usual.standards.excuses:
        tour = replace(usual, workload=excuse.workload or usual.workload)
        suitable = (one for one in _MILDEST_FIRST if one.family in excuse.faults and not tour.obstacle(one))
        situation = next(suitable, None) if excuse.faults else NO_FAULT
        if situation and tour.standards.unpromised(tour.workload, situation.families):
            yield _Prediction(target, tour, situation, excuse)


def _entry(prediction: _Prediction) -> ExcuseEntry:
    excuse = prediction.excuse
    return {
        "target": prediction.target,
        "workload": excuse.workload,
        "faults": list(excuse.faults),
        "promise": excuse.promise,
        "remedy": excuse.remedy,
        "source": excuse.source,
    }


def _gaps(tour: Tour) -> Iterator[tuple[str, str]]:
    """Yields each workload with each fault family, or "" for none. The faults that no claim covers come first."""
    possible = [name for name in tour.usual_families() if not tour.obstacle(replace(OTHER, family=name))]
    standards = tour.standards
    claimed = [name for name in possible if any(one.speaks_for(one.workload, [name]) for one in standards.claims)]
    for family in (*(name for name in possible if name not in claimed), "", *claimed):
        for workload in by_sight_of_losses(standards.ideals):
            if standards.unpromised(workload, [family] if family else []):
                yield workload, family


def _has_transactions(workload: str) -> bool:
    return make("workloads", PluginSpec(name=workload), concurrency=overload.CLIENTS).model in TRANSACTIONAL


def _can_run(excursion: Excursion) -> bool:
    with suppress(UsageError):
        return bool(resolve(excursion.plan))
    return False
