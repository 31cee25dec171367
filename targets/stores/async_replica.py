"""Primary with asynchronous replicas: always readable, but a failover can lose acknowledged writes.

The server is implemented in `targets.stores.servers.async_replica`.
"""

from splitbrain.harness.basics.options import integer, number
from splitbrain.harness.contracts.checker import Claim
from splitbrain.targets.stores.promises import FAULTS, bundled, promise, trial
from splitbrain.targets.toy import TRANSACTIONS, Planted, Toy


def async_replica(
    *,
    lease_ms: float = 600,
    batch_ms: float = 4,
    beat_ms: float = 60,
    snapshot_records: int = 1000,
    bug: str | None = None,
) -> Toy:
    """Primary with asynchronous replicas: always readable, but a failover can lose acknowledged writes.

    Args:
        lease_ms: how long a primary's lease lasts.
        batch_ms: how long a server collects changes before it sends them.
        beat_ms: how often an idle primary contacts its replicas, in milliseconds.
        snapshot_records: number of records after which the log is compacted into a snapshot.
        bug: name of a bug to plant.
    """
    options = {
        "lease_ms": round(number("async-replica", "lease_ms", lease_ms, min=50, max=60_000)),
        "batch_ms": number("async-replica", "batch_ms", batch_ms, min=0, max=1_000),
        "beat_ms": round(number("async-replica", "beat_ms", beat_ms, min=1, max=lease_ms / 3)),
        "snapshot_records": integer("async-replica", "snapshot_records", snapshot_records, min=1, max=1_000_000),
    }
    return bundled(
        "async-replica",
        options,
        CLAIMS,
        ("register", "lock", *TRANSACTIONS),
        BUGS,
        TRIALS,
        variants=[SNAPSHOTS],
        round_trips={"lease_ms": 4, "round_trip_ms": 1},  # as in primary-backup
    ).with_bug(bug)


CLAIMS: tuple[Claim, ...] = (
    promise("async-replica-converges", {"converges": {"within": 5}}, *FAULTS),
    promise(
        "async-replica-readable",
        {"availability": {"min": 0.99, "side": "minority", "of": "read"}},
        "partition",
        "clock",
    ),
    promise("async-replica-not-linearizable", {"not": "linearizable"}, *FAULTS),
)

SNAPSHOTS = {"snapshot_records": 50}
"""Store options for frequent snapshots.

With these options, a server that was unreachable for a second or two needs a snapshot to catch up.
"""

CUTS = ["halves", "bridge", "one_way", "primaries", "primaries", "primaries"]
"""The partition shapes for tests. Half of the entries isolate the primary.

An isolated primary keeps accepting writes, and loses those writes when it rejoins.
"""

TRIALS = (
    trial(
        "register",
        {
            "partition": {"interval": "2s", "grudges": CUTS},
            "kill": {"interval": "2s"},
            "packet": {"interval": "2s"},
        },
        {"keys": 60, "rate": 100},
        settle="6s",
        timeout="500ms",
        store=SNAPSHOTS,
    ),
    trial(
        "register",
        {"partition": {"interval": "3s", "grudges": ["one", "majority"]}},
        {"keys": 60, "rate": 100},
        timeout="500ms",
    ),
)

BUGS = (
    Planted(
        "keeps-its-tail",
        "a deposed primary keeps writes that only it had applied, so servers hold different values permanently",
        ("divergent",),
    ),
    Planted(
        "skips-what-it-missed",
        "a replica that missed log entries continues with the next one, so servers hold different values permanently",
        ("divergent",),
    ),
    Planted(
        "cuts-unsettled",
        "a server compacts entries that are not yet settled, so a deposed primary keeps unreplicated writes",
        ("divergent",),
    ),
    Planted(
        "refuses-without-primary",
        "a replica that has lost its primary refuses reads, although it could answer them",
        ("unavailable",),
    ),
)
