"""The client of the workload `api`. `checkers._api.operations` describes its results."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Mapping
from functools import partial
from typing import Any
from urllib.parse import quote

from splitbrain.checkers._api.operations import ABANDONED, CREATE, DESCRIPTION, JOB, LIST, READ
from splitbrain.harness.contracts.client import Failed, Indeterminate
from splitbrain.harness.contracts.errors import PlanError
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.running.planning._secrets.secret_references import map_texts
from splitbrain.targets.program._api.sending import Sender
from splitbrain.targets.request_errors import Unanswered, failure, plain
from splitbrain.workloads._api.description.loading import read_service
from splitbrain.workloads._api.learned import content, places, templates
from splitbrain.workloads._api.learned.items import Item, Scope, based_on, marked, result_of
from splitbrain.workloads._api.learned.model import Learned, Listing, Resource, Update
from splitbrain.workloads._api.learned.pages import read_list
from splitbrain.workloads._api.load.record import SERVER
from splitbrain.workloads._api.messages import JSON, Request, Response

_PAGES_MAX = 10_000
"""The timeout of the operation ends a list sooner. A lower limit would hide the end of a list in a long run."""


def used_values(learned: Learned) -> frozenset[str]:
    """Returns the values of responses that a template refers to. The others, which may be secret, are not recorded."""
    placeholders = (found for resource in learned.resources.values() for found in resource.placeholders())
    return frozenset(found["value"] for found in placeholders if found["value"])


class ApiClient:
    """`servers` has the nodes of all clients. A URL that one of them has stored names its node."""

    def __init__(self, sender: Sender, learned: Learned, used: frozenset[str], servers: Collection[str]) -> None:
        self._servers = servers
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
        headers = map_texts(value.get("headers", {}), self._addressed)
        return Request(method, self._addressed(path), body, value.get("media_type", JSON), headers)

    def _addressed(self, text: str) -> str:
        return _with_server(self._sender.server, text)

    async def _result(self, op: Operation, request: Request) -> dict[str, Any]:
        if op.key == DESCRIPTION:
            try:
                return {"digest": (await read_service(request.path, self._sender.send)).digest}
            except PlanError as problem:
                raise Failed({"type": "description", "text": plain(str(problem))}) from problem
        if op.f == LIST:
            listing = self._learned.resources[str(op.key)].list
            assert listing, "the workload lists only resources with a list"
            return await self._list(listing, request, op.value)
        name, _, number = str(op.key).rpartition("#")
        resource = self._learned.resources[name]
        if op.f != READ:
            return await self._write(resource, int(number), op, request)
        response = await self._sender.send(request)
        if resource.job and op.value.get("step") == JOB:
            if not response.acknowledges:
                raise Failed(_error(response))
            values = {name: _recordable(value) for name, value in result_of(resource.job, response).items()}
            return {"status": response.status, "found": bool(values), "values": values}
        if op.value.get("step") == "view":
            if not response.ok:
                raise Failed(_error(response))
            return {"status": response.status, "found": True}
        result = _read(resource, op.value.get("id", int(number)), response)
        if result["found"] and (differs := await self._differences(resource, op.value, response.body)):
            result["differs"] = differs
        return result

    async def _differences(self, resource: Resource, asked: Mapping[str, Any], body: Any) -> dict[str, list[Any]]:
        parts = {}
        for name, part in asked.get("parts", {}).items():
            response = await self._sender.send(self._request(part))
            if not response.ok and response.status not in resource.absent:
                raise Failed(_error(response))
            parts[name] = response.body
        shown, expected = content.with_parts(body, parts), asked.get("expects", {})
        found: dict[str, list[Any]] = {}
        for server in self._servers:
            found = content.differences(map_texts(expected, partial(_with_server, server)), shown)
            expected = {place: expected[place] for place in found}
        return {place: [_recordable(value) for value in values] for place, values in found.items()}

    async def _write(self, resource: Resource, number: int, op: Operation, request: Request) -> dict[str, Any]:
        result: dict[str, Any] = {}
        if first := op.value.get("first"):
            read = await self._sender.send(self._request(first))
            if not _read(resource, first.get("id", number), read)["found"]:
                raise Failed(_error(read))
            request = based_on(read, request, first["copies"], first["if_match"])
            if first["if_match"]:
                result["if_match"] = plain(request.headers["If-Match"])
        try:
            async with asyncio.timeout(op.value.get("hangs_up_s")):
                response = await self._sender.send(request)
        except TimeoutError:
            return {ABANDONED: True}
        may_redirect = resource.redirects or op.value.get("step") == "child"  # that step has its parent's key
        if not (response.acknowledges if may_redirect else response.ok):
            raise Indeterminate(_error(response))
        if op.f == CREATE:
            result["values"] = self._values(Item(0).answered(response, resource.job))
        return {"status": response.status} | result

    async def _list(self, listing: Listing, request: Request, asked: Mapping[str, Any]) -> dict[str, Any]:
        """`addresses` lists the items whose creates were not answered. `ids` has the number of each identifier."""
        line = f"{request.method} {request.path}"
        filled = listing.request.model_copy(update={"request": line, "body": request.body, "headers": request.headers})
        listed = await read_list(
            listing.model_copy(update={"request": filled}), Scope(""), self._sender.send, _PAGES_MAX
        )
        _, last = listed.pages[-1]
        if not listed.ok:
            raise Failed(_error(last))
        rows = [(label, row) for row in listed.rows if (label := marked(listing.mark, row)) is not None]
        labels, nameless = [label for label, _ in rows], asked.get("addresses", ())
        result = {"status": last.status, "items": labels, "pages": len(listed.pages), "complete": listed.complete}
        if not listing.paging:
            result["rows"] = len(listed.rows)
        if (numbers := asked.get("ids")) is not None:
            result["items"] = [numbers[label] for label in labels if label in numbers]
            if "addresses" in asked:
                result["strangers"] = [_recordable(label) for label in labels if label not in numbers]
        elif values := {str(n): self._values(Item(0).listed(listing, row)) for n, row in rows if n in nameless}:
            result["values"] = values
        return result

    def _values(self, item: Item) -> dict[str, Any]:
        return {place: _recordable(value) for place, value in item.values.items() if place in self._used}


def _with_server(server: str, text: str) -> str:
    for placeholder, part in zip(SERVER.split(":"), server.rsplit(":", 1), strict=True):
        text = text.replace(placeholder, part).replace(quote(placeholder), part)
    return text


def _read(resource: Resource, label: int | str | None, response: Response) -> dict[str, Any]:
    if response.status in resource.absent:
        return {"status": response.status, "found": False}
    shown = marked(resource.mark, response.body) if response.ok else None
    if shown is None:
        raise Failed(_error(response))
    # Another number means that the server has given the item's identifier to a new item.
    fields = resource.fields if shown == label else {}
    answer = {place: _recordable(places.at(response.body, place)) for place in (resource.mark.place, *fields)}
    written = {place: _written(field, places.at(response.body, place)) for place, field in fields.items()}
    return {"status": response.status, "found": shown == label, "fields": written, "answer": answer}


def _written(field: Update, value: Any) -> Any:
    """Returns the `writes` of the update that a value shows. A server may return 7 as 7.0, and true as 1."""
    if templates.is_unique(field.reads):
        return templates.number_in(field.reads, value)
    return field.reads if content.same(value, field.reads) else _recordable(value)


def _recordable(value: Any) -> Any:
    """Returns a value as it is, or as short text if a history could not hold it."""
    return value if value is None or isinstance(value, int) else plain(str(value))


def _error(response: Response) -> dict[str, Any]:
    return {"type": "http", "status": response.status, "text": plain(response.content[:2000].decode(errors="replace"))}
