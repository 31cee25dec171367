"""Decides which operations after the load were served, and records those that follow the final reads."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from splitbrain.harness.contracts._conditions import HasConditions
from splitbrain.harness.contracts._declared_effects import effects_of
from splitbrain.harness.contracts._probe import Key
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.observations import PROBE
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.contracts.optional_attributes import OfWorkload
from splitbrain.harness.judging._pass_rule.attempts import Attempt, Reply, of_exchange
from splitbrain.harness.judging._true_refusals import Justifications, client_events
from splitbrain.harness.running.execution.journal import Journal


class Replies:
    """Takes the events of the operations that follow `history`, and decides which of them were served.

    A failure is service only if the data may justify it: the operation has a condition that may be false, and the node
    has declined it, or has let it wait if it is `blocking`. `on_attempt` receives each operation that has ended.
    """

    def __init__(self, workload: object, history: History) -> None:
        self.on_attempt: Callable[[Attempt, bool], None] | None = None
        self._effect_of = effects_of(workload)
        self._blocking = OfWorkload(workload).blocking
        self._ledger = workload._ledger_of_conditions() if isinstance(workload, HasConditions) else None
        self._justifications: Justifications | None = None
        self._history = history
        self._unread: list[Operation] = []
        self._index = len(history)
        self._in_flight: dict[int | None, Operation] = {}

    def take(self, event: Operation) -> None:
        self._index += 1
        numbered = event._replace(index=self._index)
        if event.type is Type.INVOKE:
            self._in_flight[event.process] = numbered
        elif invoked := self._in_flight.pop(event.process, None):
            attempt = of_exchange(invoked, event, self._effect_of(invoked))
            self._end(attempt, event, is_served=attempt.is_ok or self._is_justified(invoked, attempt))
        self._unread.append(numbered)

    def releases(self, key: Key) -> Sequence[Operation]:
        """Returns the operations that would free what the load holds of a key, as of the latest refusal."""
        return self._ledger.releases(key) if self._ledger else ()

    def _end(self, attempt: Attempt, completed: Operation, *, is_served: bool) -> None:
        if self.on_attempt:
            self.on_attempt(attempt, is_served)

    def _is_justified(self, invoked: Operation, attempt: Attempt) -> bool:
        has_waited = attempt.reply is Reply.TIMED_OUT and invoked.f in self._blocking
        if self._ledger is None or invoked.f not in self._ledger.conditional:
            return has_waited or attempt.reply is Reply.SERVED
        if not (has_waited or attempt.reply in (Reply.SERVED, Reply.DECLINED)):
            return False
        if self._justifications is None:  # most runs have no refusal, and never need to read the history
            for event in client_events(self._history):
                self._ledger.take(event)
            self._ledger.pause()
            self._justifications = Justifications(self._ledger)
        for event in self._unread:
            self._justifications.take(event, is_asked=event.f in self._ledger.conditional)
        self._unread.clear()
        return invoked.index in self._justifications.justified


class ProbeLog(Replies):
    """Also records each operation as a marker, which no checker of data sees."""

    def __init__(self, journal: Journal, workload: object, history: History) -> None:
        super().__init__(workload, history)
        self._journal = journal
        self._ended: dict[tuple[int | None, int], tuple[Attempt, bool]] = {}

    def result_of(self, completed: Operation) -> tuple[Attempt, bool]:
        """Returns an operation that has ended, and whether it was served."""
        return self._ended[completed.process, completed.index]

    def _end(self, attempt: Attempt, completed: Operation, *, is_served: bool) -> None:
        value: dict[str, Any] = {"f": completed.f, "kind": attempt.kind, "keys": attempt.keys}
        value |= {"at_ns": attempt.invoked_ns, "served": is_served, "type": completed.type.label}
        if not attempt.is_ok:
            value["error"] = completed.error
        self._journal.mark(PROBE, value, attempt.node)
        self._ended[completed.process, completed.index] = attempt, is_served
        super()._end(attempt, completed, is_served=is_served)
