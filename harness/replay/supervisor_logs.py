"""Reads the supervisor's logs of messages and disk calls after a run of real programs was replayed."""

import errno
import json
import posixpath
from bisect import bisect_right
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from operator import attrgetter
from pathlib import Path
from typing import IO, Any

from splitbrain.harness.clusters.programs.configuration import HARNESS
from splitbrain.harness.history import faults
from splitbrain.harness.history.faults import Effect, fault_spans
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import Operation, Type
from splitbrain.harness.node.wire import Malformed, decode
from splitbrain.harness.timeline import packets
from splitbrain.harness.timeline.logs import DiskCall, DiskCalls, Mark, is_same_file
from splitbrain.harness.timeline.packets import CLIENT
from splitbrain.harness.timeline.values import CONTEXT_BYTES, Occurrence, Sought, ValueSearch
from splitbrain.harness.traffic.messages import Encryption, Fate, Message, MessageRecorder, decode_payload
from splitbrain.harness.traffic.recording import Topic

# Turns the supervisor's disk log into disk calls, and marks the places of some values in their bytes.
#
# `core/supervisor/src/engine/disk/call_log.rs` specifies the log. The bytes themselves are not kept.

_KEPT_MAX = 100_000
"""Reading this many calls again takes about a second."""


def is_worth_logging(history: History) -> bool:
    """Returns whether a fault may have affected a node's files. Without any, a node may have lost data by itself."""
    faults = fault_spans(history)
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
            write = replace(call, action="write", is_mapped=entry["mapped"])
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
            call = replace(call, error=errno.errorcode.get(entry["error"], "an error"))
        if event == "open":
            return [call] if (call.node, posixpath.dirname(call.file)) in self._written else []
        if event == "resize":
            return [replace(call, action="truncate")] if call.error or entry["size"] < entry["old_size"] else []
        if event in ("begin-sync", "sync"):
            return self._sync(replace(call, action=event), entry)
        lost = tuple((start, end) for start, end in entry.get("ranges", ()))
        return [replace(call, action=event, new_name=entry.get("to", ""), lost=lost)]

    def _sync(self, call: DiskCall, entry: Mapping[str, Any]) -> Iterable[DiskCall]:
        if call.error:  # it is no longer in progress
            self._syncs = {
                id: sync for id, sync in self._syncs.items() if (sync.node, sync.file) != (call.node, call.file)
            }
            return [call]
        if call.action == "begin-sync":
            self._syncs[call.node, entry["id"]] = call
            return []
        return [replace(call, began_ns=self._syncs.pop((call.node, entry["id"]), call).time_ns)]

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
        return replace(draft.call, values=marks) if marks else draft.call


# Attributes the messages of real programs to the clients' operations, and replies to their requests.

_PROMPT_NS = 50_000
"""A client sends its request, or connects, within this time of an invocation, because it takes no virtual time."""

_CONTINUATION_NS = 20_000
"""Writes that follow each other within this time, such as an HTTP header and its body, are one request."""


@dataclass(slots=True)
class _Connection:
    """The latest request on a connection, and its process.

    `opened_ns` is set until the first request is sent, and `request_ns` from each request until its reply.
    """

    opened_ns: int | None = None
    request_ns: int | None = None
    process: int | None = None
    request: dict[str, Any] | None = None


class Attribution:
    """Follows the entries of the supervisor's message log, in order.

    A connection does not show which operation sent a request. Three signs point to an open operation: it was invoked
    at the time of the request or of the connection, its process sent the previous request on the connection, or the
    request mentions its key. `qualified` adds other spellings of the keys to a topic.
    """

    def __init__(self, history: History, end_ns: int, qualified: Callable[[Topic], Topic]) -> None:
        self._qualified = qualified
        events = (history[row] for row in range(bisect_right(history.column("time"), end_ns)))
        self._events = [op for op in events if op.process is not None and op.process >= 0]
        self._seen = 0
        self._open: dict[int, Operation] = {}
        self._connections: dict[tuple[str, str, str], _Connection] = {}

    def connect(self, entry: Mapping[str, Any], at_ns: int) -> None:
        """Notes a request to open a connection."""
        self._connections[_outward(entry)] = _Connection(opened_ns=at_ns)

    def match(
        self, entry: Mapping[str, Any], body: dict[str, Any], at_ns: int
    ) -> tuple[int | None, dict[str, Any] | None]:
        """Returns the client process that a message belongs to, and the request that it answers or continues.

        Each result is None if it is unknown.
        """
        if answered := self._connections.get((entry["to"], entry["target"], entry["source"])):
            answered.request_ns = None
            return answered.process, answered.request
        if entry["from"] == HARNESS:  # Maelstrom's clients open no connection
            connection = self._connections.setdefault(_outward(entry), _Connection())
            connection.process = self._sender(connection, entry["to"], body, at_ns)
        elif (known := self._connections.get(_outward(entry))) is not None:
            connection = known
        else:
            return None, None
        connection.opened_ns = None
        is_continued = connection.request_ns is not None and at_ns - connection.request_ns <= _CONTINUATION_NS
        connection.request_ns = at_ns
        if is_continued:
            return connection.process, connection.request
        connection.request = body
        return connection.process, None

    def _sender(self, connection: _Connection, node: str, body: dict[str, Any], at_ns: int) -> int | None:
        self._advance(at_ns)
        beginnings = [at_ns] if connection.opened_ns is None else [at_ns, connection.opened_ns]

        def evidence(op: Operation) -> tuple[int, bool, bool, int]:
            is_prompt = any(0 <= began_ns - op.time <= _PROMPT_NS for began_ns in beginnings)
            signs = is_prompt + (op.process == connection.process) + self._topic(op).named_in(body)
            return signs, op.node == node, is_prompt, op.time

        likeliest = max(self._open.values(), key=evidence, default=None)
        return likeliest.process if likeliest and evidence(likeliest)[0] else None

    def _advance(self, at_ns: int) -> None:
        while self._seen < len(self._events) and (op := self._events[self._seen]).time <= at_ns:
            self._seen += 1
            if op.type is Type.INVOKE:
                self._open[op.process or 0] = op
            else:
                self._open.pop(op.process or 0, None)

    def _topic(self, op: Operation) -> Topic:
        steps = [step for step in op.value if isinstance(step, list)] if isinstance(op.value, list) else []
        keys = [op.key] if op.key is not None else [step[1] for step in steps if len(step) > 1]  # a poll has no key
        return self._qualified(Topic(frozenset(map(str, keys)), frozenset()))


