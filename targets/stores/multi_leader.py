"""Multi-leader replication: always available, with last-writer-wins conflict resolution.

The server is implemented in `targets.stores.servers.multi_leader`.
"""

from splitbrain.harness.basics.options import number
from splitbrain.harness.contracts.checker import Claim
from splitbrain.targets.stores.promises import FAULTS, SERVED_UNDER, bundled, in_turn, promise, trial
from splitbrain.targets.toy import EVERYTHING, TRANSACTIONS, Planted, Toy


def multi_leader(*, batch_ms: float = 5, gossip_ms: float = 400, bug: str | None = None) -> Toy:
    """Multi-leader replication: always available, with last-writer-wins conflict resolution.

    Args:
        batch_ms: how long a server collects changes before it sends them.
        gossip_ms: mean interval between anti-entropy exchanges, in milliseconds.
        bug: name of a bug to plant.
    """
    batch = number("multi-leader", "batch_ms", batch_ms, min=0, max=1_000)
    gossip = number("multi-leader", "gossip_ms", gossip_ms, min=10, max=60_000)
    options = {"batch_ms": batch, "gossip_ms": round(gossip)}
    return bundled("multi-leader", options, CLAIMS, EVERYTHING, BUGS, TRIALS).with_bug(bug)


AGREED_ON = (
    *("catalog", "dns", "set", "broadcast", "counter"),
    *("bank", "checkout", "chat", "timeline", "orders", "cart"),
)
"""The workloads that end by reading from every server. The list omits `register`, although it also ends this way."""

CLAIMS: tuple[Claim, ...] = (
    promise("multi-leader-converges", {"converges": {"within": 5}}, *FAULTS),
    promise("multi-leader-available", {"availability": {"min": 0.99}}, *SERVED_UNDER),
    *(
        promise(f"multi-leader-{workload}-available", {"availability": {"min": 0.99}}, *SERVED_UNDER, workload=workload)
        for workload in ("lock", "catalog", "dns", "shop", *TRANSACTIONS)
    ),
    *(
        promise(f"multi-leader-{workload}-converges", {"converges": {"within": 5}}, *FAULTS, workload=workload)
        for workload in AGREED_ON
    ),
    promise(
        "multi-leader-shop-pages-converge", {"converges": {"within": 5, "flow": "browse"}}, *FAULTS, workload="shop"
    ),
    promise("multi-leader-dns-loses-nothing", {"lost_writes": 0}, *FAULTS, workload="dns"),
    promise("multi-leader-dns-never-goes-back", "monotonic-reads", *SERVED_UNDER, workload="dns"),
    promise("multi-leader-posts-in-order", "posts_in_order", *FAULTS, workload="timeline"),
    promise("multi-leader-reads-its-writes", "read-your-writes", *(fault for fault in FAULTS if fault != "clock")),
)

CUTS_AND_CLOCKS = {"partition": {"interval": "3s"}, "clock": {"interval": "2s"}}

TRIALS = (
    trial(
        "register",
        {"partition": {"interval": "1500ms"}, "kill": {"interval": "1s"}, "packet": {"interval": "2s"}},
        {"keys": 20, "rate": 100},
        settle="6s",
    ),
    trial("dns", CUTS_AND_CLOCKS, {"names": 40, "rate": 100, "mix": {"read": 4, "write": 1}}, settle="6s"),
    *in_turn(
        *(
            trial(workload, CUTS_AND_CLOCKS, {"rate": 50}, settle="6s")
            for workload in ("register", "lock", "catalog", *TRANSACTIONS)
        )
    ),
)

BUGS = (
    Planted(
        "stamps-by-clock",
        "writes are stamped by the wall clock alone, so after it is set back newer writes lose to older ones",
        ("lost-write",),
    ),
    Planted(
        "reads-anywhere",
        "each read goes to a random server, so a later read can return an older value",
        ("monotonic-reads",),
    ),
    Planted(
        "digest-skips-groups",
        "servers compare only half of their keys, so lost updates of the other half are never repaired",
        ("divergent",),
    ),
    Planted(
        "ties-by-arrival",
        "ties between writes in the same second are broken by arrival order, so servers never converge",
        ("divergent", "read-your-writes"),
    ),
    Planted(
        "acknowledges-unsynced",
        "a write is acknowledged before it is synced to disk, so a restart can lose it",
        ("read-your-writes",),
    ),
    Planted(
        "restamps-on-restart",
        "a restarted server stamps its old data as new, so overwritten values come back",
        ("read-your-writes",),
    ),
)
