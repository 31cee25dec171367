"""Finds what a violation concerns, from the data of its proof: a value, a sum, an ID, or just its operations."""

import re
from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import accumulate, zip_longest
from typing import NamedTuple

from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.explaining.clues import Clue, clues_of, token_pattern, tokens_in
from splitbrain.harness.explaining.words import capitalized, plain_value, verbatim
from splitbrain.harness.history.events import COMMAND
from splitbrain.harness.history.faults import phase_marks
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import Operation, Type
from splitbrain.harness.timeline.entries import beginning_ns, cycle_steps, moment_ns, seconds, transaction_names
from splitbrain.harness.timeline.values import (
    Access,
    MissedValue,
    accesses_before,
    accesses_of,
    missed_value,
    server_of,
    writes_before,
)
from splitbrain.harness.verdicts.witness import invocations_of

_OPERATIONS_MAX = 4
_VALUE_CHARS_MAX = 44

ELEMENTS_MAX = 6
"""A longer result is told only by whether it has the subject."""

_ROWS_MAX = 20_000
"""The number of events that are searched for the origin of a value."""

_NOUNS = {"write": ("write", "to"), "add": ("addition", "to"), "append": ("append", "to"), "cas": ("write", "to")}
_NO_VALUE = re.compile(r"(?i:process) \d+|\d+ times|[\d,]*\d(?:\.\d+)? m?s\b")
"""Matches the numbers of a message that are not values of the workload."""


class Cited(NamedTuple):
    """An operation of the proof, and the sentence that tells of it.

    One that `is_wrong` shows the violation, and may say which answers were `permitted`. One that is not `is_needed`
    only shows how long all was well.
    """

    node: str
    start_ns: int
    end_ns: int
    sentence: str
    is_wrong: bool = False
    is_needed: bool = True
    is_read: bool = False
    permitted: str = ""


@dataclass(frozen=True, slots=True)
class Subject:
    """What a story follows from `start_ns` until `end_ns`. All was well until `good_ns`, and no longer at `bad_ns`.

    `write` is the operation whose effect is in question. Its value can be searched for if it `is_unique`. If that
    effect `is_missed`, `kept` is the latest write whose effect did remain. `clues` are the possible IDs of a failure
    that cites no such operation, and `node` is the node that reported it, in the words `text`.
    """

    label: str
    start_ns: int
    good_ns: int
    end_ns: int
    headline: str = ""
    cited: Sequence[Cited] = ()
    key: str | None = None
    write: Access | None = None
    is_unique: bool = False
    kept: Access | None = None
    clues: Sequence[Clue] = ()
    node: str = ""
    text: str = ""
    is_test: bool = False
    is_missed: bool = False
    first_sign_ns: int | None = None

    @property
    def bad_ns(self) -> int:
        return self.end_ns if self.first_sign_ns is None else self.first_sign_ns

    @property
    def main_operations(self) -> list[Cited | Access]:
        """The wrong answers, and then the write."""
        return [*(cited for cited in self.cited if cited.is_wrong), *filter(None, [self.write])]

    @property
    def older(self) -> Access | None:
        """The write of the value that a register has returned in place of the subject."""
        is_replaced = self.write and self.write.replaces and self.kept and self.kept.value is not None
        return self.kept if is_replaced else None


def subject_of(history: History, anomaly: Anomaly) -> Subject:
    rows = [row for row in sorted(invocations_of(history, anomaly)) if is_of_client(history[row])]
    if not rows:
        return _uncopied(history, anomaly) or _reported(history, anomaly)
    cited = [access for row in rows for access in accesses_of(history, row)]
    reads = sorted((access for access in cited if access.is_read), key=lambda read: read.end_ns)
    words = tokens_in(_NO_VALUE.sub("", anomaly.message))
    if cycle_steps(history, anomaly):
        return _operations(history, anomaly, rows)
    if subject := _returned_twice(history, reads, words) or _sum(history, reads):
        return subject
    if value := missed_value(history, anomaly):
        return _missed(value)
    return _named(history, anomaly, rows, words) or _operations(history, anomaly, rows)


