"""Replicated data types (CRDTs): always available, causally ordered, and concurrent updates are merged.

The server is implemented in `targets.stores.servers.crdt`.
"""

from splitbrain.harness.basics.options import number
from splitbrain.harness.contracts.checker import Claim
from splitbrain.targets.stores.promises import FAULTS, OFTEN, SERVED_UNDER, bundled, in_turn, promise, trial
from splitbrain.targets.toy import Planted, Toy


def crdt(*, batch_ms: float = 5, gossip_ms: float = 200, bug: str | None = None) -> Toy:
    """Replicated data types (CRDTs): always available, causally ordered, and concurrent updates are merged.

    Args:
        batch_ms: how long a server collects changes before it sends them.
        gossip_ms: mean interval between anti-entropy exchanges, in milliseconds.
        bug: name of a bug to plant.
    """
    batch = number("crdt", "batch_ms", batch_ms, min=0, max=1_000)
    gossip = number("crdt", "gossip_ms", gossip_ms, min=10, max=60_000)
    options = {"batch_ms": batch, "gossip_ms": round(gossip)}
    return bundled("crdt", options, CLAIMS, WORKLOADS, BUGS, TRIALS).with_bug(bug)


WORKLOADS = (
    *("set", "counter", "broadcast", "chat", "cart", "register"),
    *("bank", "checkout", "timeline", "catalog", "dns"),
)
"""The workloads that fit the store's data types: sequences, a PN-counter, an observed-remove set and a register.

Only the register loses concurrent writes. No merge keeps `bank` from overdrawing, or `checkout` from overselling.
"""

CLAIMS: tuple[Claim, ...] = (
    promise("crdt-converges", {"converges": {"within": 5}}, *FAULTS),
    promise("crdt-counter-counts", "counter-final", *FAULTS, workload="counter"),
    promise("crdt-set-keeps", "set-final", *FAULTS, workload="set"),
    promise("crdt-broadcast-keeps", "set-final", *FAULTS, workload="broadcast"),
    promise("crdt-chat-keeps", "no_lost_message", *FAULTS, workload="chat"),
    promise("crdt-chat-causal", "causal_order", *FAULTS, workload="chat"),
    promise("crdt-cart-keeps", "cart", *FAULTS, workload="cart"),
    promise("crdt-bank-keeps-total", {"bank": {"negative_balances": True}}, *FAULTS, workload="bank"),
    promise("crdt-checkout-keeps", "no_lost_order", *FAULTS, workload="checkout"),
    promise("crdt-timeline-keeps", "no_lost_post", *FAULTS, workload="timeline"),
    promise("crdt-own-posts-seen", "own_posts_seen", *FAULTS, workload="timeline"),
    promise("crdt-posts-in-order", "posts_in_order", *(one for one in FAULTS if one != "clock"), workload="timeline"),
    # `causal` would not hold: it is causal memory, which a last-writer-wins register gives up in order to converge.
    promise("crdt-catalog-never-goes-back", "monotonic-reads", *FAULTS, workload="catalog"),
    promise("crdt-catalog-reads-its-writes", "read-your-writes", *FAULTS, workload="catalog"),
    promise("crdt-dns-loses-nothing", {"lost_writes": 0}, *FAULTS, workload="dns"),
    promise("crdt-dns-never-goes-back", "monotonic-reads", *FAULTS, workload="dns"),
    *(
        promise(f"crdt-{workload}-converges", {"converges": {"within": 5}}, *FAULTS, workload=workload)
        for workload in WORKLOADS
        if workload != "register"
    ),
    *(
        promise(f"crdt-{workload}-available", {"availability": {"min": 0.99}}, *SERVED_UNDER, workload=workload)
        for workload in WORKLOADS
    ),
)

NETWORK = {"partition": OFTEN, "packet": OFTEN, "clock": OFTEN}
CRASHES = {"partition": OFTEN, "kill": OFTEN, "pause": OFTEN}
LOSSES = {"partition": OFTEN, "disk": OFTEN, "power": OFTEN}

TRIALS = (
    trial("register", NETWORK, {"keys": 10, "rate": 60}, settle="4s"),
    trial("counter", CRASHES, {"keys": 5, "rate": 60}, settle="4s"),
    trial("counter", LOSSES, {"keys": 5, "rate": 60}, settle="4s"),
    trial("cart", CRASHES, {"keys": 5, "rate": 60}, settle="4s"),
    trial("cart", NETWORK, {"keys": 5, "rate": 60}, settle="4s"),
    *in_turn(
        *(
            trial(workload, LOSSES, {"rate": 60}, settle="4s")
            for workload in ("set", "broadcast", "chat", "bank", "checkout", "timeline", "catalog", "dns")
        )
    ),
)

BUGS = (
    Planted(
        "forgets-removals",
        "merging keeps an element that one server has removed, so removed elements come back",
        ("came-back", "divergent"),
    ),
    Planted(
        "compares-wrong-field",
        "merging two versions of a counter keeps the one with more subtractions and drops newer additions",
        ("below-bounds", "divergent"),
    ),
    Planted(
        "adds-again",
        "merging two versions of a counter adds them up instead of taking the greater, so updates count twice",
        ("above-bounds",),
    ),
    Planted(
        "drops-tombstones",
        "tombstones are deleted before every server has received them, so removed elements come back",
        ("came-back",),
    ),
)
