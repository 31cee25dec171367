"""Raft leader election. Each term has at most one leader, and a connected majority always elects a leader.

Follows figure 2 of Diego Ongaro and John Ousterhout, "In Search of an Understandable Consensus Algorithm", USENIX ATC
2014. Section numbers refer to that paper, and "diss." to Ongaro's thesis "Consensus: Bridging Theory and Practice"
(2014). Design choices:

- An election begins with a pre-vote (diss. 9.6). A server rejects a pre-vote if it has recently received a message from
  a leader. A server that rejoins after a partition, or that can send but not receive, therefore does not force an
  election.
- Such a rejection shows that the rejecting server can reach a leader. A server that knows of no leader therefore relays
  client requests through the rejecting server.
- Any server may request a vote, but only members' votes count (diss. 4.2). A new member must be able to win votes from
  servers that have not yet received the membership change.
- A vote is made durable before it is sent.

Only monotonic clocks are used, and safety does not depend on any clock.
"""

from __future__ import annotations

from collections.abc import Awaitable

from splitbrain.harness.node import Body, Host, Node
from splitbrain.targets.bundled.servers.raft_log import RaftLog
from splitbrain.targets.bundled.servers.raft_members import is_majority

FOLLOWER, CANDIDATE, LEADER = "follower", "candidate", "leader"


class Voter(Node):
    """The election logic of a Raft server.

    A subclass overrides `elected` and `resigned`, and calls `led_by` to suppress elections. The election timeout is
    between one and two times `election_ms`.
    """

    def __init__(self, host: Host, *, election_ms: int) -> None:
        super().__init__(host)
        self.state = RaftLog(host.disk, host.nodes)
        self.role = FOLLOWER
        self.leader: str | None = None
        self.guide: str | None = None
        """The follower that receives this server's client requests as long as this server does not know the leader."""
        self.election_ns = election_ms * 1_000_000
        self._leader_seen_ns = -(1 << 62)
        self._deadline_ns = 0
        self._votes: set[str] = set()
        self._guided = False

    async def start(self) -> None:
        await self.state.recover()
        self._reset_timeout()
        self._watch()

    def may_stand(self) -> bool:
        return True

    def elected(self) -> None:
        """Called when this server becomes the leader of the current term."""

    def resigned(self) -> None:
        """Called when this server stops being the leader."""

    def led_by(self, leader: str) -> None:
        """Records a message from the leader of the current term, and resets the election timeout."""
        self.leader, self._leader_seen_ns = leader, self.clock.monotonic()
        self._reset_timeout()

    def follow(self, term: int) -> None:
        """Becomes a follower, and advances to `term` if it is later than the current term."""
        if term > self.state.term:
            self.state.enter(term, None)
        led, self.role, self.leader = self.role == LEADER, FOLLOWER, None
        if led:
            self._reset_timeout()
            self.resigned()

    async def promise(self, dest: str, body: Body) -> None:
        """Syncs the log, and then sends `body` to `dest`. Sends nothing if the term changed during the sync."""
        await self.state.sync()
        if self.state.term == body["term"]:
            self.send(dest, body)

    def _is_led(self) -> bool:
        """Returns whether this server is the leader or has recently received a message from the leader."""
        recent = self.clock.monotonic() - self._leader_seen_ns < self.election_ns
        return self.role == LEADER or (self.leader is not None and recent)

    def _reset_timeout(self) -> None:
        """Resets the election timeout to a random duration, so that servers rarely time out together."""
        self._deadline_ns = self.clock.monotonic() + self.election_ns + self.random.randrange(self.election_ns)

    def _watch(self) -> None:
        """Starts a pre-vote if the election timeout has expired. Then schedules the next check."""
        if self.clock.monotonic() >= self._deadline_ns:
            self._reset_timeout()
            if self.role != LEADER:
                self._start_pre_vote()
        self.after((self._deadline_ns - self.clock.monotonic()) / 1e9, self._watch)

    def _start_pre_vote(self) -> None:
        """Starts a pre-vote, which checks whether a majority would vote for this server.

        The term is not incremented.
        """
        self.role, self.leader = FOLLOWER, None
        if not self._guided:
            self.guide = None
        self._guided = False
        self._votes = {self.name}
        self._ask("pre_vote", self.state.term + 1)
        self._stand_if_wanted()

    def on_pre_vote(self, source: str, body: Body) -> None:
        led = self._is_led()
        granted = not led and body["term"] > self.state.term and tuple(body["last"]) >= self.state.last
        answer = {"type": "pre_vote_reply", "for": body["term"], "granted": granted, "led": led}
        self.send(source, answer | {"term": self.state.term})

    def on_pre_vote_reply(self, source: str, body: Body) -> None:
        if self.role != FOLLOWER or self.leader is not None:
            return
        if body["term"] > self.state.term:
            self.follow(body["term"])
        if body["led"]:
            self.guide, self._guided = source, True
        elif body["granted"] and body["for"] == self.state.term + 1:
            self._votes.add(source)
            self._stand_if_wanted()

    def _stand_if_wanted(self) -> None:
        if self.may_stand() and self._is_majority():
            self._stand()

    def _is_majority(self) -> bool:
        return is_majority(self._votes, self.state.members.latest)

    def _stand(self) -> None:
        """Makes this server a candidate. The server votes for itself, syncs that vote, and then requests votes."""
        self.role, self.leader = CANDIDATE, None
        self.state.enter(self.state.term + 1, self.name)
        self._votes = {self.name}
        self._reset_timeout()
        self.spawn(self._ask_durably(self.state.term))

    async def _ask_durably(self, term: int) -> None:
        await self.state.sync()
        if self.role == CANDIDATE and self.state.term == term:
            self._ask("vote", term)
            if self._is_majority():
                self.elected()

    def _ask(self, kind: str, term: int) -> None:
        for peer in self.state.members.latest:
            if peer != self.name:
                self.send(peer, {"type": kind, "term": term, "last": self.state.last})

    def on_vote(self, source: str, body: Body) -> Awaitable[None]:
        term = body["term"]
        if term > self.state.term:
            self.follow(term)
        granted = term == self.state.term and self.state.voted_for in (None, source)
        granted = granted and tuple(body["last"]) >= self.state.last
        if granted and self.state.voted_for is None:
            self.state.enter(term, source)
            self._reset_timeout()
        return self.promise(source, {"type": "vote_reply", "term": self.state.term, "granted": granted})

    def on_vote_reply(self, source: str, body: Body) -> None:
        if body["term"] > self.state.term:
            self.follow(body["term"])
        elif self.role == CANDIDATE and body["term"] == self.state.term and body["granted"]:
            self._votes.add(source)
            if self._is_majority():
                self.elected()
