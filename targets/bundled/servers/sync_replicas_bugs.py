"""Planted bugs for the store with synchronous replicas."""

from __future__ import annotations

from splitbrain.targets.bundled.servers.sync_replicas import SyncReplicas


class WaitsForMost(SyncReplicas):
    """A primary that acknowledges a write once a majority has stored it. However, every replica serves reads.

    A lagging replica therefore returns stale values. This is semi-synchronous replication, as with MySQL's
    `rpl_semi_sync_source_wait_for_replica_count`.
    """

    def held_by_all(self) -> int:
        return self.progress.held_by_majority(self.own)


class ReadsUnacknowledged(SyncReplicas):
    """A replica that lets reads see uncommitted writes.

    A client can then read a new value here, and later read an older value on another replica.

    Real-world example: dirty reads on synchronous standbys, as with PostgreSQL's `remote_apply`.
    """

    def is_unsure(self, key: str | int) -> bool:
        self.apply_upto(self.state.last_index)
        return False
