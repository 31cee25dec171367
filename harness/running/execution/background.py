"""Background tasks that run concurrently with the interpreter for the duration of a run."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Coroutine
from contextlib import asynccontextmanager
from typing import Any

Spawn = Callable[[Coroutine[Any, Any, None]], "asyncio.Task[None]"]
"""A function that starts a background task. If the task fails, the run ends."""

CANCEL_S_MAX = 30.0


@asynccontextmanager
async def background() -> AsyncIterator[Spawn]:
    """Yields a function that starts tasks, and cancels those tasks when the block ends.

    If a task fails, the block is interrupted and raises that task's exception. `asyncio.TaskGroup` would instead wait
    for endless tasks, and wrap every exception in a group.
    """
    owner = asyncio.current_task()
    assert owner is not None, "in a coroutine"
    tasks: dict[asyncio.Task[None], None] = {}
    failures: list[BaseException] = []
    is_open = True

    def ended(task: asyncio.Task[None]) -> None:
        del tasks[task]
        if not task.cancelled() and (failure := task.exception()) and is_open and not failures:
            failures.append(failure)
            owner.cancel()

    def spawn(coroutine: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        task = asyncio.create_task(coroutine)
        tasks[task] = None
        task.add_done_callback(ended)
        return task

    try:
        yield spawn
    except asyncio.CancelledError:
        if not failures:
            raise
        owner.uncancel()
        raise failures[0] from None
    finally:
        is_open = False
        for task in tasks:
            task.cancel()
        if tasks:
            await asyncio.wait(tasks, timeout=CANCEL_S_MAX)
