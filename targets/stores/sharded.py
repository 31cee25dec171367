"""Sharded store: each key has one owner, and transactions across shards use two-phase commit.

The server is implemented in `targets.stores.servers.sharded`.
"""

from typing import Any

from splitbrain.harness.basics.options import integer, number
from splitbrain.harness.contracts.checker import Claim
from splitbrain.targets.stores.promises import FAULTS, bundled, promise, trial
from splitbrain.targets.toy import REGISTERS, TRANSACTIONS, Planted, Toy

SHARDS_MAX = 1_000


def sharded(
    *, shards: int = 20, rebalance_ms: float = 500, snapshot_records: int = 2000, bug: str | None = None
) -> Toy:
    """Sharded store: each key has one owner, and transactions across shards use two-phase commit.

    Args:
        shards: number of shards. The claim `contained` needs at least 20.
        rebalance_ms: how often a shard moves to another node, in milliseconds; 0 for never.
        snapshot_records: number of records after which the log is compacted into a snapshot.
        bug: name of a bug to plant.
    """
    options = {
        "shards": integer("sharded", "shards", shards, min=1, max=SHARDS_MAX),
        "rebalance_ms": round(number("sharded", "rebalance_ms", rebalance_ms, min=0, max=60_000)),
        "snapshot_records": integer("sharded", "snapshot_records", snapshot_records, min=1, max=1_000_000),
    }
    return bundled(
        "sharded",
        options,
        (*CLAIMS, CONTAINED) if shards >= SHARDS else CLAIMS,
        (*REGISTERS, *TRANSACTIONS),
        BUGS,
        TRIALS,
        variants=[_SNAPSHOTS],
    ).with_bug(bug)


SHARDS = 20
"""The minimum number of shards that spreads the load evenly.

With this many shards, no node owns more than 1.5 times the average number of shards. The bound holds for up to ten
nodes, even while shards move.
"""

CONTAINED = promise("sharded-contained", {"contained": {"times": 1.5, "after": 1}}, "kill", "pause", "power")

CLAIMS: tuple[Claim, ...] = (
    promise("sharded-linearizable", "linearizable", *FAULTS),
    promise("sharded-append-serializable", "strict-serializable", *FAULTS, workload="append"),
    promise("sharded-txn-serializable", "strict-serializable", *FAULTS, workload="txn"),
    promise("sharded-never-forks", "long-fork", *FAULTS, workload="long-fork"),
    promise("sharded-bank-keeps-money", "bank", *FAULTS, workload="bank"),
    promise("sharded-never-oversells", "no_oversell", *FAULTS, workload="checkout"),
    promise("sharded-keeps-orders", "no_lost_order", *FAULTS, workload="checkout"),
    promise("sharded-keeps-carts", "cart", *FAULTS, workload="cart"),
    promise("sharded-set-keeps", "set-full", *FAULTS, workload="set"),
    promise("sharded-lock-exclusive", "linearizable", *FAULTS, workload="lock"),
)

APPENDS: dict[str, Any] = {"keys": 6, "rate": 100, "length": 4}

_SNAPSHOTS = {"snapshot_records": 50}
"""Store options for frequent snapshots."""

TRIALS = (
    trial(
        "append",
        {"partition": {"interval": "1500ms"}, "kill": {"interval": "2s"}, "packet": {"interval": "2s"}},
        APPENDS,
        timeout="1s",
    ),
    trial(
        "append",
        {"kill": {"interval": "1s"}, "pause": {"interval": "1s"}},
        APPENDS,
        store=_SNAPSHOTS,
        timeout="1s",
    ),
    trial(
        "register",
        {"partition": {"interval": "1500ms"}, "disk": {"interval": "3s"}, "power": {"interval": "2s"}},
        {"keys": 10, "rate": 200},
        timeout="500ms",
    ),
    trial(
        "register",
        {"kill": {"interval": "3s"}, "pause": {"interval": "4s"}},
        {"keys": 20, "rate": 200},
        timeout="500ms",
    ),
)

LOST = ("lost-update", "incompatible-order", "G0", "G0-realtime", "G-single-item", "G-single-item-realtime")
"""Anomalies in which an acknowledged or observed write is lost."""

SKEWED = ("G-single-item", "G-single-item-realtime", "G-nonadjacent-item", "G-nonadjacent-item-realtime")
"""The read skew anomalies, in which the reads of a transaction do not come from one consistent state."""

BUGS = (
    Planted(
        "forgets-prepared",
        "an owner votes to commit before its part is durable, so a crash loses part of a committed transaction",
        LOST,
    ),
    Planted(
        "presumes-abort",
        "an owner in doubt aborts on its own, so half of a committed transaction is missing",
        LOST,
    ),
    Planted(
        "acknowledges-undecided",
        "a coordinator answers before the decision is logged, so an acknowledged transaction can be aborted",
        LOST,
    ),
    Planted(
        "goes-on-serving",
        "an owner keeps serving a shard after handing it over, so the shard has two owners and writes are lost",
        (*LOST, "stale-read", "non-linearizable"),
    ),
    Planted(
        "hands-over-too-soon",
        "a shard moves while transactions hold locks on its keys, so their writes stay on the old owner",
        LOST,
    ),
    Planted(
        "reads-without-locks",
        "reads take no locks, so a transaction can observe partial effects of other transactions",
        SKEWED,
    ),
    Planted(
        "reads-uncommitted",
        "a read returns prepared values before they are committed everywhere, or although they are aborted",
        ("G1a", "G1b", "G1c", *SKEWED),
    ),
    Planted(
        "locks-too-late",
        "a transaction releases its read locks before it writes, and overwrites updates made in between",
        LOST,
    ),
    Planted(
        "validates-writes-alone",
        "values that a transaction only reads are not checked at commit, so they may have changed",
        ("G2-item", "G2-item-realtime"),
    ),
    Planted(
        "involves-everybody",
        "every transaction involves all servers, so one unreachable server stops them all",
        ("spread",),
    ),
)
