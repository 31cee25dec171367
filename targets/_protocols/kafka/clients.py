"""The Kafka client of the `log` workload.

The client asks its assigned node for the partition leader, and sends requests to that leader until an error occurs. The
client never sends a record twice.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Any, ClassVar

from splitbrain.harness.contracts.client import Failed
from splitbrain.harness.contracts.operation import Operation
from splitbrain.targets._protocols.kafka.errors import failure
from splitbrain.targets._protocols.kafka.protocol import Broker
from splitbrain.targets.request_errors import Refusal, Unanswered


class LogClient:
    """A client that stores all of the workload's logs in one Kafka partition.

    The key of a record identifies its log. A poll fetches the records of all logs, and returns the records of the
    assigned logs.
    """

    def __init__(self, leader: Callable[[], Awaitable[Broker]], acks: int) -> None:
        self.server: str | None = None
        self._connect = leader
        self._acks = acks
        self._leader: Broker | None = None
        self._keys: frozenset[int] = frozenset()
        self._offset = 0

    async def open(self) -> None:
        """Does nothing, because operations connect on demand."""

    async def invoke(self, op: Operation) -> Operation:
        function = self.does.get(op.f)
        if function is None:
            raise Failed({"type": "unknown", "text": f"this client does not support the operation {op.f!r}"})
        harmless, self.server = True, None
        try:
            if self._leader is None or self._leader.ended:
                await self.close()
                self._leader = await self._connect()
            harmless, self.server = op.f != "send", self._leader.node
            return op.ok(await function(self, self._leader, op))
        except Unanswered as problem:
            await self.close()
            if isinstance(problem, Refusal) and problem.code == "OFFSET_OUT_OF_RANGE":
                self._offset = 0  # the log was truncated; behave like `auto.offset.reset=earliest`
            raise failure(problem, harmless=harmless) from problem

    async def close(self) -> None:
        leader, self._leader = self._leader, None
        if leader is not None:
            leader.close()

    async def assign(self, leader: Broker, op: Operation) -> Any:
        self._keys = frozenset(op.value)
        return op.value

    async def send(self, leader: Broker, op: Operation) -> Any:
        [[_, key, message]] = op.value
        return [["send", key, [await leader.produce(key, message, self._acks), message]]]

    async def poll(self, leader: Broker, op: Operation) -> Any:
        polled: dict[str, list[list[int]]] = {}
        for record in await leader.fetch(self._offset):
            self._offset = record.offset + 1
            if record.key in self._keys:
                polled.setdefault(str(record.key), []).append([record.offset, record.value])
        return [["poll", polled]]

    does: ClassVar[dict[str, Callable[..., Awaitable[Any]]]] = {"assign": assign, "send": send, "poll": poll}
