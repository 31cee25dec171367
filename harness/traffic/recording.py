"""Records the network messages around the time of each violation, and stores them in a run directory.

The *scene* of a violation consists of the keys and the time span of the operations in its counterexample, with a margin
before and after. At most `MESSAGES_MAX` messages are saved per scene, to bound memory and disk use. Messages that
mention a key of the scene have priority, and a few other messages are added for context. In both groups, messages sent
closest to the start or end of an operation are preferred. The number of omitted messages is also saved.

`messages.jsonl` has one JSON object per line. The first is `{"format": 1}`, with a `why` if no messages follow. Each
scene starts with `{"scene": 0, "type", "key", "ops", "start_ns", "end_ns", "left_out"}`, where `type`, `key` and `ops`
identify the violation. Its messages follow in sending order, as `{"scene": 0, "source", "dest", "sent_ns", "ended_ns",
"fate", "faults", "type", "body", "cut", "about", "process"}`.

Times are nanoseconds since the run began. `body` is JSON text, and `cut` is true if it was truncated to
`BODY_CHARS_MAX` characters. `about` is true if the message mentions a key of the scene. `process` is the client's
process, or null between nodes. `fate` is a `Fate`, and `faults` lists the ids of the faults that dropped the message.
"""

import json
import re
from bisect import bisect_left
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from heapq import heappush, heappushpop
from itertools import islice
from typing import TYPE_CHECKING, Any, TextIO
from urllib.parse import unquote

from splitbrain.harness.basics.json_types import Json, JsonObject
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.run_files import MessagesHeader, SceneLine
from splitbrain.harness.history.operation import Operation, Type
from splitbrain.harness.traffic.messages import BODY_CHARS_MAX, NAME_CHARS_MAX, Fate, Message
from splitbrain.harness.verdicts.witness import invocations_of

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History


# The keys and values involved in a violation, and a test of whether a message mentions them.

ITEMS_MAX, RECORD_MAX = 100, 16
"""Limits for searching a message body for keys and values.

At most `ITEMS_MAX` items are searched. An array or object is tested for containing both a key and a value only if it
has at most `RECORD_MAX` items.
"""

_HTTP_REQUEST = re.compile(r"[A-Z]{3,7} (/\S*)")


@dataclass(frozen=True, slots=True)
class Topic:
    """The keys and values of a violation. They are used to find the network messages related to that violation.

    `values` holds the values used with `keys`, both by the violation's operations and by concurrent operations.
    """

    keys: frozenset[str]
    values: frozenset[str]

    def named_in(self, body: Any) -> bool:
        """Returns whether a message body mentions the violation's keys.

        A body matches if one of `keys` appears as a string, as a part of an HTTP request's path or query, as a field
        name, or as the value of a field named `key`. A body also matches if a short object or array holds both one of
        `keys` and one of `values`, such as `[18, 96, "n2"]`. A numeric key alone does not match, because the number
        could be a Raft term or a length. Only the first `ITEMS_MAX` items are searched, breadth first.
        """
        waiting: deque[Any] = deque([body])
        left = ITEMS_MAX
        while waiting and left > 0:
            item = waiting.popleft()
            left -= 1
            if isinstance(item, str) and (item in self.keys or self._is_in_url(item)):
                return True
            if isinstance(item, dict):
                if not self.keys.isdisjoint(item) or ("key" in item and scalar_text(item["key"]) in self.keys):
                    return True
                item = list(islice(item.values(), left))
            if isinstance(item, list):
                item = item[:left]
                if len(item) <= RECORD_MAX and self._is_record(item):
                    return True
                waiting.extend(inner for inner in item if isinstance(inner, dict | list | str))
        return False

    def _is_in_url(self, text: str) -> bool:
        request = _HTTP_REQUEST.fullmatch(text)
        return request is not None and not self.keys.isdisjoint(map(unquote, re.split("[/?&=]", request[1])))

    def _is_record(self, items: Sequence[Any]) -> bool:
        texts = [scalar_text(item) for item in items]
        keys = {place for place, text in enumerate(texts) if text in self.keys}
        values = {place for place, text in enumerate(texts) if text in self.values}
        return bool(keys and values) and len(keys | values) > 1


