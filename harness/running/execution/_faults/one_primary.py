"""Chooses the node and the moment of a fault with `targets: one_primary`.

The fault hits a primary that has acknowledged writes, because the loss of an idle shard costs the clients nothing. It
begins right after that node's next acknowledgement, because a failover loses only what is not replicated yet.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from random import Random

from splitbrain.harness.contracts._data_effects import WRITE
from splitbrain.harness.contracts.generators.context import Context
from splitbrain.harness.contracts.generators.protocol import Answer, Generator, node
from splitbrain.harness.contracts.operation import Operation, Type

_NEXT_WRITE_S_MAX = 1.0
"""The longest wait for an acknowledgement. Under the load of a situation, each node has several in that time."""


class Acknowledgements:
    """The nodes that have acknowledged a write of the load."""

    def __init__(self) -> None:
        self._writers: set[str] = set()
        self._awaited: dict[str, asyncio.Event] = {}

    def note(self, writer: str) -> None:
        self._writers.add(writer)
        if arrival := self._awaited.get(writer):
            arrival.set()

    async def victim(self, candidates: Sequence[str], seed: int) -> str:
        """Returns one of the candidates. If clients reach them only through proxies, any acknowledgement will do."""
        writing = [name for name in candidates if name in self._writers]
        chosen = Random(seed).choice(writing or candidates)
        arrival = asyncio.Event()
        self._awaited = dict.fromkeys([chosen] if writing else self._writers, arrival)
        if self._awaited:
            with suppress(TimeoutError):
                async with asyncio.timeout(_NEXT_WRITE_S_MAX):
                    await arrival.wait()
        return chosen


@node
class Acknowledging(Generator):
    """A generator that reports the acknowledged writes of its `child`. `writing` has the processes that await one."""

    listeners: tuple[Acknowledgements, ...]
    child: Generator
    writing: frozenset[int | None] = frozenset()

    def op(self, ctx: Context) -> Answer:
        op, child = self.child.op(ctx)
        return op, None if child is None else Acknowledging(self.listeners, child, self.writing)

    def update(self, ctx: Context, event: Operation) -> Generator:
        writing = self.writing - {event.process}
        if event.type is Type.INVOKE and event.node and ctx.crew.effect_of(event) is WRITE:
            writing |= {event.process}
        elif event.type is Type.OK and event.node and event.process in self.writing:
            for listener in self.listeners:
                listener.note(event.node)
        return Acknowledging(self.listeners, self.child.update(ctx, event), writing)
