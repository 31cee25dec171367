"""Faults that are aimed at an event: a crash point, a line of a log, or a kind of request."""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple, Protocol, cast

from splitbrain.harness.contracts.abilities import CLIENTS, Dependency
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.system import System, SystemNode
from splitbrain.harness.history.faults import Effect, Evidence, FaultDescription, Injection, Status

# Faults that are aimed at requests by their kind. One such fault is a *hit*.
#
# A kind of request is a caller's role, a callee's role, and a name such as `UPDATE orders SET status WHERE`. The
# simulator derives the name from the words of a request (`core/supervisor/src/engine/world/dependencies/sweep`).

AT_REQUEST = "request"
"""The value of a fault's parameter `when` that leaves its moment to the simulator, which waits for a request."""

NODES = "nodes"
"""The role of the nodes of a target that has no roles."""

SUMMARY = "summary"
"""The field of a hit's `resolved` that says in words what happened."""

RESET_S = 0.02
"""The usual time from the loss of a message to the reset. It lets the callee read a request that is on its way."""


class _Behaviour(NamedTuple):
    family: str
    effect: Effect
    action: str
    undo: str
    outcome: str


_KIND = "{caller} → {callee} `{request}`"


def _at_reply(family: str, effect: Effect, verb: str, undo: str, outcome: str) -> dict[str, _Behaviour]:
    """Returns the behaviours that act on either side of a request. The simulator halts it as the reply is sent."""
    moments = {"caller": "before it receives the reply to {}", "callee": "just after its reply to {}"}
    return {
        f"{verb.lower()}-{side}": _Behaviour(
            family,
            effect,
            verb + " {{" + side + "}} " + moment,
            undo,
            f"the {side} {outcome} {moment.replace('receives', 'received')}",
        )
        for side, moment in moments.items()
    }


_BEHAVIOURS = {
    "lose-request": _Behaviour(
        "sweep", Effect.DEGRADES, "Lose the request {}", "reset the connection", "the request {} was lost"
    ),
    "lose-reply": _Behaviour(
        "sweep", Effect.DEGRADES, "Lose the reply to {}", "reset the connection", "the reply to {} was lost"
    ),
    "hold-request": _Behaviour(
        "sweep", Effect.DEGRADES, "Hold the request {}", "deliver it", "the request {} was late"
    ),
    "hold-reply": _Behaviour(
        "sweep", Effect.DEGRADES, "Hold the reply to {}", "deliver it", "the reply to {} was late"
    ),
    "stall-thread": _Behaviour(
        "sweep-pause", Effect.PAUSES, "Stall the thread that sent {}", "resume it", "the thread that sent {} stalled"
    ),
    **_at_reply("sweep-kill", Effect.RESTARTS, "Kill", "restart", "crashed"),
    **_at_reply("sweep-kill", Effect.RESTARTS, "Stop", "start again", "got its stop signal"),
    **_at_reply("sweep-pause", Effect.PAUSES, "Pause", "resume", "was paused"),
    **_at_reply("sweep", Effect.CUTS, "Isolate", "reconnect it", "was cut off"),
}

FAMILY_OF = {name: behaviour.family for name, behaviour in _BEHAVIOURS.items()}
"""The nemesis of each behaviour."""


@dataclass(frozen=True, slots=True)
class Repetition:
    """The settings with which an `Aim` sweeps: it hits many requests, the least-tried pairs first.

    Attributes:
        interval_s: The usual time between two hits.
        seed: Selects the requests.
        tried: The kinds of request of earlier runs.
        max_delay_s: The time for which a request is held if its caller gives up.
        first: The number of the first hit.
        only: If not empty, the numbers of the only hits to apply.
        rare: Whether common requests pass, and rare ones are hit whenever they occur.
        then: A kind of request with its own `tried`. Its first request is hit, and `rare` holds from then on.
        eager: Whether the kinds that change data or are rare are hit at their first requests too.
    """

    interval_s: float
    seed: int
    tried: Sequence[Row] = ()
    max_delay_s: float | None = None
    first: int = 1
    only: Sequence[int] = ()
    rare: bool = False
    then: Row | None = None
    eager: bool = False


