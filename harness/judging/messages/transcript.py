"""A transcript of every message of a run up to a given time, with one readable line per message."""

from __future__ import annotations

import json
from collections import deque
from collections.abc import Callable, Iterable, Mapping
from typing import Any, TextIO

from splitbrain.harness.judging.messages.message import Fate, Message
from splitbrain.harness.judging.messages.tap import to_message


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
        self._file.write(readable(message) + "\n")


def readable(message: Message) -> str:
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