def change_of(write: Access) -> str:
    """Names a write, as in `the write of 57 to key 4`."""
    if write.value is None:
        return f"the deletion of key {write.key}"
    noun, preposition = _NOUNS.get(write.f, (write.f, "on"))
    return f"the {noun} of {write.value}" + ("" if write.key is None else f" {preposition} key {write.key}")


def _missed(value: MissedValue) -> Subject:
    write, read = value.write, value.read
    if not read.is_read:
        wrong = f"{read.node} gives the offset of {write.value} to {read.value}"
    elif write.replaces:
        older = "the older " * (value.kept is not None and read.value is not None)
        wrong = f"{reading(read)} returns {older}{plain_value(read.value, _VALUE_CHARS_MAX)}"
    elif read.f == "dequeue":
        wrong = f"{reading(read)} returns {plain_value(read.value, _VALUE_CHARS_MAX)}, and not {write.value}"
    else:
        wrong = f"{reading(read)} lacks {write.value}"
        wrong += f": it returns {plain_value(read.value, _VALUE_CHARS_MAX)}" * (len(read.values) <= ELEMENTS_MAX)
    sightings = value.sightings[-1:] if write.is_ok else value.sightings[:1]
    shown = "nothing" if write.value is None else write.value
    verb = "returns" if write.replaces else "has"
    seen = [_cited(read, f"{reading(read)} {verb} {shown}", is_needed=not write.is_ok) for read in sightings]
    permitted = f"no value older than {shown}" if write.replaces else f"a result with {shown}"
    return Subject(
        change_of(write) if write.value is None else _label(write),
        write.start_ns,
        value.last_known_ns if write.is_ok else write.start_ns,
        read.end_ns,
        "",
        [*seen, _wrong(read, wrong, permitted)],
        _key(write),
        write,
        value.is_unique,
        value.kept,
        is_missed=True,
        first_sign_ns=(value.first_miss or read).end_ns,
    )


def _returned_twice(history: History, reads: Sequence[Access], words: Sequence[str]) -> Subject | None:
    """Follows a value that one read has twice, or that two operations have each taken away."""
    taken = [read for read in reads if read.f != "read"]
    for read in reversed(reads):
        group = [other for other in taken if other.key == read.key] if read in taken else [read]
        counts = Counter(value for other in group for value in other.values if isinstance(value, int | str))
        doubled = [value for value, count in counts.items() if count > 1 and str(value) in words and read.has(value)]
        if not doubled or (write := _origin(history, doubled[0], read.key, read.end_ns)) is None:
            continue
        having = [access for access in accesses_before(history, read.key, read.end_ns) if access.has(write.value)]
        having = [access for access in having if access.is_read]
        twice = next((other for other in having if other.values.count(write.value) > 1), read)
        once = [other for other in having if other.end_ns <= twice.start_ns][-1:]
        sentences = [(other, f"{reading(other)} returns {write.value} once") for other in once]
        cited = [_cited(other, sentence, is_needed=bool(taken)) for other, sentence in sentences]
        how = "twice" if twice.values.count(write.value) > 1 else "again"
        cited.append(_wrong(twice, f"{reading(twice)} returns {write.value} {how}", f"{write.value} only once"))
        headline = capitalized(f"{_label(write)} was written once, but returned twice.")
        good_ns = (once or [write])[0].start_ns
        return Subject(_label(write), write.start_ns, good_ns, twice.end_ns, headline, cited, _key(write), write, True)
    return None


