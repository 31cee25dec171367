"""The fault schedules, which decide when each fault of a nemesis starts and ends, and what it waits for.

Each schedule is a list of steps, which `series` turns into operations.
"""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field, replace
from functools import cache, partial
from typing import Any, Literal
from weakref import WeakKeyDictionary

from splitbrain.harness.basics.randomness import Streams
from splitbrain.harness.contracts.abilities import AIMED_FAULTS
from splitbrain.harness.contracts.cluster import Cluster, whole
from splitbrain.harness.contracts.nemesis import IN_ORDER, Nemesis, opening_draw
from splitbrain.harness.generators import nemesis as on_nemesis
from splitbrain.harness.generators import protocol
from splitbrain.harness.generators.protocol import PENDING, Answer, Context, Generator, Pending
from splitbrain.harness.history.faults import Effect, description_of, implied_description
from splitbrain.harness.history.operation import WRITE, Operation, Type

# Delays faults until clients can see that the system has recovered from the previous fault.
#
# A system that is disrupted again before it has recovered serves nothing, so the run tests little. Yet some defects
# need exactly that, such as a crash during recovery. Faults therefore come in pairs:
#
# - The duration of the first fault is counted from when the system serves requests again, for example after a failover.
#   This does not apply to faults that restart nodes, which show their effect afterwards.
# - The second fault follows on schedule, whether or not the system has recovered.
# - The pause before the next pair starts only when the system serves requests again.
#
# A fault that is aimed at an event, such as a sync, needs a working system, so every such fault waits for recovery.

SERVED = 3
"""The number of writes that must succeed before the system counts as recovered.

Reads do not count, because replicas may serve them while nothing can be written.
"""


def paced(
    schedule: Generator, nemesis: Nemesis, patience_s: float, is_awaited: Callable[[Operation], bool] | None = None
) -> Generator:
    """Makes a fault schedule wait for the system to recover. Each wait lasts at most `patience_s` seconds.

    `is_awaited` selects the operations after which the schedule waits. By default, faults come in pairs.
    """
    return _Paced(schedule, nemesis.family, is_awaited or partial(_in_pairs, nemesis), round(patience_s * 1e9), False)


def number_of(op: Operation) -> int:
    """Returns the number of the fault that a nemesis operation injects or heals."""
    return int(op.value["fault"].rpartition("-")[2])


def _in_pairs(nemesis: Nemesis, op: Operation) -> bool:
    is_first = number_of(op) % 2 == 1
    if op.f.startswith("start"):
        return is_first and not description_of(nemesis, op.value["draw"]).has(Effect.RESTARTS)
    return not is_first or AIMED_FAULTS in nemesis.needs


@protocol.node
class _Paced(Generator):
    """A running fault schedule. If `waits` is true, the system must recover before the next operation."""

    schedule: Generator
    family: str
    is_awaited: Callable[[Operation], bool]
    patience_ns: int
    waits: bool

    def op(self, ctx: Context) -> Answer:
        op, schedule = self.schedule.op(ctx)
        if schedule is None:
            return op, None
        waits = self.is_awaited(op) if isinstance(op, Operation) else self.waits
        if schedule is self.schedule and waits == self.waits:
            return op, self
        return op, _Paced(schedule, self.family, self.is_awaited, self.patience_ns, waits)

    def update(self, ctx: Context, event: Operation) -> Generator:
        if event.process is None or event.process >= 0 or event.f.partition("-")[2] != self.family:
            return self
        if self.waits and event.type is not Type.INVOKE:
            return _Awaiting(self, event, ctx.time + self.patience_ns, frozenset(), SERVED)
        return self.after(ctx, event)

    def after(self, ctx: Context, event: Operation) -> Generator:
        """Passes an event of the nemesis to the schedule."""
        return _Paced(self.schedule.update(ctx, event), self.family, self.is_awaited, self.patience_ns, self.waits)


