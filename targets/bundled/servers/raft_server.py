"""Raft log replication under a single leader. A subclass supplies the state machine.

Section numbers are as in `raft_election`. Design choices:

- *Messages* may be lost, duplicated and reordered. Each message is self-contained, no server blocks on a reply, and
  unacknowledged entries are resent after the next heartbeat.
- *A leader resigns if no majority responds* (diss. 6.2), so that its clients get errors instead of waiting. Each
  message to a follower also states whether that follower's replies are arriving. If the replies are not arriving, the
  follower does not treat the sender as a live leader.
- *The leader's own copy* of an entry counts once it is durable, and is written in parallel with the followers' copies
  (diss. 10.2.1).
- *A snapshot* of the committed state is taken after every `snapshot_records` journal records (`raft_log`). A follower
  that needs compacted entries receives the snapshot (7). The leader sends a snapshot only to a follower that has
  responded recently. Otherwise the snapshot would be resent to a crashed follower with every other heartbeat.
"""

from __future__ import annotations

from collections.abc import Awaitable
from typing import Any

from splitbrain.harness.node import Body, Host
from splitbrain.targets.bundled.servers.raft_election import FOLLOWER, LEADER, Voter
from splitbrain.targets.bundled.servers.raft_peers import Peers
from splitbrain.targets.bundled.servers.raft_snapshot import Snapshot

ENTRIES_MAX = 256
"""Maximum number of entries in one message."""


