"""An asyncio event loop on virtual time. When no callback is ready, the clock jumps to the next timer.

`asyncio.BaseEventLoop` with a fake selector would be unsuitable for three reasons. That class stores time as a float,
runs a selector and a debug check on every iteration, and makes all code share one running loop. In the simulator, each
node has its own loop object (`harness.clusters.sim.node_loop`) that schedules all of the node's callbacks. Only tasks
and timers are implemented, because sockets, threads and child processes cannot run on virtual time.

Callbacks run in order of their due time in integer nanoseconds. Callbacks with equal times run in the order in which
they were scheduled. Ready callbacks run before the next timer, even if that timer is due in the same nanosecond. Heap
entries are `(when_ns, sequence, function, args)`. The sequence number is unique, so functions are never compared.
"""

from __future__ import annotations

import asyncio
import contextvars
import heapq
import logging
import signal
import sys
import traceback
import weakref
from asyncio.events import _get_running_loop, _set_running_loop
from collections import deque
from collections.abc import AsyncGenerator, Awaitable, Callable, Coroutine, Generator
from itertools import count
from types import FrameType
from typing import Any, NoReturn, TypeVar, TypeVarTuple, Unpack, cast

from splitbrain.harness.contracts.errors import HarnessError, QuotaExceeded, Unsupported

T = TypeVar("T")
Ts = TypeVarTuple("Ts")

SECOND_NS = 1_000_000_000

SPINS_MAX = 1_000_000
"""The maximum number of callbacks that may run without virtual time advancing. Beyond that, the simulation is
considered stuck."""

_log = logging.getLogger(__name__)

Entry = tuple[int, int, Callable[..., object], tuple[Any, ...]]


class Timer(asyncio.TimerHandle):
    """A callback scheduled by `call_soon` or `call_at`. A cancelled timer stays in its queue but does nothing."""

    __slots__ = ()

    _callback: Callable[..., object] | None
    _args: tuple[Any, ...]
    _context: contextvars.Context
    _loop: VirtualLoop
    _when: float

    def __init__(
        self,
        callback: Callable[..., object],
        args: tuple[Any, ...],
        loop: VirtualLoop,
        context: contextvars.Context | None,
    ) -> None:
        self._callback = callback
        self._args = args
        self._loop = loop
        self._context = contextvars.copy_context() if context is None else context

    def cancel(self) -> None:
        self._callback = None
        self._args = ()

    def cancelled(self) -> bool:
        return self._callback is None

    def fire(self) -> None:
        """Runs the callback on the loop that scheduled it. If that loop is paused, the callback is queued instead. If
        the loop's node was killed, the callback is dropped."""
        callback = self._callback
        if callback is None:
            return
        loop = self._loop
        if loop.held is not None:
            loop.held.append(self)
            return
        root = loop.root
        if root.active is not loop:
            root.active = loop
            _set_running_loop(loop)
        try:
            self._context.run(callback, *self._args)
        except KeyboardInterrupt:
            raise
        except SystemExit as error:
            loop.exit(error)
        except BaseException as error:
            loop.call_exception_handler({"message": f"exception in {callback!r}", "exception": error})

    def __repr__(self) -> str:
        return f"<Timer {self._callback!r} on {self._loop!r}>"


