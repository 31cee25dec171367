"""Transactional outbox: branches accept orders at any time, and deliver them to a head office later.

The server is implemented in `targets.stores.servers.outbox`.
"""

from splitbrain.harness.basics.options import integer
from splitbrain.harness.contracts.checker import Claim
from splitbrain.targets.stores.promises import FAULTS, OFTEN, bundled, promise, trial
from splitbrain.targets.toy import Planted, Toy


def outbox(*, limit: int = 200, bug: str | None = None) -> Toy:
    """Transactional outbox: branches accept orders at any time, and deliver them to a head office later.

    Args:
        limit: number of orders that may wait for delivery at a branch; more are refused.
        bug: name of a bug to plant.
    """
    options = {"limit": integer("outbox", "limit", limit, min=1, max=1_000_000)}
    return bundled("outbox", options, CLAIMS, ("orders",), BUGS, TRIALS).with_bug(bug)


CLAIMS: tuple[Claim, ...] = (
    promise("outbox-orders-once", "exactly_once", *FAULTS, workload="orders"),
    promise("outbox-books-converge", {"converges": {"within": 5}}, *FAULTS, workload="orders"),
    promise("outbox-available", {"availability": {"min": 0.99}}, "partition", "clock", "packet", workload="orders"),
)

LATE = {"interval": "3s", "grudges": ["primaries", "one", "halves"]}
LONG = {"interval": "3s"}

CROWD = {"keys": 20, "rate": 600, "mix": {"order": 20, "read": 1}}
"""Workload options with a rate high enough to fill the branches' queues during a fault."""

TRIALS = (
    trial("orders", {"partition": LATE, "packet": OFTEN, "clock": OFTEN}, {"keys": 5, "rate": 40}, settle="4s"),
    trial("orders", {"partition": LATE, "kill": OFTEN, "pause": OFTEN}, {"keys": 5, "rate": 40}, settle="4s"),
    trial("orders", {"partition": LATE, "disk": OFTEN, "power": OFTEN}, {"keys": 5, "rate": 40}, settle="4s"),
    trial("orders", {"partition": LATE, "kill": LONG}, CROWD, settle="4s", time="6s"),
)

BUGS = (
    Planted(
        "accepts-before-durable",
        "an order is acknowledged before it is on disk, so a crash loses it",
        ("lost-order",),
    ),
    Planted(
        "books-again",
        "the head office counts an order twice when it is delivered again because the confirmation was lost",
        ("doubled-order",),
    ),
    Planted(
        "drops-oldest",
        "a full queue silently drops its oldest order, so an acknowledged order never arrives",
        ("lost-order",),
    ),
    Planted(
        "forgets-queue",
        "a restarted branch does not deliver the orders that were waiting on its disk",
        ("lost-order",),
    ),
)
