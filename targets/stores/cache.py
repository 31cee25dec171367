"""Caches in front of a primary: fast reads with bounded staleness.

The server is implemented in `targets.stores.servers.cache`.
"""

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.options import number
from splitbrain.harness.contracts.checker import Claim
from splitbrain.targets.stores.promises import FAULTS, OFTEN, bundled, in_turn, promise, trial
from splitbrain.targets.toy import Planted, Toy


def cache(*, ttl_ms: float = 1_000, stale_ms: float = 3_000, fetch_ms: float = 200, bug: str | None = None) -> Toy:
    """Caches in front of a primary: fast reads with bounded staleness.

    Args:
        ttl_ms: how long a cached copy is used without asking the primary, in milliseconds.
        stale_ms: maximum age of a copy that is served when the primary does not respond, in milliseconds.
        fetch_ms: how long a cache waits for the primary, in milliseconds.
        bug: name of a bug to plant.
    """
    options = {
        "ttl_ms": round(number("cache", "ttl_ms", ttl_ms, min=1, max=3_600_000)),
        "stale_ms": round(number("cache", "stale_ms", stale_ms, min=1, max=3_600_000)),
        "fetch_ms": round(number("cache", "fetch_ms", fetch_ms, min=1, max=60_000)),
    }
    if stale_ms < ttl_ms:
        raise UsageError(f"cache: stale_ms must be at least ttl_ms ({ttl_ms:g}), got {stale_ms:g}")
    return bundled(
        "cache",
        options,
        CLAIMS,
        WORKLOADS,
        BUGS,
        TRIALS,
        round_trips={"fetch_ms": 2},  # an answer and its sync must fit in a fetch
    ).with_bug(bug)


WORKLOADS = ("catalog", "dns", "read-write")

# Under packet loss or delay, the first read of a product may find neither a reachable primary nor a cached copy.
CLAIMS: tuple[Claim, ...] = tuple(
    claim
    for workload in WORKLOADS
    for claim in (
        promise(f"cache-{workload}-bounded", {"staleness": {"max": 3}}, *FAULTS, workload=workload),
        promise(f"cache-{workload}-fresh", {"staleness": {"max": 0.5}}, "clock", workload=workload),
        promise(f"cache-{workload}-converges", {"converges": {"within": 5}}, *FAULTS, workload=workload),
        promise(
            f"cache-{workload}-readable",
            {"availability": {"min": 0.9, "of": "read"}},
            "clock",
            "packet",
            workload=workload,
        ),
    )
)

LONG = {"interval": "6s", "grudges": ["primaries", "one", "halves"]}
LOAD = {"products": 40, "rate": 60}

TRIALS = (
    trial("catalog", {"clock": OFTEN}, LOAD),
    trial("catalog", {"partition": LONG, "clock": OFTEN}, LOAD, time="20s"),
    trial("catalog", {"kill": OFTEN, "pause": OFTEN}, LOAD),
    trial("catalog", {"disk": OFTEN, "power": OFTEN}, LOAD),
    *in_turn(
        trial("catalog", {"packet": OFTEN, "clock": OFTEN}, LOAD),
        trial("dns", {"packet": OFTEN, "clock": OFTEN}, {"names": 40, "rate": 60}),
        trial("read-write", {"packet": OFTEN, "clock": OFTEN}, {"keys": 40, "rate": 60}),
    ),
)

BUGS = (
    Planted(
        "not-invalidated",
        "the primary does not notify caches of writes, so they return overwritten values",
        ("stale-read",),
    ),
    Planted(
        "ages-by-wall-clock",
        "the age of a copy is measured by the wall clock, so setting the clock back delays its expiry",
        ("stale-read", "divergent"),
    ),
    Planted(
        "renews-stale",
        "a stale copy returned while the primary is unreachable counts as fresh, so it never expires",
        ("stale-read",),
    ),
)
