"""The clients that send probes and continue the load. They are new, so that the load's own can be closed."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager
from typing import Any

from splitbrain.harness._core import Recorder
from splitbrain.harness.contracts._abilities.changes import Signal
from splitbrain.harness.contracts._declared_effects import effects_of
from splitbrain.harness.contracts.generators import Answer, Context, Generator, Pending
from splitbrain.harness.contracts.generators.protocol import node
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.running.execution.background import Spawn
from splitbrain.harness.running.execution.interpreter import OperationRecorder, interpret
from splitbrain.harness.running.execution.journal import Journal
from splitbrain.harness.running.planning._resolving.experiment import Experiment

Ask = Callable[[str, Operation], Awaitable[tuple[Operation, Operation]]]
"""Sends an operation to a node, and returns its invocation and its completion. Each node takes one at a time."""

OnEvent = Callable[[Operation], None]

_IDLE_NS = 3600 * 10**9
"""The interpreter needs a time to wait for. A new operation wakes it sooner."""


class Clients:
    """Performs operations with processes from `first_process` on. Without a `recorder`, no checker sees them."""

    def __init__(
        self,
        experiment: Experiment,
        journal: Journal,
        spawn: Spawn,
        make: Callable[[str], Any],
        *,
        first_process: int,
        timeout_s: float,
        recorder: OperationRecorder | None = None,
    ) -> None:
        self._experiment = experiment
        self._journal = journal
        self._spawn = spawn
        self._make = make
        self._unused_process = first_process
        self._timeout_s = timeout_s
        self._recorder = recorder

    async def perform(
        self,
        operations: Generator,
        nodes: Sequence[str],
        concurrency: int,
        on_event: OnEvent,
        wake_up: Signal | None = None,
    ) -> None:
        """Executes a generator to its end, and closes its clients."""
        first = (self._unused_process // concurrency + 1) * concurrency
        tally = await interpret(
            operations,
            recorder=self._recorder or Recorder(),
            nodes=nodes,
            servers=self._experiment.plan.node_names,
            concurrency=concurrency,
            clients=self._make,
            now=self._journal.now,
            random=self._experiment.load_streams.stream(f"probes/{first}"),
            timeout_ns=round(self._timeout_s * 1e9),
            processes=range(first, first + concurrency),
            on_event=on_event,
            findings=wake_up,
            effect_of=effects_of(self._experiment.workload),
        )
        self._unused_process = max(tally.processes)

    @asynccontextmanager
    async def session(self, on_event: OnEvent | None = None) -> AsyncIterator[Ask]:
        """Keeps one client for each node, until the block ends."""
        nodes = self._experiment.system.serving
        inbox = _Inbox(nodes, on_event)
        performing = self.perform(_Sending(inbox), nodes, self._experiment.plan.concurrency, inbox.take, inbox.changed)
        task = self._spawn(performing)
        try:
            yield inbox.ask
        finally:
            inbox.close()
        await task


class _Inbox:
    """Passes operations from coroutines to the interpreter. The thread of a node is its position among `nodes`."""

    def __init__(self, nodes: Sequence[str], on_event: OnEvent | None) -> None:
        self.changed = Signal()
        self.unsent: list[tuple[int, Operation]] = []
        self.is_closed = False
        self._nodes = nodes
        self._on_event = on_event
        self._events: dict[str | None, asyncio.Queue[Operation]] = {name: asyncio.Queue() for name in nodes}

    async def ask(self, node: str, op: Operation) -> tuple[Operation, Operation]:
        self.unsent.append((self._nodes.index(node), op._replace(type=Type.INVOKE, process=None, time=-1)))
        self.changed.fire()
        return await self._events[node].get(), await self._events[node].get()

    def take(self, event: Operation) -> None:
        if self._on_event:
            self._on_event(event)
        self._events[event.node].put_nowait(event)

    def close(self) -> None:
        self.is_closed = True
        self.changed.fire()


@node
class _Sending(Generator):
    """A generator of the operations in an inbox. Only the interpreter polls it, so no poll is discarded."""

    inbox: _Inbox

    def op(self, ctx: Context) -> Answer:
        if self.inbox.is_closed:
            return None, None
        if not self.inbox.unsent:
            return Pending(ctx.time + _IDLE_NS), self
        thread, op = self.inbox.unsent.pop(0)
        return op._replace(process=ctx.process(thread)), self
