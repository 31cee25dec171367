"""A shop that combines an always available product catalog with a consistent checkout.

The two halves make different trade-offs. The catalog uses `multi_leader`, so every server responds locally during a
partition and the servers converge afterwards. The checkout uses `raft`, so an order needs a majority. On the minority
side of a partition, visitors can browse but not order.

This is correct because no data flows from the catalog to the checkout. Product pages may be stale, so orders use
nothing from them and read the stock from the checkout's own data. `read`, `write` and `cas` requests go to the catalog,
and transactions go to the checkout.
"""

from __future__ import annotations

from collections.abc import Awaitable
from typing import Any

from splitbrain.harness.node import Body, Host, Node, RpcError
from splitbrain.harness.node.errors import MALFORMED_REQUEST
from splitbrain.targets.bundled.servers.multi_leader import MultiLeader
from splitbrain.targets.bundled.servers.part import PartHost
from splitbrain.targets.bundled.servers.raft import Raft


class Shop(Node):
    """A server of the shop. Takes the options of `Raft` for the checkout, and `gossip_ms` for the catalog."""

    def __init__(self, host: Host, *, gossip_ms: int = 400, **options: Any) -> None:
        super().__init__(host)
        self.pages = MultiLeader(PartHost(host, "pages"), gossip_ms=gossip_ms)
        self.checkout = Raft(PartHost(host, "checkout"), **options)
        self._parts: dict[str, Node] = {"pages": self.pages, "checkout": self.checkout}

    async def start(self) -> None:
        for part in self._parts.values():
            await part.boot()

    def on_part(self, source: str, body: Body) -> None:
        """Passes a message to the shop's catalog or checkout component. The component sends its own reply."""
        part = self._parts.get(str(body.get("part")))
        if part is None or not isinstance(body.get("body"), dict):
            raise RpcError(MALFORMED_REQUEST, f"a shop has the parts {', '.join(self._parts)}")
        part.receive(source, body["body"])

    def on_read(self, source: str, body: Body) -> Body | Awaitable[Body]:
        return self.pages.on_read(source, body)

    def on_write(self, source: str, body: Body) -> Awaitable[Body]:
        return self.pages.on_write(source, body)

    def on_cas(self, source: str, body: Body) -> Awaitable[Body]:
        return self.pages.on_cas(source, body)

    def on_txn(self, source: str, body: Body) -> Awaitable[Body]:
        return self.checkout.on_txn(source, body)

    def on_status(self, source: str, body: Body) -> Body:
        return self.checkout.on_status(source, body)
