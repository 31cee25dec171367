"""Workers, which perform operations one at a time. Each logical thread has one long-lived worker task.

When an operation times out, its worker is retired: the task is cancelled and left to finish in the background, and a
new worker takes over the thread immediately. Responses to a retired worker are discarded, so a client that ignores
cancellation, hangs or responds late cannot affect the run.
"""

import asyncio
import inspect
import logging
import threading
from collections.abc import Awaitable, Callable, Hashable
from queue import SimpleQueue
from typing import Any, Protocol, cast

from splitbrain.harness.basics.errors import HarnessError, Unsupported
from splitbrain.harness.clusters.sim.loop import VirtualLoop
from splitbrain.harness.contracts.client import Client, Failed, Indeterminate, SyncClient
from splitbrain.harness.history.operation import Operation, Type, state_of

# Tracks background tasks that may never finish: retired workers, and clients that are being closed.
#
# The run does not wait for these tasks while operations are in progress. At the end of the run, the tasks get a limited
# time to finish. Tasks that are still running after that time are abandoned and reported.

COUNT_MAX = 2_000
"""The limit on the number of background tasks is this number plus four per worker.

A client that ignores cancellation leaves a task at every timeout, and each task may hold a thread and a socket.
"""

_log = logging.getLogger("splitbrain")


class Leftovers:
    """A set of background tasks.

    Calls `surprised` if a task raises an exception. Calls `fail` if the number of tasks exceeds the limit.
    """

    def __init__(
        self,
        *,
        workers: int,
        close_timeout_s: float,
        surprised: Callable[[str, BaseException], None],
        fail: Callable[[Exception], None],
    ) -> None:
        self._close_timeout_s = close_timeout_s
        self._surprised = surprised
        self._fail = fail
        self._loop = asyncio.get_running_loop()
        self._tasks: dict[asyncio.Task[None], None] = {}  # a dict, for its order
        self._count_max = COUNT_MAX + 4 * workers

    def dispose(self, client: Client, name: str) -> None:
        """Closes a client in the background, with a timeout."""
        if self._loop.is_closed():  # an abandoned call is being garbage-collected after the run
            return
        self.keep(self._loop.create_task(self._close(client, name), name=f"closing {name}"))

    async def _close(self, client: Client, name: str) -> None:
        closing = self._loop.create_task(client.close(), name=f"close of {name}")
        await asyncio.wait((closing,), timeout=self._close_timeout_s)
        if not closing.done():
            closing.cancel()
        self.keep(closing)

    def keep(self, task: asyncio.Task[None]) -> None:
        """Tracks a task that should finish soon."""
        self._tasks[task] = None
        task.add_done_callback(self._forget)
        if len(self._tasks) > self._count_max:
            self._fail(
                HarnessError(
                    f"{len(self._tasks)} calls to clients hang long after their deadlines: "
                    "an asynchronous client must stop when cancelled, and a blocking client needs its own timeout"
                )
            )

    def _forget(self, task: asyncio.Task[None]) -> None:
        self._tasks.pop(task, None)
        if not task.cancelled() and (error := task.exception()) is not None:
            self._surprised(task.get_name(), error)

    async def settle(self) -> None:
        """Waits a limited time for all tasks to finish, and abandons the others."""
        end = self._loop.time() + 2 * self._close_timeout_s + 1  # time for a call to end and its client to close
        try:
            while self._tasks and (left_s := end - self._loop.time()) > 0:
                await asyncio.wait(list(self._tasks), timeout=left_s)
        finally:
            for task in self._tasks:
                _disown(task)


def _disown(task: asyncio.Task[None]) -> None:
    """Removes a stuck task from asyncio's registry.

    Otherwise, closing the event loop would wait for the task forever.
    """
    _log.warning("%s did not finish and was abandoned", task.get_name())
    asyncio.tasks._unregister_task(task)
    cast("Any", task)._log_destroy_pending = False  # the loop may be closed before it is collected


# Tracks the timeouts of operations with one dict and a single timer.
#
# A timer per operation would cost a heap push, a cancellation and a callback object, although such timers almost never
# fire. All operations of a kind have the same timeout, so the operations expire in start order. An insertion-ordered
# dict therefore serves as the queue, with a single timer for its first entry. If no operation times out, the timer
# fires at most once per timeout period.


