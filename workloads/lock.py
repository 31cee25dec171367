"""Locks: clients acquire and release locks. Only one client may hold a lock at a time.

Every acquire has a unique token. The store records the token, and the release must present the same token, so a worker
can release only its own lock. A worker sends a release even after an indeterminate acquire, because the lock could
otherwise be held forever. If the token does not match, the release is rejected with `{"current": token}` and is not
retried. A release that could not be sent or was indeterminate is retried.

An indeterminate acquire can take effect late, after the matching release was rejected. The lock then stays held until
it expires, and some stores never expire locks. Use more `keys` for long runs.
"""

from collections.abc import Iterator, Sequence
from typing import ClassVar

from splitbrain.harness.basics.options import integer
from splitbrain.harness.contracts.workload import LOST_UPDATES, Key, Probe
from splitbrain.harness.generators import Context, Generator, lift
from splitbrain.harness.generators.protocol import PENDING, Answer, Table, node, pick
from splitbrain.harness.history.answers import is_refused_cas
from splitbrain.harness.history.operation import WRITE, Operation, Type
from splitbrain.workloads.base import KEYS_MAX, BaseWorkload
from splitbrain.workloads.connected import Connected
from splitbrain.workloads.ledgers import Locks

Held = tuple[int, int] | None
"""The key and token of the lock that a worker may be holding, or None."""


class Lock(BaseWorkload):
    """Locks: clients acquire and release locks, each of which only one client may hold at a time.

    Operations are `acquire` and `release`, whose value is a token unique to the attempt.

    Args:
        keys: number of locks; a crashed client can leave a lock held forever, so long runs need more.
    """

    name: ClassVar[str] = "lock"
    blocking: ClassVar[Sequence[str]] = ("acquire",)
    detects: ClassVar[Sequence[str]] = (LOST_UPDATES,)
    model: ClassVar[str] = "mutex"
    _effects: ClassVar = {"acquire": WRITE, "release": WRITE}
    expectations: ClassVar[Sequence[str]] = ("linearizable", "availability", "recovers", "replicas-agree")

    def __init__(self, *, keys: int = 20, rate: float = 100, concurrency: int = 10) -> None:
        super().__init__(rate=rate, concurrency=concurrency)
        self.keys = integer(self.name, "keys", keys, min=1, max=KEYS_MAX)

    def operations(self) -> Generator:
        nothing: Table[Held] = Table.of([None] * self.concurrency)
        return Load(self.keys, 1, nothing)

    def probe(self, key: Key, fresh: Iterator[int]) -> Probe:
        token = next(fresh)
        acquire = yield Operation("acquire", key, token)
        if acquire.type is not Type.FAIL:
            yield Operation("release", key, token)

    def _ledger_of_conditions(self) -> Locks:
        return Locks()

    def final(self) -> Generator:
        """Returns no final operations, because the final state of a lock proves nothing."""
        return lift(None)


@node
class Load(Generator):
    """A generator of `acquire` and `release` operations.

    `fresh` is the next unused token, and `held` is the lock that each thread must release.
    """

    keys: int
    fresh: int
    held: Table[Held]

    def op(self, ctx: Context) -> Answer:
        if not ctx.free:
            return PENDING, self
        thread = pick(ctx.free, ctx.random)
        process = ctx.crew.processes[thread]
        if held := self.held[thread]:
            return Operation("release", held[0], held[1], process), self
        key = int(ctx.random.random() * self.keys)
        return Operation("acquire", key, self.fresh, process), Load(self.keys, self.fresh + 1, self.held)

    def update(self, ctx: Context, event: Operation) -> Generator:
        if event.type is Type.INVOKE or event.f not in ("acquire", "release"):
            return self
        thread = ctx.crew.thread(event.process or 0)
        if event.f == "acquire":
            mine = event.type is not Type.FAIL
        else:
            mine = event.type is Type.INFO or (event.type is Type.FAIL and not is_refused_cas(event.error))
        held = (int(event.key or 0), int(event.value)) if mine else None
        return self if held == self.held[thread] else Load(self.keys, self.fresh, self.held.put(thread, held))


class LockClient(Connected):
    """The `lock` client for bundled stores with compare-and-set. A lock is a register that holds a token or null."""

    async def invoke(self, op: Operation) -> Operation:
        """Executes an `acquire` or `release`. Raises `Failed` or `Indeterminate` on error.

        If the operation is rejected, the error's field `current` holds the stored token.
        """
        free, held = (None, op.value) if op.f == "acquire" else (op.value, None)
        await self.ask({"type": "cas", "key": op.key, "from": free, "to": held})
        return op.ok(op.value)