class RaftServer(Voter):
    """A Raft server without a state machine. A subclass supplies the state machine.

    The subclass overrides `applied`, `outcome`, `restored`, `confirmed` and `resigned`. The election timeout is between
    one and two times `election_ms`. An idle leader sends a heartbeat every `heartbeat_ms`, and a busy leader batches
    entries for `batch_ms`. The journal is compacted into a snapshot after every `snapshot_records` records.
    """

    def __init__(
        self,
        host: Host,
        *,
        election_ms: int = 300,
        heartbeat_ms: int = 60,
        batch_ms: float = 4,
        snapshot_records: int = 2000,
    ) -> None:
        super().__init__(host, election_ms=election_ms)
        self.commit = 0
        self._snapshot_records = snapshot_records
        self._heartbeat_s = heartbeat_ms / 1000
        self._batch_s = batch_ms / 1000
        self._peers = Peers(self.name)
        self._term_start = 0
        self._synced = 0
        self._round_wanted = 0
        self._flush_pending = False

    def applied(self, index: int, command: Any) -> None:
        """Called for each committed command, in log order. Not called for commands that are received in a snapshot."""

    def outcome(self) -> Any:
        """Returns the state machine's state as a JSON value that is never modified afterwards."""

    def restored(self, state: Any) -> None:
        """Restores the state machine from a snapshot.

        `state` was returned by `outcome`, on this server or on a peer.
        """

    def confirmed(self, round: int) -> None:
        """Called when a majority has answered the broadcast numbered `round`.

        The answers prove that no other server was leader when the broadcast was sent. All entries committed by earlier
        leaders have been applied by then (Raft paper, 5.4.2 and 8).
        """

    def may_stand(self) -> bool:
        """Returns whether this server may become a candidate.

        Returns true for a member. Also returns true for a removed server until the removal is committed, because the
        cluster may still need that server as leader (Ongaro's thesis, 4.2.2).
        """
        return self.name in self.state.members.latest or not self._members_committed

    def propose(self, command: Any) -> int:
        """Appends `command` to the leader's log, schedules replication, and returns the index of the new entry."""
        index = self.state.append(command)
        if self.state.members.since == index:
            self._peers.count(self.state.members.latest)
        self._flush_soon()
        return index

    def next_round(self) -> int:
        """Schedules a broadcast from the leader, and returns its round number."""
        self._flush_soon()
        self._round_wanted = self._peers.round + 1
        return self._round_wanted

    async def start(self) -> None:
        await super().start()
        self._begin_with_snapshot()

    # Following (5.3, 7) -----------------------------------------------------------------------------------------------

    def on_append(self, source: str, body: Body) -> Awaitable[None] | None:
        previous, entries = body["previous"], body["entries"]
        if not self._follows(source, body):
            return self._acknowledge(source, body, ok=False, next=0)
        if not self.state.agrees(previous, body["previous_term"]):
            return self._acknowledge(source, body, ok=False, next=self.state.back_up(previous))
        if entries:
            self.state.store(previous, entries)
        self._learn_commit(body["commit"], previous + len(entries))
        return self._acknowledge(source, body, ok=True, next=previous + len(entries) + 1)

    def on_snapshot(self, source: str, body: Body) -> Awaitable[None] | None:
        """Installs a snapshot from the leader, if the snapshot extends beyond this server's commit index."""
        if not self._follows(source, body):
            return self._acknowledge(source, body, ok=False, next=0)
        snapshot = Snapshot.from_json(body["snapshot"])
        if snapshot.index > self.commit:
            self.state.install(snapshot)
            self._begin_with_snapshot()
        return self._acknowledge(source, body, ok=True, next=snapshot.index + 1)

    def _follows(self, source: str, body: Body) -> bool:
        """Returns whether to accept a message. A message from an earlier term is rejected.

        If the message is accepted, this server becomes a follower of the sender.
        """
        term = body["term"]
        if term < self.state.term:
            return False
        if term > self.state.term or self.role != FOLLOWER:
            self.follow(term)
        if body["heard"]:
            self.led_by(source)
        return True

    def _acknowledge(self, source: str, body: Body, *, ok: bool, next: int) -> Awaitable[None] | None:
        reply = {"type": "append_reply", "term": self.state.term, "round": body["round"], "previous": body["previous"]}
        reply["ok"], reply["next"] = ok, next
        if not self.state.clean:
            return self.promise(source, reply)
        self.send(source, reply)
        return None

    def _begin_with_snapshot(self) -> None:
        snapshot = self.state.snapshot
        if snapshot.index:
            self.commit = snapshot.index
            self.restored(snapshot.state)

    def _learn_commit(self, commit: int, agreed: int) -> None:
        """Advances the commit index to `commit`, but not beyond `agreed`.

        `commit` is the leader's commit index. This log is known to match the leader's log up to the index `agreed`.
        """
        self._commit(min(commit, agreed))

    def _commit(self, upto: int) -> None:
        while self.commit < upto:
            self.commit = index = self.commit + 1
            self.applied(index, self.state.command_at(index))
        if self.state.grown >= self._snapshot_records:
            self.spawn(self.state.compact(self.take_snapshot()))

    def take_snapshot(self) -> Snapshot:
        return Snapshot(
            self.commit, self.state.term_at(self.commit), self.state.members.at(self.commit), self.outcome()
        )

    @property
    def _members_committed(self) -> bool:
        return self.state.members.since <= self.commit

    # Leading (5.3, 5.4) -----------------------------------------------------------------------------------------------

    def elected(self) -> None:
        """Becomes leader and appends a no-op.

        Committing the no-op also commits all earlier entries (Raft paper, 5.4.2 and 8).
        """
        self.role, self.leader = LEADER, self.name
        self.log(f"leads term {self.state.term}")
        self._peers.restart(self.state.members.latest, self.state.last_index + 1, self.clock.monotonic())
        self._synced = 0
        self._term_start = self.state.append(None)
        self._beat(self.state.term)

    def _beat(self, term: int) -> None:
        """Sends a heartbeat and probes stalled followers. If the leader has lost its majority, it resigns instead."""
        if self.role != LEADER or self.state.term != term:
            return
        if not self._peers.quorum_since(self.clock.monotonic() - 2 * self.election_ns):
            self.log(f"lost contact with a majority and resigns in term {term}")
            self.follow(term)
            return
        self._peers.retreat()
        self._flush(beat=True)
        self.after(self._heartbeat_s, lambda: self._beat(term))

    def _flush_soon(self) -> None:
        if not self._flush_pending:
            self._flush_pending = True
            self.after(self._batch_s, self._flush)

    def _flush(self, beat: bool = False) -> None:
        """Sends all new entries to every follower, in one message that also serves as a heartbeat."""
        self._flush_pending = False
        if self.role != LEADER:
            return
        self._peers.round += 1
        self._peers.sent = self.state.last_index
        for peer, progress in self._peers.all.items():
            if beat or not progress.probing:
                self._send_append(peer)
        if self._synced < self.state.last_index:
            self.spawn(self._sync_own(self.state.term, self.state.last_index))
        self._conclude()

    async def _sync_own(self, term: int, index: int) -> None:
        """Syncs the leader's log.

        The leader's copy counts towards a majority only once it is durable (Ongaro's thesis, 10.2.1).
        """
        await self.state.sync()
        if self.role == LEADER and self.state.term == term:
            self._synced = max(self._synced, index)
            self._conclude()

    def _send_append(self, peer: str) -> None:
        progress, state, round = self._peers.all[peer], self.state, self._peers.round
        heard = self.clock.monotonic() - progress.heard_ns < self.election_ns
        if progress.next <= state.snapshot.index:
            progress.skip_to(state.snapshot.index + 1)
            if heard:
                body: Body = {"term": state.term, "round": round, "heard": heard, "type": "snapshot"}
                self.send(peer, body | {"previous": state.snapshot.index, "snapshot": state.snapshot.to_json()})
                return
        previous = progress.next - 1
        entries = [] if progress.probing else state.slice(progress.next, ENTRIES_MAX)
        progress.next += len(entries)
        body = {
            "term": state.term,
            "round": round,
            "heard": heard,
            "type": "append",
            "previous": previous,
            "previous_term": state.term_at(previous),
            "entries": entries,
            "commit": self.commit,
        }
        self.send(peer, body)

    def on_append_reply(self, source: str, body: Body) -> None:
        if body["term"] > self.state.term:
            self.follow(body["term"])
        elif self.role == LEADER and body["term"] == self.state.term:
            if self._peers.hear(source, body, self.clock.monotonic()):
                self._send_append(source)
            self._conclude()

    def _conclude(self) -> None:
        """Commits the log up to the last entry that a majority has stored. That entry must be from the current term.

        See section 5.4.2 of the Raft paper.
        """
        if self.commit < self.state.last_index:
            index = self._peers.held_by_majority(self._synced)
            if index > self.commit and self.state.term_at(index) == self.state.term:
                self._commit(index)
            if self.name not in self.state.members.latest and self._members_committed:
                self.log(f"has left and resigns in term {self.state.term}")
                self.follow(self.state.term)
                return
        if self._round_wanted and self.commit >= self._term_start:
            round = self._peers.confirmed_round()
            self.confirmed(round)
            if round >= self._round_wanted:
                self._round_wanted = 0
