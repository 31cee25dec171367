"""A recorder that saves the network messages related to given violations."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from heapq import heappush, heappushpop
from typing import Any, Protocol, runtime_checkable

from splitbrain.harness.judging.messages.message import BODY_CHARS_MAX, NAME_CHARS_MAX, Fate, Message
from splitbrain.harness.judging.messages.observer import MessageObserver
from splitbrain.harness.judging.messages.scene import Scene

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


@runtime_checkable
class Tapped(Protocol):
    """A cluster that can report its network messages."""

    def tap(self, tap: MessageObserver) -> None:
        """Reports all later messages to `tap`, without changing the run. Must be called before `run`."""
        ...
