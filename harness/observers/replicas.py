"""Compares the replicas of all nodes after the final reads.

Clients read from one node at a time, and later writes can hide a lost write. Replicas that remain different after all
writes have stopped reveal such a loss.
"""

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import partial
from itertools import count, takewhile
from typing import Any

from splitbrain.harness.basics.errors import NodeError
from splitbrain.harness.contracts import target
from splitbrain.harness.contracts.abilities import probing
from splitbrain.harness.contracts.client import Client
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.protocol import PERMITTED_LOSS
from splitbrain.harness.contracts.target import Target
from splitbrain.harness.history import operation
from splitbrain.harness.history.events import PROBE_TIMEOUT_S
from splitbrain.harness.history.faults import phase_marks
from splitbrain.harness.history.history import History
from splitbrain.harness.impact.losses import survivors
from splitbrain.harness.interpreter.direct_reads import Reads, client_of, node_of, read_copy, readers_of, reads_of
from splitbrain.harness.interpreter.journal import Journal
from splitbrain.harness.plans.experiment import Experiment, patience_s, stated_bound_s
from splitbrain.harness.verdicts.failovers import retired_nodes

TRIES = 20
PAUSE_S = 0.25
"""The replicas are compared up to `TRIES` times, `PAUSE_S` seconds apart.

The last writes may still be in flight, so the comparison is repeated until all nodes respond and agree.
"""

LAG_S_MAX = 60.0
LAG_PAUSE_S = 5.0
"""If a run may be extended, replicas that differ are compared every `LAG_PAUSE_S` for up to `LAG_S_MAX` seconds.

Some systems repair a replica's log by one entry per round trip. After a long partition, such a replica lags for a
minute or more, although it has not diverged.
"""

DIFFERENT_MAX = 20
"""The maximum number of differences between replicas to record."""

TEXT_CHARS_MAX = 200

Copies = Mapping[str, Mapping[str, str] | None]
"""The replica of each node, or None for a node that did not respond."""


async def compare_replicas(
    target: Target, cluster: Cluster, *, may_extend: bool = False, nodes: Sequence[str] = (), patience_s: float = 0
) -> dict[str, Any]:
    """Compares the replicas of `nodes`, or of all nodes, and returns the last comparison as a value for the history.

    If `may_extend` is true, replicas that differ get more time to converge. They always get `patience_s`.
    """
    assert target.replica is not None, "only scheduled for replicated targets"
    clock, nodes = asyncio.get_running_loop(), nodes or cluster.nodes
    until_s, patient_until_s = clock.time() + LAG_S_MAX, clock.time() + patience_s
    for tries in count(1):
        held = await asyncio.gather(*(target.replica(cluster, node) for node in nodes))
        copies = dict(zip(nodes, map(_without_payloads, held), strict=True))
        compared = comparison(copies)
        is_pending = compared["different"] or (compared["unanswered"] and tries < TRIES)
        is_over = clock.time() >= until_s if may_extend else tries >= TRIES
        if not is_pending or (is_over and clock.time() >= patient_until_s):
            break
        await asyncio.sleep(PAUSE_S if tries < TRIES else LAG_PAUSE_S)
    if compared["different"]:
        members = await _members(target, cluster)
        compared = comparison({node: copy if node in members else None for node, copy in copies.items()})
    return {**compared, "tries": tries}


def _without_payloads(copy: Mapping[str, str] | None) -> Mapping[str, str] | None:
    return (
        {key: operation.shorten_payloads(text) for key, text in copy.items()}
        if copy and operation.uses_payloads()
        else copy
    )


async def _members(target: Target, cluster: Cluster) -> Sequence[str]:
    """Returns the current members of the cluster, or all nodes if the membership is unknown.

    A node that failed to rejoin is left out, because such a node receives no writes.
    """
    membership = target.membership
    try:
        return await membership.members(cluster) if membership else cluster.nodes
    except NodeError:
        return cluster.nodes


