"""Leader election by majority lease, for the single-leader stores.

Every server grants a time-limited lease to one candidate at a time (Gray and Cheriton, "Leases: An Efficient
Fault-Tolerant Mechanism for Distributed File Cache Consistency", SOSP 1989). The leader is the server that holds grants
from a majority. Any two majorities intersect, so no other server can lead while those grants are valid. Elections need
only a majority of the servers, and no external service.

- *A grant is durable and names a term.* A server grants each term at most once. The candidate's log must be at least as
  up to date as the granting server's log. After a grant, the server rejects messages from earlier terms. This prevents
  two leaders from both writing, regardless of clocks. Time only determines when a new leader may be elected and whether
  a leader may serve reads locally.
- *Both sides time a grant with monotonic clocks*, and timestamps from different machines are never compared. The
  granting server starts counting when it grants the lease. The holder starts earlier, when it sends the request. The
  holder also stops early by `drift`, the maximum difference between clock rates.
- *Expiry times do not survive a restart*, so a server grants nothing for one lease duration after it starts.
- *Every message from the leader requests a renewal*, and every reply grants one. A candidate first runs a pre-vote, so
  a server with broken connectivity causes no disruption.
"""

from __future__ import annotations

import asyncio
from typing import Any

from splitbrain.harness.node import Body, Host, RpcError
from splitbrain.targets.bundled.servers.machine import Command
from splitbrain.targets.bundled.servers.ordered import Ordered

ANSWER_S = 0.2
"""Time that a candidate waits for responses to its lease requests."""

_ANSWER_ROUND_TRIPS = 1.25
"""The least wait for a response, in round trips. It is short, because a candidate always waits for a dead server."""

_PAUSE_ROUND_TRIPS = 16
"""The least scale of the pauses between attempts, which then spread over four round trips.

Candidates split the vote if they stand within half a round trip of each other, and the grants then block a whole lease.
"""


class Leased(Ordered):
    """A server that elects a leader by lease.

    `lease_ms` is the duration of a lease. `drift` is the fraction of that duration by which two clocks may diverge.
    `round_trip_ms` is the longest round trip between regions, if any. Also takes the options of `Ordered`.
    """

    def __init__(
        self, host: Host, *, lease_ms: int = 600, drift: float = 0.1, round_trip_ms: int = 0, **options: Any
    ) -> None:
        super().__init__(host, **options)
        self.lease_ns = lease_ms * 1_000_000
        self.usable_ns = round(self.lease_ns * (1 - drift))
        self.granted_until_ns = 0
        self._answer_s = max(ANSWER_S, _ANSWER_ROUND_TRIPS * round_trip_ms / 1000)
        self._pause_scale_ns = max(self.lease_ns, _PAUSE_ROUND_TRIPS * round_trip_ms * 1_000_000)
        self._oriented = asyncio.Event()
        self._requested_ns: dict[int, int] = {}

    async def start(self) -> None:
        await super().start()
        self.after(self.lease_ns / 1e9, self._oriented.set)
        self.granted_until_ns = self.now_ns() + self.lease_ns  # any grant from before the restart expires by then
        self._watch()

    def now_ns(self) -> int:
        """Returns the current time, as used for lease expiry."""
        return self.clock.monotonic()

    async def _answer(self, command: Command) -> Body:
        """Serves a request.

        Right after a restart, the request waits until a message from the leader arrives, for at most one lease
        duration.
        """
        await self._oriented.wait()
        return await super()._answer(command)

    # Holding the lease ------------------------------------------------------------------------------------------------

    def holds_lease(self) -> bool:
        """Returns whether this server is the leader and holds a valid lease.

        If so, no other server can be the leader.
        """
        asked = self._requested_ns.get(self.progress.confirmed_round())
        return self.leads and asked is not None and self.now_ns() < asked + self.usable_ns

    def ship(self, beat: bool = False) -> None:
        """Broadcasts new log entries. The broadcast also asks every server to renew the leader's lease."""
        if self.leads:
            known = self.progress.confirmed_round()
            self._requested_ns = {round: asked for round, asked in self._requested_ns.items() if round >= known}
            self._requested_ns[self.progress.round + 1] = self.now_ns()
            self.granted_until_ns = self.now_ns() + self.lease_ns
        super().ship(beat)

    def led_by(self, leader: str, term: int) -> None:
        super().led_by(leader, term)
        self._oriented.set()
        self.granted_until_ns = self.now_ns() + self.lease_ns

    # Granting the lease -----------------------------------------------------------------------------------------------

    def may_grant(self, term: int, last: list[int]) -> bool:
        """Returns whether this server may grant the lease to a candidate.

        Returns true if the previous grant has expired, `term` is new, and the candidate's log is up to date. `last`
        holds the term and index of the candidate's last entry.
        """
        return self.now_ns() >= self.granted_until_ns and term > self.state.term and tuple(last) >= self.state.last

    def on_canvass(self, source: str, body: Body) -> Body:
        return {"type": "canvass_ok", "yes": self.may_grant(body["term"], body["last"]), "term": self.state.term}

    async def on_claim(self, source: str, body: Body) -> Body:
        """Handles a request for the lease. A grant is made durable before the response is sent."""
        term = body["term"]
        granted = self.may_grant(term, body["last"])
        if granted:
            self.grant(term, source)
            await self.state.sync()
        return {"type": "claim_ok", "yes": granted and self.state.term == term, "term": self.state.term}

    def grant(self, term: int, claimant: str) -> None:
        """Grants the lease for `term` to the server `claimant`. Further grants are refused until the lease expires."""
        self.follow(term, None)
        self.state.enter(term, claimant)
        self.granted_until_ns = self.now_ns() + self.lease_ns

    # Claiming the lease -----------------------------------------------------------------------------------------------

    def _watch(self) -> None:
        """Tries to acquire the lease, but only after this server's most recent grant has expired.

        Runs at random intervals, so that candidates rarely collide.
        """
        if not self.leads and self.now_ns() >= self.granted_until_ns:
            self.leader = None
            self.spawn(self._stand(self.state.term + 1))
        self.after((0.05 + self.random.random() / 4) * self._pause_scale_ns / 1e9, self._watch)

    async def _stand(self, term: int) -> None:
        if not await self._majority_agrees({"type": "canvass", "term": term, "last": self.state.last}):
            return
        if not self.may_grant(term, list(self.state.last)):
            return
        asked = self.now_ns()
        self.grant(term, self.name)
        await self.state.sync()
        agreed = await self._majority_agrees({"type": "claim", "term": term, "last": self.state.last})
        if agreed and self.state.term == term:
            self._requested_ns = {self.progress.round: asked}
            self.lead()

    async def _majority_agrees(self, question: Body) -> bool:
        answers = await asyncio.gather(*(self._agrees(peer, question) for peer in self.peers))
        return 1 + sum(answers) > len(self.nodes) // 2

    async def _agrees(self, peer: str, question: Body) -> bool:
        try:
            answer = await self.rpc(peer, question, self._answer_s)
        except (TimeoutError, RpcError):
            return False
        if answer["term"] > self.state.term:
            self.follow(answer["term"], None)
        return bool(answer["yes"])
