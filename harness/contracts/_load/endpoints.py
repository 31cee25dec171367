"""What a client library needs, besides the address, to connect to a node."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Protocol, runtime_checkable


@dataclass(frozen=True, slots=True)
class Endpoint:
    """The port for clients, and the login. A field is None if the server has no such thing, or if it is unknown."""

    port: int | None = None
    user: str | None = None
    password: str | None = None
    database: str | None = None


@runtime_checkable
class HasEndpoints(Protocol):
    """A target that chooses its own ports and credentials."""

    def endpoint_of(self, nodes: Sequence[str], node: str) -> Endpoint: ...