def scalar_text(item: Any) -> str | None:
    """Returns a string or number as a string, and None for any other value."""
    return str(item) if type(item) in (str, int, float) else None


# Criteria for selecting the network messages that are relevant to a violation: a time span, keys and values.

MARGIN_NS = 50_000_000
"""Network messages are also selected from this much time before and after a violation."""


@dataclass(frozen=True, slots=True)
class Scene:
    """A violation, with the time span, keys and values that identify the network messages related to it.

    `moments` holds the start and end times of the operations that prove the violation. `operations` holds the
    process, the start and the end of each. An indeterminate operation lasts until `end_ns`, for its late reply.
    """

    anomaly: Anomaly
    start_ns: int
    end_ns: int
    topic: Topic
    moments: Sequence[int]
    operations: Sequence[tuple[int | None, int, int]] = ()

    @classmethod
    def of(cls, history: History, anomaly: Anomaly) -> Scene | None:
        """Returns the criteria for selecting the messages related to an anomaly. Returns None if the anomaly has no
        operations or the history has no times."""
        rows = invocations_of(history, anomaly)
        if not rows or not history.has_times:
            return None
        ends = {end for row in rows if (end := history.completion(row)) is not None}
        moments = sorted(history[row].time for row in rows | ends)
        start_ns, end_ns = max(moments[0] - MARGIN_NS, 0), moments[-1] + MARGIN_NS
        steps = [step for row in sorted(rows | ends) for step in _steps(history[row])]
        keys = frozenset({key for key, _ in steps} if anomaly.key is None else {anomaly.key})
        times = history.column("time")
        during = range(bisect_left(times, start_ns), bisect_left(times, end_ns))
        types = history.types()
        steps += [step for row in during if types[row] == Type.INVOKE for step in _steps(history[row])]
        values = frozenset(value for key, value in steps if key in keys and value is not None)
        operations = [(history[row].process, history[row].time, _end_ns(history, row, end_ns)) for row in sorted(rows)]
        return cls(anomaly, start_ns, end_ns, Topic(keys, values), moments, operations)

    def proves(self, process: int | None, time_ns: int) -> bool:
        """Returns whether a client's message belongs to one of the operations that prove the violation."""
        return any(process == owner and start_ns <= time_ns <= end_ns for owner, start_ns, end_ns in self.operations)

    def distance_ns(self, time_ns: int) -> int:
        """Returns the distance from `time_ns` to the nearest invocation or completion in the violation."""
        place = bisect_left(self.moments, time_ns)
        return min(abs(moment - time_ns) for moment in self.moments[max(place - 1, 0) : place + 1])


def _end_ns(history: History, row: int, default_ns: int) -> int:
    end = history.completion(row)
    return default_ns if end is None or history[end].type is Type.INFO else history[end].time


def _steps(op: Operation) -> Iterator[tuple[str, str | None]]:
    """Yields the (key, value) pairs of a client event as strings.

    A transaction yields pairs for each step, such as `("3", "7")` for `["append", 3, 7]`.
    """
    if op.process is None or op.process < 0:
        return
    if op.key is not None:
        for value in op.value if isinstance(op.value, list) else (op.value,):
            yield str(op.key), scalar_text(value)
    elif isinstance(op.value, list):
        for step in op.value:
            if isinstance(step, list) and len(step) > 1 and scalar_text(step[1]) is not None:
                for value in step[2] if len(step) > 2 and isinstance(step[2], list) else step[2:]:
                    yield str(step[1]), scalar_text(value)
                yield str(step[1]), None


# A recorder that saves the network messages related to given violations.

MESSAGES_MAX = 200
OTHERS_MAX = 60
"""The maximum number of unrelated messages that are saved around a violation for context."""

