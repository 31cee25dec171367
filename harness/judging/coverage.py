"""Coverage: a measure of whether a run's faults took effect, and whether the system served requests during the faults.

A run has tested nothing if no fault took effect or no request was answered during the faults. A pass would then be
misleading. Coverage is therefore measured for each fault family, and a pass with insufficient coverage becomes
`inconclusive`.

Each kind of operation needs coverage too, since a store that answers no reads can never return a wrong value.
"""

from __future__ import annotations

import sys
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import compress
from typing import Any

from splitbrain.harness.contracts.faults import Effect, FaultSpan, Status
from splitbrain.harness.contracts.observations import COMMAND
from splitbrain.harness.contracts.operation import Type
from splitbrain.harness.judging.answers import Answers

TRIED = 20
"""If this many operations of one type are attempted and none succeeds, the run is inconclusive."""

_Requests = Sequence[tuple[int, int, int]]


@dataclass(frozen=True, slots=True)
class FamilyCoverage:
    """The coverage of one kind of fault: how many faults were applied, and how many operations ran during them.

    A fault's window is the time during which the fault was active. `ops` counts the operations invoked inside the
    window of an applied fault. `ok_ops` counts those operations that also succeeded before the window ended. `whys`
    lists the distinct reasons why faults were not applied.

    If a fault restarts nodes, the window is extended to the next fault of the family, because lost data shows only
    after the restart. The same applies if no operation succeeded while a system's only server was paused.

    A test command may last as long as the whole load, so it counts if it overlaps the window. If the requests of the
    commands were observed, `requests` has the numbers of those sent and served in the extended windows.
    """

    applied: int
    skipped: int
    indeterminate: int
    ops: int
    ok_ops: int
    whys: tuple[str, ...] = ()
    requests: tuple[int, int] | None = None

    def to_json(self) -> dict[str, int]:
        return {
            "applied": self.applied,
            "skipped": self.skipped,
            "indeterminate": self.indeterminate,
            "ops": self.ops,
            "ok_ops": self.ok_ops,
        } | dict(zip(("requests", "served"), self.requests or (), strict=False))


@dataclass(frozen=True, slots=True)
class Coverage:
    """The coverage of a run: counts of client operations, in total and during each kind of fault in the plan.

    `vain` lists the kinds of operation that were tried often and never succeeded, each with its number of invocations.
    `errors` describes the most common error of each such kind. If no operation succeeded at all, `errors[None]`
    describes the most common error overall.
    """

    ops: int
    ok_ops: int
    failed_ops: int
    families: Mapping[str, FamilyCoverage]
    vain: Mapping[str, int] = field(default_factory=dict)
    errors: Mapping[str | None, str] = field(default_factory=dict)

    def missing(self, *, answered: bool = True) -> str:
        """Returns why the coverage is insufficient for a pass, or an empty string if the coverage is sufficient.

        If `answered` is true, some operation must have succeeded during the faults of each family. Otherwise an
        invocation during those faults is enough. Availability claims use the weaker rule, because they also judge
        requests that got no response.
        """
        if not (self.ok_ops if answered else self.ops):
            return self._nothing_ok() if self.ops else "no client operation was invoked"
        vain = [
            f"none of {count:,} {f} operations ended ok{self._error(f)}" for f, count in self.vain.items() if answered
        ]
        return "; ".join(filter(None, (*vain, *(_missing(name, one, answered) for name, one in self.families.items()))))

    def _nothing_ok(self) -> str:
        unknown = self.ops - self.failed_ops
        return (
            f"no client operation ended ok: of {self.ops:,}, {self.failed_ops:,} failed, {unknown:,} are indeterminate"
            + self._error(None)
        )

    def _error(self, f: str | None) -> str:
        return f"; {error}" if (error := self.errors.get(f)) else ""

    def to_json(self, *, answered: bool = True) -> dict[str, Any]:
        """Returns the `coverage` object of a claim in verdict.json."""
        why = self.missing(answered=answered)
        families = {name: one.to_json() for name, one in self.families.items()}
        return {"complete": not why, "why": why, "ops": self.ops, "ok_ops": self.ok_ops, "families": families}


