"""Planted bugs for the primary-backup store."""

from __future__ import annotations

from splitbrain.targets.bundled.servers.primary_backup import PrimaryBackup


class WallClockLease(PrimaryBackup):
    """A server that times leases with the wall clock, so a clock jump can produce two primaries. Real-world example:
    lock services based on `gettimeofday`."""

    def now_ns(self) -> int:
        return self.clock.wall()


class AcknowledgesAlone(PrimaryBackup):
    """A primary that acknowledges a write before any backup has stored it. A failover can then lose the write.

    Real-world example: MySQL and PostgreSQL with asynchronous standbys and automatic failover.
    """

    def safe_upto(self) -> int:
        return self.own


class AnyBackupTakesOver(PrimaryBackup):
    """A server that grants the lease even to a candidate whose log is out of date.

    Entries that the new primary lacks are deleted everywhere. Real-world example: unclean leader election, the default
    in Kafka before 0.11.
    """

    def may_grant(self, term: int, last: list[int]) -> bool:
        return self.now_ns() >= self.granted_until_ns and term > self.state.term


class NeverGivesUp(PrimaryBackup):
    """A primary that serves reads without checking its lease, even after another primary is elected. Real-world
    example: split brain on failover, as in Elasticsearch before 2.0."""

    def holds_lease(self) -> bool:
        return self.leads