_PROOF_RANK = 1
"""The rank of the messages of the operations that prove a violation. No other message has a rank above 0."""


@dataclass(slots=True)
class Kept:
    """The messages that were saved for one violation, and the number of messages that were omitted."""

    scene: Scene
    messages: list[Message]
    left_out: int


class Tap:
    """A recorder that decides during a run which network messages to save. Its decisions are deterministic.

    `caller` returns the client process that is currently sending a request. `hide` redacts a message body. Nothing is
    recorded until `epoch_ns` is set to the cluster's time at the start of the run.
    """

    def __init__(
        self, scenes: Sequence[Scene], *, caller: Callable[[], int | None], hide: Callable[[Any], Any] = lambda it: it
    ) -> None:
        self.epoch_ns: int | None = None
        self.caller = caller
        self._hide = hide
        self._scenes = [_Candidates(scene) for scene in scenes]

    def sent(
        self,
        source: str,
        dest: str,
        body: Mapping[str, Any],
        now_ns: int,
        process: int | None = None,
        request: Mapping[str, Any] | None = None,
    ) -> Message | None:
        """Records a message that was sent at the cluster time `now_ns`. Returns the record, or None if the message is
        not saved.

        A message is related to a violation if it belongs to one of the violation's operations, or if the message or
        its `request` mentions the violation's keys.
        """
        if self.epoch_ns is None:
            return None
        at_ns, made = now_ns - self.epoch_ns, None
        for candidates in self._scenes:
            if candidates.scene.start_ns <= at_ns <= candidates.scene.end_ns:
                candidates.seen += 1
                is_proof = process is not None and candidates.scene.proves(process, at_ns)
                rank = (_PROOF_RANK if is_proof else -candidates.scene.distance_ns(at_ns), -candidates.seen)
                if not candidates.may_take(rank):
                    continue
                topic = candidates.scene.topic
                about = is_proof or topic.named_in(body) or topic.named_in(request)
                if candidates.has_room(about, rank):
                    made = made or to_message(source, dest, body, at_ns, process, self._hide)
                    candidates.take(about, rank, made)
        return made

    def ended(self, message: Message, now_ns: int, fate: Fate, faults: Iterable[str] = ()) -> None:
        assert self.epoch_ns is not None, "messages are recorded only after the run begins"
        message.ended_ns, message.fate, message.faults = now_ns - self.epoch_ns, fate, tuple(faults)

    def kept(self) -> list[Kept]:
        return [candidates.kept() for candidates in self._scenes]


def to_message(
    source: str, dest: str, body: Mapping[str, Any], at_ns: int, process: int | None, hide: Callable[[Any], Any]
) -> Message:
    """Returns the record of a sent message, with its body redacted by `hide` and truncated to `BODY_CHARS_MAX`."""
    text = _json_prefix(hide(body))
    kind = str(hide(str(body.get("type", ""))))[:NAME_CHARS_MAX]
    return Message(source, dest, at_ns, kind, text[:BODY_CHARS_MAX], len(text) > BODY_CHARS_MAX, False, process)


def _json_prefix(body: Any) -> str:
    """Returns the start of the body's JSON text. Serialization stops as soon as the text exceeds `BODY_CHARS_MAX`
    characters, to save time on large bodies."""
    parts, length = [], 0
    for part in _ENCODER.iterencode(body):
        parts.append(part)
        length += len(part)
        if length > BODY_CHARS_MAX:
            break
    return "".join(parts)


_ENCODER = json.JSONEncoder(ensure_ascii=False, separators=(",", ":"), default=repr)

_Ranked = tuple[tuple[int, int], Message]


