"""The operations of clients as events, and the node whose answers disagree with those of the others."""

import re
from bisect import bisect_right
from collections.abc import Iterator

from splitbrain.harness.explaining.calls import TASK_NS
from splitbrain.harness.explaining.events import Answer
from splitbrain.harness.explaining.records import Records
from splitbrain.harness.explaining.subject import (
    ELEMENTS_MAX,
    Cited,
    Subject,
    change_of,
    is_of_client,
    operation_at,
    reading,
)
from splitbrain.harness.explaining.words import capitalized, joined
from splitbrain.harness.history.faults import phase_marks
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import Type
from splitbrain.harness.timeline.entries import seconds
from splitbrain.harness.timeline.packets import CLIENT
from splitbrain.harness.timeline.values import Access, accesses_before, accesses_of

ROWS_MAX = 2000
"""The events of the history that are read for a story. No screen could hold the operations of more."""

_WAIT = re.compile(r"splitbrain waited (\d+ s) for the system to settle")

_FINAL_READS_NS = 1_000_000_000
"""The final reads of all nodes end within this time."""


def answers_until(records: Records, subject: Subject) -> Iterator[Answer]:
    """Yields the latest operations that began until the violation."""
    history = records.history
    types, end = history.types(), bisect_right(history.column("time"), subject.end_ns)
    for row in range(max(end - ROWS_MAX, 0), end):
        if types[row] != Type.INVOKE or not is_of_client(start := history[row]):
            continue
        access = next(accesses_of(history, row), None) if start.f in ("write", "add", "append", "read") else None
        if access and access.is_ok and not access.is_read:
            yield _outcome(records, access)
            continue
        operation, write = operation_at(history, row), subject.write
        if types[history.completion(row) or row] not in (Type.OK, Type.FAIL):  # only its beginning is known
            operation = operation._replace(end_ns=operation.start_ns)
        elif access and write and access.key == write.key and len(access.values) > ELEMENTS_MAX:
            verb = "has" if access.has(write.value) else "lacks"
            operation = operation._replace(sentence=f"{reading(access)} {verb} {write.value}")
        yield _answer(records, operation, None if start.key is None else str(start.key))


def proof_of(records: Records, subject: Subject, message: str) -> Iterator[Answer]:
    """Yields the write in question, and the operations that the proof with this `message` cites."""
    final = phase_marks(records.history).get("final")
    if write := subject.write:
        answer = _outcome(records, write, records.value_size)
        is_read_elsewhere = any(cited.is_wrong and cited.node != write.node for cited in subject.cited)
        answer.words += _solitude(records, write) if is_read_elsewhere and write.is_ok else ""
        yield answer
    for cited in subject.cited:
        answer = _answer(records, cited, subject.key)
        if final and cited.start_ns >= final.time and answer.words.startswith("A read"):
            answer.words = f"The final{answer.words.removeprefix('A')}"
            answer.words += "".join(f", after splitbrain has waited {wait}" for wait in _WAIT.findall(message)[:1])
        elif cited.is_read and cited.is_wrong and subject.is_missed:
            answer.words += _solitude(records, cited)
        yield answer


def _answer(records: Records, cited: Cited, key: str | None) -> Answer:
    time_ns = _answered_ns(records, cited)
    words = cited.sentence + _beginning(cited) * ("begun at" not in cited.sentence)
    return Answer(time_ns, words, cited.node, CLIENT, cited.start_ns, key, cited.is_read, cited.is_wrong)


def _outcome(records: Records, write: Access, padded_to: int = 0) -> Answer:
    change, node = change_of(write), write.node
    change += f" (a value padded to {padded_to:,} bytes)" if padded_to and write.value is not None else ""
    key = None if write.key is None else str(write.key)
    if not (write.is_ok or write.has_failed):
        words = f"{capitalized(change)} begins on {node}, and is not acknowledged in time"
        return Answer(write.start_ns, words, CLIENT, node, write.start_ns, key)
    words = f"{node} reports that {change} has failed" if write.has_failed else f"{node} acknowledges {change}"
    return Answer(_answered_ns(records, write), words + _beginning(write), node, CLIENT, write.start_ns, key)


def _beginning(operation: Cited | Access) -> str:
    is_slow = operation.end_ns - operation.start_ns > TASK_NS
    return f" (begun at {seconds(operation.start_ns)})" if is_slow else ""


def _answered_ns(records: Records, operation: Cited | Access) -> int:
    """Returns the time at which the node sent its reply, if that was recorded, or else that of the reply's arrival.

    A node that stores a value only after its reply may have done so by the time at which the client gets it.
    """
    return records.replies_ns.get((operation.node, operation.end_ns)) or operation.end_ns


def _solitude(records: Records, operation: Cited | Access) -> str:
    """Says that a node answered on its own, if the complete record of its messages shows that."""
    node = operation.node
    own = [call for call in records.calls if node in (call.node, *call.peers) and call.is_internal]
    if records.has_gaps or not own:
        return ""
    # An exchange may consist of several packets, and only the arrival of the last one is known.
    begun = [call for call in own if call.sent_ns <= operation.end_ns]
    recently_lost = [call for call in begun if call.entry.is_error and call.sent_ns + TASK_NS >= operation.start_ns]
    during = [*recently_lost, *(call for call in begun if call.end_ns >= operation.start_ns)]
    if not any(call.node == node for call in during):
        return ", without sending a request to another node"
    has_heard = any(call.entry.answered_ns if call.node == node else call.entry.arrived_ns for call in during)
    return "" if has_heard else ", without hearing from another node"


def dissent(history: History, subject: Subject) -> Answer | None:
    """Tells of the one node whose last read of a collection differs from those of all others in the subject.

    That may be the node which does have the element, and which the proof takes for the witness.
    """
    if (write := subject.write) is None or write.replaces:
        return None
    accesses = accesses_before(history, write.key, subject.end_ns + _FINAL_READS_NS)
    reads = (read for read in accesses if read.f == "read" and read.start_ns >= subject.end_ns - _FINAL_READS_NS)
    last = {read.node: read for read in reads if read.start_ns >= write.end_ns}
    having, lacking = ([node for node in sorted(last) if last[node].has(write.value) is has] for has in (True, False))
    for odd, others, verb in ((having, lacking, "has"), (lacking, having, "lacks")):
        if len(odd) == 1 < len(others):
            words = f"{odd[0]} disagrees with {joined(others)}: only its last read {verb} {write.value}"
            return Answer(subject.end_ns + 1, words, odd[0], start_ns=subject.end_ns)
    return None
