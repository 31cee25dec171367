"""Speaks HTTP/1.1 on one connection. An offer to upgrade, such as Java's to HTTP/2, is ignored."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from http import HTTPStatus

import h11

from splitbrain.harness.contracts._abilities.calls import URL, Line
from splitbrain.harness.running.execution._control.http import routes
from splitbrain.harness.running.execution._control.http.caller import Caller
from splitbrain.harness.running.execution._control.http.routes import Reply
from splitbrain.harness.running.execution.background import Spawn

_BYTES_MAX = 64 << 10
"""The limit of a request's head, and of its body. Options take a few hundred bytes."""

_BEGINNING_BYTES = 512
"""Enough of a request's first line for the method and the path."""

_UNKNOWN = Reply(HTTPStatus.FORBIDDEN, f"the path must begin with that of ${URL}, which ends with its command\n")


async def serve(line: Line, callers: Mapping[str, Caller], spawn: Spawn) -> None:
    """Answers requests until the connection ends. `callers` has the running commands, by the first part of a path."""
    connection = h11.Connection(h11.SERVER, _BYTES_MAX)
    beginning = await _beginning(connection, line)
    try:
        while isinstance(request := await _next_event(connection, line), h11.Request):
            body = await _body(connection, line)
            reply = await _answer(request, body, callers, spawn)
            await _send(connection, line, reply, has_body=request.method != b"HEAD", is_last=reply is _UNKNOWN)
            if connection.states != {h11.CLIENT: h11.DONE, h11.SERVER: h11.DONE}:
                return
            connection.start_next_cycle()
            beginning = await _beginning(connection, line)
    except h11.RemoteProtocolError as problem:
        why = f"invalid HTTP request: {problem!s:.200}"
        _, has_hung_up = connection.trailing_data
        if not has_hung_up:  # a fault may kill a client in the middle of a valid request
            _blame_caller(beginning, why, callers)
        if connection.our_state in (h11.IDLE, h11.SEND_RESPONSE):
            reply = Reply(HTTPStatus(problem.error_status_hint), f"{why}\n")
            await _send(connection, line, reply, has_body=True, is_last=True)


async def _beginning(connection: h11.Connection, line: Line) -> bytes:
    """Returns the start of the next request without consuming it, because h11 keeps nothing of one that it rejects."""
    while True:
        received, has_hung_up = connection.trailing_data
        has_line_ended = not received.decode("latin-1").isprintable()
        if has_hung_up or has_line_ended or len(received) >= _BEGINNING_BYTES:
            return received[:_BEGINNING_BYTES]
        connection.receive_data(await line.receive())


def _blame_caller(beginning: bytes, why: str, callers: Mapping[str, Caller]) -> None:
    match beginning.split():
        case [method, target, *_]:
            key, path, _ = _parts(target)
            if key in callers:
                routes.reject(callers[key], method.decode("latin-1"), path, why)


def _parts(target: bytes) -> tuple[str, str, str]:
    """Splits the target of a request into the key of its command, the rest of the path, and the query."""
    location, _, query = target.decode("latin-1").partition("?")
    key, _, path = location.removeprefix("/").partition("/")
    return key, path, query


async def _next_event(connection: h11.Connection, line: Line) -> object:
    while (event := connection.next_event()) is h11.NEED_DATA:
        if connection.they_are_waiting_for_100_continue:
            await line.send(connection.send(h11.InformationalResponse(status_code=100, headers=[])) or b"")
        connection.receive_data(await line.receive())
    return event


async def _body(connection: h11.Connection, line: Line) -> bytes:
    body = bytearray()
    while isinstance(event := await _next_event(connection, line), h11.Data):
        body += event.data
        if len(body) > _BYTES_MAX:
            raise h11.RemoteProtocolError(f"the body exceeds {_BYTES_MAX} bytes", error_status_hint=413)
    return bytes(body)


async def _answer(request: h11.Request, body: bytes, callers: Mapping[str, Caller], spawn: Spawn) -> Reply:
    """Executes a request in a task of its own, which is cancelled if the command ends first."""
    key, path, query = _parts(request.target)
    if (caller := callers.get(key)) is None:
        return _UNKNOWN
    reply = _UNKNOWN

    async def execute() -> None:
        nonlocal reply
        reply = await routes.answer(caller, request.method.decode(), path, query, body)

    call = spawn(execute())
    caller.calls[call] = None
    call.add_done_callback(caller.calls.pop)
    await asyncio.wait([call])
    return reply


async def _send(connection: h11.Connection, line: Line, reply: Reply, *, has_body: bool, is_last: bool) -> None:
    body = reply.text.encode("utf-8", "replace")
    headers = [("Content-Type", f"{reply.media_type}; charset=utf-8"), ("Content-Length", str(len(body)))]
    if reply.allow:
        headers.append(("Allow", reply.allow))
    if is_last:
        headers.append(("Connection", "close"))
    head = h11.Response(status_code=reply.status.value, reason=reply.status.phrase, headers=headers)
    parts = connection.send(head), connection.send(h11.Data(body if has_body else b""))
    await line.send(b"".join(filter(None, parts)))
    connection.send(h11.EndOfMessage())
