"""Shows where a test hangs."""

from __future__ import annotations

import signal
import sys
import threading
import traceback
from contextlib import suppress
from pathlib import Path
from time import monotonic, sleep
from types import FrameType

import pytest

_SIGNAL = signal.SIGUSR2

_LOOK_S_MIN, _LOOK_S_MAX = 0.05, 5.0
_LOOK_SHARE = 0.25
"""The pause between two looks at the test is this fraction of the time so far. Each look costs CPU time."""

_OWN_THREAD = "splitbrain"
_MACHINERY = ("/_pytest/", "/pluggy/", "/pytest_plugin/_scenario/inner/", "<frozen runpy>")


class Hangs:
    """Fails a test at its limit. `file` has the test's latest stack, in case it is killed before it can report one."""

    def __init__(self, file: Path) -> None:
        self._file = file
        self._why = ""
        self._is_over = False
        signal.signal(_SIGNAL, self._fail)
        threading.Thread(target=self._watch, name=_OWN_THREAD, daemon=True).start()

    def interrupt(self, why: str) -> None:
        """Raises an exception in the test, from any thread."""
        self._why = why
        self._save_stacks()
        signal.pthread_kill(threading.main_thread().ident or 0, _SIGNAL)

    def end(self) -> None:
        self._is_over = True
        self._file.unlink(missing_ok=True)

    def _fail(self, _number: int, _frame: FrameType | None) -> None:
        __tracebackhide__ = True
        if self._why and not self._is_over:
            others = [thread for thread in _threads() if thread is not threading.main_thread()]
            pytest.fail("\n".join([self._why, *map(_stack_of, others), *_task_stacks()]))

    def _watch(self) -> None:
        began_s, seen = monotonic(), None
        while True:
            sleep(min(max(_LOOK_S_MIN, (monotonic() - began_s) * _LOOK_SHARE), _LOOK_S_MAX))
            frame = sys._current_frames()[threading.main_thread().ident or 0]
            place = frame.f_code, frame.f_lineno, frame.f_back and frame.f_back.f_lineno
            del frame  # it would keep the test's connections open
            if place != seen:
                self._save_stacks()
                seen = place

    def _save_stacks(self) -> None:
        if not self._is_over:
            with suppress(OSError):
                self._file.write_text("\n".join(map(_stack_of, _threads())) + "\n", encoding="utf-8")


def _threads() -> list[threading.Thread]:
    return [thread for thread in threading.enumerate() if thread.name != _OWN_THREAD]


def _stack_of(thread: threading.Thread) -> str:
    frame = sys._current_frames().get(thread.ident or 0)
    frames = reversed(list(traceback.walk_stack(frame))) if frame else ()
    own = [(frame, line) for frame, line in frames if not any(part in frame.f_code.co_filename for part in _MACHINERY)]
    return f"Stack of {thread.name}:\n" + "".join(traceback.StackSummary.extract(iter(own)).format()).rstrip()


def _task_stacks() -> list[str]:
    """Returns where the tasks of a running event loop are waiting. The thread's stack shows only the loop."""
    asyncio = sys.modules.get("asyncio")
    try:
        tasks = sorted(asyncio.all_tasks(), key=lambda task: task.get_name()) if asyncio else []
    except RuntimeError:
        return []
    stacks = []
    for task in tasks:
        frames, awaited = [], task.get_coro()
        while frame := getattr(awaited, "cr_frame", None):
            frames.append((frame, frame.f_lineno))
            awaited = awaited.cr_await
        stacks.append(f"Stack of {task.get_name()}:\n" + "".join(traceback.StackSummary.extract(iter(frames)).format()))
    return [stack.rstrip() for stack in stacks]