def comparison(copies: Copies, *, is_sharded: bool = False) -> dict[str, Any]:
    """Compares the replicas of the nodes that responded.

    Returns the number of entries on which the nodes agree, and each node's value for the entries that differ. If
    the data `is_sharded`, an entry is compared only among the nodes that have it.
    """
    answered = {node: copy for node, copy in copies.items() if copy is not None}
    holders = Counter(name for copy in answered.values() for name in copy)
    names = [name for name, number in holders.items() if number > 1 or not is_sharded]
    different = differing(answered, is_sharded=is_sharded)
    return {
        "answered": list(answered),
        "unanswered": [node for node in copies if node not in answered],
        "same": len(names) - len(different),
        "different": {name: _shown(_texts(answered, name, is_sharded)) for name in different[:DIFFERENT_MAX]},
        "left_out": len(different[DIFFERENT_MAX:]),
    }


def differing(answered: Mapping[str, Mapping[str, str]], *, is_sharded: bool) -> list[str]:
    """Returns the names of the entries on which the nodes disagree."""
    names = dict.fromkeys(name for copy in answered.values() for name in copy)
    return [name for name in names if len(set(_texts(answered, name, is_sharded).values())) > 1]


def _texts(answered: Mapping[str, Mapping[str, str]], name: str, is_sharded: bool) -> dict[str, str | None]:
    """Returns each replica's value for the key `name`, or None for a replica that should have the key and lacks it."""
    return {node: copy.get(name) for node, copy in answered.items() if name in copy or not is_sharded}


