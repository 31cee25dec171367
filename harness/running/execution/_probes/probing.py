"""Draws the probes from the workload."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from splitbrain.harness.contracts.generators import PENDING, Answer, Context, Generator, Pending
from splitbrain.harness.contracts.generators.protocol import node
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.running.execution._probes.needs import PAUSE_NS_MAX, Goal, Needs

_DRAWS = 200
"""How often the workload is asked for the most useful operation, before the best one so far is accepted."""

_USELESS, _USEFUL, _IDEAL = range(3)


@node
class Probing(Generator):
    """A generator that sends each node one operation of `load` at a time, and prefers the kinds that are needed."""

    needs: Needs
    nodes: Sequence[str]
    load: Generator

    def op(self, ctx: Context) -> Answer:
        needs = self.needs
        if not (goals := needs.wanted()):
            return None, None
        idle = {goal.node for goal in goals} - needs.asking.keys()
        waiting = {at: due_ns for at in idle if (due_ns := needs.due_ns.get(at, 0)) > ctx.time}
        ready = idle - waiting.keys()
        threads = [thread for thread in range(ctx.crew.concurrency) if self._may_use(ctx, thread, ready)]
        view = Context(ctx.time, ctx.free & sum(1 << thread for thread in threads), ctx.threads, ctx.random, ctx.crew)
        op, rest = self._draw(view, lambda op: self._worth(view, op, goals)) if view.free else (PENDING, self.load)
        if isinstance(op, Pending):
            op = Pending(min([op.until, ctx.time + PAUSE_NS_MAX, *waiting.values()]))
        return op, None if rest is None else Probing(needs, self.nodes, rest)

    def update(self, ctx: Context, event: Operation) -> Generator:
        return Probing(self.needs, self.nodes, self.load.update(ctx, event))

    def _may_use(self, ctx: Context, thread: int, ready: set[str]) -> bool:
        """After a preparation, only the client that made it knows the current state."""
        at = self._node(thread)
        prepared = self.needs.preparations.get(at)
        return at in ready and (prepared is None or ctx.thread(prepared.process or 0) == thread)

    def _draw(self, ctx: Context, worth: Callable[[Operation], int]) -> Answer:
        best: Answer = PENDING, self.load
        best_worth = _USELESS
        for _ in range(_DRAWS):
            op, rest = self.load.op(ctx)
            if not isinstance(op, Operation) or op.type is not Type.INVOKE:
                return best if best_worth > _USELESS else (op, rest)
            op = ctx.assign(op)
            if (found := worth(op)) >= best_worth:
                best, best_worth = (op, rest), found
            if found == _IDEAL:
                break
        return best

    def _worth(self, ctx: Context, op: Operation, goals: Sequence[Goal]) -> int:
        at = self._node(ctx.thread(op.process or 0))
        if refusal := self.needs.refusals.get(at):
            is_useful, key = op.f != refusal.f, refusal.key
        else:
            is_useful = any(goal.is_tried_by(at, op) for goal in goals)
            key = self.needs.preparations.get(at, op).key
        if not is_useful:
            return _USELESS
        return _IDEAL if str(op.key) == str(key) else _USEFUL

    def _node(self, thread: int) -> str:
        return self.nodes[thread % len(self.nodes)]
