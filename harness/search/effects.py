"""Compares the disturbances at which a run aimed with those that took effect, and counts the hits of sweeps."""

import inspect
from annotationlib import Format
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache
from itertools import islice
from typing import Any, NamedTuple

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.json_types import JsonObject
from splitbrain.harness.batch.judged_run import Observe
from splitbrain.harness.contracts.aimed_faults import FAMILY_OF, NODES, is_sweep
from splitbrain.harness.contracts.nemesis import ROLES, planned_faults
from splitbrain.harness.contracts.system import System
from splitbrain.harness.documents.campaign_record import ITEMS_MAX
from splitbrain.harness.documents.reading import read
from splitbrain.harness.documents.run_files import MeasuringReport
from splitbrain.harness.history import faults
from splitbrain.harness.history.faults import Evidence, FaultDescription, FaultDocument, Status, why_no_effect
from splitbrain.harness.impact.isolation import Reading
from splitbrain.harness.impact.overload import Interval, Ratio, Traffic, amplification_ratios
from splitbrain.harness.plans.experiment import Experiment
from splitbrain.harness.plans.inputs import Inputs
from splitbrain.harness.plans.plan import FaultTime, Plan, PluginSpec
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.search.drafts import Draft
from splitbrain.harness.search.experiments import AT_CRASH_POINTS, Disturbance, FaultCount, Place, PlaceKind
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.recorded_run import Exits, excused_exits, refused_features
from splitbrain.harness.search.schedule import AT_RANDOM, ScriptedSchedule
from splitbrain.harness.search.situations import Observation
from splitbrain.harness.search.space import SearchSpace
from splitbrain.harness.verdicts.coverage import ServerErrors, errors_outside_faults
from splitbrain.harness.verdicts.failovers import failovers
from splitbrain.harness.verdicts.rule import killed_by_faults

# Reads from a finished run where its faults took effect. This happens in the worker, before the run is removed.

_LONG_S = 10.0
"""A scripted fault that is to last longer than this is about its duration."""


class AppliedFault(NamedTuple):
    """A fault that took effect. `id` is that of the history, such as `kill-2`."""

    id: str
    family: str
    places: tuple[Place, ...]


@dataclass(frozen=True, slots=True)
class Effects:
    """What a run showed besides its verdicts.

    Attributes:
        sweep_hits: How often a sweep hit each kind of request or crash point that it saw, with each of its actions.
        failovers: How often the primary changed, or None if the run did not know its primary.
        calls: The system calls that the simulator forwarded.
        seen: The result of the caller's own observer, if there is one.
        ratios: How many requests each role sent to others, with and without faults.
        rare: The rare kinds of request that a sweep saw, the most urgent first.
        isolation: What the run showed about a transactional database.
        costs: What its faults cost.
        has_missed_load: See `Run.has_missed_load`.
        exits: The exits that a restart policy has excused.
        refused: The features of Linux that the simulator has refused.
        server_errors: See `Run.server_errors`.
        is_unconnected: See `Run.is_unconnected`.
        files: The hashes of the files that make up the build, by path.
    """

    applied: tuple[AppliedFault, ...] = ()
    sweep_hits: Mapping[Disturbance, int] = field(default_factory=dict)
    calls: int = 0
    seen: object = None
    ratios: tuple[Ratio, ...] = ()
    rare: tuple[Place, ...] = ()
    isolation: Reading | None = None
    failovers: int | None = None
    costs: Observation = field(default_factory=Observation)
    has_missed_load: bool = False
    exits: tuple[Exits, ...] = ()
    refused: tuple[str, ...] = ()
    server_errors: ServerErrors = field(default_factory=ServerErrors)
    is_unconnected: bool = False
    files: Mapping[str, str] = field(default_factory=dict)


