"""Faults that are aimed at requests by their kind. One such fault is a *hit*.

A kind of request is a caller's role, a callee's role, and a name such as `UPDATE orders SET status WHERE`. The
simulator derives the name from the words of a request (`core/supervisor/src/engine/world/dependencies/sweep`).
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple, Protocol, runtime_checkable

from splitbrain.harness.contracts.dependencies import CLIENTS, Dependency
from splitbrain.harness.contracts.faults import Effect, Evidence, FaultDescription, Injection, Status
from splitbrain.harness.contracts.system import System

AT_REQUEST = "request"
"""The value of a fault's parameter `when` that leaves its moment to the simulator, which waits for a request."""

NODES = "nodes"
"""The role of the nodes of a target that has no roles."""

SUMMARY = "summary"
"""The field of a hit's `resolved` that says in words what happened."""

RESET_S = 0.02
"""The usual time from the loss of a message to the reset. It lets the callee read a request that is on its way."""

Row = Mapping[str, Any]
"""A kind of request: `caller`, `callee`, `request`, `seen`, and the number of `hits` with each possible behaviour."""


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


@runtime_checkable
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

    async def withdraw(self, name: str) -> Hit | None:
        """Removes an order for a single hit, and releases its hit. Returns None if no request matched."""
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


def counted(kinds: Iterable[Mapping[str, Any]], spans: Iterable[Mapping[str, Any]]) -> list[Row]:
    """Returns the kinds of request in a simulator's report, with the hits among `spans` that were applied."""
    applied = (
        span["resolved"] for span in spans if span["status"] == Status.APPLIED and is_at_request(span["resolved"])
    )
    hits = Counter((hit["caller_role"], hit["callee_role"], hit["request"], hit["behaviour"]) for hit in applied)
    rows = []
    for kind in kinds:
        counts = {behaviour: hits[(*_identity(kind), behaviour)] for behaviour in kind["behaviours"]}
        rows.append({**kind, "hits": counts})
    return merged(rows)


def merged(*runs: Iterable[Row]) -> list[Row]:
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


def extent(rows: Sequence[Row]) -> str:
    """Says how much of the kinds of request was tried."""
    kinds = sum(any(row["hits"].values()) for row in rows)
    pairs = [count for row in rows for count in row["hits"].values()]
    return f"{kinds} of {len(rows)} kinds hit, in {sum(map(bool, pairs))} of {len(pairs)} possible ways"


def _identity(row: Row) -> tuple[str, str, str]:
    return row["caller"], row["callee"], row["request"]