def _shown(texts: Mapping[str, str | None]) -> dict[str, str | None]:
    """Shortens long values to the text around the first difference."""
    letters = zip(*(text for text in texts.values() if text is not None), strict=False)
    common = sum(1 for _ in takewhile(lambda at: len(set(at)) == 1, letters))
    start = max(common - TEXT_CHARS_MAX // 2, 0)
    return {node: None if text is None else _cut(text, start) for node, text in texts.items()}


def _cut(text: str, start: int) -> str:
    if len(text) <= TEXT_CHARS_MAX:
        return text
    end = start + TEXT_CHARS_MAX
    return ("..." if start else "") + text[start:end] + ("..." if end < len(text) else "")


# Compares the replicas of a target that has no dump of them, by reading every key from every server.
#
# The reads are not operations of the history, so a standby that lags counts against no claim about the primary.

_PAUSE_S_MAX = 8.0
"""The pauses double up to this length. It bounds the time for which a run goes on after the copies agree."""

_STILL_S = 10.0
"""Copies that have changed within this time are still catching up. Standbys commonly retry every 5 or 10 s."""


async def compare_copies(
    experiment: Experiment, cluster: Cluster, copies: target.Copies, history: History
) -> dict[str, Any]:
    """Reads the copies until they agree or their time is over, and returns the comparison for the history."""
    plan = experiment.plan
    allowed_s = max([patience_s(experiment), *(stated_bound_s(claim.expect) or 0 for claim in experiment.claims)])
    waited_ns = history[len(history) - 1].time - phase_marks(history)["settle"].time
    readers, reads = readers_of(experiment, copies, history), dict(reads_of(history))
    timeout_s = max(plan.timeout, PROBE_TIMEOUT_S)
    compare = partial(compare_by_reads, reads=reads, overtime_s=allowed_s, timeout_s=timeout_s)
    compared = await compare(readers, left_s=allowed_s - waited_ns / 1e9)
    has_agreed = not (compared["different"] or compared["errors"])
    if not has_agreed and (detached := await detached_servers(experiment, cluster, history, readers, reads, timeout_s)):
        compared = await compare({server: make for server, make in readers.items() if server not in detached}, left_s=0)
        compared |= {"unread": detached | compared["unread"], "detached": list(detached)}
    retired = dict.fromkeys(retired_nodes(history), "it was retired when a standby was promoted")
    compared["unread"] = {**copies.unread, **retired, **compared["unread"]}
    return {**compared, "serve_reads": True} if copies.serve_reads else compared


async def compare_by_reads(
    readers: Mapping[str, Callable[[], Client]], reads: Reads, *, left_s: float, overtime_s: float, timeout_s: float
) -> dict[str, Any]:
    """Reads until the servers agree, or for `left_s`. Copies that still change then get up to `overtime_s` more.

    Nothing is written any more, so an entry on which all servers have agreed is not read again.
    """
    clock = asyncio.get_running_loop().time
    changed_s, until_s, pause_s = clock(), clock() + max(left_s, 0), PAUSE_S
    held: dict[str, dict[str, str]] = {server: {} for server in readers}
    errors: dict[str, str] = {}
    while True:
        answers = await asyncio.gather(*(read_copy(make, reads, timeout_s) for make in readers.values()))
        for server, answer in zip(readers, answers, strict=True):
            if isinstance(answer, str):
                errors[server] = answer
                continue
            copy = {name: text for name, text in held[server].items() if name not in reads} | answer
            if errors.pop(server, None) or copy != held[server]:
                held[server], changed_s = copy, clock()
        answered = {server: copy for server, copy in held.items() if server not in errors}
        different = differing(answered, is_sharded=True)
        is_changing = clock() - changed_s < _STILL_S
        if not (different or errors) or clock() >= until_s + (max(overtime_s, 2 * _STILL_S) if is_changing else 0):
            break
        reads = reads if errors else {name: reads[name] for name in different if name in reads}
        await asyncio.sleep(pause_s if clock() >= until_s else min(pause_s, until_s - clock()))
        pause_s = min(2 * pause_s, _PAUSE_S_MAX)
    unread = {server: "it holds none of the keys" for server, copy in answered.items() if not copy}
    copies = {server: answered.get(server) for server in readers if server not in unread}
    is_catching_up = bool(different) and is_changing
    return {**comparison(copies, is_sharded=True), "unread": unread, "errors": errors, "changing": is_catching_up}


# Finds the former primaries that a failover manager has detached, so that only what clients are served is judged.
#
# No manager is asked. A former primary is detached if no client is bound to it, and if new connections through every
# node of the clients get the successor's data. The standbys that still follow it are detached with it.

_CONNECTIONS_PER_SERVER = 3
"""A proxy that takes turns among its servers reaches each one several times. One that draws them probably does."""


async def detached_servers(
    experiment: Experiment,
    cluster: Cluster,
    history: History,
    readers: Mapping[str, Callable[[], Client]],
    reads: Reads,
    timeout_s: float,
) -> dict[str, str]:
    """Returns the reason for each server whose copy differs from the primary's, but is served to no client."""
    primaries, replaced = survivors(history)
    serving = experiment.system.serving
    successors = [server for server in readers if node_of(server) in primaries]
    unbound = [server for server in readers if node_of(server) not in serving and server not in successors]
    if len(successors) != 1 or replaced.isdisjoint(map(node_of, unbound)):
        return {}
    answers = await asyncio.gather(*(read_copy(make, reads, timeout_s) for make in readers.values()))
    copies = dict(zip(readers, answers, strict=True))
    current = copies[successors[0]]
    formers = [server for server in unbound if node_of(server) in replaced and copies[server] != current]
    if not formers or isinstance(current, str):
        return {}
    connections = [partial(client_of, experiment, cluster, node) for node in serving]
    served = [await read_copy(make, reads, timeout_s) for make in connections * _CONNECTIONS_PER_SERVER * len(readers)]
    answered = [copy for copy in served if not isinstance(copy, str)]
    if not answered or any(copy != current for copy in answered):
        return {}
    following = {
        server: f"it still has the data of the former primary {former}, and serves no client"
        for former in formers
        for server in unbound
        if copies[server] == copies[former] and not isinstance(copies[former], str)
    }
    why = f"{successors[0]} has replaced it, it has not rejoined, and it serves no client"
    return following | dict.fromkeys(formers, why)


# Asks the servers whether they have evicted keys, if their settings allow that.

_PAUSE_S = 0.25
"""A server forgets its evictions when it restarts, so one question at the end of the run would miss them."""


class EvictionObserver:
    """Records the first eviction. It came after the latest question that every server answered with none."""

    def __init__(self, ask: Callable[[], Awaitable[str | None]], journal: Journal) -> None:
        self._ask = ask
        self._journal = journal
        self._since_ns = 0
        self._has_evicted = False

    async def watch(self) -> None:
        while not self._has_evicted:
            await self.look()
            await asyncio.sleep(_PAUSE_S)

    async def look(self) -> None:
        asked_ns = self._journal.now()
        with probing():
            eviction = await self._ask()
        if eviction and not self._has_evicted:
            self._has_evicted = True
            self._journal.mark(PERMITTED_LOSS, {"since_ns": self._since_ns, "why": eviction})
        elif eviction is not None:
            self._since_ns = asked_ns
