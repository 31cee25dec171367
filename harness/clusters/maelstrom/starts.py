"""Startup of Maelstrom nodes in real time. A node must answer `init` before it can be killed or paused."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from typing import Any

from splitbrain.harness.clusters.maelstrom.exchange import Exchange
from splitbrain.harness.contracts.errors import NodeError

TAIL_BYTES = 2000


class Starts:
    """The coordinator of node startups. It sends a restarted node `init` and then the setup requests."""

    def __init__(self, exchange: Exchange, nodes: Sequence[str]) -> None:
        self._exchange = exchange
        self._nodes = tuple(nodes)
        self._locks: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)
        self.greetings: Sequence[Mapping[str, Any]] = ()

    @asynccontextmanager
    async def alone(self, nodes: Sequence[str]) -> AsyncIterator[None]:
        """Holds a lock on each of the nodes, so that only one task at a time starts, kills or pauses a node."""
        async with AsyncExitStack() as held:
            for node in sorted(set(nodes)):
                await held.enter_async_context(self._locks[node])
            yield

    async def introduce(self, node: str, ended: asyncio.Event, log: Path) -> None:
        """Sends `init` and the setup requests to a node. Raises `NodeError` if the node exits or does not respond. The
        error message quotes the end of the node's log."""
        introducing = asyncio.create_task(self._introduce(node))
        ending = asyncio.create_task(ended.wait())
        try:
            await asyncio.wait((introducing, ending), return_when=asyncio.FIRST_COMPLETED)
            if not introducing.done():
                raise NodeError(f"{node} crashed at start; {_log_tail(log)}")
            if problem := introducing.exception():
                raise NodeError(f"{problem}; {_log_tail(log)}") from problem
        finally:
            introducing.cancel()
            ending.cancel()

    async def _introduce(self, node: str) -> None:
        await self._exchange.introduce(node, self._nodes)
        await self._exchange.greet(node, self.greetings)


def _log_tail(log: Path) -> str:
    try:
        text = log.read_bytes()[-TAIL_BYTES:].decode("utf-8", "replace").strip()
    except OSError:
        text = ""
    shown = "".join(char if char.isprintable() or char in "\n\t" else "?" for char in text)
    return f"the last lines of its log:\n{shown}" if shown else "its log is empty"