@dataclass(frozen=True, slots=True)
class Aim:
    """An order to disturb the next request on one of `links`, or many requests if it has a `repetition`.

    Attributes:
        links: Pairs of nodes. A caller may be `CLIENTS`.
        behaviours: Keys of `FAMILY_OF`. A single hit takes the first that is possible.
        request: If not empty, the name of the only kind to hit.
        containing: If not empty, a text that the request, or its prepared statement, must contain.
        exposed: The nodes that may be stalled or halted. A halted node stays paused until the harness acts on it.
        durations_s: For each behaviour, the durations from which a hit picks one. By default, a loss ends after
            `RESET_S`, and any other hit when it is released.
        period_ns: The times between which requests are hit, on the clock of `AimsAtRequests.time_ns`.
    """

    links: Sequence[Dependency]
    behaviours: Sequence[str]
    request: str = ""
    containing: str = ""
    exposed: Sequence[str] = ()
    durations_s: Mapping[str, Sequence[float]] | None = None
    period_ns: tuple[int, int] | None = None
    repetition: Repetition | None = None


@dataclass(frozen=True, slots=True)
class Hit:
    """A request that was disturbed.

    `key` identifies it in its run, `order` is the name of its `Aim`, and `number` counts the hits of a repetition.
    `size` is that of the write that was hit. `held_ms` is None until the hit has ended. `is_abandoned` is true if the
    caller closed the connection while its request was held.
    """

    key: int
    order: str
    number: int | None
    behaviour: str
    caller: str
    callee: str
    caller_role: str
    callee_role: str
    request: str
    port: int
    size: int
    requested_ns: int
    held_ms: float | None
    is_abandoned: bool

    @property
    def victim(self) -> str | None:
        """The node that is stalled or halted."""
        if _BEHAVIOURS[self.behaviour].effect is Effect.DEGRADES:
            return None
        return self.callee if self.behaviour.endswith("-callee") else self.caller

    @property
    def has_halted(self) -> bool:
        """Whether the simulator has paused the `victim`."""
        return self.behaviour.endswith(("-caller", "-callee"))

    @property
    def summary(self) -> str:
        """What happened, such as "the reply to worker → db `UPDATE orders` was lost"."""
        caller = self.caller if self.caller_role == NODES else self.caller_role
        callee = self.callee if self.callee_role == NODES else self.callee_role
        kind = _KIND.format(caller=caller, callee=callee, request=self.request)
        return _BEHAVIOURS[self.behaviour].outcome.format(kind)

    def injection(self) -> Injection:
        """Returns the hit as an injected fault. For a halted node, the evidence of the action must replace this."""
        nodes = [self.victim] if self.victim else [node for node in (self.caller, self.callee) if node != CLIENTS]
        resolved = {
            "nodes": nodes,
            "caller": self.caller,
            "callee": self.callee,
            "caller_role": self.caller_role,
            "callee_role": self.callee_role,
            "request": self.request,
            "behaviour": self.behaviour,
            SUMMARY: self.summary,
        }
        measured = {"port": self.port} | ({"message_bytes": self.size} if self.size else {"stalled_threads": 1})
        evidence = {self.victim or self.callee: Evidence(Status.APPLIED, measured)}
        return Injection(resolved, evidence, description_of_hit(self.behaviour))

    def healed(self) -> dict[str, Evidence]:
        """Returns the evidence of a hit that has ended."""
        measured = {"held_ms": self.held_ms} | ({"abandoned": True} if self.is_abandoned else {})
        return {self.victim or self.callee: Evidence(Status.APPLIED, measured)}


class AimsAtRequests(Protocol):
    """A network that tells the kinds of request apart, and disturbs requests by itself as they pass."""

    async def describe_system(self, system: System, secrets: Iterable[str]) -> None:
        """Sets the roles by which requests are grouped, and the texts that their names must not contain."""
        ...

    def time_ns(self) -> int:
        """Returns the time on the clock of `Aim.period_ns` and `Hit.requested_ns`."""
        ...

    async def aim(self, name: str, aim: Aim) -> None:
        """Places an order, and returns at once."""
        ...

    async def aim_all(self, aims: Mapping[str, Aim]) -> None:
        """Places several orders at the same moment. If two select a request, the first gets it."""
        ...

    async def disarm(self, names: Sequence[str]) -> None:
        """Removes orders. Their hits remain until they are released."""
        ...

    def hits(self) -> Sequence[Hit]:
        """Returns the unreleased hits that are known, oldest first. A change fires the cluster's signal `findings`."""
        ...

    async def release(self, key: int, *, resume: bool = False) -> Hit | None:
        """Ends a hit and forgets it. With `resume`, also resumes a node that the hit has halted."""
        ...

    async def hit_of(self, name: str) -> Hit | None:
        """Returns the hit of an order for a single hit, or None if no request has matched so far."""
        ...


