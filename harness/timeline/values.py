# mypy: disallow-any-explicit
"""Follows the values of a workload: in the history's reads and writes, in written bytes and in messages."""

import re
import struct
from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from enum import IntEnum
from operator import attrgetter
from typing import NamedTuple

from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.protocol import EXCUSES_WRITES
from splitbrain.harness.history.faults import Effect, FaultSpan, fault_spans
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import Operation, Type
from splitbrain.harness.verdicts.witness import invocations_of

# Finds the values of a workload in written bytes and in messages.
#
# Values are unique, but most are small numbers, which also occur as terms, offsets and lengths. An occurrence therefore
# has a *form*. Only the strictest form in which a system stores its values counts, and a form does not count for a
# value that had it before its request was sent.

CONTEXT_BYTES = 128
"""The distance from a value within which its key is looked for."""

_LIST_BYTES_MAX = 1 << 14
_BINARY_CONTEXT_BYTES = 32
_PAYLOAD_BYTES_MIN = 16
_INTEGERS = ("<I", ">I")
"""A 64-bit integer contains one of these."""

COUNTER_NAMES = "_id|reply_to|term|index|commit|seq|lsn|offset|length|len|epoch|version|view|slot|ballot|round|prev"
_COUNTER = re.compile(rf"(?:{COUNTER_NAMES})\W{{0,4}}$".encode(), re.I)
_LIST_CHARS, _LIST_OPENERS = b"0123456789, \"'", (b"[", b"(", b"{", b":", b"=", b"\t")


class Form(IntEnum):
    """The forms of an occurrence, the strictest first."""

    KEYED = 0
    """A payload, an element of a list, or a number that follows its key without another number in between."""
    NEAR_KEY = 1
    BINARY = 2
    """A 32-bit or 64-bit integer shortly after its key."""
    BARE = 3


class Sought(NamedTuple):
    """A value that was first requested at `since_ns`. `is_element` is true if it was added to a collection."""

    key: str | None
    value: str
    since_ns: int
    is_element: bool = False

    @property
    def name(self) -> str:
        """Tells the value from those of other keys, as in `4=57`."""
        return self.value if self.key is None else f"{self.key}={self.value}"


class Occurrence(NamedTuple):
    """A possible place of the value with the name `value`."""

    value: str
    form: Form
    start: int
    end: int


class ValueSearch:
    """A search for some values. With a `payload_size`, only complete payloads of that size are found."""

    def __init__(self, sought: Iterable[Sought], payload_size: int = 0) -> None:
        self._finders = [_Finder(value, payload_size) for value in {value.name: value for value in sought}.values()]
        self._refuted: set[tuple[str, Form]] = set()
        self._found: defaultdict[Form, dict[str, int]] = defaultdict(dict)
        """The time at which each form has first found each value."""

    def find(self, data: bytes, time_ns: int) -> list[Occurrence]:
        """Returns the possible occurrences. Pass the data in order of time, and then sift the results with `counts`."""
        occurrences = []
        for finder in self._finders:
            value = finder.sought.name
            forms = [form for form in Form if (value, form) not in self._refuted]
            for occurrence in finder.occurrences(data, forms):
                if time_ns < finder.sought.since_ns:
                    self._refuted.add((value, occurrence.form))
                else:
                    self._found[occurrence.form].setdefault(value, time_ns)
                    occurrences.append(occurrence)
        return occurrences

    def counts(self, occurrence: Occurrence) -> bool:
        return occurrence.form <= self._usual_form() and occurrence.form in self._credible_forms()

    def findable(self) -> list[str]:
        """Returns the values that would have been found in the system's usual form."""
        form = self._usual_form()
        return [finder.sought.name for finder in self._finders if (finder.sought.name, form) not in self._refuted]

    def _usual_form(self) -> Form:
        """Returns the strictest form that finds half of the values that any form finds."""
        forms = self._credible_forms()
        everything = set[str]().union(*(self._found[form] for form in forms))
        found: set[str] = set()
        for form in forms:
            found.update(self._found[form])
            if 2 * len(found) >= len(everything):
                break
        return form

    def _credible_forms(self) -> list[Form]:
        """Leaves out binary numbers if most came after the same value as text. They are then the IDs of records."""
        binary_ns, text_ns = self._found[Form.BINARY], self._found[Form.BARE]
        late = sum(text_ns.get(value, time_ns) < time_ns for value, time_ns in binary_ns.items())
        return [form for form in Form if form is not Form.BINARY or 2 * late <= len(binary_ns)]