class VirtualLoop(asyncio.AbstractEventLoop):
    """The base class of the simulator's root loop and the nodes' loops. This class only schedules callbacks. `SimLoop`
    runs them."""

    root: SimLoop
    """The loop that owns the virtual clock."""

    ready: deque[Timer]
    heap: list[Entry]

    held: deque[Timer] | None = None
    """The queue that holds back callbacks while the loop is suspended, or None if callbacks run normally."""

    def exit(self, error: SystemExit) -> None:
        """Handles a SystemExit raised by code on this loop."""
        raise error

    # Time and callbacks

    def time(self) -> float:
        """Returns the virtual time in seconds. Use `root.now_ns` for exact arithmetic."""
        return self.root.now_ns / SECOND_NS

    def call_soon(
        self, callback: Callable[[Unpack[Ts]], object], *args: *Ts, context: contextvars.Context | None = None
    ) -> Timer:
        timer = Timer(callback, args, self, context)
        self.ready.append(timer)
        return timer

    call_soon_threadsafe = call_soon
    """An alias of `call_soon`, since a simulation has only one thread."""

    def call_at_ns(
        self,
        when_ns: int,
        callback: Callable[[Unpack[Ts]], object],
        *args: *Ts,
        context: contextvars.Context | None = None,
    ) -> Timer:
        """Schedules a callback at a time in integer nanoseconds. A time in the past is treated as now."""
        root = self.root
        if when_ns < root.now_ns:
            when_ns = root.now_ns
        timer = Timer(callback, args, self, context)
        timer._when = when_ns / SECOND_NS
        heapq.heappush(self.heap, (when_ns, root.sequence(), timer.fire, ()))
        return timer

    def call_later(
        self,
        delay: float,
        callback: Callable[[Unpack[Ts]], object],
        *args: *Ts,
        context: contextvars.Context | None = None,
    ) -> Timer:
        return self.call_at_ns(self.root.now_ns + round(delay * SECOND_NS), callback, *args, context=context)

    def call_at(
        self,
        when: float,
        callback: Callable[[Unpack[Ts]], object],
        *args: *Ts,
        context: contextvars.Context | None = None,
    ) -> Timer:
        return self.call_at_ns(round(when * SECOND_NS), callback, *args, context=context)

    def move_timers(self, moved: Callable[[int], int]) -> None:
        """Reschedules the timers of this loop. `moved` maps the old time of each to the new one."""
        for place, (when_ns, sequence, function, args) in enumerate(self.heap):
            timer = getattr(function, "__self__", None)
            if isinstance(timer, Timer) and timer._loop is self:
                self.heap[place] = (moved(when_ns), sequence, function, args)
        heapq.heapify(self.heap)

    # Futures and tasks

    def create_future(self) -> asyncio.Future[Any]:
        return asyncio.Future(loop=self)

    def create_task(
        self,
        coro: Coroutine[Any, Any, T],
        *,
        name: str | None = None,
        context: contextvars.Context | None = None,
        eager_start: bool | None = None,
    ) -> asyncio.Task[T]:
        # A default name would include a process-wide task counter, which differs between runs.
        return asyncio.Task(coro, loop=self, name=name or "task", context=context, eager_start=bool(eager_start))

    get_debug = staticmethod(bool)
    """Always returns False.

    Every future and task calls this method, so it must be fast. The built-in `bool` returns False when called without
    arguments, and runs no Python code.
    """

    def is_running(self) -> bool:
        return self.root.running

    def is_closed(self) -> bool:
        return self.root.closed

    # Features that cannot run on virtual time

    def run_in_executor(self, executor: Any, func: Callable[[Unpack[Ts]], T], *args: *Ts) -> NoReturn:
        """Raises `Unsupported`, because threads run in real time and would break determinism."""
        raise Unsupported(
            "the simulator has no threads, so blocking clients and stores cannot run in it;"
            " use an async client or --cluster docker"
        )

    async def shutdown_default_executor(self, timeout: float | None = None) -> None:
        return


