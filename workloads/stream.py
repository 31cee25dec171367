"""Stream processing on partitioned logs, with idempotent producers, transactions and a consumer group."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from random import Random
from typing import Any, ClassVar

from splitbrain.harness.basics.options import flag, integer
from splitbrain.harness.contracts.workload import LOST_WRITES, Key, Probe
from splitbrain.harness.generators import Context, Generator, each_thread, on, phases
from splitbrain.harness.generators.protocol import PENDING, Answer, Table, node, pick
from splitbrain.harness.history.operation import CONSUME, NONE, WRITE, Operation, Type, effect_of_steps
from splitbrain.workloads.final_reads import tried
from splitbrain.workloads.logs import PolledLogs, poll

_PARTITIONS_MAX = 100

_SENDS_MAX = 3
"""The most records of one transaction."""

_MIX = {"send": 15, "txn": 15, "consume": 25, "abort": 10, "poll": 29, "resend": 5, "subscribe": 1}
"""At the default rate, a member leaves the group every few seconds, which leaves time between the rebalances."""

_MEMBERS = 3
"""The threads that use the group. A larger group is mostly rebalancing, and most of its members own no partition."""

_MEMBER_THREADS = (1 << _MEMBERS) - 1

_REPEATABLE = ("send", "txn", "consume", "abort", "resend")


class Stream(PolledLogs):
    """Stream processing: idempotent producers, transactions and a consumer group on the partitions of a topic.

    `send` and `poll` are those of `log`, and each process polls all partitions from their start. `txn` commits several
    sends. `consume` also polls as a member of the group, and commits the group's offsets with its sends. `abort` is
    either kind of transaction, but ends with an abort. `subscribe` leaves the group and joins it again. `resend`
    repeats the request that ended an earlier operation, and completes with the steps of that operation, if there is
    one. It follows every write whose outcome is unknown. The first three clients are the members of the group.

    Args:
        keys: number of partitions, up to 100.
        mix: relative frequency of `send`, `txn`, `consume`, `abort`, `poll`, `resend` and `subscribe`; by default 15,
            15, 25, 10, 29, 5 and 1.
        retained: as for `log`. The client of Kafka always sets it.
    """

    name: ClassVar[str] = "stream"
    model: ClassVar[str] = "stream"
    _effects: ClassVar = {
        "send": WRITE,
        "txn": WRITE,
        "poll": CONSUME,
        "abort": NONE,
        "resend": NONE,
        "subscribe": NONE,
    }
    finishes_every_client = True
    detects: ClassVar[Sequence[str]] = (LOST_WRITES,)
    expectations: ClassVar[Sequence[str]] = ("stream", "availability", "recovers", "replicas-agree")

    def __init__(
        self,
        *,
        keys: int = 4,
        rate: float = 30,
        mix: Mapping[str, int] | None = None,
        retained: bool = False,
        concurrency: int = 10,
    ) -> None:
        super().__init__(rate=rate, concurrency=concurrency, mix=mix, default_mix=_MIX)
        self.keys = integer(self.name, "keys", keys, min=1, max=_PARTITIONS_MAX)
        self.retained = flag(self.name, "retained", retained)

    def operations(self) -> Generator:
        return _Load(self.draw, 1, Table.of([False] * self.concurrency))

    def draw(self, random: Random, fresh: int) -> Operation:
        """Returns a random operation, which uses up to `_SENDS_MAX` messages from `fresh` on."""
        f = self.pick(random)
        if f in ("resend", "subscribe"):
            return Operation(f)
        if f == "poll":
            return poll()
        messages = range(fresh, fresh + (1 if f == "send" else random.randint(1, _SENDS_MAX)))
        steps: list[list[Any]] = [["send", random.randrange(self.keys), message] for message in messages]
        if f == "consume" or (f == "abort" and self.mix.get("consume") and random.getrandbits(1)):
            steps.insert(random.randint(0, len(steps)), ["poll"])  # only a poll after a send can close a cycle
        return Operation(f, None, steps)

    def probe(self, key: Key, fresh: Iterator[int]) -> Probe:
        """Sends a record alone, and one in a transaction. It leaves the group alone, which would have to rebalance."""
        for f in ("send", "txn"):
            if self.mix[f]:
                yield Operation(f, None, [["send", key, next(fresh)]])

    def effect_of(self, op: Operation) -> str | None:
        return effect_of_steps(op.value) if op.f == "consume" else super().effect_of(op)

    def final(self) -> Generator:
        """Returns a generator in which every worker polls the records that it has not yet received.

        The members then consume what the group has left, because faults may have kept it from consuming anything.
        Lastly, one of them subscribes, because that operation is so rare that all its attempts may have met a fault.
        """
        steps = [each_thread(self._final_polls())]
        if self.mix.get("consume"):
            steps.append(on(range(_MEMBERS), each_thread(tried(Operation("consume", None, [["poll"]])))))
        if self.mix.get("subscribe"):
            steps.append(on(range(1), tried(Operation("subscribe"))))
        return phases(*steps) if len(steps) > 1 else steps[0]


def _uses_group(op: Operation) -> bool:
    return op.f in ("consume", "subscribe") or (op.f == "abort" and ["poll"] in op.value)


def _outside_group(op: Operation) -> Operation:
    """Returns the operation that a client performs instead if it is not a member."""
    if op.f == "subscribe":
        return poll()
    return Operation("abort" if op.f == "abort" else "txn", None, [step for step in op.value if step != ["poll"]])


@node
class _Load(Generator):
    """A generator of drawn operations. A thread that is `in_doubt` about its last write first resends it."""

    draw: Callable[[Random, int], Operation]
    fresh: int
    in_doubt: Table[bool]

    def op(self, ctx: Context) -> Answer:
        if not ctx.free:
            return PENDING, self
        thread = pick(ctx.free, ctx.random)
        if self.in_doubt[thread]:
            return self._resend(ctx, thread)
        drawn = self.draw(ctx.random, self.fresh)
        if _uses_group(drawn) and thread >= _MEMBERS:
            if free_members := ctx.free & _MEMBER_THREADS:
                thread = pick(free_members, ctx.random)
            else:
                drawn = _outside_group(drawn)
        if self.in_doubt[thread]:
            return self._resend(ctx, thread)
        return drawn._replace(process=ctx.process(thread)), _Load(self.draw, self.fresh + _SENDS_MAX, self.in_doubt)

    def update(self, ctx: Context, event: Operation) -> Generator:
        if event.type is not Type.INFO or event.f not in _REPEATABLE:
            return self
        return _Load(self.draw, self.fresh, self.in_doubt.put(ctx.crew.thread(event.process or 0), True))

    def _resend(self, ctx: Context, thread: int) -> Answer:
        resend = Operation("resend", None, None, ctx.process(thread))
        return resend, _Load(self.draw, self.fresh, self.in_doubt.put(thread, False))
