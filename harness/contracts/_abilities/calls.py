"""Connections from the commands on a node to the harness."""

from __future__ import annotations

from typing import Protocol, runtime_checkable

URL = "SPLITBRAIN_URL"
"""The environment variable in which a test command finds the fault API."""

SIMULATED_ADDRESS = ("127.0.0.253", 80)
"""The address at which the supervisor connects a command on any node, and no other program, to the harness."""


class Line(Protocol):
    """An accepted connection. Its methods raise `OSError` or `HarnessError`."""

    async def receive(self) -> bytes:
        """Returns the next bytes, or none at the end of the stream."""
        ...

    async def send(self, data: bytes) -> None: ...

    async def close(self) -> None: ...


class Listener(Protocol):
    """A listening socket. Commands reach it at `address`, which is `HOST:PORT` on their loopback interface."""

    address: str

    async def accept(self) -> Line: ...

    async def close(self) -> None: ...


@runtime_checkable
class HearsCommands(Protocol):
    """A cluster that can listen inside a node."""

    async def listen_for_commands(self, node: str) -> Listener:
        """Listens in the node's own network namespace. Raises `Unsupported` if it has none, and `HarnessError`."""
        ...


@runtime_checkable
class MeasuresOutput(Protocol):
    """A cluster that can tell how far a command has come when it calls."""

    def printed_bytes(self, url: str) -> int:
        """Returns the size of the output of the running command that was given this `URL`, or else 0."""
        ...
