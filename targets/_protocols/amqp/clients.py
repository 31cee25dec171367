"""The AMQP client of the `queue` workload, with persistent messages, publisher confirms and manual acks.

After a message has been sent, the only definite failure is that the broker returns the message as unroutable. After a
`nack`, the message may still be enqueued.

A dequeue that ends in an error is indeterminate. The broker may have reserved a message for the client, and releases
that message only after detecting the closed connection. It cannot have consumed the message, though: the client sends
its acknowledgment last, and then reports success at once. The error says so, and therefore excuses no loss.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable

from splitbrain.harness.contracts._replies import UNACKNOWLEDGED
from splitbrain.harness.contracts.client import Failed, Indeterminate
from splitbrain.harness.contracts.operation import Operation
from splitbrain.targets._protocols.amqp.protocol import Channel
from splitbrain.targets.request_errors import Unanswered, failure

NO_ROUTE, NOT_FOUND = 312, 404


def queue_name(key: object) -> str:
    return f"queue-{key}"


class QueueClient:
    """A queue client that reconnects after an error and never sends a message twice.

    The names of its queues begin with `prefix`. `system` is the type of the broker's errors in the history.
    """

    def __init__(
        self, connect: Callable[[], Awaitable[Channel]], *, prefix: str = "", system: str = "rabbitmq"
    ) -> None:
        self._prefix = prefix
        self._system = system
        self._connect = connect
        self._channel: Channel | None = None
        self.timeout_details: dict[str, bool] = {}

    async def open(self) -> None:
        """Does nothing, because operations connect on demand."""

    async def invoke(self, op: Operation) -> Operation:
        if op.f not in ("enqueue", "dequeue"):
            raise Failed({"type": "unknown", "text": f"this client does not support the operation {op.f!r}"})
        definite, sent = NO_ROUTE if op.f == "enqueue" else NOT_FOUND, False
        queue = self._prefix + queue_name(op.key)
        self.timeout_details = {UNACKNOWLEDGED: True} if op.f == "dequeue" else {}
        try:
            if self._channel is None or self._channel.ended:
                await self.close()
                self._channel = await self._connect()
            sent = True
            if op.f == "dequeue":
                return op.ok(await self._channel.take(queue))
            await self._channel.publish(queue, op.value)
            return op.ok(op.value)
        except Unanswered as problem:
            outcome = failure(problem, self._system, lambda refusal: refusal.code == definite, harmless=not sent)
            if isinstance(outcome, Indeterminate):
                outcome.error |= self.timeout_details
            raise outcome from problem

    async def close(self) -> None:
        channel, self._channel = self._channel, None
        if channel is not None:
            channel.close()
