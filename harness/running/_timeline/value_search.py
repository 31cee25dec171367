# mypy: disallow-any-explicit
"""Finds the values of a workload in written bytes and in messages.

Values are unique, but most are small numbers, which also occur as terms, offsets and lengths. An occurrence therefore
has a *form*. Only the strictest form in which a system stores its values counts, and a form does not count for a value
that had it before its request was sent.
"""

from __future__ import annotations

import re
import struct
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from enum import IntEnum
from typing import NamedTuple

CONTEXT_BYTES = 128
"""The distance from a value within which its key is looked for."""

_LIST_BYTES_MAX = 1 << 14
_BINARY_CONTEXT_BYTES = 32
_PAYLOAD_BYTES_MIN = 16
_INTEGERS = ("<I", ">I")
"""A 64-bit integer contains one of these."""

COUNTER_NAMES = "_id|reply_to|term|index|commit|seq|lsn|offset|length|len|epoch|version|view|slot|ballot"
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

    def __init__(self, sought: Iterable[Sought], payload_size: int = 0, loosest: Form = Form.BARE) -> None:
        self._finders = [_Finder(value, payload_size) for value in {value.name: value for value in sought}.values()]
        self._loosest = loosest
        self._refuted: set[tuple[str, Form]] = set()
        self._found: defaultdict[Form, dict[str, int]] = defaultdict(dict)
        """The time at which each form has first found each value."""

    def find(self, data: bytes, time_ns: int) -> list[Occurrence]:
        """Returns the possible occurrences. Pass the data in order of time, and then sift the results with `counts`."""
        occurrences = []
        is_textual = self._loosest < Form.BINARY
        for finder in self._finders:
            if is_textual and finder.text not in data:
                continue
            value = finder.sought.name
            forms = [form for form in Form if form <= self._loosest and (value, form) not in self._refuted]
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
        self._joined = re.compile(rb"%s(?:(?<=[\x00-\x08]%s)|(?<=[a-z][./:]%s))(?!\d)" % (pair, pair, pair))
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
