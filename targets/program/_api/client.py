"""The client of the workload `api`. `checkers._api.operations` describes its results."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any
from urllib.parse import quote

from splitbrain.checkers._api.operations import CREATE, DESCRIPTION, LIST, READ
from splitbrain.harness.contracts.client import Failed, Indeterminate
from splitbrain.harness.contracts.errors import PlanError
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.running.planning._secrets.secret_references import map_texts
from splitbrain.targets.program._api.sending import Sender
from splitbrain.targets.request_errors import Unanswered, failure, plain
from splitbrain.workloads._api.description.loading import read_service
from splitbrain.workloads._api.learned import places, templates
from splitbrain.workloads._api.learned.items import Item, Scope, marked
from splitbrain.workloads._api.learned.model import Learned, Listing, Resource, Template, Update
from splitbrain.workloads._api.learned.pages import read_list
from splitbrain.workloads._api.load.ledger import SERVER
from splitbrain.workloads._api.messages import JSON, Request, Response


def used_values(learned: Learned) -> frozenset[str]:
    """Returns the values of responses that a template refers to. The others, which may be secret, are not recorded."""
    requests = (template for resource in learned.resources.values() for template in resource.requests())
    return frozenset(found["value"] for template in requests for found in template.placeholders() if found["value"])


class ApiClient:
    def __init__(self, sender: Sender, learned: Learned, used: frozenset[str]) -> None:
        self._sender = sender
        self._learned = learned
        self._used = used

    async def open(self) -> None:
        await self._sender.connection.open()

    async def close(self) -> None:
        self._sender.connection.drop()

    async def invoke(self, op: Operation) -> Operation:
        """Raises `Indeterminate` for a write that is not acknowledged: even a status of 400 may follow a commit."""
        try:
            return op.ok(op.value | await self._result(op, self._request(op.value)))
        except Unanswered as problem:
            raise failure(problem, "http", lambda refusal: False, harmless=op.f in (READ, LIST)) from problem

    def _request(self, value: Mapping[str, Any]) -> Request:
        method, _, path = value["request"].partition(" ")
        body = map_texts(value.get("body"), self._addressed)
        return Request(method, self._addressed(path), body, value.get("media_type", JSON))

    def _addressed(self, text: str) -> str:
        for placeholder, part in zip(SERVER.split(":"), self._sender.server.rsplit(":", 1), strict=True):
            text = text.replace(placeholder, part).replace(quote(placeholder), part)
        return text

    async def _result(self, op: Operation, request: Request) -> dict[str, Any]:
        if op.key == DESCRIPTION:
            try:
                return {"digest": (await read_service(request.path, self._sender.send)).digest}
            except PlanError as problem:
                raise Failed({"type": "description", "text": plain(str(problem))}) from problem
        if op.f == LIST:
            listing = self._learned.resources[str(op.key)].list
            assert listing, "the workload lists only resources with a list"
            return await self._list(listing, request, op.value.get("addresses", ()))
        name, _, number = str(op.key).rpartition("#")
        response = await self._sender.send(request)
        if op.f == READ and op.value.get("step") != "view":
            return _read(self._learned.resources[name], int(number), response)
        if not response.ok:
            raise (Failed if op.f == READ else Indeterminate)(_error(response))
        if op.f == CREATE:
            return {"status": response.status, "values": self._values(Item(0).answered(response))}
        return {"status": response.status} | ({"found": True} if op.f == READ else {})

    async def _list(self, listing: Listing, request: Request, nameless: list[int]) -> dict[str, Any]:
        """`nameless` are the items whose addresses are unknown, because their creates were not answered."""
        line = f"{request.method} {request.path}"
        filled = Template.model_construct(request=line, body=request.body, media_type=request.media_type)
        listed = await read_list(listing.model_copy(update={"request": filled}), Scope(""), self._sender.send)
        _, last = listed.pages[-1]
        if not listed.ok:
            raise Failed(_error(last))
        rows = [(number, row) for row in listed.rows if (number := marked(listing.mark, row)) is not None]
        values = {str(n): self._values(Item(n).listed(listing, row)) for n, row in rows if n in nameless}
        result = {"status": last.status, "items": [number for number, _ in rows], "pages": len(listed.pages)}
        return result | {"complete": listed.complete} | ({"values": values} if values else {})

    def _values(self, item: Item) -> dict[str, Any]:
        return {place: _recordable(value) for place, value in item.values.items() if place in self._used}


def _read(resource: Resource, number: int, response: Response) -> dict[str, Any]:
    if response.status in resource.absent:
        return {"status": response.status, "found": False}
    shown = marked(resource.mark, response.body) if response.ok else None
    if shown is None:
        raise Failed(_error(response))
    # Another number means that the server has given the item's identifier to a new item.
    fields = resource.fields if shown == number else {}
    answer = {place: _recordable(places.at(response.body, place)) for place in (resource.mark.place, *fields)}
    written = {place: _written(field, places.at(response.body, place)) for place, field in fields.items()}
    return {"status": response.status, "found": shown == number, "fields": written, "answer": answer}


def _written(field: Update, value: Any) -> Any:
    """Returns the `writes` of the update that a value shows. A server may return 7 as 7.0, and true as 1."""
    if templates.is_unique(field.reads):
        return templates.number_in(field.reads, value)
    return field.reads if value == field.reads else _recordable(value)


def _recordable(value: Any) -> Any:
    """Returns a value as it is, or as short text if a history could not hold it."""
    return value if value is None or isinstance(value, int) else plain(str(value))


def _error(response: Response) -> dict[str, Any]:
    return {"type": "http", "status": response.status, "text": plain(response.content[:2000].decode(errors="replace"))}
