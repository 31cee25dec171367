"""The sharded store's coordination layer: a replicated log of shard owners and transaction outcomes.

All servers form one Raft group (`raft_server`). The log holds no user data, only two kinds of idempotent decisions:

- `["move", shard, epoch, owner]` assigns a shard to `owner`. An epoch is the period between two moves of a shard. All
  servers see the same sequence of owners, but some servers lag behind. Each request for a shard therefore names an
  epoch.
- `["commit", transaction]` or `["abort", transaction]` decides a transaction. The first decision in the log wins. A
  server can thus resolve a transaction without its coordinator, by proposing an abort and checking whether a commit
  came first.

Proposals are not acknowledged. A server reads decisions from the log, and repeats proposals that do not appear.

The leader also rebalances. It periodically moves a shard from the reachable server with the most shards to the
reachable server with the fewest.
"""

from __future__ import annotations

import asyncio
from typing import Any

from splitbrain.harness.node import Body, Host
from splitbrain.targets.bundled.servers.raft_election import LEADER
from splitbrain.targets.bundled.servers.raft_server import RaftServer

HOPS_MAX = 2
"""Maximum number of times that a proposal is forwarded: first to a follower, and from there to the leader."""

AGAIN_S = 0.15
"""A proposal is repeated if it has not appeared in the log after this time."""

PROPOSALS_MAX = 8
"""Maximum number of attempts to get a commit decision into the Raft log."""


class Directory(RaftServer):
    """A member of the Raft group that records shard owners and transaction outcomes.

    `shards` is the number of shards. `rebalance_ms` is the interval between shard moves, and 0 disables moves. Also
    takes the options of `RaftServer`.
    """

    def __init__(self, host: Host, *, shards: int = 20, rebalance_ms: int = 500, **options: Any) -> None:
        super().__init__(host, **options)
        self.owners = [[self.nodes[shard % len(self.nodes)]] for shard in range(shards)]
        """The ownership history of each shard. `owners[shard][0]` is the owner in epoch 1, and each move adds an epoch.

        The initial assignment is fixed and is not logged.
        """
        self.decisions: dict[str, bool] = {}
        """A map from each decided transaction to whether it committed.

        Decisions are never discarded, because an owner may restart at any later time and need the outcome of a
        transaction that it had prepared.
        """
        self._rebalance_s = rebalance_ms / 1000
        self._awaited: dict[str, asyncio.Future[None]] = {}

    def moved(self, shard: int) -> None:
        """Called when the owner of `shard` may have changed. Several moves may result in a single call."""

    def decided(self, transaction: str) -> None:
        """Called when the Raft log has recorded the final outcome of `transaction`, which is commit or abort."""

    def epoch_at(self, node: str, shard: int, after: int) -> int | None:
        """Returns the first epoch after the epoch `after` in which `node` owns `shard`.

        Returns None if there is no such epoch.
        """
        return next((e for e, owner in enumerate(self.owners[shard], 1) if e > after and owner == node), None)

    async def decide(self, transaction: str) -> bool | None:
        """Proposes to commit `transaction`. Returns True if the transaction commits, and False if it aborts.

        Returns None if no decision arrives in time.
        """
        for _ in range(PROPOSALS_MAX):
            self._awaited[transaction] = turn = asyncio.get_running_loop().create_future()
            self.suggest(["commit", transaction])
            await asyncio.wait([turn], timeout=AGAIN_S)
            if transaction in self.decisions:
                break
        self._awaited.pop(transaction, None)
        return self.decisions.get(transaction)

    def suggest(self, command: list[Any], hops: int = 0) -> None:
        """Asks the leader to add a commit or abort decision to the log. The request may be lost."""
        if self.role == LEADER:
            if command[1] not in self.decisions:
                self.propose(command)
        elif hops < HOPS_MAX and (dest := self.leader or self.guide):
            self.send(dest, {"type": "suggest", "command": command, "hops": hops + 1})

    def on_suggest(self, source: str, body: Body) -> None:
        self.suggest(body["command"], body["hops"])

    def applied(self, index: int, command: Any) -> None:
        """Applies a log entry, which either moves a shard or records the outcome of a transaction.

        The leader then promptly broadcasts its commit index, because shard owners hold locks until they learn the
        outcome.
        """
        if command is None:
            return
        kind, *details = command
        if kind == "move":
            shard, epoch, owner = details
            owners = self.owners[shard]
            if epoch == len(owners) + 1 and owner != owners[-1]:
                owners.append(owner)
                self.moved(shard)
        elif details[0] not in self.decisions:
            self.decisions[details[0]] = kind == "commit"
            self._notify_decided(details[0])
        if self.role == LEADER:
            self._flush_soon()

    def outcome(self) -> Any:
        return {"owners": [[*owners] for owners in self.owners], "decisions": {**self.decisions}}

    def restored(self, state: Any) -> None:
        """Installs a snapshot. Calls `decided` for each newly decided transaction, and `moved` for every shard."""
        news = state["decisions"].keys() - self.decisions.keys()
        self.owners = [[*owners] for owners in state["owners"]]
        self.decisions = {**state["decisions"]}
        for transaction in sorted(news):
            self._notify_decided(transaction)
        for shard in range(len(self.owners)):
            self.moved(shard)

    def _notify_decided(self, transaction: str) -> None:
        if turn := self._awaited.pop(transaction, None):
            turn.set_result(None)
        self.decided(transaction)

    # Rebalancing ------------------------------------------------------------------------------------------------------

    def elected(self) -> None:
        super().elected()
        if self._rebalance_s:
            self._rebalance_later(self.state.term)

    def _rebalance_later(self, term: int) -> None:
        self.after(self._rebalance_s, lambda: self._rebalance(term))

    def _rebalance(self, term: int) -> None:
        if self.role != LEADER or self.state.term != term:
            return
        recent = self.clock.monotonic() - self.election_ns
        alive = [self.name, *(peer for peer, progress in self._peers.all.items() if progress.heard_ns >= recent)]
        burden = {node: [s for s, owners in enumerate(self.owners) if owners[-1] == node] for node in alive}
        self.random.shuffle(alive)
        least, *others = sorted(alive, key=lambda node: len(burden[node]))
        if others and burden[others[-1]]:
            shard = self.random.choice(burden[others[-1]])
            self.suggest(["move", shard, len(self.owners[shard]) + 1, least])
        self._rebalance_later(term)
