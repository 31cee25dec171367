"""Sends the `operations` of a plan, each at its own time, so that removing one moves no other.

A step with a value is sent as it is. For any other, the workload draws operations for the step's client until one fits.
Tokens, offsets and contexts therefore come from the replies of this run, and a script cannot make a correct system
look wrong. A step that the workload does not offer at that moment, such as the release of a free lock, is skipped.

Only a series without an end goes on in an extension of the load, and in the checks of a recovery.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from random import Random

from splitbrain.harness.basics.randomness import Streams
from splitbrain.harness.contracts.workload import Key
from splitbrain.harness.faults.failover import shifted
from splitbrain.harness.generators.protocol import NEVER, NOTHING, Answer, Context, Generator, Pending, node
from splitbrain.harness.history.operation import WRITE, Operation
from splitbrain.harness.plans.experiment import Experiment
from splitbrain.harness.plans.operations import Step, keys_in, named_keys, numbers_in, threads_of

_DRAWS_MAX = 1000
"""One operation in 200 is the rarest function on a given one of twenty keys. So many draws nearly always have it."""

_PAUSES_MAX = 8
"""The number of consecutive pauses of a workload that are skipped for one operation. A rate limit makes only one."""

_NUMBER_MAX = 100_000
"""The series of a script do not count this far, so they cannot repeat a larger value."""

_DRAWS_PER_WRITE_MAX = 100
"""Ends the search for writes in a workload that has none."""


def scripted(experiment: Experiment) -> Generator:
    """Returns the generator of a plan's operations."""
    plan, serving = experiment.plan, experiment.system.serving
    steps = plan.operations or []
    named = frozenset(named_keys(steps))
    script = _Script(
        steps,
        [threads_of(step, serving, plan.concurrency) for step in steps],
        avoided=named if len(named) < (experiment.workload.keys or 0) else frozenset(),
        streams=Streams(experiment.load_streams.seed),
        length_ns=round(plan.time * 1e9),
    )
    return _NotStarted(script, _Workload(experiment.workload.generator(), 0))


@dataclass(frozen=True, slots=True)
class _Script:
    """`threads` has those that may send each step.

    A step without a key leaves the `avoided` ones alone if it can, because a write could hide their loss. After the
    plan's `length_ns`, it uses them too, because a pass may need a write on each key.
    """

    steps: Sequence[Step]
    threads: Sequence[range]
    avoided: frozenset[Key]
    streams: Streams
    length_ns: int


@node
class _Workload:
    """A workload with a clock of its own, which is `ahead_ns` because it has skipped pauses."""

    child: Generator
    ahead_ns: int

    def update(self, ctx: Context, event: Operation) -> _Workload:
        return _Workload(self.child.update(shifted(ctx, self.ahead_ns), event), self.ahead_ns)

    def draw(self, ctx: Context) -> tuple[Operation | None, _Workload]:
        """Returns the next operation without waiting for it, if there is one, and the state that follows."""
        child, ahead_ns = self.child, self.ahead_ns
        for _ in range(_PAUSES_MAX):
            op, following = child.op(shifted(ctx, ahead_ns))
            child = following or NOTHING
            if not isinstance(op, Pending):
                return op, _Workload(child, ahead_ns)
            if op.until == NEVER:
                break
            ahead_ns = op.until - ctx.time
        return None, _Workload(child, ahead_ns)

    def past(self, number: int, ctx: Context) -> _Workload:
        """Skips writes until the workload, which counts its unique values from 1, has used up those to `number`."""
        workload, writes = self, 0
        for _ in range(number * _DRAWS_PER_WRITE_MAX):
            op, workload = workload.draw(ctx)
            writes += op is not None and op.value is not None and ctx.crew.effect_of(op) is WRITE
            if op is None or writes == number:
                break
        return workload


