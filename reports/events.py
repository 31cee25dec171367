"""The data of a report's timeline, and a summary of the errors in it.

The page embeds a limited number of entries. Above the limit, it keeps the entries nearest to the violations, and the
first entries of each shape, so that a flood of similar lines does not crowd out a rare one. The clients' operations
come from `reports.operations`.
"""

import math
import re
from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, replace
from heapq import nsmallest
from itertools import groupby
from operator import attrgetter
from urllib.parse import quote

from splitbrain.harness.basics.plugins import printed_checker_name
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.explaining.timeline import assemble
from splitbrain.harness.timeline.entries import (
    DISK,
    EXCHANGE,
    KINDS,
    LOG,
    PROGRAM,
    SOURCE_LINE,
    VIOLATION,
    Entry,
    looks_like_error,
    text_shape,
)
from splitbrain.harness.timeline.values import COUNTER_NAMES
from splitbrain.harness.verdicts.witness import quoted_log
from splitbrain.reports.data import RunData
from splitbrain.reports.packing import pack
from splitbrain.reports.text import clean, count

ENTRIES_MAX = 200_000
"""The default limit on the log lines, exchanges and disk calls in a page."""

_PASSING_LOG_BYTES_MAX = 64 << 10
"""The report of a passing run reads only this much of the logs by default, so that it takes no noticeable time."""

_CHARS_PER_ENTRY = 150
"""Entries that are longer than this on average lower the limit."""

_AFTERMATH_WEIGHT = 8
"""A cause precedes its violation, so the page reaches this many times as far back as ahead."""

_TEXT_CHARS_MAX = 4100
_VIOLATIONS_MAX, _ERRORS_MAX, _LATEST_MAX, _VALUES_MAX = 2000, 30, 10, 6

_VALUE = re.compile(r"(?<![\w./-])\w[\w/-]*\d[\w/-]*|(?<![\w./-])\d(?![\w.])")


@dataclass(slots=True)
class ErrorGroup:
    """Errors of one node that differ only in numbers and IDs."""

    first: Entry
    last: Entry
    count: int = 0


@dataclass(frozen=True, slots=True)
class Events:
    """A timeline, encoded by `reports.packing`. `notes` lists what it omits.

    `errors` holds the latest and the rarest groups of errors since the start of the load, out of `error_groups`.
    """

    text: str
    notes: Sequence[str]
    errors: Sequence[ErrorGroup]
    error_groups: int
    has_capture: bool


def events(run: RunData, entries_max: int | None = None) -> Events:
    is_brief = entries_max is None and run.verdict is Verdict.PASS
    timeline = assemble(
        run.folder,
        run.history,
        [(printed_checker_name(claim.id), anomaly) for claim, anomaly in run.anomalies[:_VIOLATIONS_MAX]],
        clients=False,
        log_bytes_max=_PASSING_LOG_BYTES_MAX if is_brief else None,
    )
    entries, notes = _selected(timeline.entries, entries_max or ENTRIES_MAX), timeline.notes
    if len(entries) < len(timeline.entries):
        omitted = Counter(one.kind for one in timeline.entries) - Counter(one.kind for one in entries)
        notes.append(
            f"This page omits {count(omitted[LOG], 'log line')}, {count(omitted[EXCHANGE], 'exchange')} and "
            f"{count(omitted[DISK], 'disk call')}. It has those nearest to the violations, and the first of each kind "
            "of text. `splitbrain logs` searches them all."
        )
    flags = list(map(looks_like_error, entries))
    groups = _groups([one for one, is_error in zip(entries, flags, strict=True) if is_error])
    # An error that outlasts the faults often names the cause, however frequent it is.
    by_end = sorted(groups, key=lambda one: -(one.last.time_ns or 0))
    rarest = nsmallest(_ERRORS_MAX - _LATEST_MAX, by_end[_LATEST_MAX:], key=lambda one: one.count)
    shown = sorted([*by_end[:_LATEST_MAX], *rarest], key=lambda one: one.first.time_ns or 0)
    has_capture = bool(run.folder and run.folder.capture.is_file())
    return Events(_packed(entries, flags, run.nodes), notes, shown, len(groups), has_capture)


