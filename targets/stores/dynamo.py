"""Dynamo-style store: always available, and concurrent writes are kept as siblings.

The server is implemented in `targets.stores.servers.dynamo`.
"""

from splitbrain.harness.basics.options import number
from splitbrain.harness.contracts.checker import Claim
from splitbrain.targets.stores.promises import FAULTS, OFTEN, POWER, bundled, promise, trial
from splitbrain.targets.toy import Planted, Toy


def dynamo(*, gossip_ms: float = 200, bug: str | None = None) -> Toy:
    """Dynamo-style store: always available, and concurrent writes are kept as siblings.

    Args:
        gossip_ms: mean interval between anti-entropy exchanges, in milliseconds.
        bug: name of a bug to plant.
    """
    options = {"gossip_ms": number("dynamo", "gossip_ms", gossip_ms, min=10, max=60_000)}
    return bundled("dynamo", options, CLAIMS, ("siblings",), BUGS, TRIALS).with_bug(bug)


CLAIMS: tuple[Claim, ...] = (
    promise("dynamo-loses-nothing", "siblings", *FAULTS, workload="siblings"),
    promise("dynamo-converges", {"converges": {"within": 5}}, *FAULTS, workload="siblings"),
    promise("dynamo-available", {"availability": {"min": 0.99}}, "partition", "clock", "packet", workload="siblings"),
)

LOAD = {"keys": 8, "rate": 100}

TRIALS = (
    trial("siblings", {"partition": OFTEN, "packet": OFTEN, "clock": OFTEN}, LOAD, settle="5s"),
    trial("siblings", {"partition": OFTEN, "kill": OFTEN, "pause": OFTEN}, LOAD, settle="5s"),
    trial("siblings", {"disk": OFTEN, "power": POWER}, LOAD, settle="5s"),
)

BUGS = (
    Planted(
        "last-sibling-wins",
        "replicas keep only one sibling when they merge, so an acknowledged concurrent write is lost",
        ("lost-write",),
    ),
    Planted(
        "clock-not-merged",
        "a merge copies the siblings but not their vector clock, so replaced values come back",
        ("lost-write", "resurrected", "divergent"),
    ),
    Planted(
        "context-ignored",
        "a write also replaces siblings that its writer never read",
        ("lost-write",),
    ),
    Planted(
        "tombstones-dropped",
        "the clock of a removed key is deleted, so a replica that was unreachable brings removed values back",
        ("resurrected", "lost-write", "divergent"),
    ),
    Planted(
        "acknowledged-in-memory",
        "a write is acknowledged before it is durable on any server, so a crash loses it",
        ("lost-write",),
    ),
)