@node
class _NotStarted(Generator):
    script: _Script
    workload: _Workload

    def op(self, ctx: Context) -> Answer:
        steps = self.script.steps
        written = (number for step in steps for number in numbers_in(step.value) if number <= _NUMBER_MAX)
        skipping = Context(ctx.time, ctx.threads, ctx.threads, self.script.streams.stream("operations"), ctx.crew)
        workload = self.workload.past(max(written, default=0), skipping)
        turns = sorted(_Turn(round(step.at * 1e9), place, 0) for place, step in enumerate(steps))
        return _Sending(self.script, ctx.time, tuple(turns), workload).op(ctx)


@dataclass(frozen=True, slots=True, order=True)
class _Turn:
    """The next operation of the step at `place`, which has had `made` turns. `due_ns` counts from the start."""

    due_ns: int
    place: int
    made: int


@node
class _Sending(Generator):
    """`turns` are in the order of their times. One whose clients are busy waits, and lets the later ones pass."""

    script: _Script
    began_ns: int
    turns: tuple[_Turn, ...]
    workload: _Workload

    def op(self, ctx: Context) -> Answer:
        sending = self
        while turn := sending._ready_turn(ctx):
            op, workload = sending._take(turn, ctx)
            sending = replace(sending, turns=sending._turns_after(turn, ctx), workload=workload)
            if op is not None:
                return op, sending
        if not sending.turns:
            return None, None
        times_ns = (self.began_ns + turn.due_ns for turn in sending.turns)
        return Pending(next((time_ns for time_ns in times_ns if time_ns > ctx.time), NEVER)), sending

    def update(self, ctx: Context, event: Operation) -> Generator:
        return _Sending(self.script, self.began_ns, self.turns, self.workload.update(ctx, event))

    def _ready_turn(self, ctx: Context) -> _Turn | None:
        for turn in self.turns:
            if self.began_ns + turn.due_ns > ctx.time:
                break
            if self._free_threads(turn, ctx):
                return turn
        return None

    def _free_threads(self, turn: _Turn, ctx: Context) -> list[int]:
        return [thread for thread in self.script.threads[turn.place] if ctx.free >> thread & 1]

    def _take(self, turn: _Turn, ctx: Context) -> tuple[Operation | None, _Workload]:
        """Each turn has its own random stream, so that it draws the same whichever other steps there are."""
        step, free = self.script.steps[turn.place], self._free_threads(turn, ctx)
        random = self.script.streams.stream(f"operations/{step.at}/{step.node}/{turn.made}")
        thread = free[0] if step.node else random.choice(free)
        if step.is_literal:
            return Operation(step.f or "", step.key, step.value, ctx.process(thread)), self.workload
        return self._drawn(step, thread, random, ctx)

    def _drawn(self, step: Step, thread: int, random: Random, ctx: Context) -> tuple[Operation | None, _Workload]:
        own = Context(ctx.time, 1 << thread, ctx.threads, random, ctx.crew)
        is_free_to_choose = step.key is not None or ctx.time >= self.began_ns + self.script.length_ns
        best: tuple[Operation | None, _Workload] = None, self.workload
        for _ in range(_DRAWS_MAX):
            op, workload = self.workload.draw(own)
            if op is None:
                return None, workload
            if step.f in (None, op.f) and step.key in (None, op.key):
                best = own.assign(op), workload
                if is_free_to_choose or self.script.avoided.isdisjoint(keys_in(op.key, op.value)):
                    break
        return best

    def _turns_after(self, taken: _Turn, ctx: Context) -> tuple[_Turn, ...]:
        """A series that had to wait for a client goes on from now, without a burst."""
        step = self.script.steps[taken.place]
        others = tuple(turn for turn in self.turns if turn is not taken)
        if step.every is None or taken.made + 1 == step.times:
            return others
        following = _Turn(ctx.time - self.began_ns + max(round(step.every * 1e9), 1), taken.place, taken.made + 1)
        return tuple(sorted((*others, following)))
