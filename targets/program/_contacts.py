"""Observes to which node an instance of a client class sends its operations, so that the history can name it.

Python announces each connection of its own sockets to audit hooks. Those of a C library, such as libpq, stay unseen.
"""

from __future__ import annotations

import socket
import sys
from collections.abc import Collection
from contextvars import ContextVar
from typing import Any
from weakref import WeakKeyDictionary


class Contacts:
    """The connections of one client to some `hosts`."""

    def __init__(self, hosts: Collection[str]) -> None:
        self._hosts = hosts
        self._connections: WeakKeyDictionary[socket.socket, str] = WeakKeyDictionary()
        self._latest: str | None = None

    def note(self, connection: socket.socket, host: str) -> None:
        if host in self._hosts:
            self._connections[connection] = self._latest = host

    @property
    def host(self) -> str | None:
        """The host of the latest connection. None while a connection to another host is open, which may be in use."""
        connected = {host for connection, host in list(self._connections.items()) if connection.fileno() >= 0}
        return self._latest if connected <= {self._latest} else None


current: ContextVar[Contacts | None] = ContextVar("contacts", default=None)
"""The contacts of the client whose method is running."""


def observe() -> None:
    """Notes each later connection of this process in the `current` contacts."""
    sys.addaudithook(_audit)


def _audit(event: str, arguments: tuple[Any, ...]) -> None:
    if event == "socket.connect" and (contacts := current.get()):
        connection, address = arguments
        if isinstance(connection, socket.socket) and isinstance(address, tuple):
            contacts.note(connection, address[0])
