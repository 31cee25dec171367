"""Finds the requests that got the status 500 although no fault preceded them.

Later ones do not count: long after a fault, a server may still take a broken connection from its pool.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence

from splitbrain.checkers._api import anomalies, bug_report
from splitbrain.checkers._api.operations import CREATE, Usage, error_of, overlap
from splitbrain.checkers.collection import count
from splitbrain.checkers.requests import NEVER_NS, Request
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.faults import FaultSpan
from splitbrain.harness.contracts.history import History

_STATUS = 500


class ServerErrors:
    def __init__(self, history: History, faults: Sequence[FaultSpan]) -> None:
        self._history = history
        self._first_fault_ns = min((fault.injected_at_ns for fault in faults), default=NEVER_NS)

    def unprovoked(self, usage: Usage) -> list[Request]:
        """Leaves out the steps on interrupted items, which have their own anomaly."""
        own = (request for request in self._failed(usage) if "step" not in request.asked)
        return [request for request in own if self._history[request.end].time < self._first_fault_ns]

    def _failed(self, usage: Usage) -> list[Request]:
        return [request for request in usage.operations if error_of(self._history, request).get("status") == _STATUS]

    def anomaly(self, usage: Usage) -> Anomaly:
        """Shows the first such request, the create of its item, and the concurrent requests for that item."""
        first, *more = self.unprovoked(usage)
        others = [other for other in usage.operations if other.key == first.key and other is not first]
        rivals = [other for other in others if overlap(other, first)]
        creates = [other for other in others if other.f == CREATE and other.start < first.start]
        during = f" during a concurrent {rivals[0].f}" if rivals else ""
        requests = count(1 + len(more), "request")
        message = f"the {first.f} got the status {_STATUS}{during} ({requests}); no fault is needed"
        return bug_report.quoting(
            self._history, anomalies.SERVER_ERROR, usage.name, message, [*creates, *rivals, first]
        )

    def tested(self, usages: Collection[Usage]) -> str:
        """Returns what a run without the anomaly has shown."""
        requests = (request for usage in usages for request in usage.operations)
        responses = count(sum(one.ok or "status" in error_of(self._history, one) for one in requests), "response")
        if excused := sum(len(self._failed(usage)) for usage in usages):
            return f"{responses}, {excused} with the status {_STATUS}, but only after a fault or an interrupted write"
        return f"{responses}, none with the status {_STATUS}"
