"""Paxos without a leader (CASPaxos): a consistent key-value store that runs consensus separately for each key.

The server is implemented in `targets.stores.servers.paxos`.
"""

from splitbrain.harness.basics.options import number
from splitbrain.harness.contracts.checker import Claim
from splitbrain.targets.stores.promises import OFTEN, POWER, bundled, in_turn, promise, strict, trial
from splitbrain.targets.toy import REGISTERS, Planted, Toy


def paxos(*, round_ms: float = 400, bug: str | None = None) -> Toy:
    """Paxos without a leader (CASPaxos): a consistent key-value store that runs consensus separately for each key.

    Args:
        round_ms: how long a proposer waits for a majority, in milliseconds.
        bug: name of a bug to plant.
    """
    options = {"round_ms": number("paxos", "round_ms", round_ms, min=10, max=10_000)}
    return bundled(
        "paxos",
        options,
        CLAIMS,
        REGISTERS,
        BUGS,
        TRIALS,
        round_trips={"round_ms": 2},  # an answer and its sync must fit in a round
    ).with_bug(bug)


CLAIMS: tuple[Claim, ...] = (
    *strict("paxos", REGISTERS),
    promise(
        "paxos-majority-available",
        {"availability": {"min": 0.99, "side": "majority", "after": 2}},
        "partition",
        "clock",
    ),
)

LOAD = {"keys": 2, "rate": 200, "mix": {"read": 6, "write": 3, "cas": 1}}


TRIALS = (
    trial("register", {"partition": OFTEN, "kill": OFTEN, "pause": OFTEN, "clock": OFTEN}, LOAD),
    trial("register", {"packet": OFTEN, "disk": OFTEN, "power": POWER}, LOAD),
    *in_turn(
        *(
            trial(workload, {"partition": OFTEN, "kill": OFTEN}, {"rate": 50})
            for workload in REGISTERS
            if workload != "register"
        )
    ),
)

UNDONE = ("stale-read", "non-linearizable", "forked-cas")

BUGS = (
    Planted(
        "accepts-lower-ballots",
        "an acceptor accepts ballots lower than it promised, so two proposers succeed and one write is lost",
        UNDONE,
    ),
    Planted(
        "takes-any-accepted",
        "a proposer continues from the first state it receives, not that of the highest ballot, and undoes writes",
        UNDONE,
    ),
    Planted(
        "shared-ballots",
        "ballots do not contain the proposer's name, so two proposers can win the same ballot",
        UNDONE,
    ),
    Planted(
        "forgets-in-restart",
        "an acceptor forgets its promises and accepted values in a restart, so decided writes are lost",
        UNDONE,
    ),
    Planted(
        "flushes-later",
        "an acceptor answers before it syncs, so acknowledged writes are lost when a majority loses power",
        UNDONE,
    ),
    Planted(
        "reads-unfinished",
        "a read returns a value that is not decided yet and does not complete it, so the next read misses it",
        ("stale-read",),
    ),
    Planted(
        "tries-again-blindly",
        "a write that lost its ballot is retried although another proposer has completed it",
        ("aborted-read", *UNDONE),
    ),
)