class SimLoop(VirtualLoop):
    """The root loop, which runs the callbacks of all nodes. The harness's own tasks also run on this loop. Time starts
    at 0."""

    def __init__(self) -> None:
        self.root = self
        self.ready = deque()
        self.heap = []
        self.now_ns = 0
        self.sequence = count().__next__
        self.active: VirtualLoop = self
        self.running = False
        self.closed = False
        self._handler: Callable[[asyncio.AbstractEventLoop, dict[str, Any]], object] | None = None
        self._generators: weakref.WeakSet[AsyncGenerator[Any, Any]] = weakref.WeakSet()

    def __repr__(self) -> str:
        return f"<SimLoop at {self.now_ns / SECOND_NS} s>"

    def post(self, when_ns: int, function: Callable[..., object], *args: Any) -> None:
        """Schedules `function(*args)` at `when_ns`, for the simulator's internal use. The call cannot be cancelled, has
        no context variables and belongs to no node. `function` must not raise."""
        heapq.heappush(self.heap, (when_ns, self.sequence(), function, args))

    def run_until_complete(self, future: Generator[Any, None, T] | Awaitable[T]) -> T:
        """Runs until the future is done. Raises `HarnessError` on deadlock or if virtual time stops advancing."""
        if self.closed or self.running or _get_running_loop() is not None:
            raise RuntimeError("the event loop is closed, or another loop is already running")
        main: asyncio.Future[T] = asyncio.ensure_future(cast(Awaitable[T], future), loop=self)
        hooks = sys.get_asyncgen_hooks()
        sys.set_asyncgen_hooks(firstiter=self._generators.add, finalizer=self._finalize_generator)
        self.running = True
        self.active = self
        _set_running_loop(self)
        try:
            self._turn(main)
        finally:
            self.running = False
            _set_running_loop(None)
            sys.set_asyncgen_hooks(*hooks)
        return main.result()

    def _turn(self, main: asyncio.Future[Any]) -> None:
        ready, heap, pop = self.ready, self.heap, heapq.heappop
        take = ready.popleft
        spins = 0
        while True:
            while ready:
                timer = take()
                timer.fire()
                spins += 1
                if spins > SPINS_MAX:
                    raise QuotaExceeded(
                        f"{SPINS_MAX:,} callbacks ran at {self.time()} s of virtual time without time advancing;"
                        f" the last was {timer!r}",
                        quota="spin",
                    )
            if main.done():
                return
            if not heap:
                raise HarnessError(
                    f"the simulation is deadlocked at {self.time()} s of virtual time: the run is waiting, and no event"
                    " is scheduled"
                )
            when_ns, _, function, args = pop(heap)
            if when_ns != self.now_ns:
                self.now_ns = when_ns
                spins = 0
            spins += 1
            function(*args)

    def stop(self) -> None:
        raise Unsupported("a simulation cannot be stopped; it ends when its main coroutine returns")

    def close(self) -> None:
        """Discards all scheduled callbacks. Idempotent."""
        self.closed = True
        self.ready.clear()
        self.heap.clear()

    # Unhandled exceptions

    def set_exception_handler(
        self, handler: Callable[[asyncio.AbstractEventLoop, dict[str, Any]], object] | None
    ) -> None:
        self._handler = handler

    def get_exception_handler(self) -> Callable[[asyncio.AbstractEventLoop, dict[str, Any]], object] | None:
        return self._handler

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        """Reports an unhandled exception. By default, the exception is logged with its traceback as a defect of the
        harness."""
        if self._handler is not None:
            self._handler(self, context)
        else:
            self.default_exception_handler(context)

    def default_exception_handler(self, context: dict[str, Any]) -> None:
        _log.error("%s", describe(context))

    # Asynchronous generators

    def _finalize_generator(self, generator: AsyncGenerator[Any, Any]) -> None:
        # A generator dropped by a node is closed on that node's loop, unless the node is paused or killed.
        if self.active.held is None:
            self.active.create_task(generator.aclose())

    async def shutdown_asyncgens(self) -> None:
        for generator in sorted(self._generators, key=repr):
            await generator.aclose()

    # Signals

    def add_signal_handler(self, sig: int, callback: Callable[[*Ts], object], *args: *Ts) -> None:
        def handle(_number: int, _frame: FrameType | None) -> None:
            self.call_soon(callback, *args)

        signal.signal(sig, handle)

    def remove_signal_handler(self, sig: int) -> bool:
        default = signal.default_int_handler if sig == signal.SIGINT else signal.SIG_DFL
        return signal.signal(sig, default) is not default


def describe(context: dict[str, Any]) -> str:
    """Formats the context passed to a loop's exception handler, including the traceback."""
    error = context.get("exception")
    lines = [str(context.get("message", "unhandled exception"))]
    if error is not None:
        lines.append("".join(traceback.format_exception(error)).rstrip())
    return "\n".join(lines)
