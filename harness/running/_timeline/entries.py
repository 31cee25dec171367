"""An entry of a timeline, and the text that shows binary data."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any, NamedTuple

VIOLATION = "violation"
PHASE = "phase"
FAULT = "fault"
PROGRAM = "program"
ASSERTION = "assertion"
OPERATION = "operation"
EXCHANGE = "exchange"
LOG = "log"
KINDS = (VIOLATION, PHASE, FAULT, PROGRAM, ASSERTION, OPERATION, EXCHANGE, LOG, "wait")

_TEXT_FIELDS = ("kind", "node", "source", "text", "peer", "reply", "outcome", "plain_text", "plain_reply")

_INTEGER = re.compile(rb"\x00\x00\x00(?:\x02([\x00-\x1f].)|\x04(\x00...)|\x08(\x00{5}...))", re.DOTALL)
_LINE_BREAKS = re.compile(r"(?:\r?\n)+(?![\x00-\x08])")
_BINARY = re.compile(r"[\x00-\x1f\x7f-\x9f\ufffd]+↵?")


class Entry(NamedTuple):
    """Something that happened in a run.

    `time_ns` counts from the start of the load, and is None for a log line whose time is unknown. `source` is the name
    of a log, the ID of a fault or claim, the process of an operation, or the port and number of a connection. An
    exchange goes from `node` to `peer`. `is_error` marks a failed operation or exchange, or an abnormal exit.
    `plain_text` and `plain_reply` are those of an exchange without the framing of its protocol. `arrived_ns` and
    `answered_ns` are the times at which its request and its reply arrived, if they did.
    """

    time_ns: int | None
    kind: str
    node: str
    source: str
    text: str
    peer: str = ""
    reply: str = ""
    outcome: str = ""
    is_error: bool = False
    plain_text: str = ""
    plain_reply: str = ""
    arrived_ns: int | None = None
    answered_ns: int | None = None

    @classmethod
    def of(cls, raw: Mapping[str, Any]) -> Entry:
        """Parses the result of `to_json`. Raises KeyError, TypeError or ValueError if it is malformed."""
        fields: dict[str, Any] = {name: str(raw.get(name, "")) for name in _TEXT_FIELDS}
        fields |= {name: int(raw[name]) for name in ("arrived_ns", "answered_ns") if name in raw}
        return cls(time_ns=int(raw["time_ns"]), is_error=bool(raw.get("is_error")), **fields)

    def to_json(self) -> dict[str, Any]:
        """Returns the entry without its empty optional fields."""
        return {
            name: value
            for name, value in zip(self._fields, self, strict=True)
            if value or name not in self._field_defaults
        }


def printable_text(data: bytes) -> str:
    """Returns the printable parts of data in any protocol, on one line.

    `↵` stands for line breaks, and `·` for other bytes. A small big-endian integer that follows its 32-bit length is
    written as `«57»`, so that a search finds the parameters of binary protocols.
    """
    text = _INTEGER.sub(lambda found: f"«{int.from_bytes(found[found.lastindex or 0])}»".encode(), data)
    return _BINARY.sub("·", _LINE_BREAKS.sub("↵", text.decode("utf-8", "replace"))).strip("·↵")


def seconds(time_ns: int) -> str:
    return f"{time_ns / 1e9:.3f} s"


def duration(length_ns: int) -> str:
    return f"{length_ns / 1e6:.1f} ms" if length_ns < 1e9 else seconds(length_ns)
