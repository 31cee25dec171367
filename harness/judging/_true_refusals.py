"""Finds the refusals that are service although they name no current value, such as a true "sold out".

The workload's ledger says whether the data may have justified a refusal at some moment of the operation. The error must
also be meant as one: it has the status or the code of a conflict, or else the words with which the system usually
refuses. An error such as "no quorum" is no service, even for an item that is sold out.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from copy import copy
from dataclasses import replace
from typing import TYPE_CHECKING, Self

from splitbrain.harness.contracts._conditions import HasConditions, Ledger
from splitbrain.harness.contracts.faults import spans
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.judging._pass_rule import attempts
from splitbrain.harness.judging._pass_rule.attempts import Attempt, Reply
from splitbrain.harness.judging._pass_rule.refusals import wording
from splitbrain.harness.judging.answers import Answers, client_answers

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History
    from splitbrain.harness.contracts.workload import Workload


class CountsTrueRefusals:
    """A checker of service. Without a workload, as for a history file, a refusal must name the current value."""

    _workload: Workload | None = None

    def _for_workload(self, workload: Workload) -> Self:
        informed = copy(self)
        informed._workload = workload
        return informed

    def _answers(self, history: History) -> Answers:
        """Returns the client operations, in which the true refusals are served."""
        answers, refusals = client_answers(history), true_refusals(history, self._workload)
        if not refusals:
            return answers
        rows = zip(answers.index, answers.served, strict=True)
        return replace(answers, served=bytearray(is_served or event in refusals for event, is_served in rows))


def true_refusals(history: History, workload: object) -> set[int]:
    """Returns the indices of their invocations."""
    if not isinstance(workload, HasConditions):
        return set()
    ledger = workload._ledger_of_conditions()
    declined = dict(_declined(history, ledger.conditional))
    justified = _justified(history, ledger, declined) if declined else set()
    usual = _usual_wordings(history, declined, justified)
    return {
        event
        for event in justified
        if _is_conflict(declined[event]) or (declined[event].kind, wording(declined[event].error)) in usual
    }


def _declined(history: History, functions: Collection[str]) -> Iterator[tuple[int, Attempt]]:
    """Yields the failures that may be refusals. A client that names current values would have named one here."""
    answers = client_answers(history)
    failed = [row for row, outcome in enumerate(answers.outcome) if outcome == Type.FAIL]
    failed = [row for row in failed if answers.fs[answers.f[row]] in functions]
    naming_values = {answers.f[row] for row in failed if answers.served[row]}
    for row in (row for row in failed if not answers.served[row]):
        for attempt in attempts.of_rows(history, [row]):
            if attempt.reply is Reply.DECLINED and (_is_conflict(attempt) or answers.f[row] not in naming_values):
                yield answers.index[row], attempt


def _is_conflict(declined: Attempt) -> bool:
    """An attempt with a status, or with a code of Maelstrom, is declined only if that means a conflict."""
    error = declined.error if isinstance(declined.error, Mapping) else {}
    return "status" in error or ("code" in error and "type" not in error)


class Justifications:
    """Feeds a ledger, and collects the invocations whose condition may have been false at some moment of the call."""

    def __init__(self, ledger: Ledger) -> None:
        self.justified: set[int] = set()
        self._ledger = ledger
        self._undecided: dict[int | None, Operation] = {}

    def take(self, event: Operation, *, is_asked: bool) -> None:
        """Only an invocation that `is_asked` can become `justified`, because following each would be slow."""
        self._ledger.take(event)
        self._undecided.pop(event.process, None)
        if is_asked and event.type is Type.INVOKE:
            self._undecided[event.process] = event
        for op in [op for op in self._undecided.values() if self._ledger.may_refuse(op)]:
            self.justified.add(self._undecided.pop(op.process).index)


def _justified(history: History, ledger: Ledger, declined: Collection[int]) -> set[int]:
    justifications = Justifications(ledger)
    for event in client_events(history):
        justifications.take(event, is_asked=event.index in declined)
    return justifications.justified


def client_events(history: History) -> Iterator[Operation]:
    return (event for event in history if event.process is not None and event.process >= 0)


def _usual_wordings(
    history: History, declined: Mapping[int, Attempt], justified: Collection[int]
) -> Sequence[tuple[str, str]]:
    """Returns for each kind its most frequent error between the faults, unless the data has ever contradicted it."""
    faults = spans(history) if declined else []
    calm: dict[str, Counter[str]] = {}
    contradicted = set()
    for event, attempt in declined.items():
        if event not in justified:
            contradicted.add((attempt.kind, wording(attempt.error)))
        elif not any(fault.may_hold_at(attempt.completed_ns) for fault in faults):
            calm.setdefault(attempt.kind, Counter())[wording(attempt.error)] += 1
    commonest = ((kind, counts.most_common(1)[0][0]) for kind, counts in calm.items())
    return [usual for usual in commonest if usual not in contradicted]
