"""Sends the requests of the workload `api` to one node.

The connection is bound to a node of the cluster, and a request has only a path. No description, link or redirect can
therefore send a request elsewhere.
"""

from __future__ import annotations

import asyncio
import json
from collections.abc import Iterable, Mapping
from urllib.parse import quote

from splitbrain.targets.program.http import Requests
from splitbrain.targets.request_errors import Broken, Unanswered
from splitbrain.workloads._api.messages import JSON, NO_ANSWER, Request, Response

_PATH_CHARACTERS = "%/?&=:@+,;!$'()*[]~"


class Sender:
    """`server` is the address and port of the node. `host` replaces the node's name in the `Host` header."""

    def __init__(self, connection: Requests, server: str, headers: Mapping[str, str], host: str) -> None:
        self.host = host
        self.connection = connection
        self.server = server
        self._headers = headers

    async def send(self, request: Request) -> Response:
        """Sends a request once, and follows no redirect. Raises `Unanswered`."""
        headers = {"Accept": f"{JSON}, */*;q=0.1", **request.headers}
        if self.host:
            headers["Host"] = f"{self.host}:{self.server.rpartition(':')[2]}"
        if request.body is not None:
            headers["Content-Type"] = request.media_type
        body = None if request.body is None else json.dumps(request.body)
        path = quote(request.path, safe=_PATH_CHARACTERS)
        received = await self.connection.fetch_decoded(request.method, path, body, {**headers, **self._headers})
        fields = _combined(received.headers)
        response = Response(received.status, received.body, fields)
        if not received.delimited and "json" in fields.get("content-type", "") and isinstance(response.body, str):
            raise Broken("the connection was closed before the response was complete")
        return response

    async def attempt(self, request: Request, timeout_s: float) -> Response:
        """Like `send`, but returns the status `NO_ANSWER` instead of raising an error."""
        try:
            async with asyncio.timeout(timeout_s):
                return await self.send(request)
        except TimeoutError:
            return Response(NO_ANSWER, f"no response within {timeout_s:g} s".encode())
        except Unanswered as problem:
            return Response(NO_ANSWER, str(problem).encode())


def _combined(headers: Iterable[tuple[bytes, bytes]]) -> dict[str, str]:
    """Joins the values of a repeated header, such as `Link`, with commas."""
    values: dict[str, list[str]] = {}
    for name, value in headers:
        values.setdefault(name.decode("latin-1"), []).append(value.decode("latin-1"))
    return {name: ", ".join(dict.fromkeys(some)) for name, some in values.items()}
