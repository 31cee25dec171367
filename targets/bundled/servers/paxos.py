"""A leaderless key-value store on Paxos, with separate consensus for each key and no log.

CASPaxos (Rystsov, "CASPaxos: Replicated State Machines without logs", 2018) runs Paxos (Lamport, "The Part-Time
Parliament", 1998) repeatedly on one register. The server that receives a request acts as the proposer. The proposer
first asks a majority to *promise* a ballot. It then applies the change to the value that was accepted under the highest
ballot. Finally, it asks a majority to *accept* the result. Compared with Raft, no request waits for an election and
there is no log to replay or truncate. However, each write takes two rounds, keys are independent, and proposers may
repeatedly preempt each other. A client that cannot reach a majority is not served.

- *Promises and accepted values are durable* before they are sent.
- *Ballots are unique*, because each includes the proposer's name and boot count.
- *Another proposer may complete an interrupted proposal*, and the original proposer is not notified. The register's
  state therefore records each proposer's last change and the result. A retry returns that result instead of applying
  the change again. A proposer has at most one change per key in progress.
- *A rejection also requires consensus.* Before a failed compare-and-set is reported, a majority accepts the unchanged
  value again. Otherwise an earlier attempt of the same operation could still take effect.
- *Reads have a fast path.* If a majority reports the same ballot, that state is decided and current. Otherwise a write
  is incomplete, and the read completes that write in two rounds.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

from splitbrain.harness.node import Body, Host, RpcError
from splitbrain.harness.node.errors import PRECONDITION_FAILED, TEMPORARILY_UNAVAILABLE, TIMEOUT
from splitbrain.targets.bundled.servers.boots import count_boot
from splitbrain.targets.bundled.servers.paxos_acceptor import Acceptor, Ballot, State
from splitbrain.targets.bundled.servers.polling import Answers
from splitbrain.targets.bundled.servers.requests import field, key_of

PATIENCE_NS = 1_500_000_000
"""The time limit for retrying a change to a register."""

BACKOFF_S = 0.005
"""Mean delay before a proposer retries after its first failed ballot. The delay doubles with each retry."""

BACKOFF_S_MAX = 0.2

Change = Callable[[Any], tuple[Any, Body]]
"""A function that takes a register's value, and returns the new value and the response for the client.

The function raises `RpcError` to reject the request.
"""


class Paxos(Acceptor):
    """A server that acts as both proposer and acceptor. `round_ms` is the timeout for responses from a majority."""

    def __init__(self, host: Host, *, round_ms: float = 400) -> None:
        super().__init__(host)
        self._round_s = round_ms / 1000
        self._majority = len(self.nodes) // 2 + 1
        self._boot = self._counter = self._serial = 0
        self._turns: dict[str | int, asyncio.Lock] = {}

    async def start(self) -> None:
        await super().start()
        self._boot = await count_boot(self.disk)

    # Requests ---------------------------------------------------------------------------------------------------------

    async def on_read(self, source: str, body: Body) -> Body:
        key = key_of(body)
        state = await self._decided(key)
        return _found(state[0]) if state else await self._change(key, lambda value: (value, _found(value)))

    def on_write(self, source: str, body: Body) -> Awaitable[Body]:
        value = field(body, "value")
        return self._change(key_of(body), lambda _: (value, {"type": "write_ok"}))

    def on_cas(self, source: str, body: Body) -> Awaitable[Body]:
        expected, value = field(body, "from"), field(body, "to")

        def swap(current: Any) -> tuple[Any, Body]:
            if current != expected:
                text = f"expected {expected!r:.80}, found {current!r:.80}"
                raise RpcError(PRECONDITION_FAILED, text, current=current)
            return value, {"type": "cas_ok"}

        return self._change(key_of(body), swap)

    def on_status(self, source: str, body: Body) -> Body:
        return {"type": "status_ok", "role": "peer", "keys": len(self.slots)}

    # Proposing --------------------------------------------------------------------------------------------------------

    async def _decided(self, key: str | int) -> State | None:
        """Returns a key's state if a majority of acceptors report the same ballot, and None otherwise.

        Only the first majority to respond is considered.
        """
        answers = await self.poll(self.nodes, {"type": "query", "key": key}, self._is_majority, self._round_s)
        ballots = [answer["accepted"] for answer in answers.values()]
        if len(ballots) >= self._majority and all(ballot == ballots[0] for ballot in ballots):
            return self._newest(answers)
        return None

    async def _change(self, key: str | int, change: Change) -> Body:
        """Proposes `change` with increasing ballots until a ballot succeeds.

        Raises `RpcError` on timeout. The error is indeterminate if any acceptor was asked to accept the change.
        Otherwise the change definitely had no effect.
        """
        deadline = self.clock.monotonic() + PATIENCE_NS
        turn = self._turns.setdefault(key, asyncio.Lock())
        async with turn:
            self._serial = serial = self._serial + 1
            request = [self._boot, serial]
            tries, proposed = 0, False
            while self.clock.monotonic() < deadline:
                ballot = self._next_ballot()
                promises = await self._acceptors({"type": "prepare", "key": key, "ballot": ballot})
                if promises is not None:
                    state, answer = self._changed(self._newest(promises), request, change)
                    proposed = True
                    if await self._acceptors({"type": "accept", "key": key, "ballot": ballot, "state": state}):
                        return answer
                tries += 1
                await asyncio.sleep(min(BACKOFF_S * 2**tries, BACKOFF_S_MAX) * self.random.random())
        code = TIMEOUT if proposed else TEMPORARILY_UNAVAILABLE
        raise RpcError(code, f"no majority of {len(self.nodes)} servers agreed in time")

    def _changed(self, state: State, request: list[int], change: Change) -> tuple[State, Body]:
        """Applies `change` to `state`, and returns the new state and the response for the client.

        The state is unchanged if the request is a duplicate or is rejected.
        """
        value, done = state
        if (before := self._done(state, request)) is not None:
            return state, before
        try:
            value, answer = change(value)
        except RpcError as refusal:
            return state, refusal.to_body()
        return [value, {**done, self.name: [request, answer]}], answer

    def _done(self, state: State, request: list[int]) -> Body | None:
        """Returns the saved response to `request` if `state` shows that the request was applied, and None otherwise."""
        last, answer = state[1].get(self.name, (None, None))
        return answer if last == request else None

    def _next_ballot(self) -> Ballot:
        self._counter += 1
        return [self._counter, self.name, self._boot]

    def _newest(self, answers: Answers) -> State:
        latest: Body = max(answers.values(), key=lambda answer: answer["accepted"])
        state: State = latest["state"]
        return state

    async def _acceptors(self, question: Body) -> Answers | None:
        """Polls the acceptors, and returns their responses once a majority agrees.

        Returns None on a timeout or a rejection. After a rejection, the proposer does not wait for the remaining
        acceptors, which may be unreachable. Retrying with a higher ballot is more likely to succeed.
        """
        answers = await self.poll(self.nodes, question, self._is_majority, self._round_s)
        for answer in answers.values():
            self._counter = max(self._counter, answer["promised"][0])
        agreed = {name: answer for name, answer in answers.items() if answer["ok"]}
        return agreed if len(agreed) >= self._majority else None

    def _is_majority(self, answers: Answers) -> bool:
        return len(answers) >= self._majority


def _found(value: Any) -> Body:
    return {"type": "read_ok", "value": value}
