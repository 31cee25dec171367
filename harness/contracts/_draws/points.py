"""Faults with a trigger, which begin at a crash point or when a node logs a text. One such fault is a *hit*.

A crash point is an event on a file, and optionally a telling event shortly before it, as in
`during-sync data.db, after-grow data.db`. The simulator names the points (`core/supervisor/src/engine/triggers`).
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple, Protocol, cast

from splitbrain.harness.contracts._draws.outcomes import FAILED_CALL, survivors
from splitbrain.harness.contracts._draws.requests import Repetition, added_up
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.faults import Status
from splitbrain.harness.contracts.system import System, SystemNode

TRIGGER = "trigger"
"""The option that gives a nemesis a trigger, and the value of the parameter `when` of its faults."""

ANY = "any"
"""The point that stands for all points."""

OF_A_HIT = ("key", "trigger_node", "at_s", "lasts_s")
"""The parameters that a hit adds to the draw of its fault."""

Row = Mapping[str, Any]
"""An outcome at a crash point: `role`, `point`, `outcome`, `seen`, and the `hits` of each fault family with it.

The outcome is empty for a fault that has only one, such as a kill.
"""

IN_RECOVERY, IN_FIRST_START = ", in recovery", ", in the first start"
"""The endings of the points that a node passes before it serves."""


class _Words(NamedTuple):
    moment: str
    past: str


def _after(past: str, ending: str = "") -> _Words:
    return _Words(f"just after {past}{ending}", past)


_UNSYNCED = ", before its sync"

EVENTS = {
    "after-create": _after("`{}` was created"),
    "after-append": _after("an append to `{}`", _UNSYNCED),
    "after-write": _after("a write within `{}`", _UNSYNCED),
    "after-grow": _after("`{}` grew", _UNSYNCED),
    "after-truncate": _after("`{}` was truncated", _UNSYNCED),
    "during-sync": _Words("during a sync of `{}`", "a sync of `{}` began"),
    "sync-across-pages": _Words("during a sync of several pages of `{}`", "a sync of several pages of `{}` began"),
    "after-sync": _after("a sync of `{}`"),
    "before-rename": _Words("just before a rename to `{}`", "a rename to `{}` began"),
    "after-rename": _after("a rename to `{}`"),
    "after-remove": _after("`{}` was removed"),
}

_CALLS = {
    "after-append": "an append to `{}`",
    "after-write": "a write within `{}`",
    "during-sync": "a sync of `{}`",
    "sync-across-pages": "a sync of several pages of `{}`",
}

_DISCARDING = ("after-remove", "after-rename", "after-truncate")
"""The events with which a checkpoint or a compaction gets rid of the data that it has saved elsewhere."""


@dataclass(frozen=True, slots=True)
class Trigger:
    """An order to hold one of `nodes` at `point`, or after it has logged `log`; many times if it has a `repetition`.

    The orders of one `group` have their hits one after another. `number` is that of the first hit, and selects what a
    power loss discards. `lasts_s` is the duration of the faults of a repetition. `outcomes` is the nemesis's
    attribute of that name, and `outcome` is the only one to hit. `departures` is the field `then` of a trigger.
    A sweep begins in the first start if it `includes_first_start`.
    """

    nodes: Sequence[str]
    point: str
    log: str
    group: str
    lasts_s: float
    repetition: Repetition | None
    number: int = 1
    period_ns: tuple[int, int] | None = None
    outcomes: str = ""
    outcome: str = ""
    departures: Sequence[Mapping[str, Any]] = ()
    includes_first_start: bool = True


@dataclass(frozen=True, slots=True)
class TriggerHit:
    """A node that has reached a trigger. `key` identifies the hit, and `point` and `file` are empty for a log."""

    key: int
    order: str
    number: int
    node: str
    role: str
    point: str
    file: str
    outcome: str
    at_ns: int
    is_held: bool

    @property
    def parameters(self) -> dict[str, Any]:
        return {"key": self.key, "trigger_node": self.node}


class Triggers(Protocol):
    """The part of a simulator that holds nodes at triggers."""

    def time_ns(self) -> int:
        """Returns the time on the clock of `Trigger.period_ns` and `TriggerHit.at_ns`."""
        ...

    def arm(self, system: System, orders: Mapping[str, Trigger]) -> None:
        """Places orders. If two select a point, the first gets it."""
        ...

    def renew(self, names: Sequence[str]) -> None:
        """Allows repetitions two more hits."""
        ...

    async def disarm(self, names: Sequence[str]) -> None:
        """Removes orders. Their hits remain until they are released."""
        ...

    def hits(self) -> Sequence[TriggerHit]:
        """Returns the unreleased hits that are known, oldest first. A new one fires the cluster's signal `findings`."""
        ...

    async def hit_of(self, name: str) -> TriggerHit | None:
        """Returns the hit of an order for a single hit, or None if there was none so far."""
        ...

    def resume(self, key: int, *, is_alone: bool = False) -> None:
        """Ends the hold of a hit. If its node `is_alone` in being stopped, it may be hit again as it recovers."""
        ...

    def release(self, key: int) -> None:
        """Ends the hold of a hit, and forgets the hit."""
        ...

    def first_points(self, node: SystemNode, sweep: Trigger) -> list[tuple[str, str]]:
        """Returns each point and outcome of a node's first start, and counts them as known to a sweep."""
        ...

    def repeat_first_start(self, node: str) -> None:
        """Deletes the temporary files of a stopped node whose disk was erased. Its next start counts as its first."""
        ...

    async def await_start(self, node: str) -> None:
        """Waits until a node that listens on its port serves, is held or has stopped."""
        ...


