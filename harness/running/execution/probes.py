"""Tries each kind of operation on each node again after the faults. The `works-again` checker reads the results.

The probes continue the workload, and follow all other checks, because a write could hide a loss from the final reads.
They are recorded as markers and not as operations, so no other checker sees them. A success on one key does not show
that the others work, so the probes also return to the keys on which an operation was last left unanswered.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, field
from itertools import compress
from typing import Any, NamedTuple

from splitbrain.harness._core import Recorder
from splitbrain.harness.contracts.command_suite import WORKLOAD as COMMANDS
from splitbrain.harness.contracts.faults import phases
from splitbrain.harness.contracts.generators import PENDING, Answer, Context, Generator, Pending, nemesis, sleep
from splitbrain.harness.contracts.generators.protocol import NOTHING, node
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.observations import (
    PROBE,
    PROBE_TIMEOUT_S,
    PROBES_MIN,
    RECOVERY_S,
    WORKS_AGAIN,
    is_silence,
)
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.contracts.optional_attributes import OfWorkload
from splitbrain.harness.contracts.target import optional
from splitbrain.harness.contracts.units import duration_s
from splitbrain.harness.judging.answers import Answers, client_answers, refused
from splitbrain.harness.running.execution.background import Spawn
from splitbrain.harness.running.execution.commands.generators import Until
from splitbrain.harness.running.execution.interpreter import interpret
from splitbrain.harness.running.execution.journal import Journal
from splitbrain.harness.running.planning.experiment import Experiment

_START = "probes"
"""The name (`f`) of the operation that starts the probes."""

_DRAWS = 200
"""How often the workload is asked for an operation that is still needed, before another is accepted."""

_SUSPECTS_MAX = 3
"""The number of unanswered keys that are tried for each node and kind of operation."""

_DETOURS_MAX = 10
"""The number of other operations after which a node gives up on the kinds that the workload does not offer it."""

_PAUSE_NS, _PAUSE_NS_MAX = 100_000_000, 5_000_000_000
"""The first and the longest pause of a node after a failure. Each pause is twice as long as the one before."""

_OVERTIME_S = 120.0
"""The time that the probes get beyond the bound, for their pauses and for a workload with a low rate."""


def bound_s(experiment: Experiment) -> float:
    """Returns the time after the last heal by which operations must work, or 0 if the run does not check that."""
    own = [claim.expect.options for claim in experiment.claims if claim.expect.name == WORKS_AGAIN]
    if own:
        return max(duration_s(options.get("within", RECOVERY_S)) for options in own)
    is_default = experiment.nemeses and WORKS_AGAIN not in optional(experiment.target, "dropped_claims")
    return experiment.plan.recovery if is_default else 0.0


class Probes:
    """Remembers the state of the workload during the load, and continues the workload after the faults."""

    def __init__(self, experiment: Experiment, journal: Journal, spawn: Spawn, clients: Callable[[str], Any]) -> None:
        self._experiment = experiment
        self._bound_s = bound_s(experiment)
        self._timeout_s = max(experiment.plan.timeout, PROBE_TIMEOUT_S)
        self._journal = journal
        self._spawn = spawn
        self._clients = clients
        self._load = _Load()
        self._running: asyncio.Task[None] | None = None

    def remembering(self, operations: Generator) -> Generator:
        """Returns a generator that behaves like the workload's `operations`, and remembers their latest state."""
        return _Remembering(self._load, operations) if self._bound_s else operations

    def final(self, thread: str) -> list[Generator]:
        """Returns the phases that run the probes. `thread` is the harness's thread."""
        if not self._bound_s or self._experiment.plan.workload.name == COMMANDS:
            return []
        limit_s = self._bound_s + PROBES_MIN * self._timeout_s + _OVERTIME_S
        return [
            nemesis(thread, Operation(_START)),
            Until(lambda: bool(self._running and self._running.done()), sleep(limit_s)),
        ]

    def follow(self, op: Operation) -> None:
        """Handles an operation of the harness's own thread, such as the start of a phase."""
        if op.f == _START:
            self._running = self._spawn(self._run())
        elif op.value == "end" and self._running:
            self._running.cancel()

    async def _run(self) -> None:
        """Probes until everything that worked before works again, or has still failed after the bound."""
        plan, history = self._experiment.plan, History(self._journal.recorder.history())
        answers, nodes = client_answers(history), self._experiment.system.serving
        served = compress(zip(answers.node, answers.f, strict=True), answers.served)
        pairs = {(answers.nodes[at], answers.fs[f]) for at, f in set(served) if at >= 0}
        needs = _Needs(pairs, _suspects(answers, OfWorkload(self._experiment.workload).blocking), self._journal)
        deadline_ns = phases(history)["settle"].time + round(self._bound_s * 1e9)
        first = (max(history.column("process")) // plan.concurrency + 1) * plan.concurrency
        await interpret(
            _Probing(needs, nodes, deadline_ns, self._load.generator, tuple(self._load.open.values())),
            recorder=Recorder(),
            nodes=nodes,
            concurrency=plan.concurrency,
            clients=self._clients,
            now=self._journal.now,
            random=self._experiment.load_streams.stream("probes"),
            timeout_ns=round(self._timeout_s * 1e9),
            processes=range(first, first + plan.concurrency),
            on_event=needs.take,
        )


def _suspects(answers: Answers, blocking: Collection[str]) -> dict[tuple[str, str], list[str]]:
    """Returns, for each node and kind of operation, the latest keys that once worked and were last left unanswered."""
    unanswered: dict[tuple[int, int, int], None] = {}
    worked = set(compress(zip(answers.f, answers.key, strict=True), answers.served))
    for at, f, key, outcome in zip(answers.node, answers.f, answers.key, answers.outcome, strict=True):
        unanswered.pop((at, f, key), None)
        if outcome in (Type.INFO, Type.INVOKE) and min(at, key) >= 0 and (f, key) in worked:
            unanswered[at, f, key] = None
    found: dict[tuple[str, str], list[str]] = {}
    for at, f, key in unanswered:
        found.setdefault((answers.nodes[at], answers.fs[f]), []).append(answers.keys[key])
    return {pair: keys[-_SUSPECTS_MAX:] for pair, keys in found.items() if pair[1] not in blocking}


@dataclass(slots=True)
class _Load:
    """The latest state of the workload, and the invocations whose completions it has not seen, by process."""

    generator: Generator = NOTHING
    open: dict[int | None, Operation] = field(default_factory=dict)


@node
class _Remembering(Generator):
    """A generator that runs `child`, and stores its state in `load`. Unlike a poll, an update is never discarded."""

    load: _Load
    child: Generator

    def op(self, ctx: Context) -> Answer:
        op, child = self.child.op(ctx)
        return op, None if child is None else self if child is self.child else _Remembering(self.load, child)

    def update(self, ctx: Context, event: Operation) -> Generator:
        if event.type is Type.INVOKE:
            self.load.open[event.process] = event
        else:
            self.load.open.pop(event.process, None)
        self.load.generator = child = self.child.update(ctx, event)
        return self if child is self.child else _Remembering(self.load, child)


class _Goal(NamedTuple):
    """An operation that a node has yet to answer. If `key` is None, any key will do."""

    node: str
    f: str
    key: str | None = None

    def is_tried_by(self, at: str, op: Operation) -> bool:
        return (self.node, self.f) == (at, op.f) and self.key in (None, str(op.key))


class _Needs:
    """The pairs of a node and a kind of operation that have yet to work again. Records each probe.

    A pair that works is then tried with its `suspects`, from the last key to the first.
    """

    def __init__(
        self, pairs: set[tuple[str, str]], suspects: dict[tuple[str, str], list[str]], journal: Journal
    ) -> None:
        self._pairs = pairs
        self._suspects = {pair: keys for pair, keys in suspects.items() if pair in pairs}
        self.due_ns: dict[str, int] = {}
        self.asking: dict[str, Operation] = {}
        self._journal = journal
        self._working: set[str] = set()
        self._answered: set[tuple[str, str]] = set()
        self._tries = Counter[_Goal]()
        self._tried_ns: dict[_Goal, int] = {}
        self._failures = Counter[str]()
        self._detours = Counter[str]()

    def take(self, event: Operation) -> None:
        at, pair = str(event.node), (str(event.node), event.f)
        if event.type is Type.INVOKE:
            self.asking[at] = event
            return
        invoked = self.asking.pop(at)
        is_served = event.type is Type.OK or refused(event.error)
        goal = next((one for one in self._goals() if one.is_tried_by(at, invoked)), None)
        value = {"f": event.f, "at_ns": invoked.time, "served": is_served}
        value |= {"key": goal.key} if goal and goal.key is not None else {}
        self._journal.mark(PROBE, value | ({} if is_served else {"type": event.type.label, "error": event.error}), at)
        if goal:
            self._tries[goal] += 1
            self._tried_ns[goal] = invoked.time
        self._detours[at] = 0 if goal else self._detours[at] + 1
        if is_served:
            self._working.add(event.f)
        else:
            self.due_ns[at] = event.time + min(_PAUSE_NS << min(self._failures[at], 16), _PAUSE_NS_MAX)
            self._failures[at] += 1
        if is_served or not is_silence(event.type, event.error):
            self._answered.add(pair)
            self._suspects[pair] = [key for key in self._suspects.get(pair, ()) if key != str(invoked.key)]
        self._pairs -= {one for one in self._answered if one[1] in self._working}

    def wanted(self, deadline_ns: int) -> list[_Goal]:
        """Returns the goals that need another probe."""
        return [
            goal
            for goal in self._goals()
            if self._detours[goal.node] < _DETOURS_MAX
            and (self._tries[goal] < PROBES_MIN or self._tried_ns[goal] < deadline_ns)
        ]

    def _goals(self) -> list[_Goal]:
        keyed = [_Goal(*pair, keys[-1]) for pair, keys in self._suspects.items() if keys and pair not in self._pairs]
        return [*(_Goal(*pair) for pair in self._pairs), *keyed]


@node
class _Probing(Generator):
    """A generator that sends each node one operation of `load` at a time, and prefers the kinds that are needed.

    `abandoned` are the operations that were in flight when the load ended. They are reported to `load` as
    indeterminate.
    """

    needs: _Needs
    nodes: Sequence[str]
    deadline_ns: int
    load: Generator
    abandoned: Sequence[Operation] = ()

    def op(self, ctx: Context) -> Answer:
        load, needs = self.load, self.needs
        for invoked in self.abandoned:
            load = load.update(ctx, invoked._replace(type=Type.INFO))
        if not (goals := needs.wanted(self.deadline_ns)):
            return None, None
        idle = {one.node for one in goals} - needs.asking.keys()
        waiting = {at: due_ns for at in idle if (due_ns := needs.due_ns.get(at, 0)) > ctx.time}
        free = sum(1 << one for one in range(ctx.crew.concurrency) if self._node(one) in idle - waiting.keys())
        view = Context(ctx.time, ctx.free & free, ctx.threads, ctx.random, ctx.crew)
        op, rest = self._draw(load, view, goals) if view.free else (PENDING, load)
        if isinstance(op, Pending):
            op = Pending(min([op.until, ctx.time + _PAUSE_NS_MAX, *waiting.values()]))
        return op, None if rest is None else _Probing(needs, self.nodes, self.deadline_ns, rest)

    def update(self, ctx: Context, event: Operation) -> Generator:
        return _Probing(self.needs, self.nodes, self.deadline_ns, self.load.update(ctx, event), self.abandoned)

    def _draw(self, load: Generator, ctx: Context, goals: Sequence[_Goal]) -> Answer:
        for _ in range(_DRAWS):
            op, rest = load.op(ctx)
            if not isinstance(op, Operation) or op.type is not Type.INVOKE:
                break
            op = ctx.assign(op)
            at = self._node(ctx.thread(op.process or 0))
            if any(one.is_tried_by(at, op) for one in goals):
                break
        return op, rest

    def _node(self, thread: int) -> str:
        return self.nodes[thread % len(self.nodes)]
