"""The scheduler, which polls a generator for operations, assigns them to workers and records them.

One scheduler on one asyncio loop owns the generator and its context. The scheduler processes completions, polls the
generator, records the invocation, passes the invocation to a worker and updates the generator. The scheduler sleeps
while the generator is pending. Workers are long-lived tasks that call clients and record each completion when its
response arrives.

Failures are handled as follows:

- `Failed` is recorded as `fail`. `Indeterminate`, any other exception and a timeout are recorded as `info`. After
  `info`, the thread continues as process p + concurrency with a new client, and the old client is closed in the
  background.
- If a client cannot be opened, the operation fails with `{"type": "no-client", ...}`, because nothing was sent. The
  next operation tries again.
- A request that the generator reports as unserved, under fixed arrivals, fails without reaching a worker.
- A client that raises `Unsupported` ends the run, because the client needs a capability that the cluster lacks.
- Timeouts apply even if a client ignores cancellation: the worker is replaced, and its late response is discarded.
- A client that returns an invalid completion causes a `HarnessError`, not a verdict on the target.
- Nemesis operations always complete as `info`, with the returned value, or with the exception in `error`.

Rejected alternatives: a task per operation costs 2 us more than a waiting task. A timer per operation is also slower
(see `Deadlines`). A queue between the scheduler and the workers is unnecessary, because a worker has at most one
operation. Threads that poll the generator under a lock would consume random numbers in a nondeterministic order.

The interpreter reads time only through `now` and randomness only from `random`, and does not depend on hashes,
addresses or set order. On a deterministic event loop, a run is therefore deterministic.
"""

import asyncio
import logging
from collections import deque
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace
from random import Random
from typing import Any, Protocol

from splitbrain.harness.basics.errors import HarnessError, NodeError, RecordingError, UsageError
from splitbrain.harness.contracts.abilities import Signal
from splitbrain.harness.contracts.client import Client, SyncClient
from splitbrain.harness.contracts.workload import CLOSE_CLIENTS, NEW_CLIENTS
from splitbrain.harness.generators import Liftable, lift
from splitbrain.harness.generators.protocol import NEVER, NOTHING, Context, Crew, Generator, pick
from splitbrain.harness.history.events import SPARE_PROCESS, STAND_INS, is_unserved
from splitbrain.harness.history.operation import EffectOf, Operation, Type, effect_by_name
from splitbrain.harness.interpreter.clients import StandIns
from splitbrain.harness.interpreter.workers import ClientWorker, Deadlines, Leftovers, NemesisWorker, Perform, Worker

BURST_MAX = 64
"""The maximum number of operations that the scheduler starts before yielding to the event loop.

A higher limit would leave responses waiting in sockets, and so inflate latency and concurrency. A lower limit would
waste time on task switches.
"""

_INVOKE, _INFO = Type.INVOKE, Type.INFO
_new = tuple.__new__
_log = logging.getLogger("splitbrain")


class OperationRecorder(Protocol):
    """The part of the `Recorder` interface that the interpreter uses."""

    def invoke(self, time: int, process: int, f: str, key: str | int | None, value: Any, node: str | None, /) -> int:
        """Records an invocation and returns its index.

        Raises `OSError` if writing fails, and an error such as `ValueError` if the operation is not valid JSON.
        """
        ...

    def complete(
        self, invocation: int, time: int, type: int, value: Any, error: Any, server: str | None = None, /
    ) -> int:
        """Records a completion and returns its index. Raises the same errors as `invoke`.

        `server` is passed only if the client has named one.
        """
        ...