class EffectsObserver:
    """An `Observer` that returns the `Effects` of a run, and serves another observer too."""

    def __init__(self, observe: Observe | None, experiment: Experiment, *, measures_models: bool = False) -> None:
        experiment = replace(experiment, measures_models=True) if measures_models else experiment
        self._other = observe(experiment) if observe else None
        self.experiment = self._other.experiment if self._other else experiment

    def seen(self, outcome: Outcome) -> Effects:
        system = self.experiment.system
        times = self.experiment.plan.timed_faults
        applied = [span for span in planned_faults(outcome.faults) if span["status"] == Status.APPLIED.value]
        spans = [span for span in applied if not _was_cut_short(span, times.get(span["id"]))]
        reported_kinds = outcome.folder.request_kinds() if "request_kinds" in outcome.stats else []
        request_hits = hits_of_requests(outcome.stats.get("request_kinds", ()), system.roles)
        point_hits = hits_of_points(outcome.stats.get("crash_points", ()), system.roles)
        changes = failovers(outcome.history) if outcome.history else None
        return Effects(
            failovers=None if changes is None else len(changes),
            applied=tuple(AppliedFault(span["id"], span["family"], places_of(span, system)) for span in spans),
            sweep_hits=request_hits | point_hits,
            calls=outcome.stats.get("simulation", {}).get("calls", 0),
            seen=self._other.seen(outcome) if self._other else None,
            ratios=_ratios(outcome, system),
            rare=rare_places(reported_kinds, system.roles),
            isolation=outcome.isolation.reading if outcome.isolation else None,
            costs=Observation.of(outcome),
            has_missed_load=_has_missed_load(outcome) or _has_thwarted_command(outcome),
            exits=excused_exits(outcome),
            refused=refused_features(outcome),
            server_errors=errors_outside_faults(outcome.history) if outcome.history else ServerErrors(),
            is_unconnected=outcome.unconnected is not None and not outcome.unconnected.proxies,
            files=_files_of_build(outcome),
        )


def _files_of_build(outcome: Outcome) -> dict[str, str]:
    """Returns the target's own files first, and then the installed code that it has used.

    The machine's other data may change at any time, and so may the bytecode of the target's unchanged sources.
    """
    inputs = Inputs.read(outcome.folder) or Inputs()
    own, installed = {}, {}
    for path, digest in inputs.hashes.items():
        file = inputs.files[path]
        if file.origin == "target" and "/__pycache__/" not in path:
            own[path] = digest
        elif file.origin == "installed" and file.kind != "data":
            installed[path] = digest
    return own | installed


def _has_missed_load(outcome: Outcome) -> bool:
    """A load without any success may have ended early because the system broke, which is not the fault's timing."""
    if outcome.history and killed_by_faults(outcome.history):
        return True
    coverages = [claim.coverage for claim in outcome.claims if claim.coverage.get("ok_ops")]
    families = [family for coverage in coverages for family in coverage["families"].values()]
    begun = {span["id"] for span in outcome.faults}
    if families and not begun.issuperset(outcome.experiment.planned.scripted):
        return True
    return any(not family["ops"] or family.get("requests") == 0 for family in families)


def _has_thwarted_command(outcome: Outcome) -> bool:
    """Returns whether the clients were served, but an operator command never succeeded while a sweep hit requests."""
    if not any(claim.coverage.get("ok_ops") for claim in outcome.claims):
        return False
    applied = [span for span in outcome.faults if span["status"] == Status.APPLIED.value]
    is_swept = any(span["family"] in FAMILY_OF.values() for span in applied)
    return is_swept and _commands(applied) != _commands(outcome.faults)


def _commands(spans: Iterable[FaultDocument]) -> set[str]:
    return {str(span["resolved"]["command"]) for span in spans if "command" in span["resolved"]}


def _ratios(outcome: Outcome, system: System) -> tuple[Ratio, ...]:
    """Reads the supervisor's report, because a history has the traffic only in a test of overload."""
    if len(system.roles) < 2 or "simulation" not in outcome.stats:
        return ()
    history, epoch = outcome.history, outcome.folder.epoch()
    if not (history and epoch and outcome.faults):
        return ()
    counts = read(MeasuringReport, outcome.folder.simulation)["traffic"]
    roles = {node.name: node.role for node in system.nodes}
    traffic = Traffic.model_validate({**counts, "roles": roles})
    traffic = traffic.model_copy(update={"origin_ns": traffic.origin_ns - epoch.utc_ns})
    load = Interval(faults.phase_marks(history).get("load", history[0]).time, faults.load_end_ns(history))
    return tuple(islice(amplification_ratios(traffic, faults.fault_spans(history), load), ITEMS_MAX))


def _was_cut_short(span: FaultDocument, time: FaultTime | None) -> bool:
    """Returns whether a long fault had less than half of its time. Test commands may end the load early."""
    return time is not None and time.lasts > _LONG_S and (span["end_ns"] - span["start_ns"]) / 1e9 < time.lasts / 2


def places_of(span: FaultDocument, system: System) -> tuple[Place, ...]:
    """Returns the narrowest places that the record of a fault (`FaultSpan.to_json`) has evidence for."""
    return tuple(dict.fromkeys(_places(span, {node.name: node.role for node in system.nodes}))) or (Place(),)


