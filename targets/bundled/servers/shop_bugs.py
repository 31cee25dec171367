"""Planted bugs for the shop. Each overrides one method."""

from __future__ import annotations

import asyncio
from typing import Any

from splitbrain.harness.node import Body, Host, RpcError
from splitbrain.harness.node.errors import PRECONDITION_FAILED, TIMEOUT
from splitbrain.targets.bundled.servers.shop import Shop
from splitbrain.targets.bundled.servers.values import Step, steps_of


class SellsFromPages(Shop):
    """A shop that trusts the stock count on the product page, instead of checking the stock during checkout.

    The shop oversells when the page is stale. This resembles a stock count that is served from a cache or a read
    replica.
    """

    async def on_txn(self, source: str, body: Body) -> Body:
        steps = steps_of(body)
        for place, (what, key, argument) in enumerate(steps):
            shown = self._shown(key) if what == "least" else 0
            if what == "least" and shown < argument:
                raise RpcError(PRECONDITION_FAILED, f"step {place}: the page says {shown}", step=place, current=shown)
        asked = [step for step in steps if step[0] != "least"]
        answer = await self.checkout.on_txn(source, {**body, "steps": asked})
        results: list[Any] = [*answer["results"]]
        for place, (what, key, _) in enumerate(steps):
            if what == "least":
                results.insert(place, self._shown(key))
            elif what == "add":
                await self.pages.on_write(source, {"type": "write", "key": key, "value": results[place]})
        return {**answer, "results": results}

    def _shown(self, key: str | int) -> int:
        return self.pages.on_read(self.name, {"type": "read", "key": key})["value"] or 0


class BrowsesThroughCheckout(Shop):
    """A shop whose product pages depend on the checkout. If the checkout is down, browsing fails too.

    Real-world example: a page that depends on every backend service.
    """

    async def on_read(self, source: str, body: Body) -> Body:
        await self.checkout.on_read(source, {"type": "read", "key": "open"})
        return self.pages.on_read(source, body)


class OrdersAgain(Shop):
    """A shop that retries an order after a timeout, although the first attempt may have succeeded.

    Real-world example: retries without an idempotency key.
    """

    async def on_txn(self, source: str, body: Body) -> Body:
        try:
            return await self.checkout.on_txn(source, body)
        except RpcError as problem:
            if problem.code != TIMEOUT or _only_reads(steps_of(body)):
                raise
            await asyncio.sleep(0.1)
            return await self.checkout.on_txn(source, body)


def _only_reads(steps: list[Step]) -> bool:
    return all(what == "r" for what, _, _ in steps)


class NeverRefreshed(Shop):
    """A server that refreshes a cached page only after a local change.

    The page never shows changes that were made on other servers.

    Real-world example: a cache that is never invalidated.
    """

    def __init__(self, host: Host, **options: Any) -> None:
        super().__init__(host, **options)
        self._shown: dict[str | int, Body] = {}

    def on_read(self, source: str, body: Body) -> Body:
        return self._shown.setdefault(body["key"], self.pages.on_read(source, body))

    async def on_write(self, source: str, body: Body) -> Body:
        done = await self.pages.on_write(source, body)
        self._shown.pop(body["key"], None)
        return done