@dataclass(slots=True)
class _Candidates:
    """The messages selected so far for one violation.

    A message ranks higher the closer it is in time to the violation's operations. Ranks are unique. The heap `about`
    holds messages that mention the violation's keys, and the heap `others` holds the rest. The lowest-ranked message is
    at the top of each heap.
    """

    scene: Scene
    about: list[_Ranked] = field(default_factory=list)
    others: list[_Ranked] = field(default_factory=list)
    seen: int = 0

    def may_take(self, rank: tuple[int, int]) -> bool:
        """Returns whether a message with this rank could be kept.

        This test is cheaper than searching the message body.
        """
        return self.has_room(True, rank) or self.has_room(False, rank)

    def has_room(self, about: bool, rank: tuple[int, int]) -> bool:
        heap, most = self._heap(about)
        return len(heap) < most or rank > heap[0][0]

    def take(self, about: bool, rank: tuple[int, int], message: Message) -> None:
        heap, most = self._heap(about)
        (heappush if len(heap) < most else heappushpop)(heap, (rank, message))

    def kept(self) -> Kept:
        others = sorted(self.others, reverse=True)[: MESSAGES_MAX - len(self.about)]
        chosen = [(rank[1], replace(one, about=True)) for rank, one in self.about]
        chosen += [(rank[1], one) for rank, one in others]
        messages = [one for _, one in sorted(chosen, key=lambda numbered: -numbered[0])]
        return Kept(self.scene, messages, self.seen - len(messages))

    def _heap(self, about: bool) -> tuple[list[_Ranked], int]:
        return (self.about, MESSAGES_MAX) if about else (self.others, OTHERS_MAX)


# The writer and reader of messages.jsonl, which holds the network messages sent around the time of each violation.

_FILE = "messages.jsonl"
FORMAT = 1
SCENES_MAX = 3
"""The maximum number of violations for which messages are saved. Violations of failed claims have priority."""


def stored_lines(kept: Sequence[Kept], why: str = "") -> Iterator[str]:
    yield _line({"format": FORMAT, "why": why} if why else {"format": FORMAT})
    for number, one in enumerate(kept):
        anomaly, scene = one.scene.anomaly, one.scene
        yield _line(
            {
                "scene": number,
                "type": anomaly.type,
                "key": anomaly.key,
                "ops": list(anomaly.ops),
                "start_ns": scene.start_ns,
                "end_ns": scene.end_ns,
                "left_out": one.left_out,
            }
        )
        for message in one.messages:
            yield _line({"scene": number, **reading.fields_of(message)})


def _line(value: MessagesHeader | SceneLine | JsonObject) -> str:
    # Escaped to ASCII, so that a lone surrogate in a body cannot break the file.
    return json.dumps(value) + "\n"


@dataclass(frozen=True, slots=True)
class Conversation:
    """The saved messages from around the time of one violation. `left_out` is the number of messages that were not
    saved."""

    messages: Sequence[Message]
    left_out: int = 0


_Violation = tuple[str, str | None, tuple[int, ...]]


@dataclass(frozen=True, slots=True)
class Heard:
    """The content of a messages.jsonl file. If the file has no messages, `why` gives the reason."""

    conversations: Mapping[_Violation, Conversation] = field(default_factory=dict)
    why: str = ""

    def about(self, anomaly: Anomaly) -> Conversation | None:
        """Returns the messages from around the time of a violation, or None if no messages were saved for that
        violation."""
        return self.conversations.get((anomaly.type, anomaly.key, anomaly.ops))

    @classmethod
    def read(cls, text: Iterable[str]) -> Heard:
        """Parses the lines of messages.jsonl.

        Ignores unknown fields, and any lines beyond the maximum number that splitbrain writes. Raises ValueError
        for a malformed line.
        """
        remaining = islice(text, 1 + SCENES_MAX * (1 + MESSAGES_MAX))
        header = reading.parse(MessagesHeader, next(remaining, ""), _FILE, line=1)
        if not 1 <= header["format"] <= FORMAT:
            return cls(why=f"{_FILE} has format {header['format']}, but this version reads {FORMAT}")
        conversations: dict[_Violation, Conversation] = {}
        by_scene: dict[int, list[Message]] = {}
        for number, line in enumerate(remaining, 2):
            place = f"{_FILE}:{number}"
            record = reading.parse(dict[str, Json], line, _FILE, line=number)
            if "source" in record:
                message, in_scene = reading.validate(Message, record, place), record.get("scene")
                if not isinstance(in_scene, int) or in_scene not in by_scene:
                    raise reading.UnreadableDocument(f"{place}: no earlier line describes the message's scene")
                message.body = message.body[:BODY_CHARS_MAX]
                by_scene[in_scene].append(message)
            else:
                scene = reading.validate(SceneLine, record, place)
                key = None if scene["key"] is None else str(scene["key"])
                messages = by_scene.setdefault(scene["scene"], [])
                conversations[scene["type"], key, tuple(scene["ops"])] = Conversation(messages, scene["left_out"])
        return cls(conversations, header.get("why", ""))