def triggers_of(cluster: Cluster) -> Triggers:
    triggers: Triggers = cast(Any, cluster.processes).triggers  # a run on any other cluster is refused before it starts
    return triggers


def is_sweep(options: Mapping[str, Any]) -> bool:
    """Returns whether the options of a nemesis ask for hits at any point."""
    trigger = options.get(TRIGGER)
    return isinstance(trigger, Mapping) and trigger.get("point") == ANY


def is_name(point: Any) -> bool:
    events = _events(point) if isinstance(point, str) else []
    return 1 <= len(events) <= 2 and all(kind in EVENTS and file for kind, file in events)


def in_words(point: str, outcome: str = "") -> str:
    """Returns a phrase such as "just after `data.db` grew, before its sync". An unknown name is quoted."""
    if not is_name(point):
        return f"at `{point}`"
    (kind, file), *earlier = _events(point)
    context = "".join(f", soon after {EVENTS[kind].past.format(file)}" for kind, file in earlier)
    context += point.removeprefix(_without_phase(point))
    if outcome == FAILED_CALL and kind in _CALLS:
        return f"at {_CALLS[kind].format(file)} that failed{context}"
    kept = f" (the disk kept {survivors(outcome)})" if survivors(outcome) else ""
    return EVENTS[kind].moment.format(file) + context + kept


def can_fail(point: str) -> bool:
    """Returns whether a point is a call that a disk fault can make fail."""
    return _events(point)[0][0] in _CALLS


def is_in_start(point: str) -> bool:
    return point.endswith((IN_RECOVERY, IN_FIRST_START))


def shows_compaction(point: str) -> bool:
    """Returns whether a node that passes a point has made a checkpoint or a compaction while it served."""
    return not is_in_start(point) and any(kind in _DISCARDING for kind, _ in _events(point))


def discards_data(point: str) -> bool:
    """Returns whether a serving node has just removed, replaced or truncated a file at a point."""
    return not is_in_start(point) and _events(point)[0][0] in _DISCARDING


def counted(points: Iterable[Mapping[str, Any]], spans: Iterable[Mapping[str, Any]]) -> list[Row]:
    """Returns the outcomes in a simulator's report, with the hits that were applied to the node at the point."""
    applied = [(span["resolved"], span["family"]) for span in spans if _tries(span)]
    hits = Counter((hit["point_role"], hit["point"], hit.get("outcome", ""), family) for hit, family in applied)

    def hits_of(row: Row) -> dict[str, int]:
        return {family: hits[row["role"], row["point"], row.get("outcome", ""), family] for family in row["groups"]}

    return merged({**row, "hits": hits_of(row)} for row in points)


def merged(*runs: Iterable[Row]) -> list[Row]:
    """Adds up the outcomes of several runs. The result is sorted, and suits the field `tried` of a trigger."""
    return added_up((({"outcome": "", **row} for row in run) for run in runs), ("role", "point", "outcome"))


class Extent(NamedTuple):
    """How many outcomes were tried, of those known. Runs, gates and campaigns all say it in these words."""

    tried: int
    total: int
    has_first_start: bool
    has_compaction: bool

    @classmethod
    def of(cls, outcomes: Sequence[tuple[str, bool]]) -> Extent:
        """Counts outcomes, each given as its point and whether it was tried."""
        has_first_start = any(point.endswith(IN_FIRST_START) for point, _ in outcomes)
        has_compaction = any(shows_compaction(point) for point, _ in outcomes)
        return cls(sum(is_tried for _, is_tried in outcomes), len(outcomes), has_first_start, has_compaction)

    def __str__(self) -> str:
        parts = {"the first start": self.has_first_start, "a compaction": self.has_compaction}
        missing = " or ".join(part for part, is_known in parts.items() if not is_known)
        omission = f" (without {missing})" if missing else ""
        return f"{self.tried:,} of {self.total:,} known crash outcomes tried{omission}"


def extent(rows: Sequence[Row]) -> Extent:
    return Extent.of([(row["point"], hits > 0) for row in rows for hits in row["hits"].values()])


def _tries(span: Mapping[str, Any]) -> bool:
    is_applied = span["status"] == Status.APPLIED and "point_role" in span["resolved"]
    return is_applied and span["nodes"].get(span["draw"]["trigger_node"], {}).get("status") == Status.APPLIED


def _events(point: str) -> list[tuple[str, str]]:
    parts = (event.partition(" ") for event in _without_phase(point).split(", "))
    return [(kind, file) for kind, _, file in parts]


def _without_phase(point: str) -> str:
    return point.removesuffix(IN_RECOVERY).removesuffix(IN_FIRST_START)
