"""Planted bugs for the Paxos store. Each overrides one method."""

from __future__ import annotations

from typing import Any

from splitbrain.harness.node import Body
from splitbrain.targets.bundled.servers.paxos import Paxos
from splitbrain.targets.bundled.servers.paxos_acceptor import Ballot, Slot, State
from splitbrain.targets.bundled.servers.polling import Answers

FLUSH_S = 1.0


class AcceptsLowerBallots(Paxos):
    """An acceptor that breaks its promise by accepting a lower ballot. Two competing proposers can then both succeed.

    Real-world example: implementations that check the ballot only in the prepare handler.
    """

    def _may_accept(self, slot: Slot, ballot: Ballot) -> bool:
        return True


class TakesAnyAccepted(Paxos):
    """A proposer that adopts the state from the first response, instead of the state with the highest ballot.

    This common misreading of phase 1 undoes decided writes.
    """

    def _newest(self, answers: Answers) -> State:
        state: State = next(iter(answers.values()))["state"]
        return state


class SharedBallots(Paxos):
    """A proposer that omits its name from its ballots. Two proposers can then both win with the same ballot.

    Real systems have this bug if they take round numbers from a local counter or clock.
    """

    def _next_ballot(self) -> Ballot:
        return [super()._next_ballot()[0], "", 0]


class ForgetsInRestart(Paxos):
    """An acceptor that keeps its state only in memory, and so loses its promises and accepted values on restart.
    Real-world example: a member that rejoins under its old name with an empty disk."""

    def _keep(self, record: list[Any]) -> None:
        return


class FlushesLater(Paxos):
    """An acceptor that responds immediately, but syncs to disk only once a second.

    Acknowledged writes are lost if a majority loses power. This resembles an append-only file with `everysec`.
    """

    async def start(self) -> None:
        await super().start()
        self.after(FLUSH_S, self._flush)

    def _flush(self) -> None:
        self.spawn(self._journal.sync())
        self.after(FLUSH_S, self._flush)

    async def _make_durable(self) -> None:
        return


class ReadsUnfinished(Paxos):
    """A server that serves a read by polling a majority, and returns the newest state even if it is undecided.

    The next read may therefore return an older state. Quorum reads without a second round have the same problem.
    """

    async def _decided(self, key: str | int) -> State | None:
        answers = await self.poll(self.nodes, {"type": "query", "key": key}, self._is_majority, self._round_s)
        return self._newest(answers) if self._is_majority(answers) else None


class TriesAgainBlindly(Paxos):
    """A proposer that always retries an interrupted change, even if another proposer has already completed the change.

    The retry can restore an overwritten value. Any retry of a non-idempotent operation has this risk.
    """

    def _done(self, state: State, request: list[int]) -> Body | None:
        return None
