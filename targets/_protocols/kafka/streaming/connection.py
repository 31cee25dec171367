"""A connection that sends each request in the newest version that both the broker and the client know."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, Self

from splitbrain.targets._protocols.access import Access
from splitbrain.targets._protocols.kafka.brokers import connected
from splitbrain.targets._protocols.kafka.protocol import Broker
from splitbrain.targets._protocols.kafka.streaming import messages
from splitbrain.targets._protocols.kafka.streaming.messages import API_VERSIONS, Api
from splitbrain.targets.request_errors import Malformed, NotSent, Refusal, plain

TRANSACTION_VERSION = "transaction.version"

SOFTWARE = {"client_software_name": "splitbrain", "client_software_version": "1"}


class Unsupported(NotSent):
    """The broker and the client have no version of a request in common."""


class Connection:
    """A connection to one broker. Every request may raise `Unanswered`."""

    def __init__(self, broker: Broker, node: str, offer: Any) -> None:
        self.broker = broker
        self.node = node
        self._offered = {api.api_key: range(api.min_version, api.max_version + 1) for api in offer.api_keys}
        self.levels = {feature.name: feature.max_version_level for feature in offer.finalized_features}
        """The level of each feature that the whole cluster had when the connection was opened."""

    @classmethod
    async def opened(cls, servers: Access, node: str, port: int | None = None) -> Self:
        broker = await connected(servers, node, port)
        try:
            offer = await _exchange(broker, API_VERSIONS, API_VERSIONS.oldest, SOFTWARE)
            check(offer.error_code)
        except BaseException:
            broker.close()
            raise
        return cls(broker, node, offer)

    def close(self) -> None:
        self.broker.close()

    def version(self, api: Api) -> int:
        """Raises `Unsupported`."""
        offered = self._offered.get(api.key, range(0))
        if common := range(max(api.oldest, offered.start), min(api.newest + 1, offered.stop)):
            return common[-1]
        has = f"versions {offered[0]} to {offered[-1]}" if offered else "none"
        needs = f"a version from {api.oldest} to {api.newest} of the request {api.name}"
        raise Unsupported(f"the built-in client needs {needs}, but {self.node} offers {has}")

    async def ask(self, api: Api, **fields: Any) -> Any:
        """Sends a request, and returns the response. Raises `Refusal` if the response as a whole has an error."""
        answer = await self.exchange(api, **fields)
        check(getattr(answer, "error_code", 0), getattr(answer, "error_message", None))
        return answer

    async def exchange(self, api: Api, **fields: Any) -> Any:
        """Sends a request, and returns the response even if it has an error."""
        return await _exchange(self.broker, api, self.version(api), fields)


def check(code: Any, text: str | None = None) -> None:
    """Raises `Refusal` for any of `kio`'s error codes but 0."""
    if code:
        raise Refusal(code.name.upper(), plain(text or code.name.upper()))


def only[T](entries: Iterable[T]) -> T:
    """Returns the entry for the one topic or partition of a request. Raises `Malformed`."""
    match list(entries):
        case [entry]:
            return entry
    raise Malformed("the response does not have exactly one entry for what was asked")


async def _exchange(broker: Broker, api: Api, version: int, fields: dict[str, Any]) -> Any:
    request = messages.request(api, version, fields)
    return await broker.exchange(request, lambda answer: messages.response(api, version, answer))
