# mypy: disallow-any-explicit
"""Makes the isolation table of a campaign on a transactional database.

`Survey` plans the runs that cover each isolation level, `isolation_table` computes the table from the campaign's
record, and `tables_by_target` puts it in words for the terminal, the page and the write-up.
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property
from typing import NamedTuple

from splitbrain.harness.basics.randomness import Streams
from splitbrain.harness.campaign.situations import NOT_MEASURED, NOT_TESTED, Cell, Proof
from splitbrain.harness.documents.campaign import (
    AnomalyCount,
    IsolationRow,
    LostWrites,
    ModelCell,
    PhenomenonCell,
    ProvingRun,
    Refutation,
)
from splitbrain.harness.history.events import Form
from splitbrain.harness.history.faults import Effect, installed_description
from splitbrain.harness.impact.isolation import (
    ISOLATION_MODELS,
    PHENOMENA,
    Reading,
    level_in_words,
    model_after,
    most_seen,
    notable_anomalies,
    requested_by,
)
from splitbrain.harness.plans.factories import make
from splitbrain.harness.plans.loads import forms_offered_by
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.plans.targets import ISOLATION, defining_option
from splitbrain.harness.search import overload
from splitbrain.harness.search.candidates import claimed_families
from splitbrain.harness.search.demands import required_claims
from splitbrain.harness.search.drafts import Draft, drafts
from splitbrain.harness.search.goals import Errand, Row, Seeds, Table
from splitbrain.harness.search.ideals import Standards
from splitbrain.harness.search.plans import plan_of, with_reused_disks
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.record import ClaimKey, Record
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.search.schedule import Conditions, Load, RandomSchedule, fault
from splitbrain.harness.search.space import CLIENTS, NothingClaimed, SearchSpace, is_accepted, menu
from splitbrain.harness.search.survey import Tour
from splitbrain.harness.verdicts.models import TRANSACTIONAL

# The runs that fill the isolation table: contended transactions at each level, first without faults.
#
# The search itself stays at the target's own level. In the record, a run at another level has a target of its own name,
# so that its claims and failures are not mixed with those of other levels.

_CONDITIONS = Conditions(nodes=(3,), variants=0, is_harsh=False)
_LOAD = Load(rates=(100,), crowds=0, operations=1200, patience=1)

_INSERTING = {"writes_per_key": 3}
"""Keys are replaced so soon that many reads race with the insert of their row."""

_SEARCH_RUNS = 8
"""The runs of the search for each further run of a level. With many levels, the search still has two runs in three."""


@dataclass
class Level:
    """One level of one target. `name` is the target in the record."""

    name: str
    space: SearchSpace

    @property
    def workload(self) -> str:
        return next(iter(self.space.regimes))

    @property
    def loads(self) -> list[dict[str, object]]:
        """The options of the workload. A target with SQL statements also gets a load that tests predicates."""
        loads = overload.contended_loads(make("workloads", PluginSpec(name=self.workload), concurrency=CLIENTS))
        return [*loads, loads[-1] | _INSERTING] if self.forms else loads

    @cached_property
    def standards(self) -> Standards:
        return Standards.of(self.space)

    @cached_property
    def forms(self) -> list[Form]:
        return forms_offered_by(make("targets", self.space.target))

    @property
    def opening_runs(self) -> int:
        """The runs that come before the search: one for each load, and one with a fault.

        A replicated database has only the first. Its runs are dear, and a short campaign must reach its failovers.
        """
        is_replicated = self.space.system is not None and len(self.space.system.serving) > 1
        return 1 if is_replicated else len(self.loads) + bool(self.families)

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
    """

    def __init__(self, menus: Sequence[SearchSpace], earlier: Sequence[Run] = ()) -> None:
        self.rows: dict[str, Sequence[str]] = {}
        self._levels: list[Level] = []
        self._targets = len(menus)
        self._earlier = earlier
        for space in menus:
            self._add(space)

    def _add(self, space: SearchSpace) -> None:
        target, name = make("targets", space.target), space.target.name
        requested = requested_by(target)
        workload = _workload(space) if requested else None
        if requested is None or workload is None:
            return
        bounds = replace(space.bounds, workloads=(workload,))
        offered = target.isolation_levels
        self.rows[name] = [requested] if ISOLATION in space.target.options else [*offered] or [requested]
        for level in self.rows[name] if offered else ():  # the long runs fill the row of a target without a choice
            with suppress(NothingClaimed):  # its row says that it was not tested
                is_own = level == requested
                spec = space.target if is_own else at_level(space.target, level)
                self._levels.append(Level(name if is_own else name_at_level(name, level), menu(spec, bounds)))

    def other_levels(self, tour: Tour) -> dict[str, Tour]:
        """Returns the tours of a target at the levels besides its own, by their names in the record."""
        levels = (level for level in self._levels if level.space.target.name == tour.target != level.name)
        return {level.name: Tour(level.space, level.workload, tour.families) for level in levels}

    def claims(self) -> list[ClaimKey]:
        """Returns the claims of the levels, without which the campaign does not pass."""
        return [(level.name, *claim[1:]) for level in self._levels for claim in required_claims([level.space])]

    def table(self, profiles: Mapping[str, Profile], seeds: Seeds) -> Table:
        """Returns the goal that fills the table."""

        def row(level: Level) -> Row:
            profile = profiles.get(level.space.target.name) or Profile()

            def errand(turn: int) -> Errand:
                plan = with_reused_disks(level.space, profile, _plan(level, profile, turn, seeds.next))
                return Errand(plan, SURVEY_SCHEDULE, level.name, takes_seed=True)

            runs = sum(run.target == level.name and run.schedule == SURVEY_SCHEDULE for run in self._earlier)
            return Row(errand, runs, level.opening_runs)

        # One more than a multiple of the number of targets, so that no target always loses its turn in the search.
        stride = self._targets * max(_SEARCH_RUNS // max(len(self._levels), 1), 2) + 1
        return Table(list(map(row, self._levels)), seeds, 1 / stride, 1 / stride)


def _plan(level: Level, profile: Profile, turn: int, seed: int) -> Plan:
    """Returns a level's run number `turn`. After the first runs, it has each fault in turn, and then none."""
    random, loads = Streams(seed).stream(SURVEY_SCHEDULE), level.loads
    if turn < len(loads):
        return _without_faults(level, loads[turn], seed)
    families = [*level.families, None]
    family, load = families[(turn - len(loads)) % len(families)], random.choice(loads)
    schedule = (
        RandomSchedule(SURVEY_SCHEDULE, [[fault(family)]], load=_LOAD, conditions=_CONDITIONS) if family else None
    )
    drafted = drafts(level.space, schedule, random) if schedule else []
    if not drafted:
        return _without_faults(level, load, seed)
    small_values = profile.model_copy(update={"large_values": (), "padded_values": (), "size_limits": {}})
    plan = plan_of(level.space, small_values, max(drafted, key=lambda draft: len(draft.checked)), seed, depth=1)
    return _contended(level, plan, load, plan.workload.options["rate"])


def _workload(space: SearchSpace) -> str | None:
    """Returns the claimed workload that tells the models apart best: lists show the order of their writes."""
    models = {name: make("workloads", PluginSpec(name=name), concurrency=CLIENTS).model for name in space.regimes}
    return next((name for wanted in TRANSACTIONAL for name, model in models.items() if model == wanted), None)


def at_level(target: PluginSpec, level: str) -> PluginSpec:
    """Returns the target at another level. The claims that its file states are about its own level."""
    options = {**target.options, ISOLATION: level}
    if kind := defining_option(options):
        options[kind] = {name: value for name, value in options[kind].items() if name not in ("claims", "trials")}
    return PluginSpec(name=target.name, options=options)


def _without_faults(level: Level, load: Mapping[str, object], seed: int) -> Plan:
    bounds = replace(level.space.bounds, time_s=level.space.bounds.time_s or overload.TIME_S)
    space = replace(level.space, bounds=bounds)
    schedule = RandomSchedule(SURVEY_SCHEDULE, load=_LOAD, conditions=_CONDITIONS)
    nodes = bounds.nodes or (1 if space.is_standalone else _CONDITIONS.nodes[0])
    plan = plan_of(space, Profile(), Draft(schedule, level.workload, nodes, checked=space.claims), seed, 0)
    plan = plan.model_copy(update={"ideals": level.standards.unpromised(level.workload, ())})
    return _contended(level, plan, load, overload.contended_rate_on(bounds.cluster))


def _contended(level: Level, plan: Plan, load: Mapping[str, object], rate: float) -> Plan:
    """Returns the plan with a load under which transactions overlap and conflict."""
    workload = PluginSpec(name=level.workload, options={**load, "rate": rate})
    fields: dict[str, object] = {"timeout": max(plan.timeout, overload.CONTENDED_TIMEOUT_S)}
    if is_accepted(make("targets", plan.target), workload):
        clients = max(overload.CLIENTS, len(level.space.system_with(plan.nodes).serving))
        fields |= {"workload": workload, "concurrency": clients}
    if load.items() >= _INSERTING.items():
        fields["statements"] = level.forms
    if level.space.runs_programs:
        fields["cluster"] = PluginSpec(
            name=plan.cluster.name, options=plan.cluster.options | overload.CONTENDED_LATENCY
        )
    return plan.model_copy(update=fields)


# The isolation table, computed from all runs in a campaign's record.

SURVEY_SCHEDULE = "isolation"
"""What the record calls the schedule of the survey's runs."""

_SEEDS_LISTED = 100


class _Seen(NamedTuple):
    run: Run
    reading: Reading


def name_at_level(target: str, level: str) -> str:
    """Returns the name under which the record has the runs of a target at another level than its own."""
    return f"{target}:isolation={level}"


def system_of(run: Run) -> str:
    """Reverses `name_at_level`."""
    return run.target.partition(name_at_level("", ""))[0]


def isolation_table(record: Record) -> list[IsolationRow]:
    """Returns a row for each level that an invocation was to cover."""
    planned = (call.levels.items() for call in reversed(record.calls))
    rows: dict[tuple[str, str], list[_Seen]] = {
        (target, level): [] for targets in planned for target, levels in targets for level in levels
    }
    for run in record.runs:
        if run.isolation and (row := (system_of(run), run.isolation.requested)) in rows:
            rows[row].append(_Seen(run, run.isolation))
    return [_row(target, level, seen) for (target, level), seen in rows.items()]


def _row(target: str, level: str, seen: Sequence[_Seen]) -> IsolationRow:
    calm = [one for one in seen if not one.run.nemeses]
    faulty = [one for one in seen if one.run.nemeses]
    return {
        "target": target,
        "requested": level,
        "without_faults": _model(calm, refuting=calm),
        # A model that holds under faults must also hold between them.
        "with_faults": _model(faulty, refuting=[*calm, *faulty]),
        "anomalies": _anomalies(seen),
        "lost_writes": _lost_writes(seen),
        "phenomena": _phenomena(seen),
    }


def _model(seen: Sequence[_Seen], refuting: Sequence[_Seen]) -> ModelCell:
    refuted = max((one.reading.refuted for one in refuting), default=0)
    tested = [one for one in seen if one.reading.is_tested]
    refutation: Refutation | None = None
    if refuted:
        proof = _best([one for one in refuting if one.reading.refuted == refuted])
        refutation = {"model": ISOLATION_MODELS[refuted - 1], "anomaly": proof.reading.refuted_by, **_address(proof)}
    return {
        "is_tested": bool(tested),
        "model": model_after(refuted) if tested else None,
        "refutation": refutation,
        "runs": len(tested),
        "transactions": sum(one.reading.transactions for one in tested),
        "faults": sorted({family for one in tested for family in one.run.applied}),
        "seeds": [one.run.seed for one in tested if not one.run.is_measuring][:_SEEDS_LISTED],
        "example": _address(_best(tested)) if tested else None,
    }


def _anomalies(seen: Sequence[_Seen]) -> list[AnomalyCount] | None:
    """Returns None if no run could have shown any."""
    if not any(one.reading.is_tested or one.reading.anomalies for one in seen):
        return None
    refuted = max(one.reading.refuted for one in seen)
    listed: list[AnomalyCount] = []
    for name in notable_anomalies((name for one in seen for name in one.reading.anomalies), refuted):
        showing = [one for one in seen if name in one.reading.anomalies]
        calm = [one for one in showing if not one.run.nemeses]
        count = sum(one.reading.anomalies[name] for one in showing)
        proof = _best([one for one in calm if one.run.folder] or showing)
        listed.append({"type": name, "count": count, "runs": len(showing), "needs_faults": not calm, **_address(proof)})
    return listed


def _phenomena(seen: Sequence[_Seen]) -> dict[str, PhenomenonCell]:
    cells: dict[str, PhenomenonCell] = {}
    for name in PHENOMENA:
        if most := most_seen((one.reading for one in seen), name):
            showing = [one for one in seen if one.reading.phenomena.get(name) == most]
            cells[name] = {"seen": most, "runs": len(showing), **_address(_best(showing))}
    return cells


def _lost_writes(seen: Sequence[_Seen]) -> LostWrites | None:
    """Returns None if no run has measured them."""
    measured = [one for one in seen if one.reading.lost_writes is not None]
    if not measured:
        return None
    return {
        "count": sum(one.reading.lost_writes or 0 for one in measured),
        "runs": len(measured),
        "faults": sorted({family for one in measured for family in one.run.applied}),
        **_address(_best([one for one in measured if one.reading.lost_writes] or measured)),
    }


def _best(seen: Sequence[_Seen]) -> _Seen:
    """Returns the last run that was saved, which is the least likely to have been deleted since."""
    return next((one for one in reversed(seen) if one.run.folder), seen[0])


def _address(seen: _Seen) -> ProvingRun:
    return {"seed": seen.run.seed, "run": seen.run.folder}


# The cells of the isolation table in words.

ISOLATION_HEADINGS = ("requested", "without faults", "with faults", "anomalies", "writes lost")
ISOLATION_CAPTION = "the strongest model not refuted"

PHENOMENA_HEADINGS = ("requested", *PHENOMENA)
PHENOMENA_CAPTION = "whether each phenomenon of Hermitage occurred; `writers` means only in transactions that write"


def tables_by_target(rows: Sequence[IsolationRow]) -> dict[str, list[list[Cell]]]:
    """Returns the table of each target, given the rows of the JSON document. Its columns are `ISOLATION_HEADINGS`."""
    tables: dict[str, list[list[Cell]]] = {}
    for row in rows:
        models = [_model_cell(row[column]) for column in ("without_faults", "with_faults")]
        cells = [
            Cell(level_in_words(row["requested"])),
            *models,
            _anomalies_cell(row["anomalies"]),
            _lost_writes_cell(row["lost_writes"]),
        ]
        tables.setdefault(row["target"], []).append(cells)
    return tables


def phenomena_by_target(rows: Sequence[IsolationRow]) -> dict[str, list[list[Cell]]]:
    """Like `tables_by_target`, for `PHENOMENA_HEADINGS`. A target has this table only if a run tested any of them."""
    tested = {row["target"] for row in rows if row.get("phenomena")}
    tables: dict[str, list[list[Cell]]] = {}
    for row in rows:
        if row["target"] in tested:
            cells = [_phenomenon_cell(row.get("phenomena", {}).get(name)) for name in PHENOMENA]
            tables.setdefault(row["target"], []).append([Cell(level_in_words(row["requested"])), *cells])
    return tables


def _phenomenon_cell(cell: PhenomenonCell | None) -> Cell:
    if cell is None:
        return NOT_TESTED
    runs = "1 run" if cell["runs"] == 1 else f"{cell['runs']:,} runs"
    return Cell(cell["seen"], [] if cell["seen"] == "no" else [Proof(f"in {runs}", cell["run"])])


def _model_cell(cell: ModelCell) -> Cell:
    shown = []
    if refutation := cell["refutation"]:
        shown.append(Proof(f"{refutation['anomaly']} refutes {level_in_words(refutation['model'])}", refutation["run"]))
    if not cell["is_tested"]:
        return NOT_TESTED._replace(proofs=shown)
    if cell["model"] and cell["example"]:
        evidence = f"{cell['transactions']:,} transactions in {_runs(cell)}"
        shown.append(Proof(evidence, cell["example"]["run"]))
    return Cell(level_in_words(cell["model"] or "none"), shown)


def _anomalies_cell(anomalies: Sequence[AnomalyCount] | None) -> Cell:
    if anomalies is None:
        return NOT_TESTED
    shown = [
        Proof(f"{one['type']}: {one['count']:,}" + ", only with faults" * one["needs_faults"], one["run"])
        for one in anomalies
    ]
    return Cell(", ".join(one["type"] for one in anomalies) or "none", shown)


def _lost_writes_cell(lost: LostWrites | None) -> Cell:
    if lost is None:
        return NOT_MEASURED
    conditions = "" if lost["faults"] else " without faults"
    return Cell(f"{lost['count']:,}{conditions}", [Proof(f"in {_runs(lost)}", lost["run"])])


def _runs(cell: ModelCell | LostWrites) -> str:
    runs = "1 run" if cell["runs"] == 1 else f"{cell['runs']:,} runs"
    return f"{runs}, under {', '.join(cell['faults'])}" if cell["faults"] else runs