def description_of_hit(behaviour: str) -> FaultDescription:
    """Returns the description with which a hit is recorded."""
    known = _BEHAVIOURS[behaviour]
    return FaultDescription({known.effect}, known.action.format(_KIND), known.undo)


def cause_of(span: Mapping[str, Any]) -> str:
    """Says what a hit did, given its entry in faults.jsonl. Returns an empty string for any other fault."""
    summary: str = span["resolved"].get(SUMMARY, "")
    measured = {name: value for evidence in span["nodes"].values() for name, value in evidence["measured"].items()}
    if not summary or summary.endswith("lost") or not measured.get("held_ms"):
        return summary
    duration = f"{measured['held_ms'] / 1000:.1f} s"
    if not summary.endswith("was late"):
        return f"{summary} for {duration}"
    ending = ", after its caller had given up" if measured.get("abandoned") else ""
    return f"{summary.removesuffix('was late')}arrived {duration} late{ending}"


def is_at_request(resolved: Mapping[str, Any]) -> bool:
    """Returns whether a fault has hit a request."""
    return SUMMARY in resolved and "request" in resolved


def counted_requests(kinds: Iterable[Mapping[str, Any]], spans: Iterable[Mapping[str, Any]]) -> list[Row]:
    """Returns the kinds of request in a simulator's report, with the hits among `spans` that were applied."""
    applied = (
        span["resolved"] for span in spans if span["status"] == Status.APPLIED and is_at_request(span["resolved"])
    )
    hits = Counter((hit["caller_role"], hit["callee_role"], hit["request"], hit["behaviour"]) for hit in applied)
    rows = []
    for kind in kinds:
        counts = {behaviour: hits[(*_identity(kind), behaviour)] for behaviour in kind["behaviours"]}
        rows.append({**kind, "hits": counts})
    return merged_requests(rows)


def merged_requests(*runs: Iterable[Row]) -> list[Row]:
    """Adds up the kinds of request of several runs. The result is sorted, and suits the option `tried` of a sweep."""
    return added_up(runs, ("caller", "callee", "request"))


def added_up(runs: Iterable[Iterable[Row]], fields: Sequence[str]) -> list[Row]:
    """Adds up `seen` and `hits` of the rows that agree in `fields`, and sorts them."""
    rows: dict[tuple[str, ...], dict[str, Any]] = {}
    for row in (row for run in runs for row in run):
        named = {field: row[field] for field in fields}
        total = rows.setdefault(tuple(named.values()), {**named, "seen": 0, "hits": {}})
        total["seen"] += row.get("seen", 0)
        for behaviour, count in row["hits"].items():
            total["hits"][behaviour] = total["hits"].get(behaviour, 0) + count
    return [rows[identity] for identity in sorted(rows)]


def extent_of_requests(rows: Sequence[Row]) -> str:
    """Says how much of the kinds of request was tried."""
    kinds = sum(any(row["hits"].values()) for row in rows)
    pairs = [count for row in rows for count in row["hits"].values()]
    return f"{kinds} of {len(rows)} kinds hit, in {sum(map(bool, pairs))} of {len(pairs)} possible ways"


def _identity(row: Row) -> tuple[str, str, str]:
    return row["caller"], row["callee"], row["request"]


# Faults with a trigger, which begin at a crash point or when a node logs a text. One such fault is a *hit*.
#
# A crash point is an event on a file, and optionally a telling event shortly before it, as in `during-sync data.db,
# after-grow data.db`. The simulator names the points (`core/supervisor/src/engine/triggers`).

TRIGGER = "trigger"
"""The option that gives a nemesis a trigger, and the value of the parameter `when` of its faults."""

