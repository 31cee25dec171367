"""Adds wrong refusals to the result of a checker."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, NamedTuple

from splitbrain.checkers._refusals.reasons import Usage, usages
from splitbrain.checkers.core_results import ANOMALIES_MAX
from splitbrain.checkers.requests import Request
from splitbrain.harness.contracts.checker import Anomaly, Result
from splitbrain.harness.contracts.verdict import Verdict

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

WRONG_REFUSAL = "wrong-refusal"


class WrongRefusal(NamedTuple):
    """A refused request, a clause that says what contradicts it, and the other operations that show this."""

    request: Request
    although: str
    evidence: Sequence[Request] = ()


Rule = Callable[[Usage], Iterable[WrongRefusal]]


def with_refusals(result: Result, history: History, rule: Rule) -> Result:
    """Turns `result` into a failure if `rule` finds wrong refusals, and counts them as `wrong_refusal`.

    A failure stays as it is: once the state is corrupt, wrong refusals are only a consequence.
    """
    if result.verdict is Verdict.FAIL:
        return result
    found = [wrong for usage in usages(history.in_order().history) for wrong in rule(usage)]
    found.sort(key=lambda wrong: wrong.request.end)
    if not found:
        return result
    anomalies = [_anomaly(wrong) for wrong in found[:ANOMALIES_MAX]]
    where = "" if anomalies[0].key is None else f"key {anomalies[0].key}: "
    return replace(
        result,
        verdict=Verdict.FAIL,
        anomalies=anomalies,
        stats={**result.stats, "wrong_refusal": len(found)},
        why=f"{len(found):,} {WRONG_REFUSAL}; {where}{anomalies[0].message}",
    )


def _anomaly(wrong: WrongRefusal) -> Anomaly:
    request = wrong.request
    argument = "" if request.asked is None else f" {json.dumps(request.asked)}"
    message = f"The {request.f}{argument} by process {request.process} was refused, although {wrong.although}."
    events = {event for one in (request, *wrong.evidence) for event in one.ops}
    return Anomaly(WRONG_REFUSAL, message, tuple(sorted(events)), request.key)
