"""Links and connections that report their messages to an observer, for replays that record messages.

These are subclasses, so that ordinary runs have no overhead. The subclasses draw no extra random numbers and add no
events or copies, so the history does not change. Each message in transit is a copy of the sent body, and `id(copy)`
identifies the message.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Protocol

from splitbrain.harness.clusters.sim.bodies import copy_body
from splitbrain.harness.clusters.sim.connection import SimConnection
from splitbrain.harness.clusters.sim.link import Link
from splitbrain.harness.clusters.sim.machine import PAUSED, STOPPED, Machine, Process
from splitbrain.harness.judging.messages import Fate, Message, MessageObserver

if TYPE_CHECKING:
    from splitbrain.harness.clusters.sim.network import SimNetwork

_TAKEN = {PAUSED: Fate.HELD, STOPPED: Fate.DOWN}
"""What happens to a message that arrives while a machine is paused or stopped."""


OPEN_MAX = 16
"""The maximum number of unanswered requests to track per connection. Without a limit, abandoned requests would
accumulate."""


class Surroundings(Protocol):
    """The interface through which a `TappedLink` reads the active network faults and each node's state."""

    network: SimNetwork

    def state(self, node: str) -> str:
        """Returns `running`, `paused` or `killed`."""
        ...


class TappedLink(Link):
    """A link that reports its messages to an observer."""

    __slots__ = ("_cluster", "_in_flight", "_noted", "_tap")

    def __init__(self, *args: Any, tap: MessageObserver, cluster: Surroundings, **options: Any) -> None:
        super().__init__(*args, **options)
        self._tap = tap
        self._cluster = cluster
        self._in_flight: dict[int, Message] = {}
        self._noted = 0
        self._copy = self._copied

    def send(self, body: dict[str, Any]) -> None:
        noted = self._noted
        super().send(body)
        if self._noted == noted and (message := self._note(body)):
            self._record_loss(message)

    def _copied(self, body: dict[str, Any]) -> dict[str, Any]:
        copy = copy_body(body)
        if message := self._note(body):
            self._in_flight[id(copy)] = message
        return copy

    def _note(self, body: dict[str, Any]) -> Message | None:
        self._noted += 1
        return self._tap.sent(self.source, self.dest, body, self._loop.now_ns)

    def _transmit(self, body: dict[str, Any]) -> None:
        lost = self.lost
        super()._transmit(body)
        if self.lost > lost and (message := self._in_flight.pop(id(body), None)):
            self._record_loss(message)

    def _arrive(self, body: dict[str, Any]) -> None:
        message = self._in_flight.pop(id(body), None)
        if message is not None and self.cuts:
            self._record_loss(message)
        elif message is not None:
            state = self._cluster.state(self.dest)
            self._tap.ended(message, self._loop.now_ns, _TAKEN.get(state, Fate.ARRIVED))
        super()._arrive(body)

    def _record_loss(self, message: Message) -> None:
        network = self._cluster.network
        fate, faults = (Fate.CUT, network.cutting(self)) if self.cuts else (Fate.LOST, network.losing(self))
        self._tap.ended(message, self._loop.now_ns, fate, faults)


class TappedConnection(SimConnection):
    """A client connection that reports its messages to an observer. Replies are matched to requests by `msg_id`."""

    def __init__(self, machine: Machine, name: str, *, tap: MessageObserver, **options: Any) -> None:
        super().__init__(machine, name, **options)
        self._tap = tap
        self._open: dict[int, tuple[int | None, Mapping[str, Any]]] = {}
        self._asked: dict[int, Message] = {}
        self._answered: dict[int, Message] = {}

    async def call(self, body: Mapping[str, Any]) -> dict[str, Any]:
        number = self._last_id + 1
        reachable = self._process is not None or self._machine.state != STOPPED
        if reachable and not self._closed:
            process = self._tap.caller()
            self._open[number] = process, body
            if len(self._open) > OPEN_MAX:
                del self._open[next(iter(self._open))]
            if message := self._tap.sent(self.name, self._machine.name, body, self._root.now_ns, process):
                self._asked[number] = message
        return await super().call(body)

    def answer(self, body: dict[str, Any]) -> None:
        number = _number(body)
        process, request = self._open.pop(number, (None, None))
        message = self._tap.sent(self._machine.name, self.name, body, self._root.now_ns, process, request)
        if self._closed:
            if message:
                self._tap.ended(message, self._root.now_ns, Fate.LATE)
            return
        if message:
            self._answered[number] = message
        super().answer(body)

    async def close(self) -> None:
        """Closes the connection. It stays registered with the machine, so late replies are still recorded."""
        attached = self.name in self._machine.connections
        await super().close()
        if attached:
            self._machine.connections[self.name] = self

    def _request(self, process: Process, body: dict[str, Any]) -> None:
        if message := self._asked.pop(body["msg_id"], None):
            taken = _TAKEN.get(self._machine.state, Fate.ARRIVED) if process is self._process else Fate.CLOSED
            self._tap.ended(message, self._root.now_ns, taken)
        super()._request(process, body)

    def _reply(self, body: dict[str, Any]) -> None:
        number = _number(body)
        if message := self._answered.pop(number, None):
            awaited = number in self._replies and not self._replies[number].done()
            self._tap.ended(message, self._root.now_ns, Fate.ARRIVED if awaited else Fate.LATE)
        super()._reply(body)


def _number(body: dict[str, Any]) -> int:
    number = body.get("in_reply_to")
    return number if type(number) is int else 0