ANY_POINT = "any"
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

POINT_EVENTS = {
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
    return isinstance(trigger, Mapping) and trigger.get("point") == ANY_POINT


def is_point_name(point: Any) -> bool:
    events = _events(point) if isinstance(point, str) else []
    return 1 <= len(events) <= 2 and all(kind in POINT_EVENTS and file for kind, file in events)


def point_in_words(point: str, outcome: str = "") -> str:
    """Returns a phrase such as "just after `data.db` grew, before its sync". An unknown name is quoted."""
    if not is_point_name(point):
        return f"at `{point}`"
    (kind, file), *earlier = _events(point)
    context = "".join(f", soon after {POINT_EVENTS[kind].past.format(file)}" for kind, file in earlier)
    context += point.removeprefix(_without_phase(point))
    if outcome == FAILED_CALL and kind in _CALLS:
        return f"at {_CALLS[kind].format(file)} that failed{context}"
    kept = f" (the disk kept {power_loss_survivors(outcome)})" if power_loss_survivors(outcome) else ""
    return POINT_EVENTS[kind].moment.format(file) + context + kept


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


def counted_points(points: Iterable[Mapping[str, Any]], spans: Iterable[Mapping[str, Any]]) -> list[Row]:
    """Returns the outcomes in a simulator's report, with the hits that were applied to the node at the point."""
    applied = [(span["resolved"], span["family"]) for span in spans if _tries(span)]
    hits = Counter((hit["point_role"], hit["point"], hit.get("outcome", ""), family) for hit, family in applied)

    def hits_of(row: Row) -> dict[str, int]:
        return {family: hits[row["role"], row["point"], row.get("outcome", ""), family] for family in row["groups"]}

    return merged_points({**row, "hits": hits_of(row)} for row in points)


def merged_points(*runs: Iterable[Row]) -> list[Row]:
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


def extent_of_points(rows: Sequence[Row]) -> Extent:
    return Extent.of([(row["point"], hits > 0) for row in rows for hits in row["hits"].values()])


def _tries(span: Mapping[str, Any]) -> bool:
    is_applied = span["status"] == Status.APPLIED and "point_role" in span["resolved"]
    return is_applied and span["nodes"].get(span["draw"]["trigger_node"], {}).get("status") == Status.APPLIED


def _events(point: str) -> list[tuple[str, str]]:
    parts = (event.partition(" ") for event in _without_phase(point).split(", "))
    return [(kind, file) for kind, _, file in parts]


def _without_phase(point: str) -> str:
    return point.removesuffix(IN_RECOVERY).removesuffix(IN_FIRST_START)


# The outcomes of a fault at a crash point. The simulator lists those that differ (`engine/disk/outcomes.rs`).

POWER_LOSS, FAILED_CALL = "power-loss", "failed-call"
"""The values of a nemesis's attribute `outcomes`. The second is also its only outcome, and a kind of disk fault."""

_SURVIVORS = {
    "nothing": "no unsynced change",
    "everything": "every change",
    "names": "the names, but no unsynced data",
    "removals": "the removals and replacements, but no unsynced data",
    "data": "the data, but no unsynced name",
    "only FILE": "the unsynced data of `{}` alone",
    "without FILE": "all but the unsynced data of `{}`",
    "latest-file": "the unsynced data of the latest file alone",
    "first-page": "only the first unsynced page",
    "no-first-page": "all but the first unsynced page",
    "no-middle-page": "all but an unsynced page in the middle",
    "no-last-page": "all but the last unsynced page",
    "torn-pages": "a part of each unsynced page",
    "sizes": "the new sizes, but no unsynced data",
}

OF_POWER_LOSS = tuple(_SURVIVORS)

WHOLE = ("nothing", "everything")
"""The outcomes that leave no part of a change behind."""

SEPARATING = ("names", "removals", "data")
"""The outcomes in which only the names survive, or only the data."""


def power_loss_survivors(outcome: str) -> str:
    """Returns what the disk keeps in an outcome of a power loss, or "" if there is no such outcome."""
    word, space, file = outcome.partition(" ")
    return _SURVIVORS.get(f"{word} FILE" if file else word + space, "").format(file)
