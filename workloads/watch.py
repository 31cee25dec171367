"""Watches: some clients write keys while the others watch all keys for changes.

A watch starts at a given revision or at the next change, and lasts until its client ends or starts another watch. Each
`poll` returns the changes since the previous poll, so the history shows what every watch reported and in which order
(`checkers.watches`).

Half of the workers write, and the others only watch. The roles are separate because an indeterminate write ends a
client, whereas a watch should last through a whole partition. When a watch ends, the watcher resumes after the last
change that it saw. Occasionally a watcher also restarts its watch, from its own position or that of another watcher.
This imitates a client that moves to another node. At the end, every worker watches from the first revision until no
more changes arrive, and so sees every write.
"""

from collections.abc import Iterator, Sequence
from random import Random
from typing import ClassVar, NamedTuple

from splitbrain.harness.basics.options import integer
from splitbrain.harness.contracts.workload import Key, Probe
from splitbrain.harness.generators import Context, Generator, concat, each_thread, limit, repeat, reserve
from splitbrain.harness.generators.protocol import PENDING, Answer, Pending, Table, node, pick
from splitbrain.harness.history.operation import CONSUME, NONE, WRITE, Operation, Type
from splitbrain.workloads.base import KEYS_MAX, BaseWorkload
from splitbrain.workloads.final_reads import FINAL_PAUSE_S, FINAL_TRIES, tried
from splitbrain.workloads.stateless import Drawn

ANEW = 0.01
"""The probability that a watcher restarts its watch instead of polling. With this value, a watch lasts about 10 s."""

QUIET_POLLS = 3
"""After this many empty polls in a row, a worker assumes that no more changes will arrive."""


class Watch(BaseWorkload):
    """Watches: some clients write keys while the others watch all keys for changes.

    `write` stores an integer and returns `[revision, number]`. `watch` starts at a given revision, or at the next
    change if the value is null, and returns the starting revision. `poll` returns `[[revision, key, number], ...]`.

    Args:
        keys: number of keys.
    """

    name: ClassVar[str] = "watch"
    model: ClassVar[str] = "watches"
    _effects: ClassVar = {"write": WRITE, "poll": CONSUME, "watch": NONE}
    finishes_every_client = True
    expectations: ClassVar[Sequence[str]] = ("watches", "availability", "recovers", "replicas-agree")

    def __init__(self, *, keys: int = 10, rate: float = 100, concurrency: int = 10) -> None:
        super().__init__(rate=rate, concurrency=concurrency)
        self.keys = integer(self.name, "keys", keys, min=1, max=KEYS_MAX)
        self.writers = (concurrency + 1) // 2
        self.stand_in_threads = self.writers  # no other client can continue a watch

    def operations(self) -> Generator:
        watchers = Watchers(Table.of([Place(None, None)] * self.concurrency))
        return reserve((self.writers, Drawn(self.draw)), default=watchers)

    def draw(self, random: Random, fresh: int) -> Operation:
        return Operation("write", random.randrange(self.keys), fresh)

    def probe(self, key: Key, fresh: Iterator[int]) -> Probe:
        yield Operation("write", key, next(fresh))

    def final(self) -> Generator:
        """Returns the final operations. Each watcher polls once more. Then every worker watches from revision 1."""
        rest = reserve((self.writers, None), default=each_thread(limit(1, repeat(Operation("poll")))))
        everything = concat(tried(Operation("watch", None, 1)), Rest(QUIET_POLLS, FINAL_TRIES, 0))
        return concat(rest, each_thread(everything))


class Place(NamedTuple):
    """The position of a watcher in the stream of changes.

    `next` is the revision of the next expected change. `process` is the process that opened the current watch, or None
    if no watch is open.
    """

    process: int | None
    next: int | None


@node
class Watchers(Generator):
    """A generator of `watch` and `poll` operations. `places` holds the position of each thread."""

    places: Table[Place]

    def op(self, ctx: Context) -> Answer:
        if not ctx.free:
            return PENDING, self
        thread = pick(ctx.free, ctx.random)
        process = ctx.crew.processes[thread]
        place = self.places[thread]
        if place.process != process:
            return Operation("watch", None, place.next, process), self
        if ctx.random.random() >= ANEW:
            return Operation("poll", None, None, process), self
        other = thread if ctx.random.random() < 0.5 else int(ctx.random.random() * ctx.crew.concurrency)
        return Operation("watch", None, self.places[other].next or place.next, process), self

    def update(self, ctx: Context, event: Operation) -> Generator:
        if event.type is Type.INVOKE:
            return self
        thread = ctx.crew.thread(event.process or 0)
        place = self.places[thread]
        now = _after(event, place) if event.type is Type.OK else Place(None, place.next)
        return self if now == place else Watchers(self.places.put(thread, now))


def _after(event: Operation, place: Place) -> Place:
    """Returns a watcher's position after the successful operation `event`."""
    match event.f, event.value:
        case "watch", int(revision):
            return Place(event.process, revision)
        case "poll", [*_, [int(revision), *_]]:
            return Place(event.process, max(place.next or 0, revision + 1))
    return place


@node
class Rest(Generator):
    """A generator that polls for the remaining changes at the end of a run.

    It stops after `quiet` consecutive empty polls or `tries` failed polls. `not_before` is the time of the next poll.
    """

    quiet: int
    tries: int
    not_before: int

    def op(self, ctx: Context) -> Answer:
        if not self.quiet or not self.tries:
            return None, None
        if ctx.time < self.not_before:
            return Pending(self.not_before), self
        return (ctx.assign(Operation("poll")), self) if ctx.free else (PENDING, self)

    def update(self, ctx: Context, event: Operation) -> Generator:
        if event.type is Type.INVOKE or event.f != "poll":
            return self
        later = event.time + round(FINAL_PAUSE_S * 1e9)
        if event.type is not Type.OK:
            return Rest(self.quiet, self.tries - 1, later)
        return Rest(QUIET_POLLS if event.value else self.quiet - 1, self.tries, 0 if event.value else later)