@protocol.node
class _Awaiting(Generator):
    """A fault schedule that is waiting for recovery.

    The schedule does not start its next timer until it receives `completion`.
    The wait ends at `deadline`, or after `needed` more successes. Only the processes in `asking` count, because they
    invoked their writes after the wait began.
    """

    paced: _Paced
    completion: Operation
    deadline: int
    asking: frozenset[int]
    needed: int

    def op(self, ctx: Context) -> Answer:
        if self.needed > 0 and ctx.time < self.deadline:
            return Pending(self.deadline), self
        return self.paced.after(ctx, self.completion).op(ctx)

    def update(self, ctx: Context, event: Operation) -> Generator:
        if event.process is None or event.process < 0:
            return self
        if event.type is Type.INVOKE:
            if ctx.crew.effect_of(event) is not WRITE:
                return self
            return _Awaiting(self.paced, self.completion, self.deadline, self.asking | {event.process}, self.needed)
        needed = self.needed - (event.type is Type.OK and event.process in self.asking)
        return _Awaiting(self.paced, self.completion, self.deadline, self.asking - {event.process}, needed)


# Lets faults wait for an operator command, in order to interrupt it.
#
# A compaction or a failover takes a small share of a run, so a fault at a random time rarely hits one.

_LEAD_S = 0.005
"""The time between the announcement of a command and its start, in which an aimed fault is armed."""

_GUESS_S = 0.1
"""The assumed duration of a command that has never run."""

_GROWTH = 4
"""A command that was interrupted is assumed to take this many times as long as it ran."""


@dataclass(slots=True)
class RunningCommand:
    """An operator command in progress. `expected_s` is its likely duration.

    `completed` is set once the command has succeeded, and `is_interrupted` once a fault that waited for it is due.
    `crashed` is set once a fault takes its node down.
    """

    name: str
    node: str
    expected_s: float
    completed: bool = False
    is_interrupted: bool = False
    ended: asyncio.Event = field(default_factory=asyncio.Event)
    crashed: asyncio.Event = field(default_factory=asyncio.Event)

    async def progress(self, share: float) -> None:
        """Waits until the given share of the expected duration has passed, or until the command ends."""
        with suppress(TimeoutError):
            await asyncio.wait_for(self.ended.wait(), _LEAD_S + share * self.expected_s)


class CommandBoard:
    """The announcements of a cluster's operator commands. `gap_s` is the longest time between two commands."""

    def __init__(self) -> None:
        self.gap_s = 0.0
        self._latest: RunningCommand | None = None
        self._waiting: list[asyncio.Future[RunningCommand]] = []
        self._measured_s: dict[str, float] = {}
        self._guessed_s: dict[str, float] = {}

    @asynccontextmanager
    async def announce(self, name: str, node: str) -> AsyncIterator[RunningCommand]:
        """Wakes the waiting faults, and measures the command that the `with` block runs."""
        guess_s, now = self._guessed_s.get(name, _GUESS_S), asyncio.get_running_loop().time
        self._latest = running = RunningCommand(name, node, self._measured_s.get(name, guess_s))
        for waiter in self._waiting:
            if not waiter.done():
                waiter.set_result(running)
        await asyncio.sleep(_LEAD_S)
        began_s = now()
        try:
            yield running
        finally:
            running.ended.set()
        if running.completed:
            self._measured_s[name] = now() - began_s
        self._guessed_s[name] = max(guess_s, _GROWTH * (now() - began_s))

    def note_crash(self, nodes: Collection[str]) -> None:
        """Tells the command in progress if its node is among those that a fault takes down."""
        if self._latest and self._latest.node in nodes:
            self._latest.crashed.set()

    async def next(self, patience_s: float) -> RunningCommand | None:
        """Waits for the next command. Returns None if none is announced within `patience_s` seconds."""
        waiter: asyncio.Future[RunningCommand] = asyncio.get_running_loop().create_future()
        self._waiting.append(waiter)
        try:
            return await asyncio.wait_for(waiter, patience_s)
        except TimeoutError:
            return None
        finally:
            self._waiting.remove(waiter)


_boards: WeakKeyDictionary[Cluster, CommandBoard] = WeakKeyDictionary()


def board_of(cluster: Cluster) -> CommandBoard:
    """Returns the board that all views of a cluster share."""
    return _boards.setdefault(whole(cluster), CommandBoard())


# Turns the steps of a fault schedule into the operations that inject and heal faults.


