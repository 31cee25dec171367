"""Records the operations after the final reads. They are markers, so that no checker of data sees them."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from splitbrain.harness.contracts._conditions import HasConditions, Ledger
from splitbrain.harness.contracts._declared_effects import effects_of
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.observations import PROBE
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.contracts.optional_attributes import OfWorkload
from splitbrain.harness.judging._pass_rule.attempts import Attempt, Reply, of_exchange
from splitbrain.harness.judging._true_refusals import client_events
from splitbrain.harness.running.execution.journal import Journal


class ProbeLog:
    """Takes the events of the operations that follow `history`, and decides which of them were served.

    A failure is service only if the data may justify it: the operation has a condition that may be false, and the node
    has declined it, or has let it wait if it is `blocking`. `on_attempt` receives each operation that has ended.
    """

    def __init__(self, journal: Journal, workload: object, history: History) -> None:
        self.on_attempt: Callable[[Attempt, bool], None] | None = None
        self._journal = journal
        self._effect_of = effects_of(workload)
        self._blocking = OfWorkload(workload).blocking
        self._ledger: Ledger | None = workload._ledger_of_conditions() if isinstance(workload, HasConditions) else None
        self._unread_history: History | None = history
        self._unread_events: list[Operation] = []
        self._index = len(history)
        self._in_flight: dict[int | None, Operation] = {}
        self._ended: dict[tuple[int | None, int], tuple[Attempt, bool]] = {}

    def take(self, event: Operation) -> None:
        self._index += 1
        numbered = event._replace(index=self._index)
        if event.type is Type.INVOKE:
            self._in_flight[event.process] = numbered
        else:
            self._end(self._in_flight.pop(event.process), event)
        self._unread_events.append(numbered)

    def result_of(self, completed: Operation) -> tuple[Attempt, bool]:
        """Returns an operation that has ended, and whether it was served."""
        return self._ended[completed.process, completed.index]

    def _end(self, invoked: Operation, completed: Operation) -> None:
        attempt = of_exchange(invoked, completed, self._effect_of(invoked))
        is_served = attempt.is_ok or self._is_justified(invoked, attempt)
        value: dict[str, Any] = {"f": invoked.f, "kind": attempt.kind, "keys": attempt.keys, "at_ns": invoked.time}
        value |= {"served": is_served, "type": completed.type.label}
        if not attempt.is_ok:
            value["error"] = completed.error
        self._journal.mark(PROBE, value, invoked.node)
        self._ended[completed.process, completed.index] = attempt, is_served
        if self.on_attempt:
            self.on_attempt(attempt, is_served)

    def _is_justified(self, invoked: Operation, attempt: Attempt) -> bool:
        has_waited = attempt.reply is Reply.TIMED_OUT and invoked.f in self._blocking
        if self._ledger is None or invoked.f not in self._ledger.conditional:
            return has_waited or attempt.reply is Reply.SERVED
        if not (has_waited or attempt.reply in (Reply.SERVED, Reply.DECLINED)):
            return False
        self._update(self._ledger)
        return self._ledger.may_refuse(invoked)

    def _update(self, ledger: Ledger) -> None:
        """Reads the history only at the first refusal, because most runs have none."""
        earlier = client_events(self._unread_history) if self._unread_history else ()
        for event in (*earlier, *self._unread_events):
            ledger.take(event)
        self._unread_history, self._unread_events = None, []
