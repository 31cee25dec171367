"""A sharded key-value store: each key has one owner, and transactions may span shards.

Keys are hashed to shards, and shards are assigned to servers. This spreads load and data, and a failed server affects
only its own shards. Each shard has a single copy, so its keys are unavailable while its owner is down. (A production
store would replicate each shard, as Spanner does: Corbett et al., OSDI 2012.) Three things need coordination:

- *Shard ownership* (`Directory`) is recorded in a replicated log. Each move of a shard starts a new epoch.
- *Shard moves* (`Owner`) durably stop the old owner before the new owner starts.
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
from splitbrain.targets.stores.servers.sharded_roles import ANSWER_S, Key, Owner, Pairs, conflict
from splitbrain.targets.stores.servers.state_machine import (
    Step,
    Transacting,
    is_read_only,
    transact,
)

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


class Sharded(Owner, Transacting):
    """A server of the sharded store. Takes the options of `Directory`."""

    def __init__(self, host: Host, **options: Any) -> None:
        super().__init__(host, **options)
        self._taken = 0

    # Requests ---------------------------------------------------------------------------------------------------------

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


# Planted bugs for the sharded store. They affect two-phase commit, shard moves, locking and participant selection.


class ForgetsPrepared(Sharded):
    """An owner that votes to commit without persisting its prepared writes.

    A crash between the two phases then loses the owner's part of a committed transaction.
    """

    def _keep(self, record: list[Any]) -> None:
        if record[0] == "ended" and record[2]:
            record = ["wrote", self.holds[record[1]].writes]
        if record[0] != "prepared":
            super()._keep(record)


class PresumesAbort(Sharded):
    """A shard owner that aborts a prepared transaction on its own, although the other owners commit.

    This is a heuristic decision, as when an administrator forces a resource manager to resolve a transaction.
    """

    def _in_doubt(self, transaction: str) -> None:
        if transaction in self.holds:
            self._settle(transaction, False)


class AcknowledgesUndecided(Sharded):
    """A coordinator that reports success before the commit decision is in the log.

    If the coordinator crashes or its proposal is lost, the owners abort the transaction.
    """

    async def decide(self, transaction: str) -> bool | None:
        self.suggest(["commit", transaction])
        return True


class GoesOnServing(Sharded):
    """A server that keeps serving a shard after handing it over (no fencing). The shard then has two owners."""

    async def on_pull(self, source: str, body: Body) -> Body:
        answer = await super().on_pull(source, body)
        shard = self.shards[body["shard"]]
        shard.serving, shard.gone = True, False
        return answer


class HandsOverTooSoon(Sharded):
    """A server that hands over a shard while transactions hold locks on the shard.

    The writes of those transactions never reach the new owner.
    """

    def _in_use(self, number: int) -> bool:
        return False


class ReadsWithoutLocks(Sharded):
    """A shard owner that takes no read locks. A transaction can then see only part of another transaction's writes.

    This is read skew, which the isolation level read committed allows.
    """

    def _wanted(self, keys: dict[Key, bool]) -> dict[Key, bool]:
        return {key: True for key, exclusive in keys.items() if exclusive}


class ReadsUncommitted(Sharded):
    """A shard owner that lets reads see the writes of prepared transactions before they commit (read uncommitted)."""

    def _wanted(self, keys: dict[Key, bool]) -> dict[Key, bool]:
        prepared = self._prepared()
        return {key: exclusive for key, exclusive in keys.items() if exclusive or key not in prepared}

    def _read(self, key: Key) -> Any:
        prepared = self._prepared()
        return prepared[key] if key in prepared else super()._read(key)

    def _prepared(self) -> dict[Key, Any]:
        return {key: value for hold in self.holds.values() for key, value in hold.writes or []}


class LocksTooLate(Sharded):
    """A coordinator that releases its read locks before it takes write locks.

    It overwrites any write made in between. This is a lost update, as with read-modify-write in application code.
    """

    async def _lock(self, work: Work, *, hold: bool) -> None:
        if _writes(work):
            seen = _reading(work)
            await super()._lock(seen, hold=False)
            await super()._lock(work, hold=hold)
            work.values = seen.values
        else:
            await super()._lock(work, hold=hold)


class ValidatesWritesAlone(Sharded):
    """A coordinator that provides only snapshot isolation, which allows write skew.

    A transaction is checked for conflicts only on the keys that it writes, and the first committer wins. If it only
    reads a key, another transaction may change that key.
    """

    async def _lock(self, work: Work, *, hold: bool) -> None:
        if not _writes(work):
            return await super()._lock(work, hold=hold)
        seen = _reading(work)
        await super()._lock(seen, hold=True)
        await self._finish(seen, {})
        written = {node: {key: True for key, write in keys.items() if write} for node, keys in work.places.items()}
        work.places = {node: keys for node, keys in written.items() if keys}
        await super()._lock(work, hold=hold)
        if any(seen.values[key] != value for key, value in work.values.items()):
            raise conflict("another transaction was the first to write")
        work.values = seen.values
        return None


class InvolvesEverybody(Sharded):
    """A coordinator that involves every server in every transaction. One failed server then blocks all transactions.

    Real-world example: a commit across all shards, as for a global snapshot.
    """

    def _plan(self, steps: list[Step]) -> Work:
        work = super()._plan(steps)
        work.places |= {node: work.places.get(node, {}) for node in self.nodes}
        return work


def _writes(work: Work) -> bool:
    return any(any(keys.values()) for keys in work.places.values())


def _reading(work: Work) -> Work:
    """Returns a new, read-only transaction on the same keys as the transaction `work`."""
    return Work(f"{work.name}-read", {node: dict.fromkeys(keys, False) for node, keys in work.places.items()}, {}, {})