@dataclass(frozen=True, slots=True)
class Step:
    """A step that injects or heals fault `number` after `delay_s`.

    `draw` holds the parameters of the fault to inject. If `draw` is None, the step heals the fault.

    `since` is the moment from which the delay counts: the `completion` of the previous step, the time at which the
    previous step was `due`, or the `start` of the schedule.
    """

    delay_s: float
    number: int
    draw: Mapping[str, Any] | None = None
    since: Literal["completion", "due", "start"] = "completion"


def series(
    family: str, steps_of: Callable[[int], Sequence[Step]], only: Collection[str] = (), nemesis: Nemesis | None = None
) -> Generator:
    """Returns a generator of the operations in `steps_of(0)`, `steps_of(1)`, and so on, until a result is empty.

    If `only` is not empty, only those faults are injected. The steps of the other faults still take their time. Each
    fault is recorded with the description that `nemesis` gives it.
    """
    return on_nemesis(family, _Series(family, steps_of, frozenset(only), nemesis))


@protocol.node
class _Series(Generator):
    """A generator that executes the remaining steps of a fault series.

    `begun` counts the series. `due` is the start time of the next step, if known, and `was_due` that of the previous
    step. `busy` is the name of the operation in progress, if any.
    """

    family: str
    steps_of: Callable[[int], Sequence[Step]]
    only: frozenset[str]
    nemesis: Nemesis | None
    begun: int = 0
    steps: Sequence[Step] = ()
    started: int = 0
    was_due: int = 0
    due: int | None = None
    busy: str = ""

    def op(self, ctx: Context) -> Answer:
        if self.busy:
            return PENDING, self
        if not self.steps:
            if not (steps := self.steps_of(self.begun)):
                return None, None
            started = self.started if self.begun else ctx.time
            return replace(self, begun=self.begun + 1, steps=steps, started=started).op(ctx)
        step = self.steps[0]
        if self.due is None:
            since = {"completion": ctx.time, "due": self.was_due, "start": self.started}[step.since]
            return replace(self, due=since + round(step.delay_s * 1e9)).op(ctx)
        if ctx.time < self.due:
            return Pending(self.due), self
        rest = replace(self, steps=self.steps[1:], was_due=self.due, due=None)
        operation = self._operation(step)
        return (operation, replace(rest, busy=operation.f)) if operation else rest.op(ctx)

    def update(self, ctx: Context, event: Operation) -> Generator:
        return replace(self, busy="") if event.f == self.busy and event.type is not Type.INVOKE else self

    def _operation(self, step: Step) -> Operation | None:
        id = f"{self.family}-{step.number}"
        if self.only and id not in self.only:
            return None
        if step.draw is None:
            return Operation(f"stop-{self.family}", value={"fault": id})
        value = {"fault": id, "draw": step.draw}
        description = description_of(self.nemesis, step.draw).to_json()
        if self.nemesis and description != implied_description(self.family, step.draw).to_json():
            value["description"] = description
        return Operation(f"start-{self.family}", value=value)


# Decides when each fault of a nemesis starts and ends.
#
# A schedule alternates between pauses and faults of about equal length until the load ends. Each fault has its own
# random stream (such as `faults/partition/3`). The stream determines the pause before the fault, the fault's duration,
# and the fault's parameters (called the "draw"). For a given seed, the third partition is therefore always the same,
# whatever happened earlier in the run. Separate streams make runs comparable. They also let `harness.failures.shrink`
# omit one fault without changing the other faults. If a plan lists the faults to inject, the other faults keep their
# time slots but are not injected.


def schedule(nemesis: Nemesis, streams: Streams, only: Collection[str] = (), *, first: int = 1) -> Generator:
    """Returns an endless generator of `start-<family>` and `stop-<family>` operations on the nemesis's thread.

    If `only` is not empty, only those faults are injected. Pauses and faults last between 0.5 and 1.5 times the
    nemesis's interval. The first pause is shorter, so that short runs also get a fault. Faults are numbered from
    `first`.
    """

    def is_skipped(number: int) -> bool:
        return bool(only) and number >= first and f"{nemesis.family}-{number}" not in only

    def steps_of(count: int) -> Sequence[Step]:
        number = first + count
        pause_s, hold_s, draw = _fault(nemesis, streams, number)
        start = Step(pause_s, number, draw)
        if is_skipped(number - 1):
            start = Step(_fault(nemesis, streams, number - 1)[1] + pause_s, number, draw, since="due")
        return [start] if is_skipped(number) else [start, Step(hold_s, number)]

    return series(nemesis.family, steps_of, only, nemesis)


