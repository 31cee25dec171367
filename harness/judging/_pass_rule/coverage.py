"""Measures coverage: counts the faults that took effect, and the operations that the system served meanwhile.

`harness.judging._pass_rule.rule` decides whether the counts are enough for a pass.
"""

from __future__ import annotations

import sys
from bisect import bisect_right
from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import replace
from itertools import compress

from splitbrain.harness.contracts._draws.points import IN_FIRST_START
from splitbrain.harness.contracts._draws.requests import is_at_request
from splitbrain.harness.contracts._load.own_faults import is_interception
from splitbrain.harness.contracts.faults import Effect, FaultSpan, Status, family_of
from splitbrain.harness.contracts.observations import COMMAND
from splitbrain.harness.contracts.operation import Type
from splitbrain.harness.judging._pass_rule.planned import LEADER, REMAINING, Planned
from splitbrain.harness.judging._pass_rule.rule import TRIED as TRIED
from splitbrain.harness.judging._pass_rule.rule import Coverage as Coverage
from splitbrain.harness.judging._pass_rule.rule import FamilyCoverage as FamilyCoverage
from splitbrain.harness.judging.answers import Answers

_Requests = Sequence[tuple[int, int, int]]


def coverage(
    answers: Answers,
    spans: Sequence[FaultSpan],
    families: Collection[str],
    requests: _Requests = (),
    planned: Planned | None = None,
    unconnected: Sequence[tuple[int, int]] = (),
) -> Coverage:
    """Computes the coverage of a run for the kinds of fault in `families`. Other faults are ignored.

    `requests` are those of the test commands (`harness.contracts.observations.command_requests`). `unconnected` has
    the times and numbers of their failed connections.
    """
    planned = planned or Planned()
    covered = {}
    for family in families:
        own = [span for span in spans if span.family == family]
        begun = {span.id for span in own}
        first_ns = min((span.start_ns for span in own if span.applied), default=sys.maxsize)
        covered[family] = replace(
            _family(answers, own, planned),
            requests=_requests_since(first_ns, requests),
            unconnected=sum(count for at_ns, count in unconnected if at_ns >= first_ns),
            failed_commands=_failed_commands(own),
            remaining=() if family in planned.listed else _remaining(own),
            unreached=[id for id in planned.scripted if family_of(id) == family and id not in begun],
            leaders=frozenset(str(span.resolved.get(LEADER, "")) for span in own if span.applied),
            are_interceptions=bool(own) and all(map(is_interception, own)),
        )
    return Coverage(
        len(answers),
        answers.outcome.count(Type.OK),
        answers.outcome.count(Type.FAIL),
        covered,
        _never_served(answers),
        requests=_requests_since(0, requests),
        unconnected=sum(count for _, count in unconnected),
    )


def _requests_since(start_ns: int, requests: _Requests) -> tuple[int, int] | None:
    """Returns the numbers of sent and served requests, or None if requests were not observed."""
    if not requests:
        return None
    counts = [(sent, served) for at_ns, sent, served in requests if at_ns >= start_ns]
    return sum(sent for sent, _ in counts), sum(served for _, served in counts)


def _never_served(answers: Answers) -> dict[str, int]:
    tried, served = Counter(answers.f), set(compress(answers.f, answers.served))
    return {answers.fs[f]: count for f, count in tried.items() if f not in served and answers.fs[f] != COMMAND}


def _failed_commands(spans: Sequence[FaultSpan]) -> dict[str, str]:
    ran = [span for span in spans if span.has(Effect.OPERATES) and "command" in span.resolved]
    succeeded = {span.resolved["command"] for span in ran if span.applied}
    return {span.resolved["command"]: span.why for span in ran if span.resolved["command"] not in succeeded}


def _remaining(spans: Sequence[FaultSpan]) -> Sequence[str]:
    """Returns the nodes that a rolling series never reached."""
    reported = [span.resolved[REMAINING] for span in spans if span.applied and REMAINING in span.resolved]
    return reported[-1] if reported else ()


def _family(answers: Answers, spans: Sequence[FaultSpan], planned: Planned) -> FamilyCoverage:
    found = _counted(answers, spans, [_shows_afterwards(span) for span in spans])
    if found.applied and all(_precedes_swept_load(span, planned) for span in spans if span.applied):
        why = "only the first start was hit, when there was no data to lose: the load changed few files or none"
        return replace(found, applied=0, skipped=found.skipped + found.applied, ops=0, ok_ops=0, whys=(why,))
    if found.ok_ops or not found.ops:
        return found
    may_stop_service = [_shows_afterwards(span) or _hits_sole_node(answers, span, planned) for span in spans]
    return _counted(answers, spans, may_stop_service)


def _precedes_swept_load(span: FaultSpan, planned: Planned) -> bool:
    return span.family in planned.sweeping and span.resolved.get("point", "").endswith(IN_FIRST_START)


def _shows_afterwards(span: FaultSpan) -> bool:
    return span.has(Effect.RESTARTS) or is_at_request(span.resolved)


def _hits_sole_node(answers: Answers, span: FaultSpan, planned: Planned) -> bool:
    """Returns whether a fault affects the only node of a role, or the only node that clients use."""
    groups = [answers.nodes, *planned.roles, *span.resolved.get("roles", ())]
    affected = {*span.nodes, *span.resolved.get("nodes", ())}
    return any(len(group) == 1 and group[0] in affected for group in groups)


def _counted(answers: Answers, spans: Sequence[FaultSpan], extended: Sequence[bool]) -> FamilyCoverage:
    """Counts the operations during faults. The windows of the `extended` faults last until the next fault."""
    seen = bytearray(len(answers))
    is_commands = answers.fs == [COMMAND]
    starts_ns = [*sorted(span.start_ns for span in spans), sys.maxsize]
    for span, is_extended in zip(spans, extended, strict=True):
        if not span.applied:
            continue
        end_ns = starts_ns[bisect_right(starts_ns, span.start_ns)] if is_extended else span.end_ns
        may_outlast = is_commands or is_at_request(span.resolved)
        for row in (_overlapping if is_commands else Answers.between)(answers, span.start_ns, end_ns):
            if seen[row] < _ANSWERED:
                inside = answers.outcome[row] == Type.OK and (may_outlast or answers.completed_ns[row] <= end_ns)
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