def _places(span: FaultDocument, roles: Mapping[str, str]) -> Iterator[Place]:
    resolved, unaffected = span["resolved"], _unaffected(span)
    if command := resolved.get("command"):
        yield Place(PlaceKind.COMMAND, name=str(command))
    elif links := _links(span):
        affected = (link for link in links if unaffected.isdisjoint(link))
        yield from (Place(PlaceKind.DEPENDENCY, roles.get(a, a), roles.get(b, b)) for a, b in affected)
    else:
        for node, evidence in span["nodes"].items():
            if node in roles and node not in unaffected:
                event = evidence["measured"].get("event")
                kind = PlaceKind.DISK_EVENT if event else PlaceKind.ROLE
                yield Place(kind, roles[node], name=str(event or ""))


def _unaffected(span: FaultDocument) -> set[str]:
    """Returns the nodes at which a fault was not applied, or at which its counters stayed at 0.

    A partition counts packets where they were to arrive, but it also affects their senders.
    """
    description = FaultDescription.recorded(span["family"], span["draw"], span["description"])
    unaffected, senders = set(), set()
    for node, evidence in span["nodes"].items():
        measured = _at_the_heal(evidence["measured"])
        is_applied = evidence["status"] == Status.APPLIED.value
        if not is_applied or why_no_effect(description, span["resolved"], {node: Evidence(Status.APPLIED, measured)}):
            unaffected.add(node)
        by_source = measured.get("dropped_by_source") or measured.get("rejected_by_source")
        if isinstance(by_source, Mapping):
            senders |= {sender for sender, packets in by_source.items() if packets}
    return unaffected - senders


def _at_the_heal(measured: JsonObject) -> JsonObject:
    """Returns the last value of each measurement. It has a prefix if it differs from the first."""
    return {name: measured.get(f"healed_{name}", value) for name, value in measured.items()}


def _links(span: FaultDocument) -> list[tuple[str, str]]:
    """Returns the callers and callees that a fault names: one pair for a message, or several for a dependency."""
    resolved = span["resolved"]
    callers, callees = (resolved.get(end) or resolved.get(f"{end}s") for end in ("caller", "callee"))
    if not (callers and callees):
        return []
    return [(caller, callee) for caller in str(callers).split(", ") for callee in str(callees).split(", ")]


# Derives the disturbances at which a draft aims, and compares them with those that took effect in its run.


@dataclass(frozen=True, slots=True)
class Aims:
    """The disturbances at which a run aims.

    `variants` names the run's faults: those of a script by their IDs, such as `kill-2`, and sweeps and others by their
    families. Any other fault has the variant `default`. `preparations` are the IDs of the faults that are no
    experiments.
    """

    disturbances: tuple[Disturbance, ...] = ()
    variants: Mapping[str, str] = field(default_factory=dict)
    default: str = AT_RANDOM
    preparations: Collection[str] = ()

    def counted(self, effects: Effects) -> list[FaultCount]:
        """Returns how often each aim was hit, followed by the other disturbances that the run made or revealed."""
        aimed = dict.fromkeys(self.disturbances, 0)
        others: Counter[Disturbance] = Counter()
        for fault in effects.applied:
            if fault.id in self.preparations:
                continue
            variant = self.variants.get(fault.id) or self.variants.get(fault.family) or self.default
            hit = [aim for aim in aimed if (aim.family, aim.variant) == (fault.family, variant) and _hits(fault, aim)]
            for aim in hit:
                aimed[aim] += 1
            if _is_definite(fault):
                made = (Disturbance(fault.family, variant, place) for place in fault.places)
                others.update(disturbance for disturbance in made if disturbance not in aimed)
        others.update(effects.sweep_hits)
        # A load without faults needs nothing to take effect.
        counts = [FaultCount.of(aim, times=times if aim.family else 1, is_aimed=True) for aim, times in aimed.items()]
        return counts + [FaultCount.of(disturbance, times=times) for disturbance, times in others.most_common()]


def _hits(fault: AppliedFault, aim: Disturbance) -> bool:
    if aim.place.kind is PlaceKind.ROLE and any(place.is_link for place in fault.places):  # see `_dependencies`
        return any(place.callee == aim.place.role for place in fault.places)
    return any(map(aim.place.contains, fault.places))


def _is_definite(fault: AppliedFault) -> bool:
    """Returns whether all places of a fault exist. One that names many dependencies may name some that nobody uses."""
    return sum(place.is_link for place in fault.places) < 2