def _selected(entries: list[Entry], limit: int) -> list[Entry]:
    bulk = [place for place, one in enumerate(entries) if one.kind in (LOG, EXCHANGE, DISK)]
    sample = [entries[place] for place in bulk[:: len(bulk) // 5000 + 1]]
    chars = sum(min(len(one.text), _TEXT_CHARS_MAX) + len(one.reply) for one in sample) / max(len(sample), 1)
    limit = max(1, round(limit / max(1, chars / _CHARS_PER_ENTRY)))
    if len(bulk) <= limit:
        return entries
    seen: dict[tuple[str, bytes], int] = {}
    ranks = []
    for place in bulk:
        key = entries[place].node, text_shape(entries[place].text)
        ranks.append(rank := seen.get(key, 0))
        seen[key] = rank + 1
    kept = set(sorted(range(len(bulk)), key=ranks.__getitem__)[: limit // 2])
    moments = [bisect_left(bulk, place) for place, one in enumerate(entries) if one.kind == VIOLATION] or [len(bulk)]
    others = (at for at in range(len(bulk)) if at not in kept)
    kept.update(nsmallest(limit - len(kept), others, key=lambda at: _distance(at, moments)))
    omitted = {place for at, place in enumerate(bulk) if at not in kept}
    return [one for place, one in enumerate(entries) if place not in omitted]


def _distance(at: int, moments: Sequence[int]) -> float:
    """Returns the distance of a position from the nearest of the ascending positions of the violations."""
    following = bisect_right(moments, at)
    until_next = moments[following] - at if following < len(moments) else math.inf
    since_last = at + 1 - moments[following - 1] if following else math.inf
    return min(until_next, _AFTERMATH_WEIGHT * since_last)


def _groups(errors: Sequence[Entry]) -> list[ErrorGroup]:
    groups: dict[tuple[object, ...], ErrorGroup] = {}
    # The lines of one write, such as a stack trace, count as one error.
    for _, written in groupby(errors, key=lambda one: (one.time_ns, one.kind, one.node, one.peer, one.source)):
        one, *more = written
        if more and one.kind == LOG:
            one = replace(one, text=f"{one.text[:130]} … {more[-1].text}")
        if one.kind in (LOG, EXCHANGE, PROGRAM) and one.time_ns is not None and one.time_ns >= 0:
            text = f"{one.outcome} {one.reply[:24]}" if one.kind == EXCHANGE else one.text
            request = text_shape(one.text)[:12] if one.kind == EXCHANGE else b""
            group = groups.setdefault((one.node, one.peer, request, text_shape(text)), ErrorGroup(one, one))
            group.last, group.count = one, group.count + 1
    return list(groups.values())


def _packed(entries: Sequence[Entry], flags: Sequence[bool], nodes: Sequence[str]) -> str:
    def texts(field: str) -> list[str]:
        found = (getattr(one, field) for one in entries)
        return [
            text if len(text) < _TEXT_CHARS_MAX and text.isprintable() else clean(text, _TEXT_CHARS_MAX)
            for text in found
        ]

    def micros(field: str) -> list[int | None]:
        return [None if time_ns is None else time_ns // 1000 for time_ns in map(attrgetter(field), entries)]

    fields = ("node", "peer", "source", "text", "reply", "outcome", "plain_text", "plain_reply")
    head = {
        "kinds": KINDS,
        "nodes": [clean(node, 80) for node in nodes],
        "counters": COUNTER_NAMES,
        "kind": [KINDS.index(entry.kind) for entry in entries],
        "micros": micros("time_ns"),
        "arrived": micros("arrived_ns"),
        "answered": micros("answered_ns"),
        "error": list(map(int, flags)),
    }
    return pack(head | {field: texts(field) for field in fields}, ())


def searches(anomaly: Anomaly) -> list[tuple[str, str]]:
    """Returns the values in a violation that are worth a search, each with the address of that search."""
    quoted = SOURCE_LINE.sub("", " ".join(quoted_log(anomaly)[-3:])) if "log" in anomaly.details else ""
    is_command = "status" in anomaly.details or bool(quoted)
    values = _VALUE.findall(quoted[:2000]) if is_command else [] if anomaly.key is None else [anomaly.key[:80]]
    return [(value, f"#find={quote(value, safe='', errors='replace')}") for value in dict.fromkeys(values)][
        :_VALUES_MAX
    ]