class Deadlines[K: Hashable]:
    """A set of deadlines, each identified by a key.

    `start(key, time)` sets a deadline. If `stop(key)` is not called within `timeout_ns`, the callback `expire(key)` is
    called. That callback must call `stop(key)`.
    """

    def __init__(
        self,
        timeout_ns: int,
        *,
        loop: asyncio.AbstractEventLoop,
        now: Callable[[], int],
        expire: Callable[[K], None],
    ) -> None:
        self.timeout_ns = timeout_ns
        self._loop = loop
        self._now = now
        self._expire = expire
        self._open: dict[K, int] = {}
        self._timer: asyncio.TimerHandle | None = None

    def start(self, key: K, time: int) -> None:
        """Sets the deadline of `key` to `time + timeout_ns`. `time` must not decrease between calls."""
        self._open[key] = time
        if self._timer is None:
            self._set(self.timeout_ns)

    def stop(self, key: K) -> None:
        del self._open[key]

    def close(self) -> None:
        self._open.clear()
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _set(self, delay_ns: int) -> None:
        self._timer = self._loop.call_later(delay_ns / 1e9, self._ring)

    def _ring(self) -> None:
        self._timer = None
        while self._open:
            key, time = next(iter(self._open.items()))
            left_ns = time + self.timeout_ns - self._now()
            if left_ns > 0:
                self._set(left_ns)
                return
            self._expire(key)


_OK, _FAIL, _INFO = Type.OK, Type.FAIL, Type.INFO

_NAME = "worker"

Perform = Callable[[Operation], Awaitable[Any]]
"""The interpreter's view of a nemesis: a function that takes an invocation and returns a JSON completion value."""


def thread_of(task: asyncio.Task[Any] | None) -> int | None:
    """Returns the logical thread of a worker task, the process of a stand-in's task, or None for any other task."""
    kind, _, thread = task.get_name().partition(" ") if task is not None else ("", "", "")
    return int(thread) if kind == _NAME else None


class Desk(Protocol):
    """The scheduler interface that workers use."""

    loop: asyncio.AbstractEventLoop
    leftovers: Leftovers

    def complete(
        self, worker: Worker, op: Operation, type: Type, value: Any, error: Any, server: str | None = None
    ) -> None:
        """Records the completion of a worker's operation, which it has sent to `server` or else to its own node."""
        ...

    def surprised(self, what: str, error: BaseException) -> None:
        """Reports an unexpected exception from a client."""
        ...

    def nemesis_failed(self, op: Operation, error: BaseException) -> None:
        """Reports an exception from a nemesis."""
        ...

    def fail(self, error: Exception) -> None:
        """Ends the run because of a harness failure."""
        ...


class Worker:
    """The base class of workers. A worker waits for operations and performs them, until `retire` is called."""

    __slots__ = ("_desk", "_parked", "deadlines", "name", "node", "op", "retired", "task", "thread")

    def __init__(self, desk: Desk, thread: int, node: str | None, deadlines: Deadlines[Worker]) -> None:
        self.thread = thread
        self.node = node
        self.deadlines = deadlines
        self.name = "no client"
        """The name of the worker's client or nemesis, for messages."""
        self.op: Operation | None = None
        """The invocation in progress, or None if the worker is idle."""
        self.retired = False
        self._desk = desk
        self._parked: asyncio.Future[None] | None = None
        self.task = desk.loop.create_task(self._run(), name=f"{_NAME} {thread}")

    def begin(self, op: Operation) -> None:
        self.op = op
        if self._parked is not None:
            self._parked.set_result(None)

    def retire(self) -> None:
        """Cancels the worker's task. Any later result from the worker is discarded."""
        self.retired = True
        self.task.cancel()

    def successor(self) -> Worker:
        raise NotImplementedError

    @property
    def server(self) -> str | None:
        """The node to which the worker's client says that it has sent the latest operation."""
        return None

    def timed_out(self, after_ms: float) -> tuple[Type, Any]:
        """Returns the completion type and the error for an operation that timed out."""
        return _INFO, {"type": "timeout", "after_ms": after_ms}

    def value_so_far(self, op: Operation) -> Any:
        """Returns the value with which an operation completes if it does not succeed."""
        return op.value

    async def _run(self) -> None:
        try:
            while not self.retired:
                if self.op is None:
                    self._parked = self._desk.loop.create_future()
                    await self._parked
                await self._perform()
        except Exception as error:
            self._desk.fail(error)
        finally:
            self._leave()

    async def _perform(self) -> None:
        raise NotImplementedError

    def _leave(self) -> None:
        """Releases the worker's resources."""