def aims_of(space: SearchSpace, profile: Profile, draft: Draft) -> Aims:
    """Returns the aims of a draft."""
    if not draft.faults:
        return Aims((Disturbance("", _own_variant(draft), Place()),))
    system = space.system_with(draft.nodes)
    disturbances, variants, preparations = [], {}, []
    for key, fault, variant in _named_faults(draft):
        if variant is None:
            preparations.append(key)
            continue
        variants[key] = variant
        disturbances += [
            Disturbance(fault.name, variant, place) for place in _aimed_places(fault, space, system, profile)
        ]
    return Aims(tuple(dict.fromkeys(disturbances)), variants, preparations=tuple(preparations))


def _named_faults(draft: Draft) -> Iterator[tuple[str, PluginSpec, str | None]]:
    """Yields each fault with its key in `Aims.variants`, and its variant, or None if it only prepares another."""
    schedule = draft.schedule
    if isinstance(schedule, ScriptedSchedule):
        numbers: Counter[str] = Counter()
        for episode in schedule.script:
            family = episode.fault.name
            numbers[family] += 1
            variant = None if episode.prepares else episode.variant or schedule.name
            is_sweep = family in FAMILY_OF.values()  # each of its hits has an ID of its own
            yield family if is_sweep else f"{family}-{numbers[family]}", episode.fault, variant
    else:
        for fault in draft.faults:
            variant = AT_RANDOM if fault.name in draft.added else _own_variant(draft)
            yield fault.name, fault, AT_CRASH_POINTS if is_sweep_of_points(fault) else variant


def _own_variant(draft: Draft) -> str:
    """Returns the variant of a schedule's own faults. They act together, so one that is missing changes the others."""
    schedule = draft.schedule
    variant = schedule.name if isinstance(schedule, ScriptedSchedule) else schedule.variant or schedule.name
    if draft.dropped and variant != AT_RANDOM:
        return f"{variant} without {' and '.join(draft.dropped)}"
    return variant


def _aimed_places(fault: PluginSpec, space: SearchSpace, system: System, profile: Profile) -> list[Place]:
    """Returns the narrowest places that the options of a fault name."""
    if _has_option(fault.name, "commands"):
        commands = _listed(fault.options.get("commands")) or profile.commands
        return [Place(PlaceKind.COMMAND, name=name) for name in commands] or [Place()]
    if _has_option(fault.name, "callers"):
        return _dependencies(fault, system, profile) or [Place()]
    roles = _exposed_roles(fault, space, system)
    events = [event for event in _listed(fault.options.get("aim")) if event != "any"]
    if events:
        return [Place(PlaceKind.DISK_EVENT, role, name=event) for role in roles for event in events]
    return [Place(PlaceKind.ROLE, role) for role in roles] or [Place()]


def _dependencies(fault: PluginSpec, system: System, profile: Profile) -> list[Place]:
    """Returns the one dependency that a fault names, or else the measured dependencies that it can affect.

    The evidence is counted by callee, so the place of a fault that names several callers is the callee. A sweep
    cannot be expected to affect a dependency without requests.
    """
    callers, callees = (_roles(fault.options.get(end), system) for end in ("callers", "callees"))
    if len(callers) > 1 and callees:
        return [Place(PlaceKind.ROLE, callee) for callee in callees]
    if len(callers) == len(callees) == 1:
        return [Place(PlaceKind.DEPENDENCY, callers[0], callees[0])]
    needs_requests = fault.name in FAMILY_OF.values()
    return [
        Place(PlaceKind.DEPENDENCY, dependency.caller, dependency.callee)
        for dependency in profile.dependencies
        if dependency.caller in (callers or system.roles) and dependency.callee in (callees or system.roles)
        if not (needs_requests and dependency.is_quiet)
    ]


def _exposed_roles(fault: PluginSpec, space: SearchSpace, system: System) -> list[str]:
    roles = _roles(fault.options.get(ROLES), system) or list(system.roles)
    targets = _listed(fault.options.get("targets"))
    if targets and all(target in system.names for target in targets):
        roles = _roles(targets, system)
    return [role for role in roles if space.exposed(fault.name, role) != 0]


def _roles(option: Any, system: System) -> list[str]:
    """Returns the roles that an option names, directly or by one of their nodes."""
    role_of = {node.name: node.role for node in system.nodes}
    return list(dict.fromkeys(role_of.get(name, name) for name in _listed(option)))