def _sum(history: History, reads: Sequence[Access]) -> Subject | None:
    """Follows a number that is the sum of additions, from its last possible value to its first impossible one."""
    if not reads or isinstance(reads[-1].value, list):
        return None
    accused = reads[-1]
    accesses = accesses_before(history, accused.key, accused.end_ns, is_complete=True)
    adds = [access for access in accesses if access.f == "add"]
    if not adds or not all(isinstance(add.value, int) and add.value >= 0 for add in adds):
        return None
    of_node = (one for one in _readings(accesses, adds) if one.read.node == accused.node)
    readings = [one for one in of_node if one.read.end_ns < accused.end_ns or one.read == accused]
    if not readings or not (sign := readings[-1].excess):
        return None
    possible = [place for place, one in enumerate(readings) if one.excess * sign <= 0]
    good, bad = readings[possible[-1]] if possible else None, readings[possible[-1] + 1 if possible else 0]
    cited = []
    if good:
        sentence = f"{reading(good.read)} returns {good.value:,}, which is possible"
        cited.append(_cited(good.read, sentence, is_needed=False))
    # A claim may let a sum lag for a while, so only the read of the proof shows that additions are missing.
    is_later = sign < 0 and readings[-1] is not bad
    shown = readings[-1] if is_later else bad
    if is_later:
        cited.append(_cited(bad.read, bad.sentence, is_needed=False))
    cited.append(_wrong(shown.read, shown.sentence, shown.bound))
    label = "the counter" if accused.key is None else f"counter {accused.key}"
    headline = capitalized(f"{label} was {shown.value:,}, although its additions came to {shown.bound}.")
    good_ns = good.read.start_ns if good else 0
    return Subject(label, 0, good_ns, shown.read.end_ns, headline, cited, _key(accused), first_sign_ns=bad.read.end_ns)


class _Reading(NamedTuple):
    """A read of a sum. `excess` is its distance from the possible values, and negative if additions are missing."""

    read: Access
    value: int
    excess: int

    @property
    def bound(self) -> str:
        return f"{'at most' if self.excess > 0 else 'at least'} {self.value - self.excess:,}"

    @property
    def sentence(self) -> str:
        return f"{reading(self.read)} returns {self.value:,}, but the sum is {self.bound}"


def _readings(accesses: Sequence[Access], adds: Sequence[Access]) -> Iterator[_Reading]:
    acknowledged = sorted((add for add in adds if add.is_ok), key=lambda add: add.end_ns)
    ends_ns, starts_ns = [add.end_ns for add in acknowledged], [add.start_ns for add in adds]
    least, most = ([0, *accumulate(int(str(add.value)) for add in some)] for some in (acknowledged, adds))
    for read in accesses:
        if read.is_read and isinstance(value := read.value or 0, int):
            too_low = min(value - least[bisect_left(ends_ns, read.start_ns)], 0)
            yield _Reading(read, value, too_low or max(value - most[bisect_right(starts_ns, read.end_ns)], 0))


def _named(history: History, anomaly: Anomaly, rows: Sequence[int], words: Sequence[str]) -> Subject | None:
    """Follows a value that the message names, and that only one of the cited operations has written or returned."""
    ends = [history[history.completion(row) or row] for row in rows]
    values = {str(value): value for end in ends for value in _elements(end.value)}
    named = [values[word] for word in dict.fromkeys(words) if word in values and word != anomaly.key]
    named = [value for value in named if any(history[row].value == value for row in rows)] or named
    if len(named) != 1 or (write := _origin(history, named[0], ends[-1].key, ends[-1].time)) is None:
        return None
    cited = _cited_operations(history, [row for row in rows if history[row].time != write.start_ns])
    if cited and all(operation.end_ns < write.start_ns and not operation.is_read for operation in cited):
        return None  # the operation with the value is itself the wrong one, as the second grant of a lock is
    end_ns = max([write.end_ns, *(operation.end_ns for operation in cited)])
    key = None if ends[-1].key is None else str(ends[-1].key)
    headline = ""
    if ends[-1].f == "read" and write.key is not None and key != _key(write):
        headline = f"A read of key {key} returned {write.value}, which was written to key {write.key}."
    elif write.has_failed:
        headline = capitalized(f"{change_of(write)} was reported as failed, but took effect.")
    is_missed = bool(cited) and cited[-1].is_read and _lacks(max(ends, key=lambda end: end.time), write.value)
    if is_missed:
        cited[-1] = cited[-1]._replace(sentence=f"{cited[-1].sentence.partition(' returns ')[0]} lacks {write.value}")
    start_ns = write.start_ns
    return Subject(_label(write), start_ns, start_ns, end_ns, headline, cited, key, write, True, is_missed=is_missed)


def _lacks(read: Operation, value: object) -> bool:
    return read.type is Type.OK and isinstance(read.value, list) and str(value) not in tokens_in(str(read.value))


