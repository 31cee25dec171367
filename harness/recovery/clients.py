"""The clients that test a recovery, the record of their replies, and the time that they wait."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Any

from splitbrain.harness.contracts.abilities import Signal
from splitbrain.harness.contracts.workload import Key, Workload, effects_of
from splitbrain.harness.generators import Answer, Context, Generator, Pending
from splitbrain.harness.generators.protocol import node
from splitbrain.harness.history.events import PROBE
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import Operation, Type
from splitbrain.harness.interpreter.journal import Journal, Spawn
from splitbrain.harness.interpreter.scheduler import OperationRecorder, interpret
from splitbrain.harness.native import Recorder
from splitbrain.harness.plans.experiment import Experiment
from splitbrain.harness.verdicts.attempts import Attempt, Reply, of_exchange
from splitbrain.harness.verdicts.coverage import Justifications, client_events
from splitbrain.harness.verdicts.stalls import Stalls

# The clients that send probes and continue the load. They are new, so that the load's own can be closed.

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
        processes = await interpret(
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
        self._unused_process = max(processes)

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


# Decides which operations after the load were served, and records those that follow the final reads.


class Replies:
    """Takes the events of the operations that follow `history`, and decides which of them were served.

    A failure is service only if the data may justify it: the operation has a condition that may be false, and the node
    has declined it, or has let it wait if it is `blocking`. `on_attempt` receives each operation that has ended.
    """

    def __init__(self, workload: Workload, history: History) -> None:
        self.on_attempt: Callable[[Attempt, bool], None] | None = None
        self._effect_of = effects_of(workload)
        self._blocking = workload.blocking
        self._ledger = workload._ledger_of_conditions()
        self._justifications: Justifications | None = None
        self._history = history
        self._unread: list[Operation] = []
        self._index = len(history)
        self._in_flight: dict[int | None, Operation] = {}

    def take(self, event: Operation) -> None:
        self._index += 1
        numbered = event._replace(index=self._index)
        if event.type is Type.INVOKE:
            self._in_flight[event.process] = numbered
        elif invoked := self._in_flight.pop(event.process, None):
            attempt = of_exchange(invoked, event, self._effect_of(invoked))
            self._end(attempt, event, is_served=attempt.is_ok or self._is_justified(invoked, attempt))
        self._unread.append(numbered)

    def releases(self, key: Key) -> Sequence[Operation]:
        """Returns the operations that would free what the load holds of a key, as of the latest refusal."""
        return self._ledger.releases(key) if self._ledger else ()

    def _end(self, attempt: Attempt, completed: Operation, *, is_served: bool) -> None:
        if self.on_attempt:
            self.on_attempt(attempt, is_served)

    def _is_justified(self, invoked: Operation, attempt: Attempt) -> bool:
        has_waited = attempt.reply is Reply.TIMED_OUT and invoked.f in self._blocking
        if self._ledger is None or invoked.f not in self._ledger.conditional:
            return has_waited or attempt.reply is Reply.SERVED
        if not (has_waited or attempt.reply in (Reply.SERVED, Reply.DECLINED)):
            return False
        if self._justifications is None:  # most runs have no refusal, and never need to read the history
            for event in client_events(self._history):
                self._ledger.take(event)
            self._ledger.pause()
            self._justifications = Justifications(self._ledger)
        for event in self._unread:
            self._justifications.take(event, is_asked=event.f in self._ledger.conditional)
        self._unread.clear()
        return invoked.index in self._justifications.justified


class ProbeLog(Replies):
    """Also records each operation as a marker, which no checker of data sees."""

    def __init__(self, journal: Journal, workload: Workload, history: History) -> None:
        super().__init__(workload, history)
        self._journal = journal
        self._ended: dict[tuple[int | None, int], tuple[Attempt, bool]] = {}

    def result_of(self, completed: Operation) -> tuple[Attempt, bool]:
        """Returns an operation that has ended, and whether it was served."""
        return self._ended[completed.process, completed.index]

    def _end(self, attempt: Attempt, completed: Operation, *, is_served: bool) -> None:
        value: dict[str, Any] = {"f": completed.f, "kind": attempt.kind, "keys": attempt.keys}
        value |= {"at_ns": attempt.invoked_ns, "served": is_served, "type": completed.type.label}
        if not attempt.is_ok:
            value["error"] = completed.error
        self._journal.mark(PROBE, value, attempt.node)
        self._ended[completed.process, completed.index] = attempt, is_served
        super()._end(attempt, completed, is_served=is_served)


@dataclass(frozen=True, slots=True)
class Wait:
    """A wait of `allowed_s` from `since_ns`. The stalls of the harness postpone its end."""

    journal: Journal
    since_ns: int
    allowed_s: float

    @classmethod
    def from_now(cls, journal: Journal, allowed_s: float) -> Wait:
        return cls(journal, journal.now(), allowed_s)

    @property
    def end_ns(self) -> int:
        return Stalls(self.journal.stalls or ()).deadline_ns(self.since_ns, round(self.allowed_s * 1e9))

    @property
    def left_s(self) -> float:
        return (self.end_ns - self.journal.now()) / 1e9