class ClientWorker(Worker):
    """A worker that sends operations to one node, and opens a client whenever it has none."""

    __slots__ = ("_client", "_make")

    def __init__(
        self,
        desk: Desk,
        thread: int,
        node: str,
        deadlines: Deadlines[Worker],
        make: Callable[[str], Client | SyncClient],
    ) -> None:
        super().__init__(desk, thread, node, deadlines)
        self._make = make
        self._client: Client | None = None

    def successor(self) -> ClientWorker:
        assert self.node is not None, "a client is bound to a node"
        return ClientWorker(self._desk, self.thread, self.node, self.deadlines, self._make)

    @property
    def server(self) -> str | None:
        return getattr(self._client, "server", None)  # `state_of` would cost as much as the rest of a completion

    def timed_out(self, after_ms: float) -> tuple[Type, Any]:
        if self._client is None:  # still opening: nothing was sent
            return _FAIL, {"type": "no-client", "class": "TimeoutError", "message": f"not open after {after_ms} ms"}
        return _INFO, {"type": "timeout", "after_ms": after_ms, **state_of(self._client).timeout_details}

    def value_so_far(self, op: Operation) -> Any:
        partial = state_of(self._client).partial_completion
        return partial.value if isinstance(partial, Operation) and partial.index == op.index else op.value

    async def _perform(self) -> None:
        op = self.op
        assert op is not None, "only called with an operation"
        client = self._client or await self._open(op)
        if client is None:
            return
        try:
            answer = await client.invoke(op)
        except Failed as failure:
            type, value, error = _FAIL, self.value_so_far(op), failure.error
        except Indeterminate as indeterminate:
            type, value, error = _INFO, self.value_so_far(op), indeterminate.error
        except Unsupported:
            raise
        except (Exception, asyncio.CancelledError) as surprise:
            if self.retired:
                raise
            self._desk.surprised(self.name, surprise)
            type, value, error = _INFO, self.value_so_far(op), describe_error("exception", surprise)
        else:
            if self.retired:
                return
            self._check(op, answer)
            _, _, value, _, type, _, _, error, _ = answer
        if self.retired:
            return
        server = self.server
        if type is _INFO:  # an indeterminate operation ends the process and its client
            self._leave()
        self.op = None
        self._desk.complete(self, op, type, value, error, server)

    async def _open(self, op: Operation) -> Client | None:
        """Opens a client for `op`. If the client cannot be opened, completes `op` as `fail` and returns None."""
        desk = self._desk
        try:
            raw = self._make(self.node or "")
            self.name = f"client {raw.__class__.__name__}"
            client = asynchronous(raw, name=f"client of {self.node}", loop=desk.loop)
            await client.open()
        except Unsupported:
            raise
        except (Exception, asyncio.CancelledError) as error:
            if self.retired:
                raise
            self.op = None
            desk.complete(self, op, _FAIL, op.value, describe_error("no-client", error))
            return None
        if self.retired:
            desk.leftovers.dispose(client, self.name)
            return None
        self._client = client
        return client

    def _leave(self) -> None:
        client, self._client = self._client, None
        if client is not None:
            self._desk.leftovers.dispose(client, self.name)

    def _check(self, op: Operation, answer: Any) -> None:
        """Raises `HarnessError` if `answer` violates the contract of `Client.invoke`."""
        kind = getattr(answer, "type", None)
        if answer.__class__ is not Operation:
            problem = "is not an Operation"
        elif answer.process != op.process or answer.f != op.f or answer.key != op.key:
            problem = "has a different process, f or key"
        elif kind.__class__ is not Type or kind is Type.INVOKE:
            problem = "is not completed"
        else:
            return
        raise HarnessError(
            f"{self.name} was given {op} and returned {answer!r}, which {problem}: "
            "return op.ok(value), or raise Failed or Indeterminate"
        )


