"""Detection of message storms. In a storm, each message triggers several more, until no other work can run."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence

from splitbrain.harness.clusters.maelstrom.exchange import Exchange

LOOK_S = 1.0

MESSAGES_MAX = 20_000
"""The number of messages that the nodes may send in `LOOK_S` seconds. The limit grows with each client request."""

ROUNDS_MAX, OTHERS_MAX = 3, 50
"""The number of extra messages that the nodes may send for each client request.

Each node may send `ROUNDS_MAX` messages to each node. Another `OTHERS_MAX` messages are allowed in total, for example
for requests to services.
"""


async def watch(
    exchange: Exchange,
    nodes: Sequence[str],
    sent: Callable[[], int],
    stop: Callable[[Sequence[str]], Awaitable[object]],
) -> None:
    """Waits until the nodes exceed the message limit, and then calls `stop(nodes)`. `sent` returns the number of
    messages that the nodes have sent so far."""
    before, asked = sent(), exchange.asked
    while True:
        await asyncio.sleep(LOOK_S)
        messages, requests = sent() - before, exchange.asked - asked
        before, asked = before + messages, asked + requests
        if messages > MESSAGES_MAX + requests * (ROUNDS_MAX * len(nodes) ** 2 + OTHERS_MAX):
            mistake = (
                f"they sent one another {messages:,} messages within a second for {requests:,} client requests "
                "and were stopped: a node must not forward a message that it has already received"
            )
            exchange.problems.add("all nodes", mistake)
            await stop(nodes)
            return
