"""The harness's end of the connection to the process of a test."""

from __future__ import annotations

import asyncio
import json
import socket
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from typing import Any

from splitbrain.harness.contracts.errors import HarnessError, SplitbrainError
from splitbrain.harness.running.execution._loads.scenario.protocol import ERRORS
from splitbrain.harness.running.execution.background import Spawn

Handlers = Mapping[str, Callable[..., Awaitable[Any]]]

_LINE_BYTES_MAX = 64 << 20


class Channel:
    """A connection that answers calls. The threads of a test may have several calls in progress."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer
        self._answering: set[asyncio.Task[None]] = set()

    @classmethod
    async def over(cls, connected: socket.socket) -> Channel:
        return cls(*await asyncio.open_connection(sock=connected, limit=_LINE_BYTES_MAX))

    def send(self, message: Mapping[str, Any]) -> None:
        if not self._writer.is_closing():
            self._writer.write(json.dumps(message).encode() + b"\n")

    async def serve(self, handlers: Handlers, spawn: Spawn) -> None:
        """Answers calls until the process closes the connection. Raises `HarnessError`."""
        try:
            with suppress(ConnectionError):
                while (line := await self._reader.readline()).endswith(b"\n"):
                    task = spawn(self._answer(json.loads(line), handlers))
                    self._answering.add(task)
                    task.add_done_callback(self._answering.discard)
        except ValueError as problem:
            raise HarnessError(f"the process of the test sent an invalid message: {problem}") from problem
        finally:
            self._writer.close()

    async def abandon_calls(self) -> None:
        """Cancels the calls in progress, whose answers nobody awaits once the test has ended."""
        for task in self._answering:
            task.cancel()
        if self._answering:
            await asyncio.wait(self._answering)

    async def _answer(self, request: Mapping[str, Any], handlers: Handlers) -> None:
        try:
            answer = {"result": await handlers[request["call"]](**request["arguments"])}
        except SplitbrainError as problem:
            known = (name for name, error in ERRORS.items() if isinstance(problem, error))
            answer = {"error": next(known, HarnessError.__name__), "text": str(problem)}
        except Exception as problem:  # a defect of a nemesis, which the history has recorded
            answer = {"error": HarnessError.__name__, "text": f"{type(problem).__name__}: {problem}"}
        self.send({"id": request["id"], **answer})
