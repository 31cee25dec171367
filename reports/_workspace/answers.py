"""The wrong answers of a violation, each with what was permitted instead."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from splitbrain.harness._explaining.story.subject import Cited, Subject
from splitbrain.harness._explaining.story.words import joined, plain_value
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.operation import Type
from splitbrain.harness.judging.witness import invocations_of
from splitbrain.harness.running._timeline.accesses import Access, accesses_of
from splitbrain.harness.running._timeline.history_entries import cycle_steps, transaction_names
from splitbrain.harness.running._timeline.missed import missed_value
from splitbrain.reports._workspace.registers import permitted_values

_VALUE_CHARS_MAX = 40
_ELEMENTS_MAX = 3
_PERMITTED_MAX = 2


@dataclass(frozen=True, slots=True)
class WrongAnswer:
    """The answer to the operation that was invoked in `row`. `permitted` is empty if it is not known.

    If it names only one of many values, `all_permitted` lists them.
    """

    row: int
    key: object
    request: str
    returned: str
    permitted: str
    all_permitted: str = ""


def wrong_answers(history: History, anomaly: Anomaly, subject: Subject, *, is_linearizable: bool) -> list[WrongAnswer]:
    """Returns the reads of a cycle that have missed a write, or else the wrong read of the story."""
    if cycle_steps(history, anomaly):
        return list(_of_cycle(history, anomaly))
    proof = sorted(invocations_of(history, anomaly))
    wrong = [(cited, _read_of(history, cited, subject.key, proof)) for cited in subject.cited if cited.is_wrong]
    answers = [_answer(*read, cited.permitted) for cited, read in wrong if read]
    if is_linearizable:
        answers = [_with_register_values(history, answer, subject) for answer in answers]
    return [answer for answer in answers if answer.permitted or proof == [answer.row]]


def _of_cycle(history: History, anomaly: Anomaly) -> Iterator[WrongAnswer]:
    """Yields the read of each anti-dependency. Another answer to any one of them would have broken the cycle.

    A transaction may have missed several writes of another. The one in the finding's headline is then preferred.
    """
    told = missed_value(history, anomaly)
    steps = cycle_steps(history, anomaly)
    names = transaction_names(steps)
    for reader, writer, step in steps:
        key = str(step.get("key"))
        if told and told.read in accesses_of(history, reader) and told.write in accesses_of(history, writer):
            key = str(told.read.key)
        reads = _reads(history, reader, key)
        writes = [access for access in accesses_of(history, writer) if not access.is_read and str(access.key) == key]
        if step.get("kind") == "rw" and reads and writes:
            missed = f"{_shown(writes[-1].value)} from {names.get(writer, 'another transaction')}"
            permitted = missed if writes[-1].replaces else f"a list with {missed}"
            yield WrongAnswer(reader, key, f"{names[reader]}'s read of key {key}", _shown(reads[0].value), permitted)


def _read_of(history: History, cited: Cited, key: str | None, proof: Sequence[int]) -> tuple[int, Access] | None:
    """Finds the row and the read of an operation that a story cites. Of simultaneous ones, the proof's wins."""
    times, types = history.column("time"), history.types()
    rows = range(bisect_left(times, cited.start_ns), bisect_right(times, cited.start_ns))
    for row in sorted(rows, key=lambda row: row not in proof):
        for read in _reads(history, row, key) if types[row] == Type.INVOKE else ():
            if (read.node, read.end_ns) == (cited.node, cited.end_ns):
                return row, read
    return None


def _reads(history: History, row: int, key: str | None) -> list[Access]:
    return [access for access in accesses_of(history, row, key) if access.is_read and key in (None, str(access.key))]


def _answer(row: int, read: Access, permitted: str) -> WrongAnswer:
    key = "" if read.key is None else f" of key {read.key}"
    node = f" on {read.node}" if read.node else ""
    return WrongAnswer(row, read.key, f"A {read.f}{key}{node}", _shown(read.value), permitted)


def _with_register_values(history: History, answer: WrongAnswer, subject: Subject) -> WrongAnswer:
    """An answer that only later operations contradict was still possible at its time, and stays as it is."""
    values = list(map(_shown, permitted_values(history, answer.row)))
    if not values or answer.returned in values:
        return answer
    missed = _shown(subject.write.value) if subject.write and subject.write.is_ok else answer.returned
    remark = "" if missed in (*values, answer.returned) else f", which came after {missed}"
    if len(values) <= _PERMITTED_MAX:
        return replace(answer, permitted=joined(values, "or") + remark)
    example = missed if missed in values else values[0]
    permitted = f"{example}{remark}, or one of {len(values) - 1} other values"
    return replace(answer, permitted=permitted, all_permitted=joined(values, "or"))


def _shown(value: object) -> str:
    """Shortens a list to its last elements, because the versions of a list differ at the end."""
    if isinstance(value, list) and len(value) > _ELEMENTS_MAX:
        return f"[…, {plain_value(value[-_ELEMENTS_MAX:], _VALUE_CHARS_MAX)[1:]}"
    return "nothing" if value is None else plain_value(value, _VALUE_CHARS_MAX)
