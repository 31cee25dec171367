"""Quorum reads and writes: a linearizable register store without a leader and without compare-and-set.

The server is implemented in `targets.stores.servers.quorum`.
"""

from typing import Any

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.options import flag, integer, number
from splitbrain.harness.contracts.checker import Claim
from splitbrain.targets.stores.promises import FAULTS, OFTEN, POWER, bundled, in_turn, promise, strict, trial
from splitbrain.targets.toy import Planted, Toy

REPLICAS_MAX = 100


def quorum(
    *,
    n: int | None = None,
    r: int | None = None,
    w: int | None = None,
    write_back: bool = True,
    round_ms: float = 300,
    bug: str | None = None,
) -> Toy:
    """Quorum reads and writes: a linearizable register store without a leader and without compare-and-set.

    The store is linearizable only if `r + w > n` and `write_back` is set. Its claims depend on these options.

    Args:
        n: number of replicas of each key; all nodes by default.
        r: number of replicas that must respond to a read (requires `n`); a majority by default.
        w: number of replicas that must acknowledge a write (requires `n`); a majority by default.
        write_back: whether a read first writes the value that it returns to `w` replicas.
        round_ms: interval between attempts to reach the replicas, in milliseconds.
        bug: name of a bug to plant.
    """
    options: dict[str, Any] = {"write_back": flag("quorum", "write_back", write_back), **sizes("quorum", n, r, w)}
    options["round_ms"] = number("quorum", "round_ms", round_ms, min=10, max=10_000)
    majority = (n or 0) // 2 + 1
    meets = n is None or (r or majority) + (w or majority) > n
    is_safe = meets and write_back
    claims = (SAFE if is_safe else STALE) + (LIVE if n is None else ())
    return bundled(
        "quorum",
        options,
        claims,
        WORKLOADS,
        BUGS,
        TRIALS,
        round_trips={"round_ms": 2},  # an answer and its sync must fit in a round
        refutable_claims=strict("quorum", ["register"]) if is_safe else (),
    ).with_bug(bug)


def sizes(store: str, n: int | None, r: int | None, w: int | None) -> dict[str, int]:
    """Returns the replica count `n` and the quorum sizes `r` and `w` as server options.

    Omits unset values. Raises `UsageError` if a value is invalid.
    """
    if n is None:
        if r is not None or w is not None:
            raise UsageError(
                f"{store}: {'w' if r is None else 'r'} can be set only together with n, the number of replicas"
            )
        return {}
    n = integer(store, "n", n, min=1, max=REPLICAS_MAX)
    parts = {name: size for name, size in (("r", r), ("w", w)) if size is not None}
    return {"n": n} | {name: integer(store, name, size, min=1, max=n) for name, size in parts.items()}


WORKLOADS = ("read-write", "register", "catalog", "dns")

SAFE: tuple[Claim, ...] = strict("quorum", ["read-write", "catalog", "dns"])
"""The claims that apply if read and write quorums overlap (R + W > N) and the option `write_back` is on.

The default mix of `register` has `cas`, which this store refuses, so no run with that mix can pass.
"""

STALE: tuple[Claim, ...] = (promise("quorum-stale", {"not": "linearizable"}, *FAULTS, workload="read-write"),)
"""The claims for settings that allow stale reads: either R + W <= N, or the option `write_back` is off."""

LIVE: tuple[Claim, ...] = (
    promise(
        "quorum-majority-available",
        {"availability": {"min": 0.99, "side": "majority", "after": 2}},
        "partition",
        "clock",
        workload="read-write",
    ),
)
"""The availability claims.

They apply only if every node stores every key. In that case, any majority of the nodes contains a quorum.
"""

LOAD = {"keys": 2, "rate": 250, "mix": {"read": 2, "write": 1}}
UNEVEN = {"interval": "1s", "jitter": "40ms", "loss": 0.4}
"""Options for heavy jitter and packet loss.

Under these faults, a read can see a write that has reached only some of the replicas.
"""

TRIALS = (
    trial("read-write", {"partition": OFTEN, "packet": UNEVEN, "clock": OFTEN}, LOAD),
    trial("read-write", {"kill": OFTEN, "pause": OFTEN}, LOAD),
    trial("read-write", {"disk": OFTEN, "power": POWER}, LOAD),
    *in_turn(*(trial(workload, {"partition": OFTEN, "kill": OFTEN}, {"rate": 50}) for workload in ("catalog", "dns"))),
    trial("register", {"partition": OFTEN, "kill": OFTEN}, LOAD | {"rate": 50}),
)

STALE_READ = ("stale-read",)

BUGS = (
    Planted(
        "reads-without-write-back",
        "a read does not write a partly written value back, so a later read can return the older one",
        STALE_READ,
    ),
    Planted(
        "quorums-that-miss",
        "W + R = N, so a read may miss every replica that has the last write",
        STALE_READ,
    ),
    Planted(
        "timestamps-by-clock",
        "timestamps come from the coordinator's clock, so a slow clock makes acknowledged writes invisible",
        (*STALE_READ, "non-linearizable"),
    ),
    Planted(
        "acknowledges-before-w",
        "a write is acknowledged after one replica's answer, so reads can miss it, and one failure loses it",
        STALE_READ,
    ),
    Planted(
        "takes-what-comes-last",
        "a replica keeps whatever arrives last, so reordered messages undo writes",
        (*STALE_READ, "non-linearizable"),
    ),
    Planted(
        "flushes-later",
        "a replica answers before it syncs, so acknowledged writes are lost when a majority loses power",
        STALE_READ,
    ),
)
