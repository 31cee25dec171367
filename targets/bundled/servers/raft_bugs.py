"""Planted bugs for the Raft store. Each overrides one method."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterator, Sequence
from typing import Any

from splitbrain.harness.node import Body, Host
from splitbrain.targets.bundled.servers.machine import Command, Registers
from splitbrain.targets.bundled.servers.raft import Raft
from splitbrain.targets.bundled.servers.raft_election import FOLLOWER
from splitbrain.targets.bundled.servers.raft_log import Entry, RaftLog
from splitbrain.targets.bundled.servers.raft_peers import Peers, Progress


class StaleLeaderReads(Raft):
    """A leader that serves reads from its local state without confirming that it is still the leader.

    Real-world example: etcd and Consul, 2014.
    """

    def _read(self, key: str | int) -> Awaitable[Body]:
        answer: asyncio.Future[Body] = asyncio.get_running_loop().create_future()
        answer.set_result(self._registers.read(key))
        return answer


class UnsyncedPromises(Raft):
    """A server that votes and acknowledges entries before they are durable, like any store with fsync disabled."""

    def __init__(self, host: Host, **options: Any) -> None:
        super().__init__(host, **options)
        self.state = _UnsyncedLog(host.disk, host.nodes)


class _UnsyncedLog(RaftLog):
    async def sync(self) -> None:
        asyncio.get_running_loop().create_task(super().sync()).add_done_callback(lambda task: task.cancelled())

    @property
    def clean(self) -> bool:
        return True


class CommitsOldTerms(Raft):
    """A follower that commits entries without checking that they match the leader's log.

    The follower adopts the leader's commit index, and so can apply a deposed leader's entries. Figure 2 of the Raft
    paper limits the commit index to the "index of last new entry", which implementations often overlook.
    """

    def _learn_commit(self, commit: int, agreed: int) -> None:
        self._commit(min(commit, self.state.last_index))


class TruncatesForOldMessages(Raft):
    """A follower that truncates its log on every append. A delayed message can then delete acknowledged entries.

    Section 5.3 of the Raft paper truncates only on a conflict.
    """

    def __init__(self, host: Host, **options: Any) -> None:
        super().__init__(host, **options)
        self.state = _EagerlyTruncated(host.disk, host.nodes)


class _EagerlyTruncated(RaftLog):
    def store(self, previous: int, entries: list[Entry]) -> None:
        self._cut(max(previous, self.snapshot.index) + 1)
        super().store(previous, entries)


class AppliesRepeats(Raft):
    """A server that applies duplicate commands.

    If a write is delivered twice, the duplicate can restore a value that was overwritten in the meantime.
    """

    def __init__(self, host: Host, **options: Any) -> None:
        super().__init__(host, **options)
        self._registers = _NoMemory()


class _NoMemory(Registers):
    def apply(self, command: Command) -> Body:
        return self._do(*command[2:])


class VotesTwice(Raft):
    """A follower that votes for every candidate, so a term can have two leaders.

    Section 5.2 of the Raft paper allows one vote per term.
    """

    def on_vote(self, source: str, body: Body) -> Awaitable[None]:
        if self.role == FOLLOWER:
            self.state.voted_for = None
        return super().on_vote(source, body)


class ForgetsVotes(Raft):
    """A server that forgets its term and vote when it restarts.

    The server reverts to the term of its last log entry. It can then vote twice in a term, or help a deposed leader to
    commit. Figure 2 of the Raft paper requires the term and vote to be persistent.
    """

    def __init__(self, host: Host, **options: Any) -> None:
        super().__init__(host, **options)
        self.state = _TermInMemory(host.disk, host.nodes)


class _TermInMemory(RaftLog):
    async def recover(self) -> None:
        await super().recover()
        self.term, self.voted_for = self.last[0], None


class SnapshotsWithoutMemory(Raft):
    """A server whose snapshots omit the deduplication table.

    As a result, some servers apply a duplicate command and others skip it.
    """

    def outcome(self) -> Any:
        return {**super().outcome(), "done": [], "forgotten": {}}


class SnapshotsWithoutTail(Raft):
    """A server that discards too much when it compacts its journal: it also drops the entries after the snapshot.

    A restart then loses those entries, even if they were acknowledged.
    """

    def __init__(self, host: Host, **options: Any) -> None:
        super().__init__(host, **options)
        self.state = _CutTooFar(host.disk, host.nodes)


class _CutTooFar(RaftLog):
    def _state(self) -> Iterator[list[Any]]:
        return (record for record in super()._state() if record[0] != "entry")


class CountsWhoLeft(Raft):
    """A leader that still counts removed servers as voters. It can then commit without a majority of the members."""

    def __init__(self, host: Host, **options: Any) -> None:
        super().__init__(host, **options)
        self._peers = _CountsNonMembers(host.name)


class _CountsNonMembers(Peers):
    def count(self, members: Sequence[str]) -> None:
        self._members = members

    def _of_majority(self, of: Callable[[Progress], int], own: int) -> int:
        return sorted((own, *map(of, self.all.values())))[-(len(self._members) // 2 + 1)]


class DeafLeader(Raft):
    """A leader that does not resign when it stops receiving responses.

    If it can send but not receive, it stays leader and prevents the election of a working leader. Real-world example:
    etcd at Cloudflare, November 2020.
    """

    def _send_append(self, peer: str) -> None:
        self._peers.all[peer].heard_ns = self.clock.monotonic()
        super()._send_append(peer)
