"""The writer and reader of messages.jsonl, which holds the network messages sent around the time of each violation."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import islice
from typing import Any

from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.judging.messages.message import Message
from splitbrain.harness.judging.messages.tap import MESSAGES_MAX, Kept

FORMAT = 1
SCENES_MAX = 3
"""The maximum number of violations for which messages are saved. Violations of failed claims have priority."""


def lines(kept: Sequence[Kept], why: str = "") -> Iterator[str]:
    yield _line({"format": FORMAT} | ({"why": why} if why else {}))
    for number, one in enumerate(kept):
        anomaly, scene = one.scene.anomaly, one.scene
        yield _line(
            {"scene": number, "type": anomaly.type, "key": anomaly.key, "ops": list(anomaly.ops)}
            | {"start_ns": scene.start_ns, "end_ns": scene.end_ns}
            | {"left_out": one.left_out}
        )
        for message in one.messages:
            yield _line({"scene": number} | message.to_json())


def _line(value: Mapping[str, Any]) -> str:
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

        Ignores unknown fields, and any lines beyond the maximum number that splitbrain writes. Raises KeyError,
        TypeError or ValueError for a malformed line.
        """
        objects = (json.loads(line) for line in islice(text, 1 + SCENES_MAX * (1 + MESSAGES_MAX)))
        first = next(objects)
        if not 1 <= int(first["format"]) <= FORMAT:
            return cls(why=f"messages.jsonl has format {int(first['format'])}, but this version reads {FORMAT}")
        found: list[tuple[_Violation, list[Message], int]] = []
        for one in objects:
            if "source" in one:
                found[int(one["scene"])][1].append(Message.of(one))
            else:
                violation = str(one["type"]), one["key"], tuple(int(index) for index in one["ops"])
                found.append((violation, [], int(one["left_out"])))
        conversations = {violation: Conversation(messages, left_out) for violation, messages, left_out in found}
        return cls(conversations, str(first.get("why") or ""))