def first_start_s(nemesis: Nemesis, streams: Streams) -> float:
    """Returns the number of seconds from the start of the load to the first fault of a nemesis."""
    return _fault(nemesis, streams, 1)[0]


def draw_of(nemesis: Nemesis, streams: Streams, number: int) -> Mapping[str, Any]:
    """Returns the random parameters of fault `number`. The parameters do not depend on when the fault starts."""
    return _fault(nemesis, streams, number)[2]


def when_of(nemesis: Nemesis, streams: Streams) -> Any:
    """Returns the parameter `when` of a nemesis's faults, or None."""
    return draw_of(nemesis, streams, 2).get("when")


def _fault(nemesis: Nemesis, streams: Streams, number: int) -> tuple[float, float, Mapping[str, Any]]:
    """Returns the pause before fault `number` and its duration, both in seconds, and its parameters."""
    random = streams.stream(f"faults/{nemesis.family}/{number}")
    interval_ns = max(round(nemesis.interval_s * 1e9), 10)
    pause_ns = interval_ns // 2 + random.randrange(interval_ns)
    hold_ns = interval_ns // 2 + random.randrange(interval_ns)
    if mean_s := nemesis.mean_duration_s:
        hold_ns = round(mean_s * 1e9 * hold_ns / interval_ns)
    if nemesis.draw_numbered:
        draw = nemesis.draw_numbered(random, number)
    else:
        draw = opening_draw(nemesis, random) if number == 1 else nemesis.draw(random)
    pause_ns = pause_ns * 2 // 5 if number == 1 else pause_ns
    return pause_ns / 1e9, hold_ns / 1e9, {**draw, "number": number} if draw.get("when") == IN_ORDER else draw


# Schedules faults in series of three. Each fault targets the node that is the leader at that moment.
#
# The first fault targets the current leader. The second fault targets its successor immediately, so the successor's
# entries reach no other node. The first fault is then healed, and a third leader has time to replicate the first
# leader's remaining entries while clients send nothing. When the third leader is targeted, the second leader returns
# with entries of a newer term, and may overwrite the replicated entries.
#
# Randomly timed faults rarely produce this sequence, which is figure 8 of Ongaro and Ousterhout, "In Search of an
# Understandable Consensus Algorithm" (2014).

SERIES = 3
"""The number of consecutive faults that each target a new leader."""


def quiet_in_handovers(load: Generator) -> Generator:
    """Returns a generator that pauses `load` while the nemesis is waiting for the election of a new leader.

    A write would let the second leader replicate an entry before it is targeted. It would also give the third leader an
    entry of its own term, with which it could commit the older entries safely. Either would hide the defect.
    """
    return _Quiet(load, False)


def handovers(nemesis: Nemesis, streams: Streams, only: Collection[str] = (), patience_s: float = 0) -> Generator:
    """Returns an endless generator of faults that target each new leader.

    If `only` is not empty, only the faults that it lists are injected. The last fault of a series is extended by up to
    `patience_s` seconds, until the system serves requests.
    """
    interval_s = nemesis.interval_s

    def steps_of(number: int) -> Sequence[Step]:
        first, second, third = range(number * SERIES + 1, (number + 1) * SERIES + 1)
        return (
            Step(interval_s, first, draw_of(nemesis, streams, first)),
            Step(interval_s / 5, second, {**draw_of(nemesis, streams, second), "reign_s": 0}),
            Step(interval_s / 2, first),
            Step(0, third, {**draw_of(nemesis, streams, third), "reign_s": interval_s}),
            Step(0, second),
            Step((1 if patience_s else 4) * interval_s, third),  # time to repair the logs, and to serve clients
        )

    endless = series(nemesis.family, steps_of, only, nemesis)
    return paced(endless, nemesis, patience_s, _heals_second) if patience_s else endless


def _heals_second(op: Operation) -> bool:
    return op.f.startswith("stop") and number_of(op) % SERIES == 2


