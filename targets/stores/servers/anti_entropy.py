"""Anti-entropy for the leaderless stores: by comparing digests (`Epidemic`), or by pushing keys (`Gossip`)."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Iterator, Sequence
from hashlib import blake2b
from random import Random
from typing import Any

from splitbrain.harness.node import Body, Host, Node
from splitbrain.targets.stores.servers.journal import Journal

# Checksummed groups of records, which let two servers find their differences without sending all records.
#
# A group's checksum is the XOR of its records' checksums. The result is independent of order, and an update takes
# constant time. A CRC would not work as the record checksum: CRCs are linear, so equal changes to two records would
# cancel out.

Record = list[Any]
"""A record, which is the unit of replication between servers. Records are never modified in place."""

GROUPS = 64

RECORDS_MAX = 1_000
"""Maximum number of records in one message. A group that exceeds this limit is sent whole, in its own message."""


class Groups:
    """The latest version of each named record, partitioned into checksummed groups."""

    def __init__(self) -> None:
        self.sums = [0] * GROUPS
        self._groups: list[dict[str, tuple[int, Record]]] = [{} for _ in range(GROUPS)]

    def put(self, name: str, record: Record) -> None:
        group = _hash(name) % GROUPS
        self._forget(group, name)
        checksum = _hash(json.dumps(record))
        self.sums[group] ^= checksum
        self._groups[group][name] = checksum, record

    def drop(self, name: str) -> None:
        self._forget(_hash(name) % GROUPS, name)

    def records(self) -> Iterator[Record]:
        return self.of(range(GROUPS))

    def of(self, groups: Sequence[int]) -> Iterator[Record]:
        return (record for group in groups for _, record in self._groups[group].values())

    def differing(self, sums: Sequence[int], random: Random) -> list[int]:
        """Returns the groups whose checksums differ from a peer's. The result is limited to fit in one message.

        The groups are chosen at random, so that every group is eventually repaired.
        """
        different = [group for group in range(GROUPS) if self.sums[group] != sums[group]]
        random.shuffle(different)
        size = 0
        for count, group in enumerate(different):
            size += len(self._groups[group])
            if count and size > RECORDS_MAX:
                return different[:count]
        return different

    def _forget(self, group: int, name: str) -> None:
        checksum, _ = self._groups[group].pop(name, (0, None))
        self.sums[group] ^= checksum


def _hash(text: str) -> int:
    return int.from_bytes(blake2b(text.encode(), digest_size=6).digest(), "big")


# Base class for leaderless AP stores, in which every server accepts changes locally and replicates them later.
#
# A subclass merges records in `take`. If the order of the records does not affect the result, all servers converge
# despite lost messages (Demers et al., "Epidemic Algorithms for Replicated Database Maintenance", PODC 1987):
#
# - *Replication* broadcasts each change once, without acknowledgement.
# - *Anti-entropy* repairs losses. Each server periodically sends a digest of its state to one peer, which replies with
#   what differs. Unlike with `Gossip`, traffic grows with the differences, not the data size.
#
# New records are appended to a journal, which is compacted to the current records.


class Epidemic(Node):
    """A server that replicates records.

    Changes are batched for `batch_ms`. `gossip_ms` is the mean interval between anti-entropy exchanges.
    """

    def __init__(self, host: Host, *, batch_ms: float, gossip_ms: int) -> None:
        super().__init__(host)
        self._journal = Journal(host.disk, "records.log", self.records)
        self._batch_s = batch_ms / 1000
        self._gossip_ns = gossip_ms * 1_000_000
        self._outbox: list[Record] = []

    async def start(self) -> None:
        for record in self._journal.recover():
            self.take(record)
        await self._journal.sync()
        self._gossip_later()

    def take(self, record: Record) -> bool:
        """Merges `record` into the local state, and returns whether the state changed."""
        raise NotImplementedError

    def records(self) -> Iterable[Record]:
        """Returns records from which `take` restores the whole state."""
        raise NotImplementedError

    def digest(self) -> Body:
        """Returns a summary of the state, which a peer's `on_digest` compares with its own."""
        raise NotImplementedError

    def change(self, record: Record) -> None:
        """Applies a local change and queues the record for replication. Call `harden` to make the change durable."""
        if self.take(record):
            self._journal.append(record)
            if not self._outbox:
                self.after(self._batch_s, self._replicate)
            self._outbox.append(record)

    async def harden(self) -> None:
        """Waits until all records accepted so far are durable on this server."""
        await self._journal.sync()

    def _replicate(self) -> None:
        outbox, self._outbox = self._outbox, []
        for peer in self.peers:
            self.send(peer, {"type": "records", "records": outbox})

    def on_records(self, source: str, body: Body) -> None:
        """Merges records from another server."""
        for record in body["records"]:
            if self.take(record):
                self._journal.append(record)  # no sync: anti-entropy resends a record lost in a crash

    def _gossip_later(self) -> None:
        pause_ns = self._gossip_ns // 2 + self.random.randrange(self._gossip_ns)
        self.after(pause_ns / 1e9, self._gossip)

    def _gossip(self) -> None:
        if not self._journal.clean:
            self.spawn(self._journal.sync())
        if self.peers:
            self.send(self.random.choice(self.peers), {"type": "digest", **self.digest()})
        self._gossip_later()


class Checksummed(Epidemic):
    """A server whose records are independent of each other. Two servers exchange the groups whose checksums differ."""

    def __init__(self, host: Host, *, batch_ms: float, gossip_ms: int) -> None:
        super().__init__(host, batch_ms=batch_ms, gossip_ms=gossip_ms)
        self.held = Groups()
        """The records that this server persists and replicates. A subclass's `take` method adds records to this set."""

    def records(self) -> Iterable[Record]:
        return self.held.records()

    def digest(self) -> Body:
        return {"sums": self.held.sums}

    def on_records(self, source: str, body: Body) -> None:
        """Merges records. If the message lists `groups`, replies with their records that the sender lacks."""
        super().on_records(source, body)
        if groups := body.get("groups"):
            theirs = {json.dumps(record) for record in body["records"]}
            ours = [record for record in self.held.of(groups) if json.dumps(record) not in theirs]
            if ours:
                self.send(source, {"type": "records", "records": ours})

    def on_digest(self, source: str, body: Body) -> None:
        """Compares a peer's checksums with this server's, and sends the peer each group of records that differs."""
        if groups := self.held.differing(body["sums"], self.random):
            records = list(self.held.of(groups))
            self.send(source, {"type": "records", "records": records, "groups": groups})


# Push-based anti-entropy: every server periodically sends part of its state to a random peer.
#
# The sender cycles through its keys in batches, and the receiver merges them. Order does not matter, and a lost batch
# is resent in the next cycle (Demers et al., "Epidemic Algorithms for Replicated Database Maintenance", PODC 1987).
# Unlike `Epidemic`, this class compares no digests, so traffic grows with the data size. That suits thousands of
# keys, but not millions.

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