class Scheduler:
    """Polls the generator, assigns operations to workers and processes their completions. Single-use."""

    def __init__(
        self,
        generator: Generator,
        *,
        crew: Crew,
        journal: OperationRecorder,
        nodes: Sequence[str],
        servers: Collection[str] = (),
        clients: Callable[[str], Client | SyncClient],
        nemeses: Mapping[str, Perform],
        now: Callable[[], int],
        random: Random,
        timeout_ns: int,
        nemesis_timeout_ns: int,
        close_timeout_ns: int,
        on_event: Callable[[Operation], None] | None,
        latest_ns: Callable[[], int] | None = None,
        stand_ins: StandIns | None = None,
    ) -> None:
        self.loop = asyncio.get_running_loop()
        self._generator = generator
        self._ctx = Context.of(crew, random, now())
        self._journal = journal
        self._now = now
        self._latest_ns = latest_ns
        self._nodes = nodes
        self._servers = {*nodes, *servers}
        self._clients = clients
        self._stand_ins = stand_ins
        self._stand_in_workers: dict[int, Worker] = {}
        self._busy_stand_ins: set[int] = set()
        self._on_event = on_event
        self._surprises: set[str] = set()
        self._bits = tuple(1 << thread for thread in range(len(crew.processes)))
        self._everyone = crew.threads
        self._completed: deque[Operation] = deque()
        self._wake: asyncio.Future[None] | None = None
        self._failure: Exception | None = None
        self.leftovers = Leftovers(
            workers=crew.concurrency,
            close_timeout_s=close_timeout_ns / 1e9,
            surprised=self.surprised,
            fail=self.fail,
        )
        self._deadlines = [
            Deadlines[Worker](timeout, loop=self.loop, now=now, expire=self._expire)
            for timeout in (timeout_ns, nemesis_timeout_ns)
        ]
        load, faults = self._deadlines
        self._workers: list[Worker] = [
            ClientWorker(self, thread, nodes[thread % len(nodes)], load, clients) for thread in range(crew.concurrency)
        ]
        for perform in nemeses.values():
            self._workers.append(NemesisWorker(self, len(self._workers), faults, perform))

    async def run(self) -> tuple[int, ...]:
        """Runs until the generator is exhausted and every operation is complete. See `interpret`."""
        try:
            await self._drive()
            return self._ctx.crew.processes[: self._ctx.crew.concurrency]
        finally:
            await self._shut_down()

    # The loop

    async def _drive(self) -> None:
        ctx, completed = self._ctx, self._completed
        burst = 0
        while True:
            while completed:
                self._take(completed.popleft())
            if self._failure is not None:
                raise self._failure
            ctx.time = self._now()
            op, following = self._generator.op(ctx)
            if isinstance(op, Operation):
                self._generator = NOTHING if following is None else following
                if op.type is _INVOKE:
                    self._begin(op)
                elif is_unserved(op.error):
                    self._turn_away(op)
                else:
                    _log.info("%s", op.value)
                burst += 1
                if burst == BURST_MAX:
                    burst = 0
                    await asyncio.sleep(0)
            elif op is None or following is None:
                break
            else:
                self._generator = following
                if await self._rest(op.until):
                    burst = 0
        self._generator = NOTHING
        while self._is_busy():
            await self._rest(NEVER)
            while completed:
                self._take(completed.popleft())
            if self._failure is not None:
                raise self._failure

    def _is_busy(self) -> bool:
        return self._ctx.free != self._everyone or bool(self._busy_stand_ins)

    def _occupy(self, op: Operation) -> tuple[int, Worker]:
        """Returns the process and the worker that perform `op`, and marks them as busy."""
        ctx, crew = self._ctx, self._ctx.crew
        process = op.process
        if self._stand_ins and process and process in STAND_INS and not ctx.is_free(process):
            return process, self._occupy_stand_in(process)
        if process is None and ctx.free:
            process = crew.processes[pick(ctx.free, ctx.random)]
        if process is None or not ctx.is_free(process):
            raise HarnessError(
                f"the generator returned {op}, but no thread is free for it: a generator must check ctx.free"
            )
        thread = crew.thread(process)
        ctx.free ^= self._bits[thread]
        return crew.processes[thread], self._workers[thread]

    def _begin(self, op: Operation) -> None:
        """Records an invocation, and passes the operation to a worker."""
        ctx = self._ctx
        process, worker = self._occupy(op)
        ctx.time = self._now()
        op = self._record_invocation(op, process, worker.node)
        if self._stand_ins and process >= 0:
            self._stand_ins.note_invocation(op)
        worker.deadlines.start(worker, ctx.time)
        worker.begin(op)
        if self._on_event is not None:
            self._show(op)
        self._generator = self._generator.update(ctx, op)

    def _turn_away(self, op: Operation) -> None:
        """Records a request that found no free client. The generator gets no event, because no thread takes part."""
        position = self._ctx.thread(op.process or 0) % len(self._nodes)
        invocation = self._record_invocation(op, SPARE_PROCESS + position, self._nodes[position])
        try:
            index = self._journal.complete(invocation.index, invocation.time, op.type, op.value, op.error)
        except OSError as error:
            raise RecordingError(f"the history could not be written: {error}") from error
        for event in invocation, invocation._replace(type=op.type, error=op.error, index=index):
            if self._on_event is not None:
                self._show(event)

    def _record_invocation(self, op: Operation, process: int, node: str | None) -> Operation:
        f, key, value, _, _, planned_ns, _, _, _ = op
        time = self._ctx.time
        if self._latest_ns is not None and 0 <= planned_ns < time:
            time = max(planned_ns, self._latest_ns())
        try:
            index = self._journal.invoke(time, process, f, key, value, node)
        except (TypeError, ValueError, OverflowError) as error:
            raise HarnessError(f"the generator returned {op}, which cannot be recorded: {error}") from error
        except OSError as error:
            raise RecordingError(f"the history could not be written: {error}") from error
        return _new(Operation, (f, key, value, process, _INVOKE, time, node, None, index))

    def _take(self, event: Operation) -> None:
        """Updates the context and the generator with a completion that has already been recorded."""
        ctx = self._ctx
        process = event.process
        assert process is not None, "an event has a process"
        thread = ctx.crew.thread(process)
        ctx.time = event.time
        if process in self._busy_stand_ins:
            self._busy_stand_ins.remove(process)
            self._mark_shared_threads()
        else:
            ctx.free |= self._bits[thread]
            if event.type is _INFO and process >= 0:
                ctx.crew = ctx.crew.reincarnate(thread)
            elif process < 0 and event.f == NEW_CLIENTS:
                self._replace_clients(event.value)
            elif process < 0 and event.f == CLOSE_CLIENTS:
                self._close_clients()
        if self._stand_ins and process >= 0:
            for needless in self._stand_ins.note_completion(event):
                self._retire(self._stand_in_workers.pop(needless))
        self._generator = self._generator.update(ctx, event)

    def _replace_clients(self, threads: Sequence[int]) -> None:
        for thread in threads:
            worker = self._workers[thread]
            assert worker.op is None, "clients are replaced between two phases"
            self._workers[thread] = worker.successor()
            self._retire(worker)
            self._ctx.crew = self._ctx.crew.reincarnate(thread)

    def _close_clients(self) -> None:
        self._replace_clients(range(self._ctx.crew.concurrency))
        while self._stand_in_workers:
            self._retire(self._stand_in_workers.popitem()[1])

    async def _rest(self, until: int) -> bool:
        """Waits until an operation completes or the clock reaches `until`.

        Returns False if the clock had already reached `until`, and True otherwise.
        """
        if until <= self._ctx.time:
            raise HarnessError(
                f"at {self._ctx.time} ns, the generator asked to wait until {until} ns, which has passed"
            )
        timer = None
        if until == NEVER:
            if not self._is_busy():
                raise HarnessError("the generator is waiting for an event, but no operation is in progress")
        else:
            left_ns = until - self._now()
            if left_ns <= 0:
                return False
            timer = self.loop.call_later(left_ns / 1e9, self.wake_up)
        self._wake = self.loop.create_future()
        try:
            await self._wake
        finally:
            self._wake = None
            if timer is not None:
                timer.cancel()
        return True

    def wake_up(self) -> None:
        """Polls the generator again, if it is waiting."""
        if self._wake is not None and not self._wake.done():
            self._wake.set_result(None)

    # Stand-ins

    def _occupy_stand_in(self, process: int) -> Worker:
        """Returns the worker of a stand-in. It has no thread of its own, so it is numbered by its process."""
        if process not in self._stand_in_workers:
            regular = self._workers[self._ctx.thread(process)]
            worker = ClientWorker(self, process, regular.node or "", regular.deadlines, self._clients)
            self._stand_in_workers[process] = worker
        self._busy_stand_ins.add(process)
        self._mark_shared_threads()
        return self._stand_in_workers[process]

    def _mark_shared_threads(self) -> None:
        ctx = self._ctx
        threads = {self._bits[ctx.thread(process)] for process in self._busy_stand_ins}
        ctx.crew = replace(ctx.crew, shared=sum(threads))

    # Worker callbacks

    def complete(
        self, worker: Worker, op: Operation, type: Type, value: Any, error: Any, server: str | None = None
    ) -> None:
        """Records the completion of an operation.

        Recording is immediate, so the timestamp is the time of the response. Only the history names the `server`: a
        generator chooses among the clients, so its event keeps the node of the client.
        """
        time = self._now()
        # A plugin's client may have an attribute of that name for another purpose.
        named = (server,) if isinstance(server, str) and server in self._servers else ()
        worker.deadlines.stop(worker)
        try:
            try:
                index = self._journal.complete(op.index, time, type, value, error, *named)
            except ValueError as problem:
                # The target returned a number or a nesting depth that JSON cannot represent, which is not a defect
                # of the client. The response cannot be checked, so the operation is indeterminate.
                self.surprised(f"recording a response to {worker.name}", problem)
                type, value, error = _INFO, op.value, {"type": "unrecordable", "text": str(problem)}
                index = self._journal.complete(op.index, time, type, value, error, *named)
        except (TypeError, ValueError, OverflowError) as problem:
            what = f"{worker.name} completed {op} with {value!r} and error {error!r}"
            self.fail(HarnessError(f"{what}, which cannot be recorded: {problem}"))
            return
        except OSError as problem:
            self.fail(RecordingError(f"the history could not be written: {problem}"))
            return
        f, key, _, process, _, _, node, _, _ = op
        event = _new(Operation, (f, key, value, process, type, time, node, error, index))
        self._completed.append(event)
        if self._on_event is not None:
            self._show(event)
        wake = self._wake
        if wake is not None and not wake.done():
            wake.set_result(None)

    def _show(self, event: Operation) -> None:
        assert self._on_event is not None, "only called with a callback for events"
        try:
            self._on_event(event)
        except Exception as error:
            self.fail(error)

    def fail(self, error: Exception) -> None:
        """Ends the run because of a harness failure. Only the first error is raised."""
        if self._failure is None:
            self._failure = error
        self.wake_up()

    def surprised(self, what: str, error: BaseException) -> None:
        """Logs an unexpected exception from a client, once per exception type."""
        kind = f"{what}: {error.__class__.__name__}"
        if kind not in self._surprises:
            self._surprises.add(kind)
            _log.warning("%s raised %r: such operations count as indeterminate", what, error)

    def nemesis_failed(self, op: Operation, error: BaseException) -> None:
        """Logs an exception that a nemesis raised."""
        if not (isinstance(error, NodeError) and op.f.startswith("stop-")):  # the verdict reports a failed restart
            _log.warning("%s failed: %s: %s", op.f, type(error).__name__, str(error).partition("\n")[0])

    # Timeouts and shutdown

    def _expire(self, worker: Worker) -> None:
        """Completes an operation that timed out, and replaces its worker."""
        op = worker.op
        assert op is not None and op.process is not None, "only workers with an operation have a deadline"
        type, error = worker.timed_out(worker.deadlines.timeout_ns / 1e6)
        workers = self._stand_in_workers if op.process in self._busy_stand_ins else self._workers
        workers[worker.thread] = worker.successor()
        self._retire(worker)
        self.complete(worker, op, type, worker.value_so_far(op), error, worker.server)

    def _retire(self, worker: Worker) -> None:
        worker.retire()
        self.leftovers.keep(worker.task)

    async def _shut_down(self) -> None:
        """Stops all workers and clients within a time limit, and completes open operations as `info`."""
        for worker in (*self._workers, *self._stand_in_workers.values()):
            if worker.op is not None:
                value = worker.value_so_far(worker.op)
                self.complete(worker, worker.op, _INFO, value, {"type": "cancelled"}, worker.server)
            self._retire(worker)
        for deadlines in self._deadlines:
            deadlines.close()
        await self.leftovers.settle()


