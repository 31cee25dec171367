"""Locks with fencing tokens: a client acquires a lock, and sends the lock's token with each write to a resource.

An expiring lock cannot protect a resource by itself, because a delayed holder may keep writing after another client has
acquired the lock. Every acquire therefore returns a token that is higher than all earlier tokens. Every write carries
the holder's token. The resource rejects a write if it has already seen a higher token (`checkers.fencing`).

A holder writes about fifty times, then releases its lock. Holders ignore expiry, so they often keep writing after the
lock has expired. A holder stops if the resource rejects the token, but continues after other errors. Each lock has one
resource, and every worker reads all resources at the end.
"""

from collections.abc import Iterator, Sequence
from typing import ClassVar

from splitbrain.harness.basics.options import integer
from splitbrain.harness.contracts.workload import LOST_UPDATES, Key, Probe
from splitbrain.harness.generators import Context, Generator
from splitbrain.harness.generators.protocol import PENDING, Answer, Table, node, pick
from splitbrain.harness.history.answers import is_refused_cas
from splitbrain.harness.history.operation import READ, WRITE, Operation, Type
from splitbrain.workloads.base import KEYS_MAX, BaseWorkload
from splitbrain.workloads.ledgers import FencedLocks

RELEASES = 0.02
"""Probability that a holder releases its lock instead of writing."""

Held = tuple[int, int] | None
"""The key and fencing token of the lock that a thread holds, or None if the thread holds no lock."""


class FencedLock(BaseWorkload):
    """Locks with fencing tokens: a client acquires a lock, and sends the lock's token with each write to a resource.

    Operations are `acquire`, which takes an attempt number and returns the token; `write` of `[token, number]`; `read`,
    which returns the last such pair; and `release` of the token.

    Args:
        keys: number of locks, each with its resource.
    """

    name: ClassVar[str] = "fenced-lock"
    blocking: ClassVar[Sequence[str]] = ("acquire",)
    detects: ClassVar[Sequence[str]] = (LOST_UPDATES,)
    model: ClassVar[str] = "fencing"
    _effects: ClassVar = {"read": READ, "write": WRITE, "acquire": WRITE, "release": WRITE}
    expectations: ClassVar[Sequence[str]] = ("fencing", "availability", "recovers", "replicas-agree")

    def __init__(self, *, keys: int = 5, rate: float = 100, concurrency: int = 10) -> None:
        super().__init__(rate=rate, concurrency=concurrency)
        self.keys = integer(self.name, "keys", keys, min=1, max=KEYS_MAX)

    def probe(self, key: Key, fresh: Iterator[int]) -> Probe:
        acquire = yield Operation("acquire", key, next(fresh))
        if acquire.type is Type.OK:
            yield Operation("write", key, [acquire.value, next(fresh)])
            yield Operation("release", key, acquire.value)
        yield Operation("read", key)

    def _ledger_of_conditions(self) -> FencedLocks:
        return FencedLocks()

    def operations(self) -> Generator:
        nothing: Table[Held] = Table.of([None] * self.concurrency)
        return Load(self.keys, 1, nothing)


@node
class Load(Generator):
    """A generator of fenced lock operations.

    `fresh` is the next unused number. `held` stores the lock that each thread last acquired, even if that lock has
    expired.
    """

    keys: int
    fresh: int
    held: Table[Held]

    def op(self, ctx: Context) -> Answer:
        if not ctx.free:
            return PENDING, self
        thread = pick(ctx.free, ctx.random)
        process = ctx.crew.processes[thread]
        later = Load(self.keys, self.fresh + 1, self.held)
        held = self.held[thread]
        if held is None:
            return Operation("acquire", int(ctx.random.random() * self.keys), self.fresh, process), later
        key, token = held
        if ctx.random.random() < RELEASES:
            return Operation("release", key, token, process), self
        return Operation("write", key, [token, self.fresh], process), later

    def update(self, ctx: Context, event: Operation) -> Generator:
        thread = ctx.crew.thread(event.process or 0)
        held = self.held[thread]
        match event.type, event.f, event.value:
            case Type.OK, "acquire", int(token):
                held = int(event.key or 0), token
            case Type.INVOKE, "release", _:
                held = None
            case Type.FAIL, "write", _ if is_refused_cas(event.error):
                held = None
        return self if held == self.held[thread] else Load(self.keys, self.fresh, self.held.put(thread, held))
