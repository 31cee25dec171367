"""Raft: a consistent key-value store whose servers elect a leader and replicate one log.

The server is implemented in `targets.stores.servers.raft`.
"""

import asyncio
from collections.abc import Sequence
from typing import Any

from splitbrain.harness.basics.errors import NodeError, UsageError
from splitbrain.harness.basics.options import integer, number
from splitbrain.harness.contracts.checker import Claim
from splitbrain.harness.contracts.client import Failed, Indeterminate
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.interpreter.clients import rpc_call
from splitbrain.targets.stores.promises import FAULTS, bundled, in_turn, promise, strict, trial
from splitbrain.targets.toy import EVERYTHING, Planted, Toy, leaders


def raft(
    *,
    election_ms: float = 300,
    heartbeat_ms: float = 60,
    batch_ms: float = 4,
    snapshot_records: int = 2000,
    bug: str | None = None,
) -> Toy:
    """Raft: a consistent key-value store whose servers elect a leader and replicate one log.

    Args:
        election_ms: the shortest election timeout.
        heartbeat_ms: how often an idle leader contacts the others, in milliseconds; at most a third of `election_ms`.
        batch_ms: how long a server collects changes before it sends them.
        snapshot_records: number of records after which the log is compacted into a snapshot.
        bug: name of a bug to plant.
    """
    election = number("raft", "election_ms", election_ms, min=10, max=60_000)
    heartbeat = number("raft", "heartbeat_ms", heartbeat_ms, min=1, max=60_000)
    batch = number("raft", "batch_ms", batch_ms, min=0, max=1_000)
    snapshot = integer("raft", "snapshot_records", snapshot_records, min=1, max=1_000_000)
    if election < 3 * heartbeat:
        raise UsageError(f"raft: election_ms must be at least three times heartbeat_ms, got {election:g}")
    options = {"election_ms": round(election), "heartbeat_ms": round(heartbeat), "batch_ms": batch}
    options["snapshot_records"] = snapshot
    return bundled(
        "raft",
        options,
        CLAIMS,
        EVERYTHING,
        BUGS,
        TRIALS,
        variants=[SNAPSHOTS],
        membership=RaftMembership(),
        round_trips={"election_ms": 2},  # a vote must return before the next election
    ).with_bug(bug)


CLAIMS: tuple[Claim, ...] = (
    *strict("raft", EVERYTHING, (*FAULTS, "membership")),
    promise(
        "raft-majority-available",
        {"availability": {"min": 0.99, "side": "majority", "after": 2}},
        "partition",
        "clock",
    ),
)

KILLS = {"interval": "1500ms", "targets": ["minority", "majority", "all", "primaries"]}

UNRULY = {"duplicate": 0.5, "reorder": 0.5, "behaviours": ["duplicate", "reorder"], "targets": "all"}

CONTENDED = {"election_ms": 150, "heartbeat_ms": 50}
"""Store options that make several candidates compete. The election timeout is close to the message delay."""

UNSETTLED = {
    "pause": {"interval": "500ms", "targets": ["primaries", "one"]},
    "partition": {"interval": "400ms", "grudges": ["primaries", "primaries", "one"], "when": "election"},
    "kill": {"interval": "150ms", "targets": ["followers", "one"], "when": "election"},
    "packet": {"interval": "3s", "behaviours": ["delay"], "delay": "30ms", "jitter": "20ms", "targets": "all"},
}
"""Faults that disrupt elections.

Leaders are paused. A new leader is often isolated before its first message is delivered. The voters are often restarted
right after they have voted.
"""

SNAPSHOTS = {"snapshot_records": 40}
"""Store options for frequent snapshots. After one second of downtime, a server needs a snapshot to catch up."""

TRIALS = (
    trial(
        "append",
        {
            "kill": {"interval": "600ms", "targets": ["one", "minority", "all"]},
            "packet": {"interval": "1s", "behaviours": ["duplicate"], "duplicate": 0.7, "targets": "all"},
        },
        {"keys": 4, "rate": 60},
        store={"snapshot_records": 15, "batch_ms": 0},
        timeout="500ms",
        time="10s",
    ),
    trial(
        "register",
        {
            "partition": {"interval": "1s", "grudges": ["primaries", "one"]},
            "packet": {"interval": "1s", **UNRULY},
        },
        {"keys": 4, "rate": 200},
        store={"batch_ms": 0},
        nodes=3,
        timeout="500ms",
    ),
    trial("register", {"partition": {"interval": "3s", "grudges": ["one_way", "bridge"]}}, {"rate": 30}, time="32s"),
    *in_turn(
        trial(
            "register",
            {
                "partition": {"interval": "1s", "grudges": ["primaries", "one", "halves"]},
                "packet": {"interval": "2s", "behaviours": ["duplicate", "reorder", "loss"]},
            },
            {"keys": 4, "rate": 200},
            store=SNAPSHOTS,
            time="16s",
        ),
        trial(
            "register",
            {"kill": KILLS, "packet": {"interval": "1s"}},
            {"keys": 4, "rate": 100},
            store=SNAPSHOTS,
            timeout="500ms",
        ),
    ),
    trial(
        "append",
        UNSETTLED,
        {"keys": 8, "rate": 200, "length": 2},
        store=CONTENDED,
        nodes=3,
        timeout="500ms",
        time="24s",
    ),
    *in_turn(
        trial(
            "append",
            {
                "kill": {"interval": "600ms", "targets": ["primaries"]},
                "packet": {
                    "interval": "3s",
                    "behaviours": ["delay"],
                    "delay": "100ms",
                    "jitter": "20ms",
                    "targets": "all",
                },
            },
            {"keys": 8, "rate": 200, "length": 2},
            store=CONTENDED,
            timeout="500ms",
            time="10s",
        ),
        trial(
            "register",
            {
                "membership": {"interval": "3s", "patience": "3s", "targets": "one"},
                "partition": {"interval": "1s", "grudges": ["halves", "majority"]},
            },
            {"keys": 4, "rate": 100},
            store=SNAPSHOTS,
            nodes=6,
            timeout="500ms",
            time="20s",
        ),
    ),
    *in_turn(
        *(
            trial(
                workload,
                {"partition": {"interval": "2s"}, "kill": {"interval": "2s"}, "packet": {"interval": "2s"}},
                {"rate": 50},
                store=SNAPSHOTS,
            )
            for workload in EVERYTHING
            if workload != "register"
        )
    ),
)

