"""Message handling for Maelstrom nodes in real time: routing to clients and services, counting and recording."""

from __future__ import annotations

import asyncio
import shutil
import tempfile
from collections.abc import Awaitable, Callable, Mapping, Sequence
from pathlib import Path
from typing import IO, TYPE_CHECKING

from splitbrain.harness.clusters.maelstrom import flood
from splitbrain.harness.clusters.maelstrom.exchange import FOLDER, RECORD, Exchange
from splitbrain.harness.clusters.maelstrom.services import all_services
from splitbrain.harness.node.wire import Malformed, Message, decode

if TYPE_CHECKING:
    from splitbrain.harness.contracts.randomness import Streams
    from splitbrain.harness.contracts.target import LineService


class Post:
    """A router for the messages of Maelstrom nodes that run in real time.

    `write` writes a line to a node's standard input. `pass_on` forwards a message from one node to another.
    """

    def __init__(
        self,
        nodes: Sequence[str],
        streams: Streams,
        write: Callable[[str, bytes], None],
        pass_on: Callable[[str, Message, bytes], None] = lambda node, message, line: None,
    ) -> None:
        self._nodes = tuple(nodes)
        self._services = all_services(streams.stream("services"))
        self._write = write
        self._pass_on = pass_on
        self._latency_ms: Callable[[], float] = lambda: 0.0
        self._record: IO[bytes] | None = None
        self._watching: asyncio.Task[None] | None = None
        self.exchange = Exchange(self._nodes, self._send, self._services)
        self.direct = 0
        """The number of messages between nodes."""
        self.sent = 0
        """The number of messages that were sent between two nodes, or between a node and a service."""

    def open(self, service: LineService, latency_ms: Callable[[], float]) -> None:
        """Sets the latency of messages to and from services, and starts recording if `service.records` is true. Call
        this method before the first message."""
        self._latency_ms = latency_ms
        if service.records:
            self._record = tempfile.TemporaryFile()  # noqa: SIM115 - closed by `close`

    def watch(self, stop: Callable[[Sequence[str]], Awaitable[object]]) -> None:
        """Starts a task that calls `stop` if the nodes send too many messages (see `flood`)."""
        self._watching = asyncio.create_task(flood.watch(self.exchange, self._nodes, lambda: self.sent, stop))

    def hear(self, node: str, line: bytes) -> None:
        """Records and routes a line that a node has written."""
        self._note(line + b"\n")
        try:
            message = decode(line)
        except Malformed:
            self.exchange.take(node, line)
            return
        is_known = self.exchange.is_known(message.source)
        if is_known and message.dest in self._nodes:
            self.direct += 1
            self.sent += message.source in self._nodes
            self._pass_on(node, message, line)
        elif is_known and message.dest in self._services:
            self.sent += 1
            self._later(lambda: self.exchange.take(node, line))
        else:
            self.exchange.take(node, line)

    def write_down(self, logs: Path, unfinished: Mapping[str, str]) -> None:
        """Writes the message summary and any recorded messages to the run's logs. `unfinished` maps node names to
        output that lacks a final newline. Raises OSError if writing fails."""
        self.exchange.write_summary(logs, self.sent, unfinished)
        if self._record is not None:
            self._record.seek(0)
            with (logs / FOLDER / RECORD).open("wb") as file:
                shutil.copyfileobj(self._record, file)

    def close(self) -> None:
        """Stops the task that `watch` started, and closes the recording. Idempotent."""
        if self._watching is not None:
            self._watching.cancel()
        if self._record is not None:
            self._record.close()
            self._record = None

    def _send(self, line: bytes) -> None:
        """Sends a line from a client or a service to a node."""
        self._note(line)
        message = decode(line)
        if message.source in self._services:
            self.sent += 1
            self._later(lambda: self._write(message.dest, line))
        else:
            self._write(message.dest, line)

    def _note(self, line: bytes) -> None:
        if self._record is not None:
            self._record.write(line)

    def _later(self, act: Callable[[], None]) -> None:
        asyncio.get_running_loop().call_later(self._latency_ms() / 1000, act)