def _listed(option: Any) -> list[Any]:
    if option is None:
        return []
    return list(option) if isinstance(option, list | tuple) else [option]


@cache
def _has_option(family: str, option: str) -> bool:
    return option in inspect.signature(plugins.load("nemeses", family), annotation_format=Format.FORWARDREF).parameters


# Carries the counts of a sweep of requests or crash points from its runs to the account, and on to later plans.


def hits_of_requests(request_kinds: Iterable[Mapping[str, Any]], roles: Collection[str]) -> dict[Disturbance, int]:
    """Returns how often a run hit each kind of request with each behaviour, or 0. `roles` are those of the system."""
    return {
        Disturbance(FAMILY_OF[behaviour], behaviour, _place_of(kind, roles)): times
        for kind in request_kinds
        for behaviour, times in kind["hits"].items()
    }


def hits_of_points(crash_points: Iterable[Mapping[str, Any]], roles: Collection[str]) -> dict[Disturbance, int]:
    """Returns how often a run tried each outcome of each crash point, or 0."""
    counts: dict[Disturbance, int] = {}
    for point in crash_points:
        place = Place(PlaceKind.CRASH_POINT, _role(point["role"], roles), name=point["point"])
        for family, times in point["hits"].items():
            counts[Disturbance.at_point(family, point.get("outcome", ""), place)] = times
    return counts


def is_sweep_of_points(fault: PluginSpec) -> bool:
    return is_sweep(fault.options)


def rare_places(reported: Sequence[Mapping[str, Any]], roles: Collection[str]) -> tuple[Place, ...]:
    """Returns the rare kinds in a simulator's report: those that change data first, then the rarest and the latest."""
    rare = [kind for kind in reversed(reported) if kind.get("is_rare")]
    rare.sort(key=lambda kind: (not kind["changes_data"], kind["seen"]))
    return tuple(_place_of(kind, roles) for kind in rare)


def with_earlier_hits(plan: Plan, earlier: Mapping[Disturbance, int]) -> Plan:
    """Returns a plan whose sweeps of requests begin with the pairs that earlier runs have hit least."""
    made = {disturbance: times for disturbance, times in earlier.items() if times}
    for family in plan.families:
        if family in FAMILY_OF.values() and (tried := tried_rows(made, family)):
            plan = with_options(plan, family, tried=tried)
    return plan


def with_options(plan: Plan, family: str, **options: Any) -> Plan:
    """Returns a plan in which one nemesis has further options, also in the script."""
    nemeses = [
        PluginSpec(name=family, options=nemesis.options | options) if nemesis.name == family else nemesis
        for nemesis in plan.nemeses
    ]
    script = [
        entry.model_copy(update={"options": entry.options | options}) if entry.family == family else entry
        for entry in plan.script
    ]
    return plan.model_copy(update={"nemeses": nemeses, "script": script})


def tried_rows(counts: Mapping[Disturbance, int], family: str) -> list[dict[str, Any]]:
    """Returns the hits of a fault family as its option `tried`."""
    by_place: dict[Place, dict[str, int]] = {}
    for disturbance, times in sorted(counts.items()):
        if disturbance.family == family:
            by_place.setdefault(disturbance.place, {})[disturbance.variant] = times
    return [kind_of(place) | {"hits": of_place} for place, of_place in sorted(by_place.items())]


def point_rows(counts: Mapping[Disturbance, int], family: str) -> list[dict[str, Any]]:
    """Returns the known outcomes of a fault family as the field `tried` of its trigger."""
    own = sorted(outcome for outcome in counts if outcome.family == family)
    return [point_of(outcome) | {"hits": {family: counts[outcome]}} for outcome in own]


def point_of(outcome: Disturbance) -> dict[str, Any]:
    """Returns the fields by which a sweep names an outcome at a crash point."""
    return {"role": outcome.place.role or NODES, "point": outcome.place.name, "outcome": outcome.outcome}


def kind_of(place: Place) -> dict[str, Any]:
    """Returns the fields by which a sweep names a kind of request."""
    return {"caller": place.role or NODES, "callee": place.callee or NODES, "request": place.name}


def _place_of(kind: Mapping[str, Any], roles: Collection[str]) -> Place:
    return Place(PlaceKind.REQUEST, _role(kind["caller"], roles), _role(kind["callee"], roles), kind["request"])


def _role(reported: str, roles: Collection[str]) -> str:
    return "" if reported == NODES and reported not in roles else reported
