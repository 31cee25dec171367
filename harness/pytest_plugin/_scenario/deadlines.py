"""Ends code that has passed its deadline. The code may swallow an attempt, so the attempts are repeated."""

from __future__ import annotations

import signal
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from types import FrameType
from typing import Self

_SIGNAL = signal.SIGVTALRM
"""The signal that interrupts a check. Tests and their plugins use SIGALRM."""

_REPEAT_S = 0.25
"""The time between two attempts, in which the code can clean up."""


class Interruption(BaseException):
    """Ends the `with` block of this object silently. The retry loop of a library would catch an `Exception`."""

    def __enter__(self) -> Self:
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: object) -> bool:
        return error is self

    @contextmanager
    def after(self, seconds: float) -> Iterator[None]:
        """Raises the interruption in a block that takes too long. Python can interrupt only the main thread."""
        __tracebackhide__ = True
        if threading.current_thread() is not threading.main_thread() or seconds > threading.TIMEOUT_MAX:
            yield
            return
        main = threading.get_ident()
        has_ended = threading.Event()
        is_due, is_running = False, True

        def watch() -> None:
            nonlocal is_due
            pause_s = seconds
            while not has_ended.wait(pause_s):
                is_due, pause_s = True, _REPEAT_S
                signal.pthread_kill(main, _SIGNAL)

        def interrupt(number: int, frame: FrameType | None) -> None:
            nonlocal is_due
            if not is_running:  # an enclosing block will try again, once this one has cleaned up
                return
            if callable(enclosing):
                enclosing(number, frame)
            if is_due:
                is_due = False
                raise self

        enclosing = signal.getsignal(_SIGNAL)
        watcher = threading.Thread(target=watch, name="splitbrain", daemon=True)
        try:
            signal.signal(_SIGNAL, interrupt)
            watcher.start()
            yield
        finally:
            is_running = False
            has_ended.set()
            if watcher.is_alive():
                watcher.join()
            signal.signal(_SIGNAL, enclosing)


@contextmanager
def cancelled_after(seconds: float) -> Iterator[None]:
    """Ends a block of the current asyncio task silently. `asyncio.timeout` would cancel it only once."""
    __tracebackhide__ = True
    import asyncio

    loop, task = asyncio.get_running_loop(), asyncio.current_task()
    assert task is not None, "only a coroutine uses this"
    earlier, own = task.cancelling(), 0
    timer: asyncio.TimerHandle

    def cancel() -> None:
        nonlocal own, timer
        own += 1
        task.cancel()
        timer = loop.call_later(_REPEAT_S, cancel)

    timer = loop.call_later(seconds, cancel)
    try:
        yield
    except asyncio.CancelledError:
        if not own or task.cancelling() > earlier + own:
            raise
    finally:
        timer.cancel()
        for _ in range(own):
            task.uncancel()
