"""Shop: a store that combines an always available product catalog with a consistent checkout.

The server is implemented in `targets.stores.servers.shop`.
"""

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.options import number
from splitbrain.harness.contracts.checker import Claim
from splitbrain.targets.stores.promises import FAULTS, OFTEN, bundled, promise, trial
from splitbrain.targets.toy import Planted, Toy


def shop(*, election_ms: float = 300, heartbeat_ms: float = 60, gossip_ms: float = 400, bug: str | None = None) -> Toy:
    """Shop: a store that combines an always available product catalog with a consistent checkout.

    Args:
        election_ms: the shortest election timeout.
        heartbeat_ms: how often an idle leader contacts the others, in milliseconds; at most a third of `election_ms`.
        gossip_ms: mean interval between anti-entropy exchanges, in milliseconds.
        bug: name of a bug to plant.
    """
    options = {
        "election_ms": round(number("shop", "election_ms", election_ms, min=10, max=60_000)),
        "heartbeat_ms": round(number("shop", "heartbeat_ms", heartbeat_ms, min=1, max=60_000)),
        "gossip_ms": round(number("shop", "gossip_ms", gossip_ms, min=10, max=60_000)),
    }
    if election_ms < 3 * heartbeat_ms:
        raise UsageError(f"shop: election_ms must be at least three times heartbeat_ms, got {election_ms:g}")
    return bundled(
        "shop",
        options,
        CLAIMS,
        ("shop",),
        BUGS,
        TRIALS,
        round_trips={"election_ms": 2},  # as in raft
    ).with_bug(bug)


CLAIMS: tuple[Claim, ...] = (
    promise(
        "shop-browsing-available",
        {"availability": {"min": 0.99, "flow": "browse"}},
        "partition",
        "clock",
        "packet",
        workload="shop",
    ),
    promise("shop-pages-converge", {"converges": {"within": 5, "flow": "browse"}}, *FAULTS, workload="shop"),
    promise("shop-pages-fresh", {"staleness": {"max": 2}}, "packet", workload="shop"),
    promise("shop-never-oversells", "no_oversell", *FAULTS, workload="shop"),
    promise("shop-keeps-orders", "no_lost_order", *FAULTS, workload="shop"),
    promise(
        "shop-majority-orders",
        {"availability": {"min": 0.99, "side": "majority", "after": 2, "flow": "checkout"}},
        "partition",
        "clock",
        workload="shop",
    ),
    promise(
        "shop-minority-cannot-order",
        {"not": {"availability": {"min": 0.1, "side": "minority", "after": 2, "flow": "checkout"}}},
        "partition",
        workload="shop",
    ),
)

CUTS = {"interval": "4s", "grudges": ["one", "majority", "primaries"]}
LOAD = {"products": 40, "items": 40, "rate": 60}

TRIALS = (
    trial("shop", {"partition": CUTS}, LOAD, time="16s", settle="4s"),
    trial("shop", {"packet": OFTEN}, LOAD, settle="4s"),
    trial("shop", {"partition": OFTEN, "kill": OFTEN, "packet": OFTEN}, LOAD, time="16s", settle="4s"),
    trial("shop", {"pause": OFTEN, "clock": OFTEN, "power": OFTEN}, LOAD, settle="4s"),
)

BUGS = (
    Planted(
        "sells-from-pages",
        "the stock is checked on the product page instead of in the checkout, so sold-out items are sold again",
        ("oversold",),
    ),
    Planted(
        "browses-through-checkout",
        "product pages also wait for the checkout, so browsing fails whenever ordering does",
        ("unavailable",),
    ),
    Planted(
        "orders-again",
        "an order that timed out is placed again although it may have succeeded, and so is booked twice",
        ("doubled-order",),
    ),
    Planted(
        "never-refreshed",
        "a server keeps showing the first version of a page, ignoring changes made on other servers",
        ("stale-read", "divergent"),
    ),
)
