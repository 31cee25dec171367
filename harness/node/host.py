"""The interfaces that the simulator, the TCP runner and the Maelstrom runner provide to a node.

Times are integer nanoseconds, and durations are seconds. Message bodies are JSON objects. A node always receives its
own copy of a body.
"""

from __future__ import annotations

import asyncio
import random
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, Protocol, TypeVar

T = TypeVar("T")

Body = dict[str, Any]
"""A message body in the Maelstrom protocol. It has a `type`, and optionally `msg_id` and `in_reply_to`."""


class Clock(Protocol):
    """The two clocks of a node. Only `wall` can jump, so a store should measure durations with `monotonic`."""

    def wall(self) -> int:
        """Returns the node's wall-clock time in nanoseconds since 1970. A clock fault can move the time forward or
        backward."""
        ...

    def monotonic(self) -> int:
        """Returns nanoseconds since an arbitrary fixed time. The value never decreases."""
        ...


class Disk(Protocol):
    """A flat directory of files that persist across restarts.

    File names consist of letters, digits, `.`, `_` and `-`, and do not start with a dot. Only data covered by a
    completed `sync(name)` is guaranteed to survive a crash. Later changes to the file survive in order up to an
    arbitrary point, and that point may be in the middle of an append or write. The order between files depends
    on the file system. Disk errors raise OSError.
    """

    def write(self, name: str, data: bytes) -> None:
        """Replaces the file's content. A crash before the next sync may lose both the old and the new content. To
        update a file safely, write a temporary file, sync it and rename it."""

    def append(self, name: str, data: bytes) -> None:
        """Appends to the file, creating it if necessary."""

    def truncate(self, name: str, size: int) -> None:
        """Truncates the file to `size` bytes. Raises FileNotFoundError if it does not exist."""

    def rename(self, name: str, new: str) -> None:
        """Renames a file, replacing any file named `new`. Raises FileNotFoundError if `name` does not exist.

        A crash may undo the rename until the file has been synced under either name.
        """

    def sync(self, name: str) -> Awaitable[None]:
        """Waits until all earlier changes to the file are durable, including any rename."""
        ...

    def read(self, name: str) -> bytes | None:
        """Returns the file's content, including unsynced changes, or None if it does not exist."""
        ...

    def delete(self, name: str) -> None:
        """Removes the file if it exists."""

    def names(self) -> list[str]:
        """Returns the sorted names of all files."""
        ...


class TimerHandle(Protocol):
    """A pending timer."""

    def cancel(self) -> None: ...


class Host(Protocol):
    """The services that the runtime provides to a running node: network, clocks, disk and random numbers.

    A host lasts until the node stops. In the simulator, `random` has a different seed for each node and each start.
    """

    name: str
    nodes: tuple[str, ...]
    clock: Clock
    disk: Disk
    random: random.Random

    def send(self, dest: str, body: Body) -> None:
        """Sends a message, which the network may lose. The caller may reuse `body` immediately."""

    def call_later(self, seconds: float, callback: Callable[[], object]) -> TimerHandle:
        """Schedules `callback` to run once after `seconds` of monotonic time."""
        ...

    def run(self, coroutine: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        """Runs a message handler as a task, which may start before this method returns.

        This method is never called from within a task.
        """
        ...

    def log(self, text: str) -> None:
        """Appends a line to the node's log."""
