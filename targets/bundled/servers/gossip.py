"""Push-based anti-entropy: every server periodically sends part of its state to a random peer.

The sender cycles through its keys in batches, and the receiver merges them. Order does not matter, and a lost batch is
resent in the next cycle (Demers et al., "Epidemic Algorithms for Replicated Database Maintenance", PODC 1987). Unlike
`epidemic`, this module compares no checksums, so traffic grows with the data size. That suits thousands of keys, but
not millions.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from splitbrain.harness.node import Node
from splitbrain.targets.bundled.servers.journal import Journal

KEYS_MAX = 100
"""Maximum number of keys in one message."""


class Gossip:
    """A timer that sends gossip messages to other servers. The mean interval between messages is `pause_ms`.

    A message has the form `{"type": "gossip", "items": [...]}`. The callback `items` returns the JSON values to send,
    in a stable order. Sending a message also syncs `journal`. Otherwise received records would accumulate in memory on
    a server that gets no client requests.
    """

    def __init__(self, node: Node, items: Callable[[], Sequence[Any]], pause_ms: float, journal: Journal) -> None:
        self._node = node
        self._journal = journal
        self._items = items
        self._pause_s = pause_ms / 1000
        self._place = 0

    def start(self) -> None:
        self._node.after(self._pause_s * (0.5 + self._node.random.random()), self._push)

    def _push(self) -> None:
        if not self._journal.clean:
            self._node.spawn(self._journal.sync())
        items = self._items()
        if items and self._node.peers:
            self._place = self._place if self._place < len(items) else 0
            part = items[self._place : self._place + KEYS_MAX]
            self._place += KEYS_MAX
            self._node.send(self._node.random.choice(self._node.peers), {"type": "gossip", "items": part})
        self.start()
