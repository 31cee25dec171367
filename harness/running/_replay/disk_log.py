"""Turns the supervisor's disk log into disk calls, and marks the places of some values in their bytes.

`core/supervisor/src/engine/disk/call_log.rs` specifies the log. The bytes themselves are not kept.
"""

from __future__ import annotations

import errno
import json
import posixpath
from collections import deque
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from operator import attrgetter
from typing import IO, Any

from splitbrain.harness.contracts.faults import Effect, spans
from splitbrain.harness.contracts.history import History
from splitbrain.harness.running._timeline.disk_calls import DiskCall, DiskCalls, Mark, is_same_file
from splitbrain.harness.running._timeline.value_search import CONTEXT_BYTES, Occurrence, Sought, ValueSearch

_KEPT_MAX = 100_000
"""Reading this many calls again takes about a second."""


def is_worth_logging(history: History) -> bool:
    """Returns whether a fault may have affected a node's files. Without any, a node may have lost data by itself."""
    faults = spans(history)
    return not faults or any(fault.has(Effect.RESTARTS, Effect.IMPAIRS) for fault in faults)


@dataclass(frozen=True, slots=True)
class DiskQuery:
    """What to take from a disk log. The `log_files` of the nodes may quote values, but do not store them."""

    end_ns: int
    sought: Sequence[Sought] = ()
    payload_size: int = 0
    log_files: Sequence[str] = ()


@dataclass(slots=True)
class _Draft:
    """A call, with the possible places of values. Their positions are offsets in the file."""

    call: DiskCall
    occurrences: list[Occurrence] = field(default_factory=list)


def disk_calls_in(log: IO[bytes], epoch_ns: int, query: DiskQuery) -> DiskCalls:
    """Returns the latest calls until the query's end, without gaps. The load starts `epoch_ns` after the simulation.

    A file that is only read counts if its node has written to the same directory. That leaves out libraries.
    """
    reader = _Reader(query)
    for entry, data in _entries(log):
        if (time_ns := entry["ns"] - epoch_ns) > query.end_ns:
            break
        is_logging = any(is_same_file(entry["file"], name) for name in query.log_files)
        if not is_logging or entry["event"] == "limit":
            reader.take(time_ns, entry, data)
    return reader.result(-epoch_ns, query.end_ns)


def _entries(log: IO[bytes]) -> Iterator[tuple[dict[str, Any], bytes]]:
    """Yields the entries with their data. The last one may have been cut off when the replay was stopped."""
    while (line := log.readline()).endswith(b"\n"):
        entry = json.loads(line)
        yield entry, log.read(entry.get("data", 0))


class _Reader:
    def __init__(self, query: DiskQuery) -> None:
        self._search = ValueSearch(query.sought, query.payload_size)
        self._tail_bytes = query.payload_size + CONTEXT_BYTES
        self._drafts = deque[_Draft](maxlen=_KEPT_MAX)
        self._has_all_bytes = True
        self._written: set[tuple[str, str]] = set()
        """The directories to which each node has written."""
        self._tails: dict[tuple[str, str], tuple[int, bytes]] = {}
        """The end of the latest write to each file, and its last bytes. A value may span two writes."""
        self._syncs: dict[tuple[str, int], DiskCall] = {}
        """The syncs that have begun but not ended."""

    def take(self, time_ns: int, entry: Mapping[str, Any], data: bytes) -> None:
        node, event = entry["node"], entry["event"]
        file = f"{entry['file']}/" if entry.get("directory") else entry["file"]
        call = DiskCall(time_ns, node, "open", file, entry.get("offset", 0), entry.get("size"))
        if event == "limit":
            self._has_all_bytes = False
        elif event == "content":
            self._drafts[-1].occurrences += self._occurrences(call, data)
        elif event == "write" and "error" not in entry:
            self._written.add((node, posixpath.dirname(file)))
            write = call._replace(action="write", is_mapped=entry["mapped"])
            self._drafts.append(_Draft(write, self._occurrences(write, data)))
        else:
            self._drafts += map(_Draft, self._without_data(call, entry))

    def result(self, start_ns: int, end_ns: int) -> DiskCalls:
        """Returns the calls of a period. If some bytes are missing, no value is marked: its absence would mislead."""
        calls = [self._marked(draft) if self._has_all_bytes else draft.call for draft in self._drafts]
        start_ns = calls[0].time_ns if len(calls) == _KEPT_MAX else start_ns
        calls += [sync for sync in self._syncs.values() if sync.time_ns >= start_ns]
        values = self._search.findable() if self._has_all_bytes else []
        return DiskCalls(sorted(calls, key=attrgetter("time_ns")), start_ns, end_ns, values)

    def _without_data(self, call: DiskCall, entry: Mapping[str, Any]) -> Iterable[DiskCall]:
        event = entry["event"]
        if event not in ("open", "begin-sync", "sync"):
            self._tails.pop((call.node, call.file), None)
        if "error" in entry:
            call = call._replace(error=errno.errorcode.get(entry["error"], "an error"))
        if event == "open":
            return [call] if (call.node, posixpath.dirname(call.file)) in self._written else []
        if event == "resize":
            return [call._replace(action="truncate")] if call.error or entry["size"] < entry["old_size"] else []
        if event in ("begin-sync", "sync"):
            return self._sync(call._replace(action=event), entry)
        lost = tuple((start, end) for start, end in entry.get("ranges", ()))
        return [call._replace(action=event, new_name=entry.get("to", ""), lost=lost)]

    def _sync(self, call: DiskCall, entry: Mapping[str, Any]) -> Iterable[DiskCall]:
        if call.error:  # it is no longer in progress
            self._syncs = {
                id: sync for id, sync in self._syncs.items() if (sync.node, sync.file) != (call.node, call.file)
            }
            return [call]
        if call.action == "begin-sync":
            self._syncs[call.node, entry["id"]] = call
            return []
        return [call._replace(began_ns=self._syncs.pop((call.node, entry["id"]), call).time_ns)]

    def _occurrences(self, call: DiskCall, data: bytes) -> list[Occurrence]:
        end, tail = self._tails.get((call.node, call.file), (0, b""))
        tail = tail if end == call.offset else b""
        joined, start = tail + data, call.offset - len(tail)
        self._tails[call.node, call.file] = call.offset + len(data), joined[-self._tail_bytes :]
        new = (found for found in self._search.find(joined, call.time_ns) if found.end > len(tail))
        return [found._replace(start=start + found.start, end=start + found.end) for found in new]

    def _marked(self, draft: _Draft) -> DiskCall:
        occurrences = filter(self._search.counts, draft.occurrences)
        marks = tuple(Mark(found.value, found.start, found.end - found.start) for found in occurrences)
        return draft.call._replace(values=marks) if marks else draft.call
