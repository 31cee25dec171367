"""Primary and backups with a lease: a consistent key-value store with automatic failover.

The server is implemented in `targets.stores.servers.primary_backup`.
"""

from typing import Any

from splitbrain.harness.basics.options import integer, number
from splitbrain.harness.contracts.checker import Claim
from splitbrain.targets.stores.promises import bundled, in_turn, promise, strict, trial
from splitbrain.targets.toy import REGISTERS, TRANSACTIONS, Planted, Toy


def primary_backup(
    *,
    lease_ms: float = 600,
    drift: float = 0.1,
    batch_ms: float = 4,
    beat_ms: float = 60,
    snapshot_records: int = 1000,
    bug: str | None = None,
) -> Toy:
    """Primary and backups with a lease: a consistent key-value store with automatic failover.

    Args:
        lease_ms: how long a primary's lease lasts.
        drift: safety margin for clock drift, as a fraction of the lease from 0 to 0.5; the primary stops this early.
        batch_ms: how long a server collects changes before it sends them.
        beat_ms: how often an idle primary contacts its replicas, in milliseconds.
        snapshot_records: number of records after which the log is compacted into a snapshot.
        bug: name of a bug to plant.
    """
    options = {
        "lease_ms": round(number("primary-backup", "lease_ms", lease_ms, min=50, max=60_000)),
        "drift": number("primary-backup", "drift", drift, min=0, max=0.5),
        "batch_ms": number("primary-backup", "batch_ms", batch_ms, min=0, max=1_000),
        "beat_ms": round(number("primary-backup", "beat_ms", beat_ms, min=1, max=lease_ms / 3)),
        "snapshot_records": integer("primary-backup", "snapshot_records", snapshot_records, min=1, max=1_000_000),
    }
    return bundled(
        "primary-backup",
        options,
        CLAIMS,
        WORKLOADS,
        BUGS,
        TRIALS,
        variants=[SNAPSHOTS],
        round_trips={"lease_ms": 4, "round_trip_ms": 1},  # a lease outlasts its claim and its first renewal
    ).with_bug(bug)


WORKLOADS = (*REGISTERS, *TRANSACTIONS)

CLAIMS: tuple[Claim, ...] = (
    *strict("primary-backup", WORKLOADS),
    promise(
        "primary-backup-fails-over", {"availability": {"min": 0.99, "side": "majority", "after": 2}}, "kill", "clock"
    ),
)

CUTS = {"interval": "2s", "grudges": ["one", "primaries", "primaries"]}

LOAD = {"keys": 3, "rate": 150, "mix": {"read": 6, "write": 2, "cas": 1}}

THREE: dict[str, Any] = {"nodes": 3, "concurrency": 18, "timeout": "500ms"}
"""Plan settings for a three-node cluster with many workers and a short request timeout.

Writes to an isolated primary block their workers. With these settings, enough workers stay free to send reads.
"""

SNAPSHOTS = {"snapshot_records": 40}
"""Store options for frequent snapshots. After one second of downtime, a server needs a snapshot to catch up."""

TRIALS = (
    trial(
        "register",
        {
            "partition": CUTS,
            "clock": {"interval": "500ms", "kinds": ["bump"], "max": "10m", "targets": ["one", "primaries"]},
        },
        LOAD,
        **THREE,
    ),
    trial(
        "register",
        {
            "partition": CUTS,
            "kill": {"interval": "1s", "targets": ["one", "primaries"]},
            "packet": {"interval": "2s"},
        },
        LOAD,
        store=SNAPSHOTS,
        **THREE,
    ),
    trial("register", {"kill": {"interval": "4s"}, "clock": {"interval": "4s"}}, {"rate": 50}, time="20s"),
    *in_turn(
        *(
            trial(workload, {"partition": {"interval": "2s"}, "kill": {"interval": "2s"}}, {"rate": 50})
            for workload in WORKLOADS
            if workload != "register"
        )
    ),
)

STALE = ("non-linearizable", "linearizable")

BUGS = (
    Planted(
        "wall-clock-lease",
        "leases are measured by the wall clock, so after a clock jump two servers lead and one returns stale values",
        STALE,
    ),
    Planted(
        "acknowledges-alone",
        "the primary acknowledges a write before any backup has it, so a failover loses it",
        STALE,
    ),
    Planted(
        "any-backup-takes-over",
        "the lease goes to the first backup that asks, so a lagging backup discards acknowledged writes",
        STALE,
    ),
    Planted(
        "never-gives-up",
        "a primary that is cut off ignores the end of its lease, and returns stale values while another one leads",
        STALE,
    ),
)
