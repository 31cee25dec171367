"""Decides whether a system coped with its load while there was no fault."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING

from splitbrain.harness.contracts.operation import Type
from splitbrain.harness.judging._overload.service import Interval, Service
from splitbrain.harness.judging._overload.traffic import Traffic
from splitbrain.harness.node.errors import TEMPORARILY_UNAVAILABLE

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

REQUESTS_MIN = 20
"""The number of requests without which a share says nothing."""

_SATURATED = 0.99
"""The share of the time for which a node is busy if it has nothing to spare."""

_UNANSWERED = ("unserved", "no-client", "not-sent", "broken", "timeout")
_TRY_LATER = (408, 429, 502, 503, 504)


def warmed_up(service: Service, calm: Interval) -> Interval:
    """Returns the second half of an interval, if that has enough requests. Caches and pools fill in the first."""
    _, second = calm.parts(2)
    return second if service.offered(second) >= REQUESTS_MIN else calm


def overload(history: History, service: Service, calm: Interval, *, tolerated: float) -> str:
    """Returns what shows that the system was overloaded, or "". It may drop the share `tolerated` of the requests."""
    warm = warmed_up(service, calm)
    offered, served = service.offered(warm), service.served(warm)
    if 2 * served < offered or _dropped(history, service, warm) > tolerated * offered:
        return f"it served only {served:,} of {offered:,} requests"
    if traffic := Traffic.of(history):
        for node in traffic.capacity:
            if traffic.utilization(node, warm) >= _SATURATED:
                return f"{node} was busy all the time"
    return service.growth(calm)


def _dropped(history: History, service: Service, interval: Interval) -> int:
    """Counts the requests that got no answer, or were told to try later. A conflict, for example, is an answer."""
    answers = service.answers
    unserved = {answers.index[row] for row in answers.between(*interval) if not answers.served[row]}
    completions = [history.completion(row) for row, index in enumerate(history.column("index")) if index in unserved]
    return sum(row is None or history[row].type is Type.INFO or _is_drop(history[row].error) for row in completions)


def _is_drop(error: object) -> bool:
    if not isinstance(error, Mapping):
        return False
    is_refusal = error.get("status") in _TRY_LATER or error.get("code") == TEMPORARILY_UNAVAILABLE
    return is_refusal or error.get("type") in _UNANSWERED