def coverage(
    answers: Answers, spans: Sequence[FaultSpan], families: Collection[str], requests: _Requests = ()
) -> Coverage:
    """Computes the coverage of a run for the kinds of fault in `families`. Other faults are ignored.

    `requests` are those of the test commands (`harness.contracts.observations.command_requests`).
    """
    by_family = {family: [span for span in spans if span.family == family] for family in families}
    ok_ops = answers.outcome.count(Type.OK)
    return Coverage(
        len(answers),
        ok_ops,
        answers.outcome.count(Type.FAIL),
        {name: replace(_family(answers, own), requests=_requests(requests, own)) for name, own in by_family.items()},
        _never_served(answers),
    )


def _requests(requests: _Requests, spans: Sequence[FaultSpan]) -> tuple[int, int] | None:
    """Counts the requests from each applied fault to the next fault of its family.

    An application may rightly serve nothing while its only database is faulty, so the recovery counts too.
    """
    windows = [(span.start_ns, _next_start(span, spans)) for span in spans if span.applied]
    inside = [one for one in requests if any(start_ns <= one[0] < end_ns for start_ns, end_ns in windows)]
    return (sum(one[1] for one in inside), sum(one[2] for one in inside)) if requests else None


def _never_served(answers: Answers) -> dict[str, int]:
    tried, served = Counter(answers.f), Counter(compress(answers.f, answers.served))
    return {answers.fs[f]: count for f, count in tried.items() if count >= TRIED and not served[f]}


def _family(answers: Answers, spans: Sequence[FaultSpan]) -> FamilyCoverage:
    found = _counted(answers, spans, [span.has(Effect.RESTARTS) for span in spans])
    if found.ops and not found.ok_ops and any(sole := [_pauses_sole_server(answers, span) for span in spans]):
        return _counted(answers, spans, sole)
    return found


def _pauses_sole_server(answers: Answers, span: FaultSpan) -> bool:
    """Returns whether a fault pauses the only node that clients use, or the only node of a role."""
    paused = list(span.nodes)
    is_sole = len(paused) == 1 and (paused == answers.nodes or paused in span.resolved.get("roles", ()))
    return span.has(Effect.PAUSES) and is_sole


def _counted(answers: Answers, spans: Sequence[FaultSpan], extended: Sequence[bool]) -> FamilyCoverage:
    """Counts the operations during faults. The windows of the `extended` faults last until the next fault."""
    seen = bytearray(len(answers))
    is_commands = answers.fs == [COMMAND]
    for span, is_extended in zip(spans, extended, strict=True):
        if not span.applied:
            continue
        end_ns = _next_start(span, spans) if is_extended else span.end_ns
        for row in (_overlapping if is_commands else Answers.between)(answers, span.start_ns, end_ns):
            if seen[row] < _ANSWERED:
                inside = answers.outcome[row] == Type.OK and (is_commands or answers.completed_ns[row] <= end_ns)
                seen[row] = _ANSWERED if inside else _ASKED
    ok_ops = seen.count(_ANSWERED)
    statuses = [span.status for span in spans]
    return FamilyCoverage(
        applied=statuses.count(Status.APPLIED),
        skipped=statuses.count(Status.SKIPPED),
        indeterminate=statuses.count(Status.INDETERMINATE),
        ops=ok_ops + seen.count(_ASKED),
        ok_ops=ok_ops,
        whys=tuple(dict.fromkeys(span.why for span in spans if not span.applied and span.why)),
    )


_ASKED, _ANSWERED = 1, 2


def _overlapping(answers: Answers, start_ns: int, end_ns: int) -> Sequence[int]:
    return [row for row in answers.between(0, end_ns) if not 0 <= answers.completed_ns[row] <= start_ns]


def _next_start(span: FaultSpan, spans: Sequence[FaultSpan]) -> int:
    return min((other.start_ns for other in spans if other.start_ns > span.start_ns), default=sys.maxsize)


def _missing(family: str, one: FamilyCoverage, answered: bool) -> str:
    if not one.applied:
        tried = one.skipped + one.indeterminate
        if not tried:
            return f"no {family} was injected"
        reasons = f" ({'; '.join(one.whys[:3])})" if one.whys else ""
        return f"none of {tried} {family} faults is known to have been applied{reasons}"
    if not one.ops:
        return f"no client operation was invoked inside a {family} window"
    if answered and not one.ok_ops:
        return f"none of {one.ops} client operations invoked inside {family} windows ended ok before the window closed"
    if answered and one.requests and not one.requests[1]:
        return f"the system served none of the {one.requests[0]:,} requests of test commands since the first {family}"
    return ""