def _outward(entry: Mapping[str, Any]) -> tuple[str, str, str]:
    """Identifies the connection that the sender of a message opened. Every node has the same loopback addresses."""
    return entry["from"], entry["source"], entry["target"]


# Reads the supervisor's message log after a simulated run of real programs has been replayed.

LINES = ":0"
"""The port that marks a program's standard output in the supervisor's message log."""


@dataclass(frozen=True, slots=True)
class Repetition:
    """A finished replay.

    `messages` is the supervisor's message log. `epoch_ns` is the time in that log at which the run started.
    """

    messages: Path
    epoch_ns: int


def hear(
    repeated: Repetition, tap: MessageRecorder, history: History, end_ns: int, workload: str, start_ns: int = 0
) -> None:
    """Passes the messages of a replay to `tap`, from `start_ns` to `end_ns`."""
    tap.epoch_ns = repeated.epoch_ns
    calls = Attribution(history, end_ns, lambda topic: with_qualified_keys(topic, workload))
    cuts = _Cuts.of(history)
    in_flight: dict[int, Message] = {}
    encryption = Encryption()
    with repeated.messages.open(encoding="utf-8", errors="replace") as lines:
        for line in lines:
            if not line.endswith("\n"):
                return  # the supervisor was terminated in the middle of a line
            entry = json.loads(line)
            at_ns = entry["ns"] - repeated.epoch_ns
            if at_ns > end_ns:
                return
            if entry["fate"] in _ARRIVALS:
                if message := in_flight.pop(entry["number"], None):
                    tap.ended(message, entry["ns"], _ARRIVALS[entry["fate"]])
                continue
            connection = frozenset({(entry["from"], entry["source"]), (entry["to"], entry["target"])})
            if entry["kind"] == "open":
                calls.connect(entry, at_ns)
                encryption.forget(connection)
            if at_ns < start_ns or not entry["data"]:
                continue
            entry = _with_names(entry)
            data = packets.without_login_proofs(entry["data"].encode("latin-1"))
            body = {"type": label} if (label := encryption.label(connection, data)) else decode_payload(data)
            process, request = calls.match(entry, body, at_ns)
            source, dest = (CLIENT if end == HARNESS else end for end in (entry["from"], entry["to"]))
            message = tap.sent(source, dest, body, entry["ns"], process, request)
            if message and entry["fate"] == "sent":
                in_flight[entry["number"]] = message
            elif message:
                tap.ended(message, entry["ns"], Fate.CUT, cuts.between(entry["from"], entry["to"], at_ns))


_ARRIVALS = {"arrived": Fate.ARRIVED, "refused": Fate.CLOSED}


@dataclass(frozen=True, slots=True)
class _Cuts:
    """The network partitions that a history records."""

    spans: Sequence[Any]

    @classmethod
    def of(cls, history: History) -> _Cuts:
        return cls([span for span in faults.fault_spans(history) if span.resolved.get("drops")])

    def between(self, source: str, dest: str, at_ns: int) -> list[str]:
        """Returns the ids of the faults that blocked messages from `source` to `dest` at `at_ns`."""
        return [
            span.id
            for span in self.spans
            if span.start_ns <= at_ns <= (span.end_ns) and source in span.resolved["drops"].get(dest, ())
        ]


def _with_names(entry: dict[str, Any]) -> dict[str, Any]:
    """Renames the sender and recipient of a log entry, using the names in the entry's Maelstrom message.

    Each client then has its own name, and services appear next to the nodes. An entry without a Maelstrom message is
    returned unchanged.
    """
    if not entry["target"].endswith(LINES):
        return entry
    try:
        source, dest, _ = decode(entry["data"].encode("latin-1"))
    except Malformed:
        return entry
    ends = {"from": source, "to": dest}
    services = {end: name for end, name in ends.items() if entry[end] == HARNESS and not name.startswith("c")}
    return {**entry, "source": source, "target": dest, **services}


def with_qualified_keys(topic: Topic, workload: str) -> Topic:
    """Adds each key of the topic in the form that database clients use, such as `register/7` for key 7."""
    return replace(topic, keys=topic.keys | {f"{workload}/{key}" for key in topic.keys})
