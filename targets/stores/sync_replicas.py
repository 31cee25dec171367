"""Primary with synchronous replicas: consistent, but one unreachable replica stops all writes.

The server is implemented in `targets.stores.servers.sync_replicas`.
"""

from splitbrain.harness.basics.options import integer, number
from splitbrain.harness.contracts.checker import Claim
from splitbrain.targets.stores.promises import bundled, in_turn, promise, strict, trial
from splitbrain.targets.toy import REGISTERS, TRANSACTIONS, Planted, Toy


def sync_replicas(
    *, batch_ms: float = 4, beat_ms: float = 60, snapshot_records: int = 1000, bug: str | None = None
) -> Toy:
    """Primary with synchronous replicas: consistent, but one unreachable replica stops all writes.

    Args:
        batch_ms: how long a server collects changes before it sends them.
        beat_ms: how often an idle primary contacts its replicas, in milliseconds.
        snapshot_records: number of records after which the log is compacted into a snapshot.
        bug: name of a bug to plant.
    """
    options = {
        "batch_ms": number("sync-replicas", "batch_ms", batch_ms, min=0, max=1_000),
        "beat_ms": round(number("sync-replicas", "beat_ms", beat_ms, min=1, max=100)),
        "snapshot_records": integer("sync-replicas", "snapshot_records", snapshot_records, min=1, max=1_000_000),
    }
    return bundled(
        "sync-replicas",
        options,
        CLAIMS,
        WORKLOADS,
        BUGS,
        TRIALS,
        variants=[SNAPSHOTS],
        refutable_claims=strict("sync-replicas", _WITHOUT_LOCAL_READS),
    ).with_bug(bug)


WORKLOADS = (*REGISTERS, *TRANSACTIONS)

_WITHOUT_LOCAL_READS = ("lock", *TRANSACTIONS)
"""The workloads whose operations all need every replica.

None of them succeeds during a partition, a pause or a disk fault, so no run with such a fault can pass. A kill or a
power loss is different, because it is tested by the operations after the restart.
"""

CLAIMS: tuple[Claim, ...] = (
    *strict("sync-replicas", [workload for workload in WORKLOADS if workload not in _WITHOUT_LOCAL_READS]),
    *strict("sync-replicas", _WITHOUT_LOCAL_READS, ("kill", "clock", "packet", "power")),
    promise("sync-replicas-unavailable", {"not": {"availability": {"min": 0.99, "side": "majority"}}}, "partition"),
)

SNAPSHOTS = {"snapshot_records": 40}
"""Store options for frequent snapshots, so that restarting servers often recover from a snapshot."""

MANY = {"keys": 60, "rate": 100}
"""Workload options with many keys.

While a server is down, a key can still be read as long as no write to that key is pending.
"""

TRIALS = (
    trial(
        "register",
        {
            "partition": {"interval": "1500ms"},
            "kill": {"interval": "3s"},
            "packet": {"interval": "2s"},
        },
        {"keys": 4, "rate": 150},
        store=SNAPSHOTS,
    ),
    *in_turn(
        *(
            trial("register", {family: {"interval": "2s"}}, MANY, timeout="500ms")
            for family in ("pause", "disk", "power")
        )
    ),
    trial("register", {"partition": {"interval": "3s"}}, {"rate": 50}),
    *in_turn(
        *(
            trial(workload, {"packet": {"interval": "2s"}, "clock": {"interval": "2s"}}, {"rate": 50})
            for workload in ("lock", "set", "append", "counter", "catalog")
        )
    ),
)

BUGS = (
    Planted(
        "waits-for-most",
        "a write is acknowledged once most replicas have it, and the others still return the old value",
        ("non-linearizable", "linearizable"),
    ),
    Planted(
        "reads-unacknowledged",
        "a replica returns writes that others may not have yet, so a later read elsewhere can return an older value",
        ("non-linearizable", "linearizable"),
    ),
)
