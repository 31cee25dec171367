"""Handling of Ctrl-C and SIGTERM. Both stop the run and trigger cleanup, and neither may interrupt that cleanup."""

from __future__ import annotations

import signal
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager

REPEAT_AFTER_S = 0.1


def repeat_lost_interrupts() -> None:
    """Installs a hook that sends SIGINT again if Python discards a `KeyboardInterrupt`.

    Python discards any exception that is raised in a finalizer or in a weak reference callback. The same happens in an
    extension that cannot propagate exceptions.
    """
    before = sys.unraisablehook

    def hook(lost: sys.UnraisableHookArgs) -> None:
        if lost.exc_type is not KeyboardInterrupt:
            before(lost)
            return
        # The signal is delayed, because otherwise it would be raised in this hook and lost again.
        timer = threading.Timer(REPEAT_AFTER_S, signal.pthread_kill, (threading.main_thread().ident, signal.SIGINT))
        timer.daemon = True
        timer.start()

    sys.unraisablehook = hook


@contextmanager
def termination_as_interrupt() -> Iterator[None]:
    """Treats SIGTERM like Ctrl-C, unless the program has installed its own handler."""
    mine = _in_main_thread() and signal.getsignal(signal.SIGTERM) is signal.SIG_DFL
    if mine:
        signal.signal(signal.SIGTERM, lambda number, frame: signal.raise_signal(signal.SIGINT))
    try:
        yield
    finally:
        if mine:
            signal.signal(signal.SIGTERM, signal.SIG_DFL)


@contextmanager
def undisturbed() -> Iterator[None]:
    """Ignores Ctrl-C and SIGTERM inside the `with` block. Use this only for a few seconds of cleanup in which every
    step has a timeout."""
    if not _in_main_thread():
        yield
        return
    before = {number: signal.signal(number, signal.SIG_IGN) for number in (signal.SIGINT, signal.SIGTERM)}
    try:
        yield
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)


def _in_main_thread() -> bool:
    # Python allows only the main thread to set signal handlers.
    return threading.current_thread() is threading.main_thread()
