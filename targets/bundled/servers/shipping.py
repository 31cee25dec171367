"""Log shipping from a single leader to its followers.

- *Each leadership has a term.* Messages from an older term are rejected, and where two logs differ, the later leader's
  entries win (`RaftLog.store`). A follower's log is therefore always a prefix of some leader's log.
- *Messages* may be lost, duplicated and reordered. Each message is self-contained, and unacknowledged entries are
  resent after the next heartbeat.
- *The log is compacted.* A server periodically snapshots the *settled* entries, which are those that every later
  leader's log also contains. A follower that needs compacted entries receives the snapshot.

Subclasses choose the leader and supply the state machine (`ordered`).
"""

from __future__ import annotations

from collections.abc import Awaitable
from typing import Any

from splitbrain.harness.node import Body, Host, Node
from splitbrain.targets.bundled.servers.raft_log import Entry, RaftLog
from splitbrain.targets.bundled.servers.raft_peers import Peers
from splitbrain.targets.bundled.servers.raft_snapshot import Snapshot

ENTRIES_MAX = 256
"""Maximum number of entries in one message."""

HEARD_NS_MAX = 1_000_000_000
"""A follower is considered down if it has not responded for this long. The leader then sends it no snapshots."""


class Shipping(Node):
    """A server that replicates a log, as either leader or follower.

    A leader batches entries for `batch_ms`, and sends a heartbeat every `beat_ms`. The log is compacted after every
    `snapshot_records` journal records.
    """

    def __init__(self, host: Host, *, batch_ms: float = 4, beat_ms: int = 60, snapshot_records: int = 1000) -> None:
        super().__init__(host)
        self.state = RaftLog(host.disk, host.nodes)
        self.leader: str | None = None
        self.commit = 0
        """The index of the last entry that this server has applied."""
        self.progress = Peers(self.name)
        self.own = 0
        """The index up to which the leader's own log is durable."""
        self.opening = 0
        """The index of the first entry that the leader appended in its term."""
        self._batch_s = batch_ms / 1000
        self._beat_s = beat_ms / 1000
        self._snapshot_records = snapshot_records
        self._ship_pending = False

    async def start(self) -> None:
        await self.state.recover()
        self.rewind()
        self._beat()

    # Subclass hooks ---------------------------------------------------------------------------------------------------

    def conclude(self) -> None:
        """Called on the leader to apply the log entries that enough servers have stored."""
        raise NotImplementedError

    def take(self, previous: int, entries: list[Entry], commit: int) -> None:
        """Stores entries from the leader, starting at index `previous + 1`. Then applies any entries that are ready.

        The local log must match the leader's log up to `previous`.
        """
        raise NotImplementedError

    def rewind(self) -> None:
        """Resets the state machine to the snapshot, undoing all entries that were applied since the snapshot."""
        raise NotImplementedError

    @property
    def settled(self) -> int:
        """The highest log index that is safe from rollback, even if the leader changes.

        The log of every later leader is known to match this log up to that index.
        """
        return self.commit

    def learn_settled(self, index: int) -> None:
        """Called on a follower when the leader reports that entries up to `index` are safe from rollback."""

    def outcome_of_settled(self) -> Any:
        """Returns a JSON snapshot of the state machine at the log index `settled`. The snapshot is never modified."""
        raise NotImplementedError

    # Compaction -------------------------------------------------------------------------------------------------------

    def cut_if_long(self) -> None:
        """Schedules a compaction if the journal has grown enough.

        The compaction keeps all entries that could still be rolled back.
        """
        if self._is_long():
            self.spawn(self._cut())

    async def _cut(self) -> None:
        if self._is_long():
            index = self.settled
            term = self.state.term_at(index)
            await self.state.compact(Snapshot(index, term, self.nodes, self.outcome_of_settled()))

    def _is_long(self) -> bool:
        return self.state.grown >= self._snapshot_records and self.settled > self.state.snapshot.index

    @property
    def leads(self) -> bool:
        return self.leader == self.name

    # Leading ----------------------------------------------------------------------------------------------------------

    def lead(self) -> None:
        """Becomes leader of the current term, and appends a no-op.

        Followers drop entries that conflict with the no-op.
        """
        self.leader = self.name
        self.log(f"leads term {self.state.term}")
        self.progress.restart(self.nodes, self.state.last_index + 1, self.clock.monotonic())
        self.own = 0
        self.opening = self.state.append(None)
        self.ship(beat=True)

    def follow(self, term: int, leader: str | None) -> None:
        """Follows `leader`, and advances to `term` if it is later than the current term."""
        if term > self.state.term:
            self.state.enter(term, None)
        self.leader = leader

    def _beat(self) -> None:
        if self.leads:
            self.progress.retreat()
            self.ship(beat=True)
        self.after(self._beat_s, self._beat)

    def _ship_soon(self) -> None:
        if not self._ship_pending:
            self._ship_pending = True
            self.after(self._batch_s, self.ship)

    def ship(self, beat: bool = False) -> None:
        """Sends all new entries to every follower, and syncs the leader's own log in parallel."""
        self._ship_pending = False
        if not self.leads:
            return
        self.progress.round += 1
        self.progress.sent = self.state.last_index
        for peer, progress in self.progress.all.items():
            if beat or not progress.probing:
                self._send_log(peer)
        if self.own < self.state.last_index:
            self.spawn(self._sync_own(self.state.term, self.state.last_index))

    async def _sync_own(self, term: int, index: int) -> None:
        await self.state.sync()
        if self.leads and self.state.term == term:
            self.own = max(self.own, index)
            self.conclude()

    def _send_log(self, peer: str) -> None:
        progress, state = self.progress.all[peer], self.state
        body: Body = {"term": state.term, "round": self.progress.round}
        if progress.next <= state.snapshot.index:
            progress.skip_to(state.snapshot.index + 1)
            if self.clock.monotonic() - progress.heard_ns < HEARD_NS_MAX:
                self.send(peer, body | {"type": "snapshot", "snapshot": state.snapshot.to_json()})
                return
        previous = progress.next - 1
        entries = [] if progress.probing else state.slice(progress.next, ENTRIES_MAX)
        progress.next += len(entries)
        body |= {"type": "log", "commit": self.commit, "settled": self.settled}
        self.send(peer, body | {"previous": previous, "previous_term": state.term_at(previous), "entries": entries})

    def on_log_reply(self, source: str, body: Body) -> None:
        if body["term"] > self.state.term:
            self.follow(body["term"], None)
        elif self.leads and body["term"] == self.state.term:
            if self.progress.hear(source, body, self.clock.monotonic()):
                self._send_log(source)
            self.conclude()

    # Following --------------------------------------------------------------------------------------------------------

    def on_log(self, source: str, body: Body) -> Awaitable[None] | None:
        previous, entries = body["previous"], body["entries"]
        if self._refuses(source, body):
            return self._reply_to_log(source, body, previous, ok=False, next=0)
        if not self.state.agrees(previous, body["previous_term"]):
            return self._reply_to_log(source, body, previous, ok=False, next=self.state.back_up(previous))
        self.take(previous, entries, body["commit"])
        self.learn_settled(min(body["settled"], previous + len(entries)))
        return self._reply_to_log(source, body, previous, ok=True, next=previous + len(entries) + 1)

    def on_snapshot(self, source: str, body: Body) -> Awaitable[None] | None:
        """Installs a snapshot from the leader, if the snapshot extends beyond this server's `settled` index."""
        snapshot = Snapshot.from_json(body["snapshot"])
        if self._refuses(source, body):
            return self._reply_to_log(source, body, snapshot.index, ok=False, next=0)
        if snapshot.index > self.settled:
            self.state.install(snapshot)
            self.rewind()
        return self._reply_to_log(source, body, snapshot.index, ok=True, next=snapshot.index + 1)

    def _refuses(self, source: str, body: Body) -> bool:
        """Returns whether to reject a message because it is from an earlier term.

        If the message is accepted, this server becomes a follower of the sender.
        """
        if body["term"] < self.state.term:
            return True
        self.led_by(source, body["term"])
        return False

    def _reply_to_log(self, source: str, body: Body, previous: int, *, ok: bool, next: int) -> Awaitable[None] | None:
        reply = {"type": "log_reply", "term": self.state.term, "round": body["round"], "previous": previous}
        reply |= {"ok": ok, "next": next}
        if not self.state.clean:
            return self.promise(source, reply)
        self.send(source, reply)
        return None

    def led_by(self, leader: str, term: int) -> None:
        """Handles a message from `leader` by following that leader. `term` is the current term or a later one."""
        if term > self.state.term or self.leader != leader:
            self.follow(term, leader)

    async def promise(self, dest: str, body: Body) -> None:
        """Syncs the log, and then sends `body` to `dest`. Sends nothing if the term changed during the sync."""
        await self.state.sync()
        if self.state.term == body["term"]:
            self.send(dest, body)
