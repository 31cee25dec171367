"""Gives blocking clients an asynchronous interface, by running each client on its own thread.

A thread pool is not used. A library that hangs therefore blocks only one client, and a client that is not thread-safe
is never shared. The threads are daemons, so a thread that is stuck in a system call cannot keep the process alive.
`concurrent.futures` would wait for such a thread at exit.
"""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable
from queue import SimpleQueue
from typing import Any

from splitbrain.harness.contracts._replies import OfClient
from splitbrain.harness.contracts.client import SyncClient
from splitbrain.harness.contracts.operation import Operation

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
        return OfClient(self._client).server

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
