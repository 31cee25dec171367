"""Prepares what the report of a run adds to a finding, so that a reader can follow it in the timeline.

`proofs_of` gives each violation its operations, its wrong answers, and a filter for the timeline. The page's scripts
are in `templates/workspace/`.
"""

import math
import re
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace

from splitbrain.checkers.linearizable import MONITORS_ONLY, Linearizable
from splitbrain.harness.basics.errors import HistoryError
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.documents.run import Finding, is_about
from splitbrain.harness.explaining.cause import violation_id
from splitbrain.harness.explaining.finding import sentence
from splitbrain.harness.explaining.subject import Cited, Subject, subject_of
from splitbrain.harness.explaining.words import joined, plain_value
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import Operation, Type
from splitbrain.harness.native import Recorder
from splitbrain.harness.timeline.entries import cycle_steps, period_ns, printed_type, transaction_names
from splitbrain.harness.timeline.values import Access, accesses_before, accesses_of, missed_value
from splitbrain.harness.verdicts.witness import invocations_of
from splitbrain.reports.counterexample import Counterexample, counterexample
from splitbrain.reports.data import ClaimRecord, RunData
from splitbrain.reports.operations import MARKS_MAX, Violation
from splitbrain.reports.sequence import Diagram, sequence_diagram


@dataclass(frozen=True, slots=True)
class Proof:
    """A violation that the page draws. `number` counts the violations of the run from 1."""

    number: int
    claim: ClaimRecord
    example: Counterexample
    finding: Finding
    answers: Sequence[WrongAnswer]
    filter: str


@dataclass(frozen=True, slots=True)
class Proofs:
    """The violations of a run. `finding` is that of the run, and `leading` is its proof, if it has one."""

    finding: Finding | None
    leading: Proof | None
    drawn: Sequence[Proof]
    marks: Sequence[Violation]
    sequence: Diagram | None


def proofs_of(run: RunData, drawn_max: int) -> Proofs:
    """Draws the violation of the run's finding, and then the others among the first `drawn_max`.

    Claims share runs, so another page may quote the finding of any claim. Those are drawn too.
    """
    findings = run.findings()
    finding = findings.leading()
    violated = [claim for claim in run.claims if claim.anomalies][:drawn_max]
    quoted = {_number_of(run, found) for claim in violated if (found := findings.leading(claim.id))}
    leading, others, marks = None, [], []
    for number, (claim, anomaly) in enumerate(run.anomalies[:MARKS_MAX], 1):
        proof = None
        if finding and not leading and is_about(finding, anomaly):
            proof = leading = _proof(run, number, claim, anomaly, finding)
        elif number <= drawn_max or number in quoted:
            proof = _proof(run, number, claim, anomaly, findings.of(claim.id, anomaly))
            others.append(proof)
        marks.append(_mark(run.history, anomaly, proof))
    whole = findings.sequence(leading.finding, leading.example.anomaly) if leading else None
    sequence = sequence_diagram(whole, run.nodes) if whole else None
    return Proofs(finding, leading, [leading, *others] if leading else others, marks, sequence)


def _number_of(run: RunData, finding: Finding) -> int | None:
    return next((number for number, (_, anomaly) in enumerate(run.anomalies, 1) if is_about(finding, anomaly)), None)


def _proof(run: RunData, number: int, claim: ClaimRecord, anomaly: Anomaly, finding: Finding) -> Proof:
    subject = subject_of(run.history, anomaly)
    answers = wrong_answers(run.history, anomaly, subject, is_linearizable=claim.expect == "linearizable")
    example = counterexample(run.history, anomaly, run.faults, f"violation-{number}", answers)
    keys = [span.invocation.key for span in example.spans]
    return Proof(number, claim, example, finding, answers, filter_of_story(subject, finding["subject"], keys))


def _mark(history: History, anomaly: Anomaly, proof: Proof | None) -> Violation:
    mark = Violation(
        anchor=None,
        type=printed_type(anomaly),
        key=None if "test" in anomaly.details else anomaly.key,
        message=sentence(history, anomaly),
        events=anomaly.ops,
        time_ns=period_ns(history, anomaly)[1],
        id=violation_id(anomaly.message, anomaly.ops),
        filter=filter_of_proof(history, anomaly),
        names=transaction_names(cycle_steps(history, anomaly)),
    )
    if proof is None:
        return mark
    permitted = {answer.row: answer.permitted for answer in proof.answers}
    return replace(
        mark,
        anchor=proof.example.id,
        events=(*proof.example.events, *permitted),
        filter=proof.filter or filter_of_proof(history, anomaly, (answer.key for answer in proof.answers)),
        permitted=permitted,
    )


# The wrong answers of a violation, each with what was permitted instead.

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
        answers = [_with_register_values(history, answer) for answer in answers]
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


def _with_register_values(history: History, answer: WrongAnswer) -> WrongAnswer:
    """Names the permitted values, or else the last acknowledged one among many.

    An answer that only later operations contradict was still possible at its time, and stays as it is.
    """
    values = list(map(_shown, permitted_values(history, answer.row)))
    if not values or answer.returned in values:
        return answer
    if len(values) <= _PERMITTED_MAX:
        return replace(answer, permitted=joined(values, "or"))
    accesses = accesses_before(history, answer.key, history[answer.row].time)
    acknowledged = [_shown(access.value) for access in accesses if access.is_ok and not access.is_read]
    example = next((value for value in reversed(acknowledged) if value in values), values[0])
    permitted = f"{example}, or one of {len(values) - 1} other values"
    return replace(answer, permitted=permitted, all_permitted=joined(values, "or"))


