"""The generator of racing arrivals (see `harness.contracts._load.arrivals`).

A light load seldom has two requests for one key at a time, or a read within the lag of a replica, so even a weak store
would look linearizable. This generator therefore brings some requests forward. It knows nothing about the workload:
it draws the next request again until that fits, so every request is one that the workload could have sent anyway.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from splitbrain.harness.contracts._data_effects import READ, WRITE
from splitbrain.harness.contracts._load.arrivals import keys_of
from splitbrain.harness.contracts.generators.context import NEVER, Context, members
from splitbrain.harness.contracts.generators.protocol import Answer, Generator, Pending, node
from splitbrain.harness.contracts.operation import Operation, Type

_ORDINARY = 4
"""The requests between two races. Most requests keep their times, so that they still measure an outage."""

_DRAWS_MAX = 200
"""One request in fifty reads a given one of ten sets, so this many draws nearly always have such a read."""

_PROMPT_NS = 5_000_000
"""A request that cannot be sent this soon, as under the thin load of a wait, would race with nothing."""


@node
class Racing(Generator):
    """A generator that follows some writes of `load` with a rival write at once, and with a read upon their success.

    `ordinary` counts the requests since the last race, whose first write is `write`. `event` is that write's
    invocation or completion, while the request that answers it has not been sent.
    """

    load: Generator
    nodes: int
    ordinary: int = 0
    write: Operation | None = None
    event: Operation | None = None

    def op(self, ctx: Context) -> Answer:
        op, load = self._racing(ctx) or self.load.op(ctx)
        return op, None if load is None else replace(self, load=load, event=None)

    def update(self, ctx: Context, event: Operation) -> Generator:
        updated = replace(self, load=self.load.update(ctx, event))
        if event.type is not Type.INVOKE:
            is_first_write = self.write is not None and event.process == self.write.process
            if is_first_write and event.type is Type.OK:
                return replace(updated, event=event, ordinary=-1)
            return replace(updated, write=None, event=None) if is_first_write else updated
        if self.ordinary >= _ORDINARY and ctx.crew.effect_of(event) is WRITE:
            return replace(updated, ordinary=-1, write=event, event=event)
        is_over = self.write is not None and event.process == self.write.process
        return replace(updated, ordinary=self.ordinary + 1, write=None if is_over else self.write)

    def _racing(self, ctx: Context) -> Answer | None:
        if self.event is None or self.write is None or ctx.time - self.event.time > _PROMPT_NS:
            return None
        elsewhere = self._on_other_nodes(ctx, ctx.thread(self.write.process or 0))
        if self.event.type is Type.OK:
            written = keys_of(self.write, only_written=True)
            return self._drawn(elsewhere, lambda op: ctx.crew.effect_of(op) is READ and bool(written & keys_of(op)))
        keys = keys_of(self.write)

        def rival(shared: int) -> Answer | None:
            return self._drawn(
                elsewhere, lambda op: ctx.crew.effect_of(op) is WRITE and len(keys & keys_of(op)) >= shared
            )

        # Most anomalies of transactions need two keys.
        return (rival(2) if len(keys) > 1 else None) or rival(1)

    def _on_other_nodes(self, ctx: Context, thread: int) -> Context:
        """Returns a context in which only the clients of other nodes are free, if there are other nodes."""
        own = sum(1 << other for other in members(ctx.free) if (other - thread) % self.nodes == 0)
        return Context(ctx.time, ctx.free & ~own, ctx.threads, ctx.random, ctx.crew) if self.nodes > 1 else ctx

    def _drawn(self, ctx: Context, fits: Callable[[Operation], bool]) -> Answer | None:
        """Returns a request that fits. It takes the turn of the next one, so the rate of the load stays the same."""
        for _ in range(_DRAWS_MAX if ctx.free else 0):
            op, load = self.load.op(ctx)
            if isinstance(op, Pending) and ctx.time < op.until < NEVER:
                ctx = Context(op.until, ctx.free, ctx.threads, ctx.random, ctx.crew)
            elif not isinstance(op, Operation):
                break
            elif fits(op):
                return op, load
        return None