@protocol.node
class _Quiet(Generator):
    """A generator that produces the operations of `load`, except while `is_quiet` is true."""

    load: Generator
    is_quiet: bool

    def op(self, ctx: Context) -> Answer:
        if self.is_quiet:
            return PENDING, self
        op, load = self.load.op(ctx)
        return op, None if load is None else _Quiet(load, False)

    def update(self, ctx: Context, event: Operation) -> Generator:
        is_fault = (event.process or 0) < 0 and isinstance(event.value, dict)
        is_waiting = is_fault and "reign_s" in event.value.get("draw", {})
        is_quiet = event.type is Type.INVOKE if is_waiting else self.is_quiet
        return _Quiet(self.load.update(ctx, event), is_quiet)


# The fault schedules that visit one node after another, as in a rolling restart. Each visit is one fault.

_DOWN_SHARE = 0.1
"""The longest time for which a node stays down, as a share of the interval."""


def rolling(
    nemesis: Nemesis, streams: Streams, nodes: Sequence[str], only: Collection[str] = (), patience_s: float = 0
) -> Generator:
    """Returns an endless generator of rounds, about one interval apart. Each round visits `nodes` in a random order.

    The next node follows once the heal has completed and the system serves requests. That wait lasts at most
    `patience_s` seconds or one interval, whichever is longer. If `only` is not empty, only those faults are injected.
    """

    def steps_of(count: int) -> Sequence[Step]:
        random, interval_s = streams.stream(f"rolling/{nemesis.family}/{count}"), nemesis.interval_s
        pause_s = interval_s * random.uniform(0.5, 1.5) if count else first_start_s(nemesis, streams)
        steps: list[Step] = []
        for number, node in enumerate(random.sample(nodes, len(nodes)), count * len(nodes) + 1):
            steps.append(
                Step(0 if steps else pause_s, number, {**draw_of(nemesis, streams, number), "targets": [node]})
            )
            steps.append(Step(random.uniform(0, _DOWN_SHARE * interval_s), number))
        return steps

    return _after_recovery(nemesis, steps_of, only, patience_s)


def in_order(nemesis: Nemesis, streams: Streams, only: Collection[str] = (), patience_s: float = 0) -> Generator:
    """Returns a generator of short faults, about one interval apart. The arguments are those of `rolling`.

    The generator ends after the number of faults in the nemesis's optional attribute `faults_max`.
    """

    def steps_of(count: int) -> Sequence[Step]:
        if count == nemesis.faults_max:
            return ()
        number, interval_s = count + 1, nemesis.interval_s
        random = streams.stream(f"in-order/{nemesis.family}/{number}")
        pause_s = interval_s * random.uniform(0.5, 1.5) if count else first_start_s(nemesis, streams)
        down_s = random.uniform(0, _DOWN_SHARE * interval_s)
        return [Step(pause_s, number, draw_of(nemesis, streams, number)), Step(down_s, number)]

    return _after_recovery(nemesis, steps_of, only, patience_s)


def _after_recovery(
    nemesis: Nemesis, steps_of: Callable[[int], Sequence[Step]], only: Collection[str], patience_s: float
) -> Generator:
    faults = series(nemesis.family, steps_of, only, nemesis)
    return paced(faults, nemesis, max(patience_s, nemesis.interval_s), lambda op: op.f.startswith("stop"))


# A fault schedule in which only a bare majority of the nodes is running. Each round uses a different majority.
#
# Any two majorities have a node in common, and replication protocols rely on that node to remember what the first
# majority did. With all nodes running, other nodes make up for what it forgets or ignores. Here they cannot: each round
# stops all running nodes, and then continues with a majority that shares as few nodes with them as possible.
#
# A round consists of two faults. The first stops the nodes that both majorities share, and may be aimed at an event.
# The second stops the other running nodes, which stay down until the next round.

GRACE_S = 0.1
"""The delay between the two faults of a round.

During this delay, the running nodes process the last messages from the nodes that were stopped.
"""


