"""The event loop of one node. Wake-ups (scheduled callbacks) are queued while the node is paused, and dropped after a
kill.

Tasks, futures, sleeps and timers all resume through the loop that created them. Each start of a node therefore creates
a new loop object, and that object controls everything that the node awaits. Wrapping coroutines instead would miss
futures, and a check in `Node` would miss `asyncio.sleep`. The loop has three states:

    open     wake-ups run
    paused   wake-ups are queued in order, and run when the node resumes
    dead     wake-ups are discarded

The coroutines of a killed node are closed at once, because garbage collection would close them at unpredictable times.
Their `finally` blocks run, but cannot schedule, send, write or log.
"""

from __future__ import annotations

import asyncio
import contextvars
import ctypes
from asyncio.events import _set_running_loop
from collections import deque
from collections.abc import Callable, Coroutine
from typing import Any, TypeVar, Unpack

from splitbrain.harness.clusters.sim._monotonic import MonotonicClock
from splitbrain.harness.clusters.sim.loop import SECOND_NS, SimLoop, Timer, Ts, VirtualLoop, describe

T = TypeVar("T")

CLOSES_MAX = 100
"""The number of attempts to close a coroutine before it is abandoned."""


class NodeLoop(VirtualLoop):
    """The event loop of a node. A new loop is created each time the node starts, and ends when the node stops.

    `log` is called with the text of each unhandled exception. `exited` is called with the reason if the node's code
    raises SystemExit. The loop's time and timers follow `clock`.
    """

    def __init__(
        self,
        root: SimLoop,
        name: str,
        *,
        log: Callable[[str], None],
        exited: Callable[[str], None],
        clock: MonotonicClock | None = None,
    ) -> None:
        self.root = root
        self.ready = root.ready
        self.heap = root.heap
        self.name = name
        self.context = contextvars.Context()
        self._log = log
        self._exited = exited
        self._clock = clock or MonotonicClock(root)
        self._clock.loop = self

    def __repr__(self) -> str:
        return f"<NodeLoop {self.name}>"

    def time(self) -> float:
        return self._clock.shown_ns(self.root.now_ns) / SECOND_NS

    def call_later(
        self,
        delay: float,
        callback: Callable[[Unpack[Ts]], object],
        *args: *Ts,
        context: contextvars.Context | None = None,
    ) -> Timer:
        return self.call_at_ns(self._clock.after_ns(round(delay * SECOND_NS)), callback, *args, context=context)

    def call_at(
        self,
        when: float,
        callback: Callable[[Unpack[Ts]], object],
        *args: *Ts,
        context: contextvars.Context | None = None,
    ) -> Timer:
        return self.call_at_ns(self._clock.true_ns(round(when * SECOND_NS)), callback, *args, context=context)

    def enter(self, function: Callable[..., object], *args: Any) -> None:
        """Calls `function` with this loop as the running loop. Any exception is written to the node's log. Do not call
        this method while the node is paused."""
        root = self.root
        if root.active is not self:
            root.active = self
            _set_running_loop(self)
        try:
            self.context.run(function, *args)
        except KeyboardInterrupt:
            raise
        except SystemExit as error:
            self.exit(error)
        except BaseException as error:
            self.call_exception_handler({"message": f"exception in {function!r}", "exception": error})

    def run_now(self, coroutine: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        """Creates a task and immediately runs it up to its first suspension. Most message handlers finish in that step.
        Do not call this method from a task."""
        task = asyncio.Task(coroutine, loop=self, name="task")
        self.ready.pop().fire()  # the new task's first step is the last entry of the queue
        return task

    def create_task(
        self,
        coro: Coroutine[Any, Any, T],
        *,
        name: str | None = None,
        context: contextvars.Context | None = None,
        eager_start: bool | None = None,
    ) -> asyncio.Task[T]:
        is_dead = self.ready is not self.root.ready
        task = super().create_task(coro, name=name, context=context, eager_start=eager_start and not is_dead)
        if is_dead:
            coro.close()  # closing an unstarted coroutine runs no code
        return task

    def pause(self) -> None:
        """Starts queueing wake-ups instead of running them."""
        self.held = deque()

    def resume(self) -> int:
        """Ends a pause and schedules the queued wake-ups in order. Returns the number of those wake-ups."""
        held, self.held = self.held or (), None
        self.ready.extend(held)
        return len(held)

    def shut(self) -> None:
        self.held = deque(maxlen=0)
        self.ready = deque(maxlen=0)
        self.heap = []

    def kill(self) -> None:
        """Discards all wake-ups and closes the coroutines of all tasks."""
        self.shut()
        root = self.root
        before, root.active = root.active, self
        running = asyncio.events._get_running_loop()
        _set_running_loop(self)
        try:
            for task in sorted(asyncio.all_tasks(self), key=_name):
                _close(task.get_coro())
        finally:
            root.active = before
            _set_running_loop(running)
        self.heap = []

    def exit(self, error: SystemExit) -> None:
        self._exited(f"the node exits: {error.code!r}")

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        if self.ready is self.root.ready:
            self._log(describe(context))


def _name(task: asyncio.Task[Any]) -> str:
    return getattr(task.get_coro(), "__qualname__", "")


def _close(coroutine: Any) -> None:
    """Closes a coroutine of a killed node, and ignores any exception that the coroutine raises."""
    for _ in range(CLOSES_MAX):
        try:
            coroutine.close()
        except BaseException:
            continue
        return
    # Finalizing it without a loop would spin forever, also when Python exits, so it must never be freed.
    ctypes.pythonapi.Py_IncRef(ctypes.py_object(coroutine))