class NemesisWorker(Worker):
    """A worker that performs the operations of one nemesis. These operations always complete as `info`."""

    __slots__ = ("_work",)

    def __init__(self, desk: Desk, thread: int, deadlines: Deadlines[Worker], perform: Perform) -> None:
        super().__init__(desk, thread, None, deadlines)
        self.name = "nemesis"
        self._work = perform

    def successor(self) -> NemesisWorker:
        return NemesisWorker(self._desk, self.thread, self.deadlines, self._work)

    def timed_out(self, after_ms: float) -> tuple[Type, Any]:
        assert self.op is not None, "only an operation can time out"
        self._desk.nemesis_failed(self.op, TimeoutError(f"not done after {after_ms} ms"))
        return super().timed_out(after_ms)

    async def _perform(self) -> None:
        op = self.op
        assert op is not None, "only called with an operation"
        error = None
        try:
            value = await self._work(op)
        except (Exception, asyncio.CancelledError) as failure:
            if self.retired:
                raise
            self._desk.nemesis_failed(op, failure)
            value, error = op.value, describe_error("exception", failure)
        if not self.retired:
            self.op = None
            self._desk.complete(self, op, _INFO, value, error)


def asynchronous(client: Client | SyncClient, *, name: str, loop: asyncio.AbstractEventLoop) -> Client:
    """Returns an asynchronous client unchanged, and wraps a blocking client in a thread.

    Raises `Unsupported` for a blocking client in virtual time.
    """
    if inspect.iscoroutinefunction(client.invoke):
        return cast("Client", client)
    if isinstance(loop, VirtualLoop):
        raise Unsupported(
            f"client {client.__class__.__name__} is synchronous, which the simulator does not support: "
            "make it asynchronous, or use another cluster"
        )
    return ThreadedClient(cast("SyncClient", client), name)


def describe_error(type: str, error: BaseException) -> dict[str, str]:
    return {"type": type, "class": error.__class__.__name__, "message": str(error)}


# Gives blocking clients an asynchronous interface, by running each client on its own thread.
#
# A thread pool is not used. A library that hangs therefore blocks only one client, and a client that is not thread-safe
# is never shared. The threads are daemons, so a thread that is stuck in a system call cannot keep the process alive.
# `concurrent.futures` would wait for such a thread at exit.

_Job = tuple["asyncio.Future[Any]", Callable[..., Any], tuple[Any, ...]]


class ThreadedClient:
    """Adapts a `SyncClient` to `Client` by running its methods sequentially on one thread.

    When a call is cancelled, the event loop continues immediately and the call's eventual result is discarded. A later
    `close` is queued behind that call, so the library never receives concurrent calls.
    """

    def __init__(self, client: SyncClient, name: str) -> None:
        self._client = client
        self._opened = False
        self._jobs: SimpleQueue[_Job | None] = SimpleQueue()
        self._loop = asyncio.get_running_loop()
        self._thread = threading.Thread(target=self._work, name=name, daemon=True)

    @property
    def server(self) -> str | None:
        return state_of(self._client).server

    async def open(self) -> None:
        """Starts the thread and opens the client. If this call is cancelled, the client is closed again."""
        self._thread.start()
        try:
            await self._call(self._open)
        except BaseException:
            self._dismiss()
            raise

    async def invoke(self, op: Operation) -> Operation:
        done: Operation = await self._call(self._client.invoke, op)
        return done

    async def close(self) -> None:
        """Closes the client, then ends the thread."""
        await self._dismiss()

    def _dismiss(self) -> asyncio.Future[Any]:
        closed = self._call(self._close)
        self._jobs.put(None)
        return closed

    def _call(self, function: Callable[..., Any], *args: Any) -> asyncio.Future[Any]:
        future = self._loop.create_future()
        self._jobs.put((future, function, args))
        return future

    # On the thread

    def _open(self) -> None:
        self._client.open()
        self._opened = True

    def _close(self) -> None:
        if self._opened:
            self._client.close()

    def _work(self) -> None:
        while (job := self._jobs.get()) is not None:
            future, function, args = job
            try:
                self._report(future, function(*args), None)
            except Exception as error:
                self._report(future, None, error)

    def _report(self, future: asyncio.Future[Any], result: Any, error: Exception | None) -> None:
        try:
            self._loop.call_soon_threadsafe(_settle, future, result, error)
        except RuntimeError:
            # The loop is closed: this call outlived the run, so its result is discarded.
            if not self._loop.is_closed():
                raise


def _settle(future: asyncio.Future[Any], result: Any, error: Exception | None) -> None:
    if future.cancelled():
        return
    if error is None:
        future.set_result(result)
    elif isinstance(error, StopIteration):  # `Future.set_exception` rejects StopIteration
        future.set_exception(RuntimeError(f"StopIteration: {error}"))
    else:
        future.set_exception(error)
