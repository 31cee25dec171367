"""The interfaces for observing the network messages of a simulated cluster during a replay."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import Any, Protocol

from splitbrain.harness.judging.messages.message import Fate, Message


class MessageObserver(Protocol):
    """An observer that is notified of each network message in a cluster. All times come from the cluster's clock."""

    @property
    def caller(self) -> Callable[[], int | None]:
        """A function that returns the process number of the client that is sending, or None if unknown."""
        ...

    def sent(
        self,
        source: str,
        dest: str,
        body: Mapping[str, Any],
        now_ns: int,
        process: int | None = None,
        request: Mapping[str, Any] | None = None,
    ) -> Message | None:
        """Called when a message is sent. Returns a record to pass to `ended` later, or None to ignore the message.

        For a client's message, `process` is the client process. For a reply, `request` is the request's body.
        """
        ...

    def ended(self, message: Message, now_ns: int, fate: Fate, faults: Iterable[str] = ()) -> None:
        """Called when a message is delivered or lost. `faults` holds the ids of the faults that dropped the message."""
        ...


class MessageRecorder(MessageObserver, Protocol):
    """An observer that records the network messages of a replay.

    The replay sets `caller` and `epoch_ns`, the cluster's time at the start of the run. Nothing is recorded until
    `epoch_ns` is set.
    """

    epoch_ns: int | None
    caller: Callable[[], int | None]