BUGS = (
    Planted(
        "stale-leader-reads",
        "a leader answers reads without checking that it still leads, so a deposed one returns stale values",
        ("non-linearizable", "linearizable"),
    ),
    Planted(
        "unsynced-promises",
        "servers acknowledge votes and entries before they are durable, so a restart loses them",
        ("non-linearizable", "linearizable", "strict-serializable", "set-full"),
    ),
    Planted(
        "commits-old-terms",
        "a follower commits entries of a deposed leader's term, so servers hold different values",
        ("non-linearizable", "linearizable", "strict-serializable", "set-full"),
    ),
    Planted(
        "truncates-for-old-messages",
        "a follower truncates its log for a delayed message, and loses entries it has acknowledged",
        ("non-linearizable", "linearizable", "strict-serializable", "set-full"),
    ),
    Planted(
        "applies-repeats",
        "a command that the network delivered twice is applied twice, so an overwritten value comes back",
        ("non-linearizable", "linearizable", "duplicate-elements", "strict-serializable"),
        needs_repeats=True,
    ),
    Planted(
        "votes-twice",
        "a server votes for every candidate that asks, even twice in a term, so a term can have two leaders",
        ("non-linearizable", "linearizable", "strict-serializable", "set-full"),
    ),
    Planted(
        "forgets-votes",
        "a restart resets the term and the vote to those in the log, so a server can vote twice in a term",
        ("non-linearizable", "linearizable", "strict-serializable", "set-full"),
    ),
    Planted(
        "snapshots-without-memory",
        "snapshots omit which commands were applied, so a duplicate that arrives later is applied again",
        ("non-linearizable", "linearizable", "duplicate-elements", "strict-serializable", "set-full"),
        needs_repeats=True,
    ),
    Planted(
        "snapshots-without-tail",
        "compacting the journal to a snapshot also deletes entries that were acknowledged after it",
        ("non-linearizable", "linearizable", "duplicate-elements", "strict-serializable", "set-full"),
    ),
    Planted(
        "counts-who-left",
        "a removed server still counts towards majorities, so a leader can commit without a majority of members",
        ("non-linearizable", "linearizable"),
    ),
    Planted(
        "deaf-leader",
        "a leader that can send but not receive stays leader, so no client is served while the partition lasts",
        ("unavailable", "availability"),
    ),
)


# Membership changes for the Raft store: servers leave and join a running cluster.
#
# A server that has left keeps running and forwards requests to the leader. It rejoins with all of its data.

CHANGE_S_MAX = 5.0
"""Timeout for a membership change, including the time that a joining server needs to catch up."""

LOOK_S = 0.2
LOOKS_MAX = 5
"""Maximum number of attempts to find the leader."""


class RaftMembership:
    """The Raft store's implementation of `harness.contracts.target.Membership`."""

    async def members(self, cluster: Cluster) -> Sequence[str]:
        """Asks the leader for the current members.

        Before the leader responds, a majority must confirm its leadership.
        """
        try:
            answer = await _call_leader(cluster, {"type": "members"})
        except (Failed, Indeterminate) as problem:
            raise NodeError(f"raft did not report its members: {problem.error['text']}") from problem
        return [name for name in cluster.nodes if name in answer["members"]]

    async def leave(self, cluster: Cluster, node: str) -> None:
        """Removes `node` from the cluster and waits until the change is committed."""
        await _call_leader(cluster, {"type": "leave", "node": node})

    async def join(self, cluster: Cluster, node: str) -> None:
        """Adds `node` to the cluster and waits until the change is committed."""
        await _call_leader(cluster, {"type": "join", "node": node})


async def _leader(cluster: Cluster) -> str:
    """Returns the leader, waiting for an election if necessary. Raises `Failed` if no leader appears in time."""
    for _ in range(LOOKS_MAX):
        if found := await leaders(cluster):
            return found[0]
        await asyncio.sleep(LOOK_S)
    raise Failed({"type": "no-leader", "text": "no node reports being the leader"})


async def _call_leader(cluster: Cluster, body: dict[str, Any]) -> dict[str, Any]:
    leader = await _leader(cluster)
    try:
        connection = await cluster.connect(leader)
    except OSError as problem:
        raise Failed({"type": "unreachable", "text": str(problem)}) from problem
    try:
        async with asyncio.timeout(CHANGE_S_MAX):
            return await rpc_call(connection, body)
    except TimeoutError as late:
        error = {"type": "timeout", "text": f"{leader} did not answer {body['type']} within {CHANGE_S_MAX:g} s"}
        raise Indeterminate(error) from late
    finally:
        await connection.close()
