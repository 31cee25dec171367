"""Single-server membership changes in a running Raft cluster (see `raft_members`).

A leader begins a change only when no other change can be in progress, which requires two conditions:

- The previous change is committed. Otherwise two configurations could differ by two servers and have disjoint
  majorities.
- An entry of the leader's own term is committed. Until then, an earlier leader's change may be active on other servers.
  Ongaro's thesis originally missed this (Ongaro, "bug in single-server membership changes", raft-dev, July 2015).

A joining server first catches up as a non-voting learner (thesis, 4.2.1), so that commits do not have to wait for it. A
server that leaves retains its state for when it rejoins, because a server that forgot its vote could vote twice. A
leader that removes itself keeps leading until the change is committed, but no longer counts towards the majority
(4.2.2).
"""

from __future__ import annotations

import asyncio

from splitbrain.harness.node import RpcError
from splitbrain.harness.node.errors import TEMPORARILY_UNAVAILABLE
from splitbrain.targets.bundled.servers.raft_election import LEADER
from splitbrain.targets.bundled.servers.raft_members import Names
from splitbrain.targets.bundled.servers.raft_server import RaftServer

CATCH_UP_S = 2.0
"""The time limit for a joining server to catch up with the leader's log."""


class Reconfigurable(RaftServer):
    """A Raft server that supports membership changes. A rejected change raises `RpcError` and has no effect."""

    _learner: str | None = None
    """The joining server that is catching up, if any."""

    async def members_with(self, node: str) -> Names:
        """Waits until the joining server `node` has caught up with the leader's log.

        Returns the new member list, which includes `node`, for the leader to propose.
        """
        self._check()
        if node not in self.state.members.latest:
            await self._catch_up(node)
            self._check()
        return (*(name for name in self.state.members.latest if name != node), node)

    def members_without(self, node: str) -> Names:
        """Returns the current members except `node`. The leader proposes this list to remove the node."""
        self._check()
        left = tuple(name for name in self.state.members.latest if name != node)
        if not left:
            raise RpcError(TEMPORARILY_UNAVAILABLE, f"{node} is the last member")
        return left

    def _check(self) -> None:
        """Raises `RpcError` unless this server may begin a membership change now."""
        if self.role != LEADER:
            raise RpcError(TEMPORARILY_UNAVAILABLE, "only the leader changes members, and this is a follower")
        if self._learner is not None:
            raise RpcError(TEMPORARILY_UNAVAILABLE, f"{self._learner} is about to join")
        if self.commit < max(self._term_start, self.state.members.since):
            raise RpcError(TEMPORARILY_UNAVAILABLE, "an earlier change may be under way")

    async def _catch_up(self, node: str) -> None:
        """Sends the log to the joining server `node` until that server has caught up with the commit index.

        During this time, `node` does not count towards a majority. Raises `RpcError` on timeout or if the leadership
        ends.
        """
        term, self._learner = self.state.term, node
        progress = self._peers.teach(node, self.state.last_index + 1)
        try:
            for _ in range(max(1, round(CATCH_UP_S / self._heartbeat_s))):
                goal = self.commit
                await asyncio.sleep(self._heartbeat_s)
                if self.role != LEADER or self.state.term != term:
                    raise RpcError(TEMPORARILY_UNAVAILABLE, "leadership was lost before the change began")
                if progress.match >= goal:
                    return
            self._peers.dismiss(node)
            raise RpcError(TEMPORARILY_UNAVAILABLE, f"{node} did not catch up within {CATCH_UP_S:g} s")
        finally:
            self._learner = None
