"""Statistics on the messages that simulated nodes exchange during a run."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Mapping
from typing import Any

from splitbrain.harness.judging.messages import Fate, Message

KINDS_MAX = 256
"""The limit on distinct message types, since a store can use arbitrary type names."""

TIMES_MAX = 32
"""Maximum number of send times recorded for each message type."""


class MessageCounts:
    """A `MessageObserver` that counts the messages between nodes, but does not store the messages.

    The observer records the count and the first send times of each message type. The observer also records which pairs
    of types arrived consecutively at a node.
    """

    def __init__(self, nodes: Collection[str]) -> None:
        self.kinds: Counter[str] = Counter()
        self.pairs: set[tuple[str, str]] = set()
        self.times_ns: dict[str, list[int]] = {}
        self._nodes = frozenset(nodes)
        self._last: dict[str, str] = {}

    def caller(self) -> None:
        """Returns None, because the messages of clients are not counted."""

    def sent(
        self,
        source: str,
        dest: str,
        body: Mapping[str, Any],
        now_ns: int,
        process: int | None = None,
        request: Mapping[str, Any] | None = None,
    ) -> Message | None:
        """Counts a message between two nodes. Ignores messages from and to clients."""
        if source not in self._nodes or dest not in self._nodes:
            return None
        kind = str(body.get("type", ""))
        if kind not in self.times_ns:
            if len(self.times_ns) >= KINDS_MAX:
                return None
            self.times_ns[kind] = []
        self.kinds[kind] += 1
        self.pairs.add((self._last.get(dest, ""), kind))
        self._last[dest] = kind
        if len(times := self.times_ns[kind]) < TIMES_MAX:
            times.append(now_ns)
        return None

    def ended(self, message: Message, now_ns: int, fate: Fate, faults: Iterable[str] = ()) -> None:
        """Does nothing. This method is never called, because `sent` always returns None."""

    def rare(self, kinds: int) -> list[int]:
        """Returns up to two send times for each of the rarest message types. `kinds` is the number of types.

        The times are read from the cluster's clock.
        """
        rarest = sorted(self.kinds, key=lambda kind: (self.kinds[kind], kind))[:kinds]
        return [at_ns for kind in rarest for at_ns in self.times_ns[kind][-2:]]
