# mypy: disallow-any-explicit
"""Reads from a finished run where its faults took effect. This happens in the worker, before the run is removed."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from itertools import islice
from typing import NamedTuple

from splitbrain.harness.batch._judged_runs.judged_run import Observe
from splitbrain.harness.batch.campaign._recording.record import ITEMS_MAX
from splitbrain.harness.batch.campaign._search import sweeping
from splitbrain.harness.batch.campaign._search.caveats import Exits, excused_exits, refused_features
from splitbrain.harness.batch.campaign._search.experiments import Disturbance, Place, PlaceKind
from splitbrain.harness.batch.campaign._situations.observation import Observation
from splitbrain.harness.contracts import faults
from splitbrain.harness.contracts._documents.fields import JsonObject
from splitbrain.harness.contracts._documents.reading import read
from splitbrain.harness.contracts._documents.run import FaultDocument
from splitbrain.harness.contracts._documents.simulation import MeasuringReport
from splitbrain.harness.contracts._draws.requests import FAMILY_OF
from splitbrain.harness.contracts._load import own_faults
from splitbrain.harness.contracts.faults import Evidence, FaultDescription, Status
from splitbrain.harness.contracts.faults.effect_check import why_no_effect
from splitbrain.harness.contracts.system import System
from splitbrain.harness.judging._impact.failovers import failovers
from splitbrain.harness.judging._isolation import Reading
from splitbrain.harness.judging._overload import Interval, Ratio, Traffic, amplification_ratios
from splitbrain.harness.judging._pass_rule.outcomes import killed_by_faults
from splitbrain.harness.running._launch.run import Outcome
from splitbrain.harness.running.planning._resolving.experiment import Experiment
from splitbrain.harness.running.planning.inputs import Inputs
from splitbrain.harness.running.planning.plan import FaultTime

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
        applied = [span for span in own_faults.of_plan(outcome.faults) if span["status"] == Status.APPLIED.value]
        spans = [span for span in applied if not _was_cut_short(span, times.get(span["id"]))]
        reported_kinds = outcome.folder.request_kinds() if "request_kinds" in outcome.stats else []
        request_hits = sweeping.hits(outcome.stats.get("request_kinds", ()), system.roles)
        point_hits = sweeping.point_hits(outcome.stats.get("crash_points", ()), system.roles)
        changes = failovers(outcome.history) if outcome.history else None
        return Effects(
            failovers=None if changes is None else len(changes),
            applied=tuple(AppliedFault(span["id"], span["family"], places_of(span, system)) for span in spans),
            sweep_hits=request_hits | point_hits,
            calls=outcome.stats.get("simulation", {}).get("calls", 0),
            seen=self._other.seen(outcome) if self._other else None,
            ratios=_ratios(outcome, system),
            rare=sweeping.rare_places(reported_kinds, system.roles),
            isolation=outcome.isolation.reading if outcome.isolation else None,
            costs=Observation.of(outcome),
            has_missed_load=_has_missed_load(outcome) or _has_thwarted_command(outcome),
            exits=excused_exits(outcome),
            refused=refused_features(outcome),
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
    load = Interval(faults.phases(history).get("load", history[0]).time, faults.load_end_ns(history))
    return tuple(islice(amplification_ratios(traffic, faults.spans(history), load), ITEMS_MAX))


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
