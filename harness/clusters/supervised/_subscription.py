"""The connection on which the supervisor announces changes. `core/supervisor/src/engine/changes.rs` lists them."""

from __future__ import annotations

import asyncio
import socket
from collections.abc import Iterator
from contextlib import contextmanager

from splitbrain.harness.contracts._abilities.changes import Changes

_ENDED = "ended "


class Subscription:
    """Fires the signals of `changes` while it is open."""

    def __init__(self, address: tuple[str, int]) -> None:
        self.changes = Changes()
        self.hit_notices = 0
        """How often the supervisor has said that a fault on a request has begun or ended."""
        self._address = address
        self._socket: socket.socket | None = None
        self._unfinished_line = b""
        self._commands: dict[str, asyncio.Event] = {}

    def open(self) -> None:
        """Subscribes, unless that has been done. Needs a running event loop."""
        if self._socket is not None:
            return
        self._socket = socket.create_connection(self._address)
        self._socket.sendall(b'{"do": "watch"}\n')
        self._receive()  # the reply, after which no change is missed
        self._socket.setblocking(False)
        asyncio.get_running_loop().add_reader(self._socket, self._receive)

    def close(self) -> None:
        if self._socket is not None:
            asyncio.get_running_loop().remove_reader(self._socket)
            self._socket.close()
            self._socket = None

    @contextmanager
    def following(self, command: str) -> Iterator[asyncio.Event]:
        """Yields an event that is set when the program `command` ends, and when the state of a node changes."""
        self.open()
        changed = self._commands[command] = asyncio.Event()
        self.changes.state.listen(changed.set)
        try:
            yield changed
        finally:
            self.changes.state.forget(changed.set)
            del self._commands[command]

    def _receive(self) -> None:
        assert self._socket is not None, "only an open subscription is read"
        *lines, self._unfinished_line = (self._unfinished_line + self._socket.recv(1 << 16)).split(b"\n")
        for line in map(bytes.decode, lines):
            if line == "state":
                self.changes.state.fire()
            elif line == "sdk":
                self.changes.sdk.fire()
            elif line == "hits":
                self.hit_notices += 1
                self.changes.findings.fire()
            elif changed := self._commands.get(line.removeprefix(_ENDED)):
                changed.set()
