"""A watchdog that ends a simulation in which a node never yields.

The simulation has only one thread, so such a node blocks everything else and virtual time stops. The watchdog measures
the CPU time of the process. A busy or suspended machine therefore causes no false alarm.
"""

from __future__ import annotations

import signal
import threading
from types import FrameType

from splitbrain.harness.clusters.sim.loop import SECOND_NS, SimLoop

STILL_S_MAX = 60.0
"""The maximum CPU time that the simulation may use without advancing virtual time."""


class Stuck(KeyboardInterrupt):
    """The exception raised when virtual time stops advancing.

    Like KeyboardInterrupt, it bypasses `except Exception`.
    """


class Pulse:
    """A context manager that raises `Stuck` in the running code when virtual time stops advancing.

    The watchdog is disabled outside the main thread, or if SIGVTALRM already has a handler.
    """

    def __init__(self, loop: SimLoop) -> None:
        self._loop = loop
        self._seen_ns = -1
        self._installed = False

    def __enter__(self) -> None:
        mine = threading.current_thread() is threading.main_thread()
        if mine and signal.getsignal(signal.SIGVTALRM) is signal.SIG_DFL:
            signal.signal(signal.SIGVTALRM, self._beat)
            signal.setitimer(signal.ITIMER_VIRTUAL, STILL_S_MAX, STILL_S_MAX)
            self._installed = True

    def __exit__(self, *_: object) -> None:
        if self._installed:
            signal.setitimer(signal.ITIMER_VIRTUAL, 0)
            signal.signal(signal.SIGVTALRM, signal.SIG_DFL)

    def _beat(self, _number: int, frame: FrameType | None) -> None:
        now_ns, seen_ns = self._loop.now_ns, self._seen_ns
        self._seen_ns = now_ns
        if now_ns == seen_ns:
            where = f", in {frame.f_code.co_qualname} ({frame.f_code.co_filename}:{frame.f_lineno})" if frame else ""
            raise Stuck(
                f"at {now_ns / SECOND_NS:g} s of virtual time, {self._loop.active!r} "
                f"has used {STILL_S_MAX:g} s of CPU time without yielding{where}"
            )
