"""The calls of a node on its files as events. One event is an unbroken series of calls on one file."""

import posixpath
from bisect import bisect_left
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import groupby

from splitbrain.harness.explaining.calls import TASK_NS
from splitbrain.harness.explaining.events import Event, Focus
from splitbrain.harness.explaining.words import file_in_words, joined
from splitbrain.harness.timeline.entries import seconds
from splitbrain.harness.timeline.logs import DiskCall

_FILES_MAX = 3
"""A node opens or removes many files in a row. A sentence names this many."""


@dataclass(eq=False, kw_only=True)
class Work(Event):
    """`calls` on one file, or calls that open or remove several.

    A write `is_unsynced` if no sync of the file begins between it and the node's next stop.
    """

    calls: Sequence[DiskCall]
    is_unsynced: bool = False
    early_sync_ns: int | None = None
    """The beginning of a sync that does not cover the file's latest write."""
    behind_tear: int | None = None
    """The end of a torn write, if the node has left that in place, and writes behind it."""

    kind = "disk calls"

    @property
    def is_routine(self) -> bool:
        """Whether the calls only write and sync."""
        return all(call.action in ("write", "sync") and not call.error for call in self.calls)

    @property
    def has_failed(self) -> bool:
        """Whether a call has failed, other than for a missing file."""
        return any(call.error not in ("", "ENOENT") for call in self.calls)

    @property
    def exact(self) -> object:
        return self.words, self.calls[0].offset, self.calls[0].size

    def sentence(self, focus: Focus) -> str:
        groups = [list(group) for _, group in groupby(self.calls, key=lambda call: (call.action, call.error))]
        files = [file_in_words(groups[0][0].file), *["it"] * (len(groups) - 1)]
        phrases = (_phrase(group, file, focus) for group, file in zip(groups, files, strict=True))
        sentence = f"{self.node} {joined(phrases)}"
        if self.behind_tear is not None:
            sentence += f"; it writes on behind the torn write, at byte {self.behind_tear:,}"
        if self.early_sync_ns is not None:
            return f"{sentence}; that sync began at {seconds(self.early_sync_ns)}, before the last write"
        return f"{sentence}, without a sync" if self.is_unsynced else sentence

    def concerns(self, focus: Focus) -> bool:
        """Returns whether the calls make, move or end a copy, or open a file that has one."""
        moving = (call for call in self.calls if call.action not in ("write", "sync", "begin-sync"))
        return bool(_written(self.calls, focus) or _ended(self.calls, focus) or any(_held(c, focus) for c in moving))


def _written(calls: Sequence[DiskCall], focus: Focus) -> list[str]:
    return [name for name, copies in focus.copies.items() if any(one.made is call for one in copies for call in calls)]


def _ended(calls: Sequence[DiskCall], focus: Focus) -> list[str]:
    return [name for name, copies in focus.copies.items() if any(one.ended is call for one in copies for call in calls)]


def _held(call: DiskCall, focus: Focus) -> list[str]:
    """Returns what the file has just before a call."""
    own = ((name, copy) for name, copies in focus.copies.items() for copy in copies if copy.made.node == call.node)
    return [name for name, copy in own if copy.is_in(call.file, call.time_ns) or copy.ended is call]


def _phrase(group: Sequence[DiskCall], file: str, focus: Focus) -> str:
    call = group[-1]
    had = "".join(f" (which had {name})" for name in _ended(group, focus)[:1])
    if call.error == "ENOENT":
        return f"does not find {_files(group, focus, 'has')}"
    if call.error and call.action == "write" and call.size:
        return f"writes only a part of a record to {file} ({call.error})"
    if call.error:
        return f"fails to {call.action} {file} ({call.error})"
    match call.action:
        case "write" if written := _written(group, focus):
            return f"writes {joined(written)} to {file}"
        case "write" if call.is_mapped:
            return f"has changed {file}{had} in mapped memory"
        case "write":
            size = sum(write.size or 0 for write in group)
            return f"overwrites {file}{had}" if had else f"writes {size:,} byte{'s' * (size != 1)} to {file}"
        case "open" | "remove" if file != "it":
            return f"{call.action}s {_files(group, focus, 'has' if call.action == 'open' else 'had')}"
        case "truncate":
            file += had if file != "it" else ""
            return f"cuts {file} to {call.size:,} bytes" if call.size else f"empties {file}"
        case "rename" | "exchange" | "link":
            has = "".join(f" (which has {name})" for name in _held(call, focus)[:1] if file != "it" and not had)
            is_beside = posixpath.dirname(call.file) == posixpath.dirname(call.new_name)
            new_name = posixpath.basename(call.new_name) if is_beside else call.new_name
            return f"{call.action}s {file}{has} {'with' if call.action == 'exchange' else 'to'} `{new_name}`{had}"
        case "begin-sync":
            return f"begins a sync of {file}, which never ends"
    return f"{call.action}s {file}{had}"