class _Finder:
    def __init__(self, sought: Sought, payload_size: int) -> None:
        self.sought = sought
        self.text = sought.value.encode()
        self._has_payloads = payload_size > 0
        value, key = re.escape(self.text), re.escape((sought.key or "").encode())
        filler = max(payload_size - len(f"v{sought.value}-"), _PAYLOAD_BYTES_MIN)
        self._payload = re.compile(rb"v%s-[\w-]{%d}" % (value, filler))
        # The patterns begin with a literal, which makes the search several times faster.
        self._number = re.compile(rb"%s(?<![A-Za-z\d.]%s)(?![\da-f]{3}|\.?\d)" % (value, value))
        pair = key + value
        # After the length of the whole pair, it is a single field, such as another key.
        lengths = bytes(length for length in range(9) if length != len(self.text) + len(sought.key or ""))
        self._joined = re.compile(rb"%s(?:(?<=[%s]%s)|(?<=[a-z][./:]%s))(?!\d)" % (pair, lengths, pair, pair))
        token = rb"(?<![A-Za-z\d.])%s(?![A-Za-z\d]|\.\d)" % key
        self._key = re.compile(token)
        self._key_before = re.compile(rb"%s(?:[^\d\n]{1,40}|(?:(?!key).){1,80}?\Wvalue\W{1,4})\Z" % token)

    def occurrences(self, data: bytes, forms: Sequence[Form]) -> Iterator[Occurrence]:
        value = self.sought.name
        if Form.KEYED in forms:
            yield from (Occurrence(value, Form.KEYED, *match.span()) for match in self._payload.finditer(data))
        if self._has_payloads:
            return
        for match in self._number.finditer(data):
            if (form := self._form(data, *match.span())) is not None and form in forms:
                yield Occurrence(value, form, *match.span())
        if self.sought.key is not None and Form.NEAR_KEY in forms:  # a record with lengths needs no separator
            yield from (Occurrence(value, Form.NEAR_KEY, *match.span()) for match in self._joined.finditer(data))
        if Form.BINARY in forms:
            yield from self._binary(data)

    def _form(self, data: bytes, start: int, end: int) -> Form | None:
        since = max(start - CONTEXT_BYTES, 0)
        if is_counter(data, start):
            return None
        if self.sought.key is None or (self.sought.is_element and _is_listed(data, start)):
            return Form.KEYED
        if self._key_before.search(data, since, start):
            return Form.KEYED
        line_start = max(data.rfind(b"\n", since, start) + 1, since)
        if data.endswith(b"\r\n", 0, start):  # as in Redis, where each field has a line
            line_start = since
        after = data[end : end + CONTEXT_BYTES // 4].partition(b"\n")[0]
        return Form.NEAR_KEY if self._key.search(data, line_start, start) or self._key.search(after) else Form.BARE

    def _binary(self, data: bytes) -> Iterator[Occurrence]:
        key, value = self.sought.key or "", self.sought.value
        if not (value.isdecimal() and key.isdecimal() and max(int(value), int(key)) < 1 << 32):
            return
        for layout in _INTEGERS:
            keys = struct.pack(layout, int(key)), key.encode()
            for match in re.finditer(re.escape(struct.pack(layout, int(value))), data):
                before = data[max(match.start() - _BINARY_CONTEXT_BYTES, 0) : match.start()]
                if any(form in before for form in keys):
                    yield Occurrence(self.sought.name, Form.BINARY, *match.span())


def is_counter(data: bytes, start: int) -> bool:
    """Returns whether the number at `start` follows a name such as `term` or `offset`."""
    return bool(_COUNTER.search(data, max(start - 16, 0), start))


def _is_listed(data: bytes, start: int) -> bool:
    """Returns whether a number follows others in a list with commas."""
    before = data[max(start - _LIST_BYTES_MAX, 0) : start]
    return before.rstrip(b" \"'").endswith(b",") and before.rstrip(_LIST_CHARS).endswith(_LIST_OPENERS)


# The reads and writes of single keys in the operations of a history, whatever its workload.

_EVENTS_MAX = 5000
"""The number of events on a key that are examined. Each read of a collection may be large."""

_EVENTS_OF_ALL_KEYS_MAX = 20_000
"""This many events cover a usual run, and take less than a second to examine."""


class Access(NamedTuple):
    """An operation's write or read of one key. `value` is what it wrote or returned, and a write of None deletes.

    Only a write may be other than `is_ok`. `offsets` are those of the messages of a log.
    """

    f: str
    key: object
    value: object
    node: str
    start_ns: int
    end_ns: int
    is_ok: bool = True
    offsets: tuple[object, ...] = ()
    has_failed: bool = False

    @property
    def is_read(self) -> bool:
        return self.f in ("read", "poll", "dequeue")

    @property
    def replaces(self) -> bool:
        return self.f in ("write", "cas")

    @property
    def values(self) -> list[object]:
        return self.value if isinstance(self.value, list) else [self.value]

    @property
    def sought(self) -> Sought:
        return Sought(None if self.key is None else str(self.key), str(self.value), self.start_ns, not self.replaces)

    def has(self, value: object) -> bool:
        return value in self.values


def accesses_before(history: History, key: object, time_ns: int, *, is_complete: bool = False) -> list[Access]:
    """Returns the latest accesses to a key that began until a time, or all. Events of transactions have no key."""
    can_select = key is not None and str(key).isprintable()  # the core rejects a key with a lone surrogate
    events = (history.for_key(str(key)) or history) if can_select else history
    times, types = events.column("time"), events.types()
    end = bisect_right(times, time_ns)
    rows = (row for row in range(0 if is_complete else max(end - _EVENTS_MAX, 0), end) if types[row] == Type.INVOKE)
    return [access for row in rows for access in accesses_of(events, row) if str(access.key) == str(key)]


def writes_from(history: History, time_ns: int) -> Iterator[Access]:
    """Yields the acknowledged writes of values that began from a time on, in order."""
    types, start = history.types(), bisect_left(history.column("time"), time_ns)
    rows = (row for row in range(start, min(start + _EVENTS_MAX, len(history))) if types[row] == Type.INVOKE)
    accesses = (access for row in rows for access in accesses_of(history, row))
    return (access for access in accesses if access.is_ok and not access.is_read and access.value is not None)


def writes_before(history: History, time_ns: int) -> list[Access]:
    """Returns the latest writes to any key that began until a time, in order. Some may be unacknowledged."""
    types, end = history.types(), bisect_right(history.column("time"), time_ns)
    rows = (row for row in range(max(end - _EVENTS_OF_ALL_KEYS_MAX, 0), end) if types[row] == Type.INVOKE)
    return [access for row in rows for access in accesses_of(history, row) if not access.is_read]


def accesses_of(history: History, row: int, polled_key: str | None = None) -> Iterator[Access]:
    """Yields the accesses of the operation that was invoked in `row`, unless it has failed.

    A poll names only the logs that had messages. It has also read that of `polled_key`, and perhaps found nothing.
    """
    start, completion = history[row], history.completion(row)
    end = None if completion is None else history[completion]
    if end is None or end.type is Type.FAIL:
        return
    is_ok = end.type is Type.OK
    parts = list(_parts(start, end if is_ok else start))
    if start.value == [["poll"]] and polled_key is not None and all(key != polled_key for _, key, _, _ in parts):
        parts.append(("poll", polled_key, [], ()))
    for f, key, value, offsets in parts:
        access = Access(f, key, value, server_of(start, end), start.time, end.time, is_ok, offsets)
        if is_ok if access.is_read else isinstance(value, int | str) or (f, value) == ("write", None):
            yield access


def server_of(start: Operation, end: Operation) -> str:
    """Returns the node that got an operation. After a failover or a redirection, that is not its client's own."""
    return end.node or start.node or ""


def _parts(start: Operation, end: Operation) -> Iterator[tuple[str, object, object, tuple[object, ...]]]:
    match start.f, start.value:
        case "read" | "drain", _:
            yield "read", start.key, end.value, ()
        case "dequeue", _:
            yield "dequeue", start.key, end.value, ()
        case "cas", [_, new]:
            yield "cas", start.key, new, ()
        case "write" | "add" | "append" | "enqueue" | "broadcast", value:
            yield start.f, start.key, value, ()
        case "txn" | "send" | "poll", list() if isinstance(end.value, list):
            for step in end.value:
                yield from _parts_of_step(step)


def _parts_of_step(step: object) -> Iterator[tuple[str, object, object, tuple[object, ...]]]:
    match step:
        case ["r" | "w" | "append" as f, key, value]:
            yield {"r": "read", "w": "write"}.get(f, f), key, value, ()
        case ["send", key, [offset, message]]:
            yield "send", str(key), message, (offset,)
        case ["send", key, message]:
            yield "send", str(key), message, ()
        case ["poll", dict(logs)]:
            for key, pairs in logs.items():
                yield "poll", key, [message for _, message in pairs], tuple(offset for offset, _ in pairs)


# Finds the value that a lost write or a stale read concerns, and narrows down when it disappeared.

IS_LOST = "is_lost"
"""The detail of an anomaly that says whether the run counts its missed value as a lost write."""

MISSING = "missing on some node"
"""What a claim's reason calls the elements that its checker counts as lost, if the run proves fewer losses."""

_TYPES = ("stale-read", "lost", "lost-write", "read-your-writes", "monotonic-reads", "unbounded-staleness")
"""In these anomalies, the cited read is wrong. In others, it may have returned a later value of a register."""

_START = attrgetter("start_ns")


@dataclass(frozen=True, slots=True)
class MissedValue:
    """A `write`, the reads that returned its value, and the `read` that then did not.

    A write without an acknowledgement ends with the first read that returned its value. In a log, `read` may be the
    send that got the same offset. `is_unique` is false if another operation wrote the same value to the key. `cited` is
    the write in the proof, which `write` may have replaced. `kept` is the latest write whose value the read did return.
    `is_lost` is None unless the losses of the run were compared with the anomaly. `first_miss` is an earlier read
    that already lacked the value. The claim may permit that read, so only `read` proves the violation.
    """

    write: Access
    sightings: list[Access]
    read: Access
    is_unique: bool
    cited: Access
    kept: Access | None = None
    is_lost: bool | None = None
    first_miss: Access | None = None

    @property
    def last_known_ns(self) -> int:
        """The time until which the value certainly had not disappeared."""
        return max(access.start_ns for access in (self.write, *self.sightings))


def missed_value(history: History, anomaly: Anomaly) -> MissedValue | None:
    """Returns None unless the anomaly cites a value that was acknowledged or read, and a later read that lacks it.

    A register is followed to its latest value across restarts, and if the node of the read had returned the cited
    value. A store may forget a value that has been replaced, so what became of the earlier one explains nothing.
    If the claim excuses some writes, however, the latest may be one of them.
    """
    if not history.has_times:
        return None
    rows = sorted(invocations_of(history, anomaly))
    cited = [access for row in rows for access in accesses_of(history, row, anomaly.key)]
    pairs = _displaced(history, cited) if anomaly.type == "inconsistent-offset" else _pairs(history, anomaly, cited)
    if (pair := next(pairs, None)) is None:
        return None
    write, read = pair
    everything = accesses_before(history, write.key, read.end_ns)
    accesses = [access for access in everything if access.is_ok and access.end_ns <= read.start_ns]
    restarts_ns = [_stop_ns(fault) for fault in fault_spans(history) if fault.applied and fault.has(Effect.RESTARTS)]
    has_restart = any(write.start_ns <= time_ns <= read.end_ns for time_ns in restarts_ns)
    had_arrived = any(other.is_read and other.node == read.node and other.has(write.value) for other in accesses)
    if write.replaces and (has_restart or had_arrived) and EXCUSES_WRITES not in anomaly.details:
        write = max([write, *(other for other in accesses if _misses(read, other))], key=_START)
    having = [access for access in accesses if access.has(write.value)]
    sightings = [access for access in having if access.is_read and access.end_ns > write.start_ns]
    is_unique = write.value is not None and all(access.is_read or access == write for access in having)
    # An element that no read has returned yet may only be slow, so its first miss shows nothing.
    first_miss = _first_miss(accesses, [write, *sightings], read) if sightings or write.replaces else None
    known_ns = max(access.start_ns for access in (write, *sightings))
    stop_ns = min([(first_miss or read).end_ns, *(time_ns for time_ns in restarts_ns if time_ns >= known_ns)])
    kept = _kept(everything, first_miss or read, stop_ns)
    return MissedValue(write, sightings, read, is_unique, pair[0], kept, anomaly.details.get(IS_LOST), first_miss)


def _stop_ns(fault: FaultSpan) -> int:
    return fault.end_ns if fault.has(Effect.IMPAIRS) else fault.start_ns


def _pairs(history: History, anomaly: Anomaly, cited: Sequence[Access]) -> Iterator[tuple[Access, Access]]:
    """Yields each write with a cited read that has missed it, the most telling pair first."""
    # Of two reads that order concurrent writes differently, either may be called stale. Only the message says which.
    accusation = anomaly.message.partition("although")[0]
    reads = [access for access in cited if access.is_read and (access.f == "read" or anomaly.type == "lost")]
    accused = [read for read in reads if f" read {read.value} at " in accusation] or reads
    for read in reversed(accused):
        writes = [write for write in reversed(cited) if write.is_ok and _misses(read, write)]
        for write in writes or _seen_before(history, reads, read):
            if anomaly.type in _TYPES or not write.replaces or _is_older(read, write, cited):
                yield write, read


def _seen_before(history: History, reads: Sequence[Access], read: Access) -> Iterator[Access]:
    """Yields the writes whose values one of `reads` had returned before `read` missed them."""
    for earlier in reads:
        if earlier.key == read.key and earlier.end_ns <= read.start_ns:
            writes = (access for access in accesses_before(history, read.key, earlier.end_ns) if not access.is_read)
            seen = (write for write in writes if write.value is not None and earlier.has(write.value))
            for write in seen:
                is_acknowledged = write.is_ok and write.end_ns <= read.start_ns
                ended = write if is_acknowledged else write._replace(end_ns=earlier.end_ns, is_ok=False)
                if _misses(read, ended):
                    yield ended


def _is_older(read: Access, write: Access, cited: Sequence[Access]) -> bool:
    """Returns whether the proof shows that a register returned a value from before a write."""
    return any(not other.is_read and read.has(other.value) and other.end_ns <= write.start_ns for other in cited)


def _displaced(history: History, cited: Sequence[Access]) -> Iterator[tuple[Access, Access]]:
    """Yields the send of a message, and the later operation that has another message at its offset."""
    ordered = sorted(cited, key=attrgetter("end_ns"))
    for place, first in enumerate(ordered):
        for later in (later for later in ordered[place + 1 :] if later.key == first.key):
            rivals = dict(zip(later.offsets, later.values, strict=False))
            placed = zip(first.offsets, first.values, strict=False)
            messages = [message for offset, message in placed if rivals.get(offset, message) != message]
            for send in accesses_before(history, first.key, first.end_ns) if messages else ():
                if not send.is_read and send.value in messages:
                    yield send._replace(end_ns=min(send.end_ns, first.end_ns)), later


def _misses(read: Access, write: Access) -> bool:
    is_later = read.is_read and not write.is_read and read.key == write.key and write.end_ns <= read.start_ns
    is_counter = read.f == "read" and not write.replaces and isinstance(read.value, int)
    return is_later and not is_counter and not read.has(write.value)


def _first_miss(accesses: list[Access], having: list[Access], cited: Access) -> Access | None:
    """Returns the first read that lacks the value for good, on a node that had it. Other nodes may only be slow."""
    write, nodes = having[0], {access.node for access in having}
    since_ns = max(access.end_ns for access in having)
    complete = (read for read in accesses if read.f == "read")
    misses = (read for read in complete if _misses(read, write) and read.node in nodes and read.start_ns >= since_ns)
    return next((read for read in misses if not write.replaces or read.value == cited.value), None)


def _kept(accesses: Sequence[Access], read: Access, stop_ns: int) -> Access | None:
    """Returns the latest write until `stop_ns` whose value a read has returned."""
    returned = {value for value in read.values if isinstance(value, int | str)}
    writes = (write for write in accesses if not write.is_read and write.value in returned)
    return max((write for write in writes if write.start_ns <= stop_ns), key=_START, default=None)