def rotation(
    nemesis: Nemesis, streams: Streams, nodes: Sequence[str], only: Collection[str] = (), patience_s: float = 0
) -> Generator:
    """Returns an endless generator of faults. In each round, the faults leave a different majority of `nodes` running.

    If `only` is not empty, only the faults that it lists are injected. Each new majority gets up to `patience_s`
    seconds to serve requests, and then runs for about one interval.
    """

    @cache
    def absent(number: int) -> Sequence[str]:
        """Returns the nodes that stay down after round `number`."""
        if number < 0:
            return ()
        running = [node for node in nodes if node not in absent(number - 1)]
        return streams.stream(f"rotation/{nemesis.family}/{number}").sample(running, (len(nodes) - 1) // 2)

    def steps_of(number: int) -> Sequence[Step]:
        first, second = 2 * number + 1, 2 * number + 2
        returning, leaving = absent(number - 1), absent(number)
        shared = [node for node in nodes if node not in (*returning, *leaving)]
        unaimed = {name: value for name, value in draw_of(nemesis, streams, second).items() if name != "aim"}
        runs_s = nemesis.interval_s * streams.stream(f"faults/{nemesis.family}/{first}").uniform(0.5, 1.5)
        return [
            Step(runs_s, first, {**draw_of(nemesis, streams, first), "targets": shared}),
            *([Step(GRACE_S, second, {**unaimed, "targets": leaving})] if leaving else ()),
            *([Step(0, second - 2)] if returning else ()),
            Step(GRACE_S, first),
        ]

    rounds = series(nemesis.family, steps_of, only, nemesis)
    return paced(rounds, nemesis, patience_s, _ends_rotation_round) if patience_s else rounds


def _ends_rotation_round(op: Operation) -> bool:
    return op.f.startswith("stop") and number_of(op) % 2 == 1


# Waits for a new leader to be elected, by polling the target.
#
# A system is most fragile right after an election: votes were just cast, the new leader has not replicated any entry of
# its own, and the old leader may still act as leader. This window lasts milliseconds, so a fault at a random time
# rarely hits the window. A fault can instead wait for an election. The target only needs to report its current leaders.

LOOK_S = 0.005
"""The shortest delay between two queries for the current leaders.

On most clusters the query takes longer than this delay. If a node does not respond, the query lasts until a timeout.
"""

LOOKS_MAX = 400
"""The maximum number of leader queries during one wait.

Queries are limited because each needs about as much CPU time as three client operations.
"""


async def election(leaders: Callable[[], Awaitable[Sequence[str]]], patience_s: float) -> list[str]:
    """Waits for a node to become leader and returns the new leaders, or an empty list after `patience_s` seconds.

    A leader that was briefly unreachable counts as new, because that node may have been re-elected.
    """
    clock = asyncio.get_running_loop()
    until_s = clock.time() + patience_s
    before = set(await leaders())
    while clock.time() < until_s:
        await asyncio.sleep(max(LOOK_S, patience_s / LOOKS_MAX))
        now = await leaders()
        if new := [node for node in now if node not in before]:
            return new
        before = set(now)
    return []


# A fault schedule that forces one failover after another.
#
# Each round isolates the current leader and reconnects the previous one. Every election therefore includes a deposed
# leader that still has uncommitted entries, and every new leader serves clients while its predecessor may still do so.
# An ordinary schedule heals the network between faults, which lets the nodes repair their logs first.


def failovers(nemesis: Nemesis, streams: Streams, only: Collection[str] = (), patience_s: float = 0) -> Generator:
    """Returns an endless generator of faults, each of which targets the current leader until the next fault starts.

    If `only` is not empty, only the faults that it lists are injected. Each new leader gets up to `patience_s` seconds
    to serve requests, and then leads for 0 to 2 intervals.
    """

    def steps_of(previous: int) -> Sequence[Step]:
        number = previous + 1
        leads_s = nemesis.interval_s * streams.stream(f"failover/{nemesis.family}/{number}").uniform(0, 2)
        return [Step(leads_s, number, draw_of(nemesis, streams, number)), *([Step(0, previous)] if previous else ())]

    rounds = series(nemesis.family, steps_of, only, nemesis)
    return paced(rounds, nemesis, patience_s, _ends_failover_round) if patience_s else rounds


def _ends_failover_round(op: Operation) -> bool:
    return op.f.startswith("stop") or number_of(op) == 1
