"""Tracks background tasks that may never finish: retired workers, and clients that are being closed.

The run does not wait for these tasks while operations are in progress. At the end of the run, the tasks get a limited
time to finish. Tasks that are still running after that time are abandoned and reported.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from typing import Any, cast

from splitbrain.harness.contracts.client import Client
from splitbrain.harness.contracts.errors import HarnessError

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

    async def settle(self) -> int:
        """Waits a limited time for all tasks to finish, and returns the number of tasks that were abandoned."""
        end = self._loop.time() + 2 * self._close_timeout_s + 1  # time for a call to end and its client to close
        try:
            while self._tasks and (left_s := end - self._loop.time()) > 0:
                await asyncio.wait(list(self._tasks), timeout=left_s)
        finally:
            for task in self._tasks:
                _disown(task)
        return len(self._tasks)


def _disown(task: asyncio.Task[None]) -> None:
    """Removes a stuck task from asyncio's registry.

    Otherwise, closing the event loop would wait for the task forever.
    """
    _log.warning("%s did not finish and was abandoned", task.get_name())
    asyncio.tasks._unregister_task(task)
    cast("Any", task)._log_destroy_pending = False  # the loop may be closed before it is collected