SECOND_NS = 1_000_000_000


async def interpret(
    generator: Liftable,
    *,
    recorder: OperationRecorder,
    nodes: Sequence[str],
    concurrency: int,
    clients: Callable[[str], Client | SyncClient],
    now: Callable[[], int],
    random: Random,
    nemeses: Mapping[str, Perform] | None = None,
    timeout_ns: int = 2 * SECOND_NS,
    nemesis_timeout_ns: int = 120 * SECOND_NS,
    close_timeout_ns: int = 5 * SECOND_NS,
    processes: Sequence[int] | None = None,
    on_event: Callable[[Operation], None] | None = None,
    latest_ns: Callable[[], int] | None = None,
    findings: Signal | None = None,
    stand_ins: StandIns | None = None,
    servers: Collection[str] = (),
    effect_of: EffectOf = effect_by_name,
) -> tuple[int, ...]:
    """Executes `generator` until it is exhausted and every operation is complete.

    - `nodes`, `concurrency`: client thread i uses `nodes[i % len(nodes)]`. Each process gets its own client from
      `clients(node)`, opened at its first operation.
    - `servers`: further nodes that a client's attribute `server` may name.
    - `now`: the monotonic clock of the history and the generator, in nanoseconds. This clock must advance with the
      loop's clock.
    - `nemeses`: the nemeses by name. Nemesis j is process -1 - j, and receives the operations of `nemesis(j or name,
      ...)`.
    - `timeout_ns`, `nemesis_timeout_ns`: the time limits from invocation to completion.
    - `close_timeout_ns`: the time limit for closing one client.
    - `processes`: the initial process of each client thread. To continue a history, pass the previous result.
    - `on_event`: a callback that receives each recorded event. The callback must return quickly.
    - `latest_ns`: returns the time of the latest event in the history. If given, an operation that has a `time` is
      recorded at that time even if it starts late, but never before the latest event.
    - `findings`: a signal at which a waiting generator is polled again.
    - `stand_ins`: receives the clients' events. The generator may give operations to the processes that it offers.
    - `effect_of`: tells the generator what a client's invocation does to the data.

    Returns the last process number of each client thread.

    Raises `HarnessError` if a client returns an invalid completion, the generator violates its protocol, or the history
    cannot be written (`RecordingError`). On every exit, including cancellation, clients are closed and open operations
    are completed as `info` with the error `{"type": "cancelled"}`.
    """
    if concurrency and not nodes:
        raise UsageError("the clients have no node to connect to")
    performers = dict(nemeses or {})
    scheduler = Scheduler(
        lift(generator),
        crew=replace(Crew.of(concurrency, performers, processes), effect_of=effect_of),
        journal=recorder,
        nodes=nodes,
        servers=servers,
        clients=clients,
        nemeses=performers,
        now=now,
        random=random,
        timeout_ns=timeout_ns,
        nemesis_timeout_ns=nemesis_timeout_ns,
        close_timeout_ns=close_timeout_ns,
        on_event=on_event,
        latest_ns=latest_ns,
        stand_ins=stand_ins,
    )
    if findings:
        findings.listen(scheduler.wake_up)
    return await scheduler.run()
