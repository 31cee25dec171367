# mypy: disallow-any-explicit
"""Experiments, the unit in which a campaign counts what it has tried: a claim, a fault's variant, and a place."""

import json
from collections.abc import Iterator, Sequence
from enum import StrEnum
from functools import lru_cache
from itertools import accumulate
from typing import Annotated, NamedTuple, Self

from pydantic import AfterValidator, BaseModel, ConfigDict, Field

from splitbrain.harness.basics.json_types import Json, JsonObject
from splitbrain.harness.contracts.aimed_faults import point_in_words
from splitbrain.harness.documents import reading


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
                return f"{role}, {point_in_words(self.name)}"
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


# The parts of a campaign's record from which the account of experiments is computed. They are untrusted input.

NAME_CHARS_MAX = 200
CLAIMS_MAX = 256

_RARE_MAX = 64
"""The number of rare kinds of request that are stored for a run."""

_FAULTS_BYTES_MAX = 150_000
"""The room for disturbances in the line of a run. It holds about a thousand."""

_ENTRIES_PER_LINE = 50
"""The scope is written in several lines, because the length of a line is limited."""


def _printable(text: str) -> str:
    return text.encode("utf-8", "replace").decode()


def _name(text: str) -> str:
    return _printable(text)[:NAME_CHARS_MAX]


_Name = Annotated[str, AfterValidator(_name)]
_Text = Annotated[str, AfterValidator(_printable)]
_Count = Annotated[int, Field(ge=0, lt=1 << 31)]


class _Stored(BaseModel):  # type: ignore[explicit-any]  # in Pydantic's base class
    model_config = ConfigDict(frozen=True)

    def to_json(self) -> JsonObject:
        return self.model_dump(mode="json", exclude_defaults=True)

    @classmethod
    def from_json(cls, raw: Json) -> Self | None:
        """Parses the output of `to_json`. Returns None for invalid input."""
        return reading.instance(cls, raw)


class _Disturbing(_Stored):  # type: ignore[explicit-any]
    family: _Name = ""
    variant: _Name
    place: tuple[PlaceKind, _Name, _Name, _Name]

    @classmethod
    def of(cls, disturbance: Disturbance, **fields: object) -> Self:
        return cls.model_validate(disturbance._asdict() | fields)

    @property
    def disturbance(self) -> Disturbance:
        return Disturbance(self.family, self.variant, Place(*self.place))


class FaultCount(_Disturbing):  # type: ignore[explicit-any]
    """How often a disturbance took effect in a run.

    `times` is 0 if the plan aimed at it in vain, or if the run only showed that it is possible.
    """

    times: _Count = 0
    is_aimed: bool = False


@lru_cache(maxsize=1 << 16)
def _shared(count: FaultCount) -> FaultCount:
    """Returns one object for all equal counts. Each sweep of a long campaign repeats hundreds of them."""
    return count


class Attempt(_Stored):  # type: ignore[explicit-any]
    """What a run was meant to try, and which faults took effect. `claims` are the IDs of the claims to check.

    `part` tells the schedules of one name apart. `rare` has the rare kinds of request that a sweep saw, the most urgent
    first, each as the position of one of its `faults`. `lacks_failover` is true if the schedule needed a new primary,
    and the run had none.
    """

    part: _Count = 0
    claims: tuple[_Text, ...] = Field(default=(), max_length=CLAIMS_MAX)
    faults: tuple[Annotated[FaultCount, AfterValidator(_shared)], ...] = ()
    rare: tuple[_Count, ...] = Field(default=(), max_length=_RARE_MAX)
    lacks_failover: bool = False

    @classmethod
    def of(cls, part: int, claims: Sequence[str], faults: Sequence[FaultCount], rare: Sequence[Place] = ()) -> Attempt:
        """Returns an attempt that fits on a line of the record. It leaves out the last claims and faults if it must."""
        sizes = accumulate(len(json.dumps(count.to_json())) for count in faults)
        fitting = tuple(count for count, size in zip(faults, sizes, strict=True) if size <= _FAULTS_BYTES_MAX)
        positions = {count.disturbance.place: position for position, count in enumerate(fitting)}
        of_rare = tuple(positions[place] for place in rare[:_RARE_MAX] if place in positions)
        return cls(part=part, claims=tuple(claims[:CLAIMS_MAX]), faults=fitting, rare=of_rare)

    def with_faults(self, faults: Sequence[FaultCount]) -> Attempt:
        attempt = Attempt.of(self.part, self.claims, faults, self.rare_places)
        return attempt.model_copy(update={"lacks_failover": self.lacks_failover})

    @property
    def rare_places(self) -> list[Place]:
        return [self.faults[position].disturbance.place for position in self.rare if position < len(self.faults)]


class Planned(_Disturbing):  # type: ignore[explicit-any]
    """A disturbance for which the search has a plan, with the IDs of the claims that cover it, by workload."""

    claims: dict[_Text, tuple[_Text, ...]]

    @property
    def experiments(self) -> list[Experiment]:
        return [Experiment(workload, id, self.disturbance) for workload, ids in self.claims.items() for id in ids]


class Impossible(_Stored):  # type: ignore[explicit-any]
    """A fault family that the search cannot use, or cannot use in the named `schedules`."""

    family: _Name
    why: _Text
    schedules: tuple[_Name, ...] = ()


class Scope(_Stored):  # type: ignore[explicit-any]
    """Everything that the search of one target can try, and what it cannot. `line` counts the lines of one scope.

    `traits` are those that its loads may have (`load_traits`).
    """

    target: _Text
    line: _Count = 0
    traits: tuple[_Name, ...] = ()
    planned: tuple[Planned, ...] = ()
    impossible: tuple[Impossible, ...] = ()

    def lines(self) -> Iterator[Scope]:
        """Splits the scope into parts that each fit on a line of the record."""
        for line, start in enumerate(range(0, max(len(self.planned), 1), _ENTRIES_PER_LINE)):
            planned = self.planned[start : start + _ENTRIES_PER_LINE]
            base = Scope(target=self.target) if line else self
            yield base.model_copy(update={"line": line, "planned": planned})

    @classmethod
    def joined(cls, lines: Sequence[Scope]) -> Scope:
        """Reverses `lines`."""
        return lines[0].model_copy(update={"planned": tuple(planned for line in lines for planned in line.planned)})
