"""Planted bugs for the store with asynchronous replicas."""

from __future__ import annotations

from collections.abc import Awaitable

from splitbrain.harness.node import Body, RpcError
from splitbrain.harness.node.errors import TEMPORARILY_UNAVAILABLE
from splitbrain.targets.bundled.servers.async_replica import AsyncReplica
from splitbrain.targets.bundled.servers.raft_log import Entry


class KeepsItsTail(AsyncReplica):
    """A deposed primary that follows the new primary, but fails to undo its own unreplicated writes.

    Such writes are called errant transactions, and occurred in GitHub's failover of October 2018.
    """

    def contradicts(self, previous: int, entries: list[Entry]) -> bool:
        return False


class SkipsWhatItMissed(AsyncReplica):
    """A replica that skips missed log entries instead of fetching them.

    This resembles MySQL's `sql_replica_skip_counter`, or a replication stream that resumes at the wrong position.
    """

    def on_log(self, source: str, body: Body) -> Awaitable[None] | None:
        missing = body["previous"] - self.state.last_index
        if missing > 0:
            ours = [[body["previous_term"], None]] * missing
            self.take(self.state.last_index, ours, 0)
        return super().on_log(source, body)


class CutsUnsettled(AsyncReplica):
    """A server whose snapshots include writes that a failover can still undo.

    A deposed primary then keeps writes that it should roll back.
    """

    @property
    def settled(self) -> int:
        return self.commit


class RefusesWithoutPrimary(AsyncReplica):
    """A replica that rejects reads when it has no primary. Real-world example: Redis with `replica-serve-stale-data
    no`."""

    def on_read(self, source: str, body: Body) -> Body:
        if self.leader is None or self.now_ns() >= self.granted_until_ns:
            raise RpcError(TEMPORARILY_UNAVAILABLE, "the primary is gone")
        return super().on_read(source, body)
