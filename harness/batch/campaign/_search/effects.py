"""Reads from a finished run where its faults took effect. This happens in the worker, before the run is removed."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from splitbrain.harness.batch.campaign._search import sweeping
from splitbrain.harness.batch.campaign._search.experiments import Disturbance, Place, PlaceKind
from splitbrain.harness.batch.gate.judged_run import Observe
from splitbrain.harness.contracts.faults import Status
from splitbrain.harness.contracts.system import System
from splitbrain.harness.running.planning.experiment import Experiment
from splitbrain.harness.running.run import Outcome


class AppliedFault(NamedTuple):
    """A fault that took effect. `id` is that of the history, such as `kill-2`."""

    id: str
    family: str
    places: tuple[Place, ...]


@dataclass(frozen=True, slots=True)
class Effects:
    """What a run showed besides its verdicts.

    Attributes:
        request_hits: How often a sweep hit each kind of request that it saw, with each of its behaviours.
        calls: The system calls that the simulator forwarded.
        seen: The result of the caller's own observer, if there is one.
    """

    applied: tuple[AppliedFault, ...] = ()
    request_hits: Mapping[Disturbance, int] = field(default_factory=dict)
    calls: int = 0
    seen: Any = None


class EffectsObserver:
    """An `Observer` that returns the `Effects` of a run, and serves another observer too."""

    def __init__(self, observe: Observe | None, experiment: Experiment) -> None:
        self._other = observe(experiment) if observe else None
        self.experiment = self._other.experiment if self._other else experiment

    def seen(self, outcome: Outcome) -> Effects:
        system = self.experiment.system
        spans = [span for span in outcome.faults if span["status"] == Status.APPLIED]
        return Effects(
            applied=tuple(AppliedFault(span["id"], span["family"], places_of(span, system)) for span in spans),
            request_hits=sweeping.hits(outcome.stats.get("request_kinds", ()), system.roles),
            calls=outcome.stats.get("simulation", {}).get("calls", 0),
            seen=self._other.seen(outcome) if self._other else None,
        )


def places_of(span: Mapping[str, Any], system: System) -> tuple[Place, ...]:
    """Returns the narrowest places that the record of a fault (`FaultSpan.to_json`) has evidence for."""
    return tuple(dict.fromkeys(_places(span, {node.name: node.role for node in system.nodes}))) or (Place(),)


def _places(span: Mapping[str, Any], roles: Mapping[str, str]) -> Iterator[Place]:
    resolved = span["resolved"]
    if command := resolved.get("command"):
        yield Place(PlaceKind.COMMAND, name=str(command))
    elif links := _links(span):
        yield from (Place(PlaceKind.DEPENDENCY, roles.get(a, a), roles.get(b, b)) for a, b in links)
    else:
        for node, evidence in span["nodes"].items():
            if node in roles and evidence["status"] == Status.APPLIED:
                event = evidence["measured"].get("event")
                kind = PlaceKind.DISK_EVENT if event else PlaceKind.ROLE
                yield Place(kind, roles[node], name=str(event or ""))


def _links(span: Mapping[str, Any]) -> list[tuple[str, str]]:
    """Returns the callers and callees that a fault names: one pair for a message, or several for a dependency."""
    resolved = span["resolved"]
    callers, callees = (resolved.get(end) or resolved.get(f"{end}s") for end in ("caller", "callee"))
    if not (callers and callees):
        return []
    return [(caller, callee) for caller in str(callers).split(", ") for callee in str(callees).split(", ")]
