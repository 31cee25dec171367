"""Planted bugs for the sharded store. They affect two-phase commit, shard moves, locking and participant selection."""

from __future__ import annotations

from typing import Any

from splitbrain.harness.node import Body
from splitbrain.targets.bundled.servers.locks import Key
from splitbrain.targets.bundled.servers.sharded import Sharded, Work
from splitbrain.targets.bundled.servers.sharded_owner import conflict
from splitbrain.targets.bundled.servers.values import Step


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
