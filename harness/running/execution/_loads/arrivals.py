"""The generator of a load with fixed arrivals (see `harness.contracts._load.arrivals`).

Time is divided into slots of 1 / rate seconds, and one request is due at a random moment of each slot. Independent
arrivals, as in a Poisson process, would come in bursts that leave requests unserved even on a healthy system. The
regular clients take turns, in an order that the seed shuffles. The others take a request only if its client is busy.

Each request has its own random stream, so no response can shift a later request.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from splitbrain.harness.contracts._load.arrivals import UNSERVED
from splitbrain.harness.contracts._load.demand import Demand
from splitbrain.harness.contracts.generators.context import NEVER, Context
from splitbrain.harness.contracts.generators.protocol import Answer, Generator, Pending, node
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.contracts.randomness import Streams
from splitbrain.harness.running.execution._probes.resuming import Remembering

_PAUSES_MAX = 8
"""The number of consecutive pauses of a workload that are skipped for one request. A rate limit makes only one."""

_REGULARS_PER_NODE = 2
"""Few clients have long sessions. Many would rarely return to a key, and so hide violations of session guarantees."""


def fixed_arrivals(
    workload: Generator, *, rate: float, concurrency: int, streams: Streams, demand: Demand
) -> Generator:
    """Returns a generator that offers the operations of `workload` at fixed times, `rate` times a second.

    The client threads take turns among the nodes of `demand`, whose surges shorten the slots. An unserved request is
    returned as its failed completion.
    """
    nodes = len(demand.nodes)
    is_even = concurrency % nodes == 0  # otherwise all take turns, so that each node's share suits its clients
    regulars = min(concurrency, _REGULARS_PER_NODE * nodes) if is_even else concurrency
    turns = streams.stream("arrivals").sample(range(regulars), regulars)
    return _NotStarted(_Timetable(1e9 / rate, turns, concurrency, nodes, streams, demand), workload)


@dataclass(frozen=True, slots=True)
class _Timetable:
    """The time, the clients and the random stream of each request. Requests are numbered from 0."""

    slot_ns: float
    turns: Sequence[int]
    concurrency: int
    nodes: int
    streams: Streams
    demand: Demand

    def offset_ns(self, number: int) -> int:
        return int((number + self.streams_now().stream(f"arrivals/{number}").random()) * self.slot_ns)

    def threads(self, number: int) -> list[int]:
        """Returns the client whose turn it is, followed by the other clients of its node."""
        own = self.turns[number % len(self.turns)]
        return [own, *range(own % self.nodes, own, self.nodes), *range(own + self.nodes, self.concurrency, self.nodes)]

    def streams_now(self) -> Streams:
        """Returns the streams of the current seed. Streams that can branch would retain every generator."""
        return Streams(self.streams.seed)


@node
class _NotStarted(Generator):
    timetable: _Timetable
    workload: Generator

    def op(self, ctx: Context) -> Answer:
        due_ns = ctx.time + self.timetable.offset_ns(0)
        return _Arrivals(self.timetable, ctx.time, 0, due_ns, self.workload, ctx.time).op(ctx)


@node
class _Arrivals(Generator):
    """A generator whose next request has the given `number`, and is due at `due_ns`.

    The workload paces itself, so it gets a clock of its own, `workload_ns`, which jumps to the end of each pause.
    """

    timetable: _Timetable
    start_ns: int
    number: int
    due_ns: int
    workload: Generator
    workload_ns: int

    def op(self, ctx: Context) -> Answer:
        arrivals = self
        while arrivals.due_ns <= ctx.time:
            request, following = arrivals._arrive(ctx)
            if request is not None or following is None:
                return request, following
            arrivals = following
        return Pending(arrivals.due_ns), arrivals

    def update(self, ctx: Context, event: Operation) -> Generator:
        if (event.process or 0) < 0:
            return self
        if event.type is Type.INVOKE:
            self.timetable.demand.sent[event.node] += 1
        workload = self.workload.update(ctx.only(ctx.crew.clients), event)
        if workload is self.workload:
            return self
        return _Arrivals(self.timetable, self.start_ns, self.number, self.due_ns, workload, self.workload_ns)

    def _arrive(self, ctx: Context) -> tuple[Operation | None, _Arrivals | None]:
        """Returns the request that is due, unless the workload has none for the client, and the next state."""
        threads = self.timetable.threads(self.number)
        free = next((thread for thread in threads if ctx.free >> thread & 1), None)
        thread = threads[0] if free is None else free
        request, workload, workload_ns = self._draw(ctx, thread)
        if request is not None and request.type is Type.INVOKE:
            request = request._replace(process=ctx.process(thread), time=self.due_ns)
            if free is None:
                request = request._replace(type=Type.FAIL, error=UNSERVED)
                if isinstance(workload, Remembering):
                    workload.remember()
        if workload is None:
            return request, None
        number = self.number + 1
        due_ns = self.start_ns + self.timetable.offset_ns(number)
        gained_ns = round((due_ns - self.due_ns) * (1 - 1 / self.timetable.demand.factor))
        return request, _Arrivals(
            self.timetable, self.start_ns - gained_ns, number, due_ns - gained_ns, workload, workload_ns
        )

    def _draw(self, ctx: Context, thread: int) -> tuple[Operation | None, Generator | None, int]:
        """Asks the workload for an operation of `thread`. Also returns the workload's next state and its clock."""
        random = self.timetable.streams_now().stream(f"requests/{self.number}")
        workload, workload_ns = self.workload, self.workload_ns
        for _ in range(_PAUSES_MAX):
            answer, following = workload.op(Context(workload_ns, 1 << thread, ctx.crew.clients, random, ctx.crew))
            if not isinstance(answer, Pending):
                return answer, None if answer is None else following, workload_ns
            if following is None or answer.until == NEVER:
                return None, following, workload_ns
            workload, workload_ns = following, answer.until
        return None, workload, workload_ns
