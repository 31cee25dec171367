"""The ability of some networks to tell which nodes have contacted each other."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol, runtime_checkable


@runtime_checkable
class CountsContacts(Protocol):
    """A network that counts all that its nodes send to each other, from their first start on."""

    async def contacts(self) -> Sequence[tuple[str, str]] | None:
        """Returns each sender and receiver of a packet or message, even of one that a fault has dropped.

        Returns None if the network has not seen everything. Call it once, at the end of a run.
        """
        ...