def _operations(history: History, anomaly: Anomaly, rows: Sequence[int]) -> Subject:
    """Follows the operations themselves. Those of a cycle have the names that the proof gives them."""
    names = transaction_names(cycle_steps(history, anomaly))
    cited = _cited_operations(history, list(names) or rows, names)
    start_ns, end_ns = min(op.start_ns for op in cited), max(op.end_ns for op in cited)
    clues = [] if names else [clue for clue in clues_of(anomaly) if clue.noun or not clue.is_serial]
    label = "the transactions of the cycle" if names else "the operations of the proof"
    return Subject(label, start_ns, start_ns, end_ns, "", cited, anomaly.key, clues=clues)


def _uncopied(history: History, anomaly: Anomaly) -> Subject | None:
    """Follows a value that one node's copy of an entry has in the end, and that another node's copy lacks."""
    end_ns = moment_ns(history, anomaly)
    if (difference := first_difference(history, anomaly, end_ns)) is None:
        return None
    write, holder, node = difference.write, difference.holder, difference.lacking
    place = " in that place" if difference.is_excerpt else ""
    sentence = f"In the end, the copy on {node} lacks {write.value}{place}, although that on {holder} has it"
    cited = [Cited(node, end_ns, end_ns, sentence, is_wrong=True)]
    headline = f"The copies still differ after healing: {holder} has {_label(write)}, but {node} lacks it{place}."
    start_ns = write.start_ns
    subject = Subject(_label(write), start_ns, start_ns, end_ns, headline, cited, _key(write), write)
    return replace(subject, is_unique=difference.is_unique, is_missed=True)


def _reported(history: History, anomaly: Anomaly) -> Subject:
    """Follows what a test, a program or the harness has reported. Only a final test concerns the whole run."""
    details, end_ns = anomaly.details, moment_ns(history, anomaly)
    start_ns, final = beginning_ns(history, anomaly), phase_marks(history).get("final")
    is_test = "command" in details
    if not is_test or (final is not None and start_ns >= final.time):
        start_ns = 0
    node = str(details.get("node") or "")
    text = "\n".join([anomaly.message, *map(str, details.get("log") or ())])
    label = "the requests of the test" if is_test else node or "the system"
    return Subject(label, start_ns, start_ns, end_ns, clues=clues_of(anomaly), node=node, text=text, is_test=is_test)


def _cited_operations(history: History, rows: Sequence[int], names: Mapping[int, str] | None = None) -> list[Cited]:
    """Tells of the first operation and the last ones. The one that ends last shows the violation."""
    kept = [*rows[:1], *rows[1:][1 - _OPERATIONS_MAX :]]
    cited = sorted((operation_at(history, row, (names or {}).get(row, "")) for row in kept), key=lambda op: op.end_ns)
    return [*cited[:-1], *(last._replace(is_wrong=True) for last in cited[-1:])]


def operation_at(history: History, row: int, name: str = "") -> Cited:
    start, completion = history[row], history.completion(row)
    end = start if completion is None else history[completion]
    node = server_of(start, end)
    argument = "" if start.value is None else f" {plain_value(start.value, _VALUE_CHARS_MAX)}"
    request = f"`{start.f}{argument}`" + ("" if start.key is None else f" on key {start.key}")
    result = plain_value(end.value, 2 * _VALUE_CHARS_MAX)
    if end.type is Type.OK and name:
        sentence = f"{node} commits {name}, begun at {seconds(start.time)}: `{result}`"
    elif end.type is Type.OK and start.f == "read":
        sentence = f"A read{'' if start.key is None else f' of key {start.key}'} on {node} returns {result}"
    elif end.type is Type.OK and end.value != start.value:
        sentence = f"{node} answers {request} with {result}"
    elif end.type is Type.OK:
        sentence = f"{node} completes {request}"
    else:
        outcome = "fails" if end.type is Type.FAIL else "has an unknown outcome"
        reason = f": {verbatim(plain_value(end.error))}" if end.error else ""
        sentence = f"{name or 'The request'} {request} {outcome} on {node}{reason}"
    return Cited(node, start.time, end.time, sentence, is_read=start.f == "read")


