"""Base class for leaderless AP stores, in which every server accepts changes locally and replicates them later.

A subclass merges records in `take`. If the order of the records does not affect the result, all servers converge
despite lost messages (Demers et al., "Epidemic Algorithms for Replicated Database Maintenance", PODC 1987):

- *Replication* broadcasts each change once, without acknowledgement.
- *Anti-entropy* repairs losses. Each server periodically compares checksums of record groups with one peer, and the two
  exchange the groups that differ. Unlike with `gossip`, traffic grows with the differences, not the data size.

New records are appended to a journal, which is compacted to the current records.
"""

from __future__ import annotations

from json import dumps

from splitbrain.harness.node import Body, Host, Node
from splitbrain.targets.bundled.servers.groups import Groups, Record
from splitbrain.targets.bundled.servers.journal import Journal


class Epidemic(Node):
    """A server that replicates records.

    Changes are batched for `batch_ms`. `gossip_ms` is the mean interval between anti-entropy exchanges.
    """

    def __init__(self, host: Host, *, batch_ms: float, gossip_ms: int) -> None:
        super().__init__(host)
        self.held = Groups()
        """The records that this server persists and replicates. A subclass's `take` method adds records to this set."""
        self._journal = Journal(host.disk, "records.log", self.held.records)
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
        """Merges records from another server.

        The message may list `groups` whose checksums differ. This server then replies with the records from those
        groups that the sender lacks.
        """
        for record in body["records"]:
            if self.take(record):
                self._journal.append(record)  # no sync: anti-entropy resends a record lost in a crash
        if groups := body.get("groups"):
            theirs = {dumps(record) for record in body["records"]}
            ours = [record for record in self.held.of(groups) if dumps(record) not in theirs]
            if ours:
                self.send(source, {"type": "records", "records": ours})

    def _gossip_later(self) -> None:
        pause_ns = self._gossip_ns // 2 + self.random.randrange(self._gossip_ns)
        self.after(pause_ns / 1e9, self._gossip)

    def _gossip(self) -> None:
        if not self._journal.clean:
            self.spawn(self._journal.sync())
        if self.peers:
            self.send(self.random.choice(self.peers), {"type": "digest", "sums": self.held.sums})
        self._gossip_later()

    def on_digest(self, source: str, body: Body) -> None:
        """Compares a peer's checksums with this server's, and sends the peer each group of records that differs."""
        if groups := self.held.differing(body["sums"], self.random):
            records = list(self.held.of(groups))
            self.send(source, {"type": "records", "records": records, "groups": groups})
