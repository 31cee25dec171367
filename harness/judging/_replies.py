"""Judges the replies that clients could not accept as results, and that checkers therefore take for lost ones.

A wrong answer violates every claim about data, because no consistency model allows it.

Other unusable replies may come from a proxy, or from a connection that broke. They are assumed to be errors, and a
pass says so. So are wrong answers after a fault has damaged files, which only the checkers judge.
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from splitbrain.harness.contracts._replies import RIVAL, WRONG_ANSWER, rows_with_error
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.claims import Expectation
from splitbrain.harness.contracts.faults import Effect, Status, spans
from splitbrain.harness.contracts.observations import ASSERTIONS, EXIT_CODES, HEALTHY, NO_CRASH
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging import flows
from splitbrain.harness.judging.common_errors import CHARS_MAX, error_text
from splitbrain.harness.judging.judge import ClaimVerdict

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

_ABOUT_PROCESSES = (NO_CRASH, HEALTHY, ASSERTIONS, EXIT_CODES, "log-files")
_ABOUT_AVAILABILITY = ("availability", "outage", "contained", "recovers")

_UNUSABLE = (WRONG_ANSWER, "malformed", "malformed answer")

_PARSING_ERRORS = ("ValueError", "TypeError", "KeyError", "IndexError", "AssertionError", "ValidationError")
_DECODING_ERROR = "DecodeError"
"""The exceptions with which a client class usually rejects a reply, and the ending of further ones."""


def with_replies(claim: ClaimVerdict, history: History) -> ClaimVerdict:
    """Returns the verdict on a claim in the light of the run's unusable replies."""
    expect = Expectation.parse(claim.expect)
    if expect.negated or expect.name in _ABOUT_PROCESSES:
        return claim
    unusable = rows_with_error(history, "type", _is_unusable)
    if flow := expect.options.get(flows.OPTION):
        unusable = [row for row in unusable if str(history[row].key).startswith(f"{flow}/")]
    if not unusable:
        return claim
    if expect.name not in _ABOUT_AVAILABILITY and (wrong := _wrong_answers(history, unusable)):
        return _violated(claim, history, wrong)
    if claim.verdict is not Verdict.PASS:
        return claim
    assumption = _assumption(history[unusable[0]], len(unusable))
    assumptions = [*claim.coverage.get("assumptions", ()), assumption]
    return replace(claim, why=f"{claim.why}; {assumption}", coverage={**claim.coverage, "assumptions": assumptions})


def _is_unusable(error: Mapping[str, Any]) -> bool:
    if error.get("type") != "exception":
        return error.get("type") in _UNUSABLE
    name = str(error.get("class"))
    return name in _PARSING_ERRORS or name.endswith(_DECODING_ERROR)


def _wrong_answers(history: History, unusable: Sequence[int]) -> list[int]:
    damages = (fault for fault in spans(history) if fault.has(Effect.DAMAGES) and fault.status is not Status.SKIPPED)
    intact_until_ns = min((fault.injected_at_ns for fault in damages), default=math.inf)
    completions = ((row, history[row]) for row in unusable)
    return [row for row, op in completions if op.error["type"] == WRONG_ANSWER and op.time < intact_until_ns]


def _violated(claim: ClaimVerdict, history: History, wrong: Sequence[int]) -> ClaimVerdict:
    """Adds the first wrong answer of each node to each kind of operation. The checker's own violations come first."""
    first_rows: dict[tuple[str | None, str], int] = {}
    for row in wrong:
        op = history[row]
        first_rows.setdefault((op.node, op.f), row)
    anomalies = [_anomaly(history, row) for row in first_rows.values()]
    if claim.verdict is Verdict.FAIL:
        return replace(claim, anomalies=[*claim.anomalies, *anomalies])
    why = f"{len(wrong):,} wrong {'answer' if len(wrong) == 1 else 'answers'}; {anomalies[0].message}"
    return replace(claim, verdict=Verdict.FAIL, why=why, anomalies=anomalies, is_outage=False)


def _anomaly(history: History, row: int) -> Anomaly:
    op = history[row]
    message = f"The {op.f} by process {op.process} on {op.node} got a wrong answer: {_quoted(op)}."
    proof = tuple(history[event].index for event in (history.invocation(row), row) if event is not None)
    if isinstance(rival := op.error.get(RIVAL), int):
        proof = (*proof, rival)
    return Anomaly(WRONG_ANSWER, message, proof, None if op.key is None else str(op.key))


def _assumption(first: Operation, count: int) -> str:
    replies = "1 unusable reply was" if count == 1 else f"{count:,} unusable replies were"
    return f"{replies} not judged, and may hide wrong data, as for {first.f} on {first.node}: {_quoted(first)}"


def _quoted(op: Operation) -> str:
    return error_text(op.error.get("text", op.error))[:CHARS_MAX]