def _origin(history: History, value: object, key: object, until_ns: int) -> Access | None:
    """Returns the only operation that has brought a value, whatever its outcome. One on `key` is preferred."""
    types, end = history.types(), bisect_right(history.column("time"), until_ns)
    origins: list[Access] = []
    for row in range(max(end - _ROWS_MAX, 0), end):
        if types[row] == Type.INVOKE and is_of_client(start := history[row]) and start.value is not None:
            accesses = list(accesses_of(history, row)) or [_as_write(history, start)]
            origins += (access for access in accesses if not access.is_read and access.value == value)
    origins = [write for write in origins if str(write.key) == str(key)] or origins
    return origins[0] if len(origins) == 1 else None


def _as_write(history: History, start: Operation) -> Access:
    end = history[history.completion(start.index) or start.index]
    is_ok, has_failed = end.type is Type.OK, end.type is Type.FAIL
    return Access(start.f, start.key, start.value, server_of(start, end), start.time, end.time, is_ok, (), has_failed)


def is_of_client(op: Operation) -> bool:
    return (op.process or 0) >= 0 and op.f != COMMAND


def _elements(value: object) -> list[object]:
    return [element for element in (value if isinstance(value, list) else [value]) if isinstance(element, int | str)]


def _cited(access: Access, sentence: str, *, is_needed: bool = True) -> Cited:
    return Cited(access.node, access.start_ns, access.end_ns, sentence, is_needed=is_needed, is_read=access.f == "read")


def _wrong(access: Access, sentence: str, permitted: str) -> Cited:
    return _cited(access, sentence)._replace(is_wrong=True, permitted=permitted)


def reading(read: Access) -> str:
    return f"A {read.f}" + ("" if read.key is None else f" of key {read.key}") + f" on {read.node}"


def _label(write: Access) -> str:
    return f"the value {write.value}" + ("" if write.key is None else f" of key {write.key}")


def _key(access: Access) -> str | None:
    return None if access.key is None else str(access.key)


# Finds the written value in which the nodes' copies of an entry differ.

_CUT = "..."
"""Marks the ends of a long copy, of which a run keeps only the part around the first difference."""


class Difference(NamedTuple):
    """A `write` whose value the copy of `holder` has, and that of `lacking` does not.

    If the comparison `is_excerpt`, the value may be in another part of that copy.
    """

    write: Access
    holder: str
    lacking: str
    is_unique: bool
    is_excerpt: bool


def first_difference(history: History, anomaly: Anomaly, end_ns: int) -> Difference | None:
    """Returns None unless an anomaly has copies, and they differ in a value that a client wrote to that entry."""
    entries = anomaly.details.get("values")
    if not isinstance(entries, Mapping):
        return None
    writes = [write for write in writes_before(history, end_ns) if write.value is not None]
    keys = {str(write.key) for write in writes}
    for name, held in entries.items():
        if not isinstance(held, Mapping):
            continue
        named = {key for key in keys if token_pattern(key).search(str(name))}
        own = [write for write in writes if write.key is None or str(write.key) in named]
        texts = {str(node): "" if text is None else str(text) for node, text in held.items()}
        if difference := next(_differences(own, texts), None):
            return difference
    return None


def _differences(writes: list[Access], texts: Mapping[str, str]) -> Iterator[Difference]:
    """Yields one difference for each place. Of the values in one place, the newest is the one that did not spread."""
    tokens = {node: tokens_in(text) for node, text in texts.items()}
    is_excerpt = any(text.startswith(_CUT) or text.endswith(_CUT) for text in texts.values())
    for place in zip_longest(*tokens.values()):
        if len(set(place)) == 1:
            continue
        uneven = {token for token in place if any(token not in copy for copy in tokens.values())}
        if origins := [write for write in writes if str(write.value) in uneven]:
            write, value = origins[-1], str(origins[-1].value)
            holder = next(node for node, copy in tokens.items() if value in copy)
            lacking = next(node for node, copy in tokens.items() if value not in copy)
            is_unique = sum(other.value == write.value for other in origins) == 1
            yield Difference(write, holder, lacking, is_unique, is_excerpt)
        if is_excerpt:  # after the first difference, the excerpts no longer cover the same values
            return