def _shown(value: object) -> str:
    """Shortens a list to its last elements, because the versions of a list differ at the end."""
    if isinstance(value, list) and len(value) > _ELEMENTS_MAX:
        return f"[…, {plain_value(value[-_ELEMENTS_MAX:], _VALUE_CHARS_MAX)[1:]}"
    return "nothing" if value is None else plain_value(value, _VALUE_CHARS_MAX)


# The values that a linearizable register could have returned to a read, found by asking the checker about each.

_EVENTS_MAX, _CANDIDATES_MAX = 10_000, 30
"""Each candidate costs one check of the key's history. These limits keep all checks below a tenth of a second."""

_Pair = tuple[Operation, Operation | None]
"""An invocation, and its completion."""


def permitted_values(history: History, row: int) -> list[object]:
    """Returns the values that the read invoked in `row` could have returned, given all that was known at its end.

    If another read was wrong before, only the writes decide. Returns nothing if the writes are not linearizable either,
    if the key is not a register, or if deciding would take a long search.
    """
    read, answer = history[row], history[history.completion(row) or row]
    of_key = history if read.key is None else history.for_key(str(read.key))
    if len(of_key) > _EVENTS_MAX:
        return []
    others = [
        (call, end if end and end.index < answer.index else None)
        for call, end in of_key.pairs()
        if (call.process or 0) >= 0 and call.index < answer.index and call.index != read.index
    ]
    if not all(_is_of_register(call) for call, _ in others):
        return []
    writes = [(call, end) for call, end in others if call.f != "read" and not (end and end.type is Type.FAIL)]
    candidates = _not_overwritten(writes, read)
    if len(candidates) > _CANDIDATES_MAX:
        return []
    known = others if _verdict(others) is Verdict.PASS else writes
    verdicts = [_verdict([*known, (read, answer._replace(value=value))]) for value in candidates]
    if Verdict.INCONCLUSIVE in verdicts:
        return []
    return [value for value, verdict in zip(candidates, verdicts, strict=True) if verdict is Verdict.PASS]


def _is_of_register(call: Operation) -> bool:
    is_pair = isinstance(call.value, list | tuple) and len(call.value) == 2
    return call.f in ("read", "write") or (call.f == "cas" and is_pair)


def _not_overwritten(writes: Sequence[_Pair], read: Operation) -> list[object]:
    """Returns the values that no acknowledged write had certainly replaced before a read. None is the initial value."""
    acknowledged = [(call, end.index if end and end.type is Type.OK else math.inf) for call, end in writes]
    last_begun = max((call.index for call, ended in acknowledged if ended < read.index), default=-1)
    values = [call.value[1] if call.f == "cas" else call.value for call, ended in acknowledged if ended > last_begun]
    initial = [None] if last_begun < 0 else []
    return list({repr(value): value for value in (*initial, *values)}.values())


def _verdict(pairs: Sequence[_Pair]) -> Verdict:
    recorder = Recorder(None)
    rows: dict[int | None, int] = {}
    for event in sorted((event for pair in pairs for event in pair if event), key=lambda event: event.index):
        if event.type is Type.INVOKE:
            rows[event.process] = recorder.invoke(event.time, event.process or 0, event.f, None, event.value, None)
        else:
            recorder.complete(rows[event.process], event.time, event.type, event.value, event.error)
    try:
        return Linearizable().decide(History(recorder.history()), budget=MONITORS_ONLY)
    except HistoryError:
        return Verdict.INCONCLUSIVE


# The filter that narrows the timeline to a violation. `templates/workspace/filter.js` reads it.

_WORD = re.compile(r'[^\s",|-][^\s",|]*')
_NAME_CHARS_MAX = 80


def filter_of_proof(history: History, anomaly: Anomaly, other_keys: Iterable[object] = ()) -> str:
    """Returns the filter for the node or the keys that a violation names. The key of a test is its name."""
    if "command" in anomaly.details:
        return ""
    if node := anomaly.details.get("node"):
        return _term("node:", [node])
    keys = [step.get("key") for _, _, step in cycle_steps(history, anomaly)] or [anomaly.key]
    return _term("key:", [*keys, *other_keys])


def filter_of_story(subject: Subject, followed: str, keys_of_proof: Iterable[object]) -> str:
    """Returns the filter for the key or the ID of a story, if it has one. `followed` is the subject of its finding."""
    if subject.key is not None:
        return _term("key:", [subject.key, *keys_of_proof])
    if subject.write:
        return _term("", [subject.write.value])
    return _term("", [clue.id for clue in subject.clues if followed in (clue.id, clue.label)])


def _term(field: str, values: Iterable[object]) -> str:
    """Returns a term that matches any of the values, or nothing if the syntax cannot express them."""
    names = list(dict.fromkeys(str(value) for value in values if value is not None))
    if not names or not all(0 < len(name) <= _NAME_CHARS_MAX and name.isprintable() for name in names):
        return ""
    if all(map(_WORD.fullmatch, names)):
        return field + "|".join(names)
    return f'{field}"{names[0]}"' if len(names) == 1 and '"' not in names[0] else ""
