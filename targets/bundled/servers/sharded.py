"""A sharded key-value store: each key has one owner, and transactions may span shards.

Keys are hashed to shards, and shards are assigned to servers. This spreads load and data, and a failed server affects
only its own shards. Each shard has a single copy, so its keys are unavailable while its owner is down. (A production
store would replicate each shard, as Spanner does: Corbett et al., OSDI 2012.) Three things need coordination:

- *Shard ownership* (`sharded_directory`) is recorded in a replicated log. Each move of a shard starts a new epoch.
- *Shard moves* (`sharded_owner`) durably stop the old owner before the new owner starts.
- *Cross-shard transactions* use strict two-phase locking and two-phase commit. The server that received the request is
  the coordinator. It locks and reads all keys, computes the writes, and asks each owner to prepare. The transaction
  commits when its commit record is in the log, and the client gets no response before then. Owners hold their locks
  until they read the decision from the log.

The store is strictly serializable, because a transaction takes effect at a moment when it holds all of its locks: the
moment when the last lock is granted. Written keys stay locked until the commit. An owner that crashes loses the locks
of unprepared transactions, so a `check` request verifies that the read locks were still held at that moment.

Costs:

- A single-shard transaction writes only to its owner's journal, and needs no majority.
- A transaction that writes on several owners needs two more rounds and a majority. If its coordinator crashes, the
  prepared owners propose an abort. The abort wins unless the commit is already in the log. If only the coordinator
  stored the decision, the owners would block until the coordinator recovered.
- All keys are known in advance, so locks are acquired in a global order and cannot deadlock. A store with interactive
  transactions would need deadlock handling, such as wound-wait or no-wait.

An indeterminate transaction is never retried. A transaction has no effect if a shard was moving or a lock timed out.
Such a transaction is retried for a limited time and then rejected.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

from splitbrain.harness.node import Body, Host, RpcError
from splitbrain.harness.node.errors import CRASH, TEMPORARILY_UNAVAILABLE, TIMEOUT, TXN_CONFLICT
from splitbrain.targets.bundled.servers.locks import Key
from splitbrain.targets.bundled.servers.requests import field, key_of
from splitbrain.targets.bundled.servers.sharded_owner import ANSWER_S, Owner, Pairs, conflict
from splitbrain.targets.bundled.servers.values import Step, is_read_only, steps_of, transact

PATIENCE_NS = 1_000_000_000
"""The time limit for retrying a transaction."""

PAUSE_S = 0.02
"""Mean delay between attempts at a transaction."""


@dataclass(slots=True)
class Work:
    """One attempt at a transaction.

    `places` maps each server to a dictionary of its keys. A key's value is True if the transaction writes that key.
    """

    name: str
    places: dict[str, dict[Key, bool]]
    tickets: dict[str, int]
    values: dict[Key, Any]


class Sharded(Owner):
    """A server of the sharded store. Takes the options of `Directory`."""

    def __init__(self, host: Host, **options: Any) -> None:
        super().__init__(host, **options)
        self._taken = 0

    # Requests ---------------------------------------------------------------------------------------------------------

    async def on_read(self, source: str, body: Body) -> Body:
        [value] = await self._transact([["r", key_of(body), None]])
        return {"type": "read_ok", "value": value}

    async def on_write(self, source: str, body: Body) -> Body:
        await self._transact([["w", key_of(body), field(body, "value")]])
        return {"type": "write_ok"}

    async def on_cas(self, source: str, body: Body) -> Body:
        key = key_of(body)
        await self._transact([["is", key, field(body, "from")], ["w", key, field(body, "to")]])
        return {"type": "cas_ok"}

    async def on_txn(self, source: str, body: Body) -> Body:
        return {"type": "txn_ok", "results": await self._transact(steps_of(body))}

    def on_status(self, source: str, body: Body) -> Body:
        status = {"role": self.role, "leader": self.leader, "term": self.state.term}
        here = sorted(number for number, shard in self.shards.items() if not shard.gone)
        return {"type": "status_ok", "shards": here, "commit": self.commit, "last": self.state.last_index} | status

    # Coordinating -----------------------------------------------------------------------------------------------------

    async def _transact(self, steps: list[Step]) -> list[Any]:
        """Executes a transaction and returns the result of each step.

        Raises `RpcError` on failure. The code `TIMEOUT` means that the transaction may have taken effect.
        """
        deadline = self.clock.monotonic() + PATIENCE_NS
        while True:
            try:
                return await self._attempt(steps)
            except RpcError as error:
                if error.code != TXN_CONFLICT or self.clock.monotonic() >= deadline:
                    raise
            await asyncio.sleep(PAUSE_S * (0.5 + self.random.random()))

    async def _attempt(self, steps: list[Step]) -> list[Any]:
        work = self._plan(steps)
        try:
            await self._lock(work, hold=len(work.places) > 1 or not is_read_only(steps))
            refusal: RpcError | None = None
            results: list[Any] = []
            written: dict[Key, Any] = {}
            try:
                results, written = transact(work.values.get, steps)
            except RpcError as error:
                refusal = error  # reveals the values read, so it needs the same validation as a result
            await self._finish(work, written)
        except RpcError as error:
            if error.code not in (TIMEOUT, CRASH):
                self._notify(work.places, {"type": "release", "transaction": work.name})
            raise
        if refusal:
            raise refusal
        return results

    def _plan(self, steps: list[Step]) -> Work:
        self._taken += 1
        work = Work(f"{self.name}-{self.state.boots}-{self._taken}", {}, {}, {})
        for step in steps:
            key = step[1]
            keys = work.places.setdefault(self.owners[self.shard_of(key)][-1], {})
            keys[key] = keys.get(key, False) or not is_read_only([step])
        return work

    async def _lock(self, work: Work, *, hold: bool) -> None:
        """Locks and reads all keys of the transaction. Contacts the keys' servers in name order to prevent deadlock."""
        for node in sorted(work.places):
            request = {"keys": [[key, exclusive] for key, exclusive in work.places[node].items()], "hold": hold}
            answer = await self._consult(node, {"type": "lock", "transaction": work.name, **request})
            work.values |= dict(answer["values"])
            if hold:
                work.tickets[node] = answer["ticket"]

    async def _finish(self, work: Work, written: dict[Key, Any]) -> None:
        """Commits the transaction.

        On the servers where the transaction only reads, it must still hold its locks. This is checked first. Writes on
        a single owner are then committed directly, and writes on several owners use two-phase commit.
        """
        writes = {node: [[key, written[key]] for key in keys if key in written] for node, keys in work.places.items()}
        writers = [node for node in work.tickets if writes[node]]
        await asyncio.gather(*(self._send_phase("check", work, node) for node in work.tickets if not writes[node]))
        if len(writers) == 1:
            await self._send_phase("commit", work, writers[0], writes[writers[0]], lost=TIMEOUT)
        elif writers:
            await asyncio.gather(*(self._send_phase("prepare", work, node, writes[node]) for node in writers))
            committed = await self.decide(work.name)
            if committed is None:
                raise RpcError(TIMEOUT, "prepared everywhere, but the decision is not known")
            if not committed:
                raise conflict("an owner in doubt had the transaction aborted")

    async def _send_phase(
        self, what: str, work: Work, node: str, writes: Pairs | None = None, lost: int = TEMPORARILY_UNAVAILABLE
    ) -> None:
        request = {"transaction": work.name, "ticket": work.tickets[node], "writes": writes}
        await self._consult(node, {"type": what, **request}, lost)

    async def _consult(self, node: str, body: Body, lost: int = TEMPORARILY_UNAVAILABLE) -> Body:
        """Sends a request to the shard owner `node`, which may be this server, and returns the response.

        `lost` is the error code to raise if no response arrives. Only a commit request needs an indeterminate code,
        because a transaction has no effect before its commit.
        """
        try:
            if node != self.name:
                return await self.rpc(node, body, ANSWER_S)
            answer: Body = await self._own(body)
            return answer
        except TimeoutError:
            raise RpcError(lost, f"{node} did not answer") from None
        except RpcError as error:
            if lost == TIMEOUT or error.code == TXN_CONFLICT:
                raise
            raise RpcError(lost, error.text) from None

    async def _own(self, body: Body) -> Body:
        answer: Any = getattr(self, "on_" + body["type"])(self.name, body)
        return answer if isinstance(answer, dict) else await answer

    def _notify(self, nodes: Iterable[str], body: Body) -> None:
        for node in nodes:
            if node == self.name:
                self.receive(node, body)
            else:
                self.send(node, body)