# A transcript of every message of a run up to a given time, with one readable line per message.


class Transcript:
    """An observer that writes messages to `file` in sending order.

    A message is written only after its outcome and the outcomes of all earlier messages are known. `count` is the total
    number of messages, and `last` holds the most recent messages.
    """

    def __init__(self, file: TextIO, end_ns: int, *, last: int, hide: Callable[[Any], Any] = lambda it: it) -> None:
        self.epoch_ns: int | None = None
        self.caller: Callable[[], int | None] = lambda: None
        self.count = 0
        self.last: deque[Message] = deque(maxlen=last)
        self._file = file
        self._hide = hide
        self._end_ns = end_ns
        self._waiting: deque[Message] = deque()

    def sent(
        self,
        source: str,
        dest: str,
        body: Mapping[str, Any],
        now_ns: int,
        process: int | None = None,
        request: Mapping[str, Any] | None = None,
    ) -> Message | None:
        """Queues a sent message for writing. Returns None if the message was sent after the transcript's end time."""
        if self.epoch_ns is None or now_ns - self.epoch_ns > self._end_ns:
            return None
        message = to_message(source, dest, body, now_ns - self.epoch_ns, process, self._hide)
        self.count += 1
        self.last.append(message)
        self._waiting.append(message)
        return message

    def ended(self, message: Message, now_ns: int, fate: Fate, faults: Iterable[str] = ()) -> None:
        """Records a message's outcome. If it arrives after the transcript ends, the message stays "in transit"."""
        if self.epoch_ns is not None and now_ns - self.epoch_ns <= self._end_ns:
            message.ended_ns, message.fate, message.faults = now_ns - self.epoch_ns, fate, tuple(faults)
            while self._waiting and self._waiting[0].ended_ns is not None:
                self._write(self._waiting.popleft())

    def close(self) -> None:
        """Writes the remaining messages, including those still in transit."""
        while self._waiting:
            self._write(self._waiting.popleft())

    def _write(self, message: Message) -> None:
        self._file.write(transcript_line(message) + "\n")


def transcript_line(message: Message) -> str:
    """Formats a message as one line: send time, source, destination, delivery outcome and content."""
    ends = f"{message.source} -> {message.dest}"
    if message.process is not None:
        ends += f" (process {message.process})"
    text = f"{message.sent_ns / 1e9:.6f}  {ends}  {_fate(message)}  {_content(message)}"
    return "".join(char if char.isprintable() else f"\\x{ord(char):02x}" for char in text)


def _fate(message: Message) -> str:
    if message.faults:
        return f"{message.fate} by {', '.join(message.faults)}"
    return message.fate if message.ended_ns is None else f"{message.fate} {message.ended_ns / 1e9:.6f}"


def _content(message: Message) -> str:
    """Returns the message's type followed by the rest of its body."""
    start = '{"type":' + json.dumps(message.type, ensure_ascii=False)
    if not message.body.startswith(start):
        return message.body
    rest = message.body[len(start) :].removeprefix(",")
    return message.type if rest == "}" else f"{message.type} {{{rest}"
