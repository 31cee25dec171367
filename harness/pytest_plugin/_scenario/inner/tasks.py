"""Finds the exceptions that asyncio does not log: of a failed task that is then cancelled, and any if logging is off.

A task factory is asyncio's means for that. The test and its plugins create their own event loops, so each loop gets the
factory when it starts to run. A loop that has another factory keeps it.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from typing import Any

_LOOP_STARTS = "sys.set_asyncgen_hook"
"""The beginning of the names of two audit events. A starting loop, also that of uvloop, sets two of its methods as the
hooks for asynchronous generators. At the second event, the first hook therefore leads to the loop."""

Note = Callable[[BaseException | None], None]
MustSurvive = Callable[[BaseException | None], bool]


def watch(note: Note, must_survive: MustSurvive) -> None:
    """Calls `note` for each discarded task. `must_survive` selects the exceptions that `cancel` does not dismiss."""

    def audit(event: str, _arguments: object) -> None:
        if event.startswith(_LOOP_STARTS) and (asyncio := sys.modules.get("asyncio")):
            for hook in sys.get_asyncgen_hooks():
                loop: Any = getattr(hook, "__self__", None)
                if isinstance(loop, asyncio.AbstractEventLoop) and loop.get_task_factory() is None:
                    loop.set_task_factory(_factory(note, must_survive))

    sys.addaudithook(audit)


def unretrieved(future: Any) -> BaseException | None:
    """Returns the exception that asyncio would log for a future. `exception()` would mark it as retrieved."""
    error: BaseException | None = future._exception if future._log_traceback else None
    return error


def _factory(note: Note, must_survive: MustSurvive) -> Callable[..., object]:
    import asyncio

    class Task(asyncio.Task[Any]):
        def cancel(self, msg: object = None) -> bool:
            return not must_survive(unretrieved(self)) and super().cancel(msg)

        def __del__(self) -> None:
            note(unretrieved(self))
            super().__del__()

    return lambda loop, coroutine, **options: Task(coroutine, loop=loop, **options)
