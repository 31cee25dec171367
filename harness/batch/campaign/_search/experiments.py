"""Experiments, the unit in which a campaign counts what it has tried: a claim, a variant of a fault, and a place."""

from __future__ import annotations

from enum import StrEnum
from typing import NamedTuple

from splitbrain.harness.contracts._draws.points import in_words


class PlaceKind(StrEnum):
    SYSTEM = "system"
    ROLE = "role"
    DEPENDENCY = "dependency"
    REQUEST = "request"
    DISK_EVENT = "disk-event"
    CRASH_POINT = "crash-point"
    COMMAND = "command"


class Place(NamedTuple):
    """The part of a system that a fault disturbs. The default is the whole system.

    Attributes:
        role: The affected role, or the caller of a dependency or request. Nodes without a role have the role "".
        callee: The role that a dependency or request goes to.
        name: The kind of request, the disk event, the crash point or the operator command.
    """

    kind: PlaceKind = PlaceKind.SYSTEM
    role: str = ""
    callee: str = ""
    name: str = ""

    def contains(self, other: Place) -> bool:
        """Returns whether a fault at `other` is also a fault at this place."""
        match self.kind:
            case PlaceKind.SYSTEM:
                return True
            case PlaceKind.ROLE:
                return self.role in other.roles
            case PlaceKind.DEPENDENCY:
                return other.is_link and (self.role, self.callee) == (other.role, other.callee)
        return self == other

    @property
    def is_link(self) -> bool:
        """Whether the place has a caller and a callee."""
        return self.kind in (PlaceKind.DEPENDENCY, PlaceKind.REQUEST)

    @property
    def is_swept(self) -> bool:
        """Whether a sweep reveals the place, and counts its hits there."""
        return self.kind in (PlaceKind.REQUEST, PlaceKind.CRASH_POINT)

    @property
    def roles(self) -> tuple[str, ...]:
        if self.is_link:
            return self.role, self.callee
        return (self.role,) if self.kind in (PlaceKind.ROLE, PlaceKind.DISK_EVENT, PlaceKind.CRASH_POINT) else ()

    def __str__(self) -> str:
        role, callee = self.role or "nodes", self.callee or "nodes"
        match self.kind:
            case PlaceKind.SYSTEM:
                return "the system"
            case PlaceKind.ROLE:
                return role
            case PlaceKind.DEPENDENCY:
                return f"{role} → {callee}"
            case PlaceKind.REQUEST:
                return f"{role} → {callee} `{self.name}`"
            case PlaceKind.DISK_EVENT:
                return f"{role} at {self.name}"
            case PlaceKind.CRASH_POINT:
                return f"{role}, {in_words(self.name)}"
        return f"the command {self.name}"


class Disturbance(NamedTuple):
    """A variant of a fault at a place.

    Attributes:
        family: The fault family, or "" for a load without faults.
        variant: How the fault is used, such as `blackout`, `outage of 5m` or `lose-reply`.
    """

    family: str
    variant: str
    place: Place

    @property
    def fault(self) -> str:
        """The fault and its variant in words."""
        return f"{self.family or 'no faults'} ({self.variant})"

    @classmethod
    def at_point(cls, family: str, outcome: str, place: Place) -> Disturbance:
        return cls(family, f"{AT_CRASH_POINTS}: {outcome}" if outcome else AT_CRASH_POINTS, place)

    @property
    def outcome(self) -> str:
        """The outcome of a disturbance at a crash point, or "" if its fault has only one."""
        return self.variant.partition(": ")[2]


AT_CRASH_POINTS = "at crash points"
"""The variant of a fault that sweeps crash points."""

USUAL_LOAD = Disturbance("", "usual load", Place())
"""The disturbance of a run with nothing unusual in it."""


class Experiment(NamedTuple):
    """A claim that is judged under a disturbance. `claim` is the claim's ID."""

    workload: str
    claim: str
    disturbance: Disturbance