def _files(calls: Sequence[DiskCall], focus: Focus, verb: str) -> str:
    """Names the files of a series in order. Of a long one, it names those with a copy, or else the last ones."""
    holding = {call.file: "".join(f" (which {verb} {name})" for name in _held(call, focus)[:1]) for call in calls}
    named = set(sorted(holding, key=lambda file: bool(holding[file]))[-_FILES_MAX:])
    others = [f"{len(holding) - len(named)} other files"] if len(holding) > len(named) else []
    return joined([*others, *(file_in_words(file) + held for file, held in holding.items() if file in named)])


def work_of(calls: Sequence[DiskCall], sent_ns: Sequence[int], stops_ns: Sequence[int]) -> list[Work]:
    """Returns the events of one node. A series ends where the node sends a message, so that their order shows."""
    events = []
    tears: dict[str, int] = {}
    last_writes: dict[str, DiskCall] = {}
    for series in _series(calls, sent_ns):
        first = series[0]
        words = " ".join(dict.fromkeys(f"{call.action} {call.file} {call.new_name}{call.error}" for call in series))
        work = Work(first.time_ns, words, first.node, calls=series)
        for call in series:
            if (end := _torn_at(call, last_writes.get(call.file))) is not None:
                tears[call.file] = end
            elif call.action == "write" and not call.error:
                last_writes[call.file] = call
                if call.end > tears.get(call.file, call.end) and call.offset >= (end := tears.pop(call.file)):
                    work.behind_tear = end
            elif call.began_ns is not None and call.began_ns < last_writes.get(call.file, call).time_ns < call.time_ns:
                work.early_sync_ns = call.began_ns
            elif call.action in ("create", "truncate", "remove", "rename"):
                tears.pop(call.new_name or call.file, None)
        # splitbrain syncs the whole disk before the load, and after erasing it. Unlike a program, it takes no time.
        is_splitbrains = first.file == "/" and (first.time_ns <= 0 or first.began_ns == first.time_ns)
        if first.action != "loss" and not is_splitbrains:
            events.append(work)
    _note_missing_syncs(events, stops_ns)
    return events


def reactions(events: Sequence[Work]) -> Iterator[Work]:
    """Yields the next event on each file after a failed call, which shows whether the program heeded the error."""
    failed: set[tuple[str, str]] = set()
    for work in events:
        files = {(work.node, call.file) for call in work.calls}
        if work.has_failed:
            failed |= files
        elif not failed.isdisjoint(files):
            failed -= files
            yield work


def _torn_at(call: DiskCall, last_write: DiskCall | None) -> int | None:
    """Returns the byte at which a full disk or a power loss has cut a write short, if `call` is such an event."""
    if call.action == "write" and call.error and call.size:  # only a short write has a size
        return call.offset
    is_cut = call.action == "loss" and last_write and last_write.offset < (call.size or 0) < last_write.end
    return call.size if is_cut else None


def _series(calls: Sequence[DiskCall], sent_ns: Sequence[int]) -> Iterator[list[DiskCall]]:
    series: list[DiskCall] = []
    for call in calls:
        if series and not _continues(series, call, sent_ns):
            yield series
            series = []
        series.append(call)
    if series:
        yield series


def _continues(series: Sequence[DiskCall], call: DiskCall, sent_ns: Sequence[int]) -> bool:
    last = series[-1]
    has_sent = bisect_left(sent_ns, last.time_ns) < bisect_left(sent_ns, call.time_ns)
    if has_sent or call.time_ns - last.time_ns > TASK_NS or last.error != call.error or call.action == "loss":
        return False
    if series[0].action == last.action == call.action in ("open", "remove"):
        return True
    is_next_round = (last.action, call.action) == ("sync", "write")
    is_finished = is_next_round or last.action in ("rename", "exchange", "remove", "loss")
    return series[0].file == last.file == call.file and call.action != "open" and not is_finished


def _note_missing_syncs(events: Sequence[Work], stops_ns: Sequence[int]) -> None:
    """The disk log has every sync, so it also shows that there was none. It is read backwards from each stop."""
    synced: set[str] = set()
    life = len(stops_ns)
    for work in reversed(events):
        if (own_life := bisect_left(stops_ns, work.time_ns)) != life:
            life, synced = own_life, set()
        for call in reversed(work.calls):
            if "sync" in call.action or (call.action == "rename" and call.new_name in synced):
                synced.add(call.file)
            elif call.action == "write" and not call.error and synced.isdisjoint((call.file, "/")):
                work.is_unsynced = life < len(stops_ns)
