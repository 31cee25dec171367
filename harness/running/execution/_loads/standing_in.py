"""The generator that gives a workload's requests to stand-ins (see `harness.running.execution._clients.stand_ins`).

To the workload, the thread of a blocked client appears free, and runs the stand-in's process, as it would after a
crash. The workload receives the true events of both processes.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from splitbrain.harness.contracts.generators.context import NEVER, Context
from splitbrain.harness.contracts.generators.protocol import Answer, Generator, Pending, node
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.running.execution._clients.stand_ins import StandIns

_REDRAW_NS = 10_000_000
"""The pause after a request that no client could take. It is short compared with any failover."""


@node
class StandingIn(Generator):
    """A generator that runs `workload`, and also lets it use the stand-ins of blocked nodes.

    The workload must assign each operation to a process, as `clients` does.
    """

    stand_ins: StandIns
    workload: Generator

    def op(self, ctx: Context) -> Answer:
        ready, wake_ns = {}, NEVER
        for process, from_ns in self.stand_ins.offers():
            if from_ns <= ctx.time:
                ready[ctx.thread(process)] = process
            else:
                wake_ns = min(wake_ns, from_ns)
        offered = len(ready)
        op, workload = self._draw(ctx, ready)
        if len(ready) < offered:
            wake_ns = min(wake_ns, ctx.time + _REDRAW_NS)
        if workload is None:
            return op, None
        if type(op) is Pending and wake_ns < op.until:
            op = Pending(wake_ns)
        return op, self if workload is self.workload else StandingIn(self.stand_ins, workload)

    def _draw(self, ctx: Context, ready: dict[int, int]) -> Answer:
        """Polls the workload. A stand-in that gets a request leaves `ready`; if it may not send it, polls again."""
        while ready:
            op, workload = self.workload.op(_with_stand_ins(ctx, ready))
            if type(op) is not Operation or op.type is not Type.INVOKE:
                return op, workload
            stand_in = ready.pop(ctx.thread(op.process or 0), None)
            if stand_in is None:
                return op, workload
            if self.stand_ins.may_send(op, ctx.time):
                return op._replace(process=stand_in), workload
        return self.workload.op(ctx)

    def update(self, ctx: Context, event: Operation) -> Generator:
        workload = self.workload.update(ctx, event)
        return self if workload is self.workload else StandingIn(self.stand_ins, workload)


def _with_stand_ins(ctx: Context, ready: Mapping[int, int]) -> Context:
    """Returns a context in which each thread of `ready` is free, and runs the given process."""
    threads = sum(1 << thread for thread in ready)
    processes = tuple(ready.get(thread, process) for thread, process in enumerate(ctx.crew.processes))
    crew = replace(ctx.crew, processes=processes, shared=ctx.crew.shared | threads)
    return Context(ctx.time, ctx.free | threads, ctx.threads, ctx.random, crew)
