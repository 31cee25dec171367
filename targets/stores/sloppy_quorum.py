"""Sloppy quorums with hinted handoff: always available, but reads can be stale.

The server is implemented in `targets.stores.servers.sloppy_quorum`.
"""

from typing import Any

from splitbrain.harness.basics.options import number
from splitbrain.harness.contracts.checker import Claim
from splitbrain.targets.stores.promises import FAULTS, OFTEN, SERVED_UNDER, bundled, promise, trial
from splitbrain.targets.stores.quorum import sizes
from splitbrain.targets.toy import Planted, Toy


def sloppy_quorum(
    *, n: int = 3, r: int | None = None, w: int | None = None, handoff_ms: float = 300, bug: str | None = None
) -> Toy:
    """Sloppy quorums with hinted handoff: always available, but reads can be stale.

    Args:
        n: number of replicas of each key.
        r: number of responses that a read waits for; a majority of `n` by default.
        w: number of confirmations that a write waits for; a majority of `n` by default.
        handoff_ms: interval between attempts to hand hinted writes off to their replicas, in milliseconds.
        bug: name of a bug to plant.
    """
    options: dict[str, Any] = dict(sizes("sloppy-quorum", n, r, w))
    options["handoff_ms"] = number("sloppy-quorum", "handoff_ms", handoff_ms, min=10, max=60_000)
    return bundled(
        "sloppy-quorum",
        options,
        CLAIMS,
        ("read-write", "dns", "catalog"),
        BUGS,
        TRIALS,
        round_trips={"round_trip_ms": 1},  # the server derives its timeout from it
    ).with_bug(bug)


CLAIMS: tuple[Claim, ...] = (
    promise("sloppy-quorum-stale", {"not": "linearizable"}, *FAULTS, workload="read-write"),
    promise("sloppy-quorum-dns-loses-nothing", {"lost_writes": 0}, *FAULTS, workload="dns"),
    *(
        claim
        for workload in ("read-write", "dns", "catalog")
        for claim in (
            promise(
                f"sloppy-quorum-{workload}-available", {"availability": {"min": 0.99}}, *SERVED_UNDER, workload=workload
            ),
            promise(f"sloppy-quorum-{workload}-converges", {"converges": {"within": 5}}, *FAULTS, workload=workload),
        )
    ),
)
"""The store's guarantees.

The `dns` workload must not lose any update, because each name has only one writer.
"""

ALONE = {"interval": "3s", "grudges": ["one", "halves", "random"]}
"""Partition options that often isolate one server. That server must then store writes for the other replicas."""

CRASHES = {"interval": "1s", "targets": ["one", "majority", "all"]}
"""Options for frequent crashes. The aim is to crash a server while it holds writes for an unreachable replica."""

NAMES = {"names": 100, "rate": 60, "mix": {"read": 2, "write": 1}}
"""Workload options with many DNS names.

Most names get their last update long before the run ends, so no later write hides a lost update.
"""

TRIALS = (
    trial("read-write", {"partition": OFTEN, "packet": OFTEN, "clock": OFTEN}, {"keys": 10, "rate": 100}, settle="5s"),
    trial("dns", {"partition": ALONE, "kill": CRASHES}, NAMES, settle="5s"),
    trial("dns", {"partition": ALONE, "pause": OFTEN}, NAMES, settle="5s"),
    trial("dns", {"partition": ALONE, "disk": OFTEN, "power": OFTEN}, NAMES, settle="5s"),
)

BUGS = (
    Planted(
        "hints-in-memory",
        "hints are kept in memory only, so a crash loses writes that only stand-in servers hold",
        ("lost-write",),
    ),
    Planted(
        "hints-sent-once",
        "a hint is deleted when it is sent, not when it is confirmed, so a partition loses it",
        ("lost-write",),
    ),
    Planted(
        "hints-never-sent",
        "hints are never handed over, so replicas miss what was written while they were unreachable",
        ("divergent",),
    ),
)
