"""The calls of the fault API. Results and errors are plain text where one value suffices, so no client needs JSON."""

from __future__ import annotations

import json
import re
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from http import HTTPStatus
from pathlib import Path
from typing import Any, NamedTuple, get_args
from urllib.parse import unquote

from splitbrain.harness.contracts.errors import NodeError, SplitbrainError, UnknownName, Unsupported, UsageError
from splitbrain.harness.contracts.suggestions import did_you_mean, listed, no_such
from splitbrain.harness.contracts.units import duration_s
from splitbrain.harness.running.execution._control.attempts import Action, FaultNotApplied, interception
from splitbrain.harness.running.execution._control.http import options as request_options
from splitbrain.harness.running.execution._control.http.caller import Caller, NotFound

DESCRIPTION = Path(__file__).with_name("openapi.yaml")

_LOG_CHARS_MAX = 16 << 20

_STATUSES = {
    NotFound: HTTPStatus.NOT_FOUND,
    UnknownName: HTTPStatus.NOT_FOUND,
    Unsupported: HTTPStatus.NOT_IMPLEMENTED,
    UsageError: HTTPStatus.BAD_REQUEST,
    FaultNotApplied: HTTPStatus.CONFLICT,
    NodeError: HTTPStatus.SERVICE_UNAVAILABLE,
}
"""The status of each error, subclasses first."""


class Reply(NamedTuple):
    status: HTTPStatus
    text: str
    media_type: str = "text/plain"
    allow: str = ""


@dataclass(frozen=True, slots=True)
class _Call:
    """A request. `subject` is the variable part of its path."""

    caller: Caller
    subject: str
    options: Mapping[str, Any]

    @property
    def node(self) -> str:
        if self.subject not in (nodes := self.caller.controls.services.names):
            raise NotFound(no_such("node", self.subject[:80], nodes))
        return self.subject


@dataclass(frozen=True, slots=True)
class Route:
    """A call and its options. If `optional` is None, a nemesis checks them.

    A command cannot pass after an invalid call of a route that `is_essential`, because it has missed a fault or a heal.
    """

    method: str
    path: str
    handle: Callable[[_Call], Awaitable[str]]
    media_type: str = "text/plain"
    required: tuple[str, ...] = ()
    optional: tuple[str, ...] | None = ()
    is_essential: bool = False

    def subject_in(self, path: str) -> str | None:
        """Returns the variable part of a path, or None if the path is another.

        The part is trimmed, because a client may pass on the result of a call with its newline.
        """
        match = re.fullmatch(re.sub(r"\{\w+\}", "([^/]+)", self.path), path)
        return match and unquote("".join(match.groups())).strip()


async def _nodes(call: _Call) -> str:
    services = call.caller.controls.services
    endpoints = services.endpoints()
    return json.dumps([{"name": name, "host": services.host(name), **endpoints[name]} for name in services.names])


async def _host(call: _Call) -> str:
    return call.caller.controls.services.host(call.node)


async def _logs(call: _Call) -> str:
    return (await call.caller.controls.services.logs(call.node))[-_LOG_CHARS_MAX:]


async def _kill(call: _Call) -> str:
    return await call.caller.kill(call.node)


async def _start(call: _Call) -> str:
    await call.caller.start(call.node)
    return ""


async def _run(call: _Call) -> str:
    argv, timeout = call.options["argv"], call.options.get("timeout")
    words = argv if isinstance(argv, list) else [argv]
    if not words or not words[0] or not all(isinstance(word, str) and "\0" not in word for word in words):
        raise UsageError("argv must be a program and its arguments, as in ?argv=ls&argv=/data")
    timeout_s = None if timeout is None else duration_s(timeout)
    finished = await call.caller.controls.services.run(call.node, words, timeout_s)
    return json.dumps({"status": finished["status"], "output": finished["output"]})


async def _inject(call: _Call) -> str:
    options = dict(call.options)
    if options.get("targets") in call.caller.controls.services.names:  # a query cannot tell a list of one from its item
        options["targets"] = [options["targets"]]
    return await _inject_as_written(call.caller, call.subject, options)


async def _intercept(call: _Call) -> str:
    if call.options.get("action", "lose-reply") not in get_args(Action):
        raise UsageError(f"action must be one of {listed(get_args(Action))}, not {call.options['action']!r:.80}")
    return await _inject_as_written(call.caller, "sweep", interception(**call.options))


async def _inject_as_written(caller: Caller, family: str, options: Mapping[str, Any]) -> str:
    if "${" in json.dumps(options):  # as in a plan, it would read a variable or a file of the host
        raise UsageError("an option cannot contain ${...}: write the value itself")
    return await caller.inject(family, options)


async def _heal(call: _Call) -> str:
    await call.caller.heal(call.subject)
    return ""


async def _matched(call: _Call) -> str:
    return json.dumps(await call.caller.has_matched(call.subject))


async def _stop_faults(call: _Call) -> str:
    await call.caller.stop_faults()
    return ""


async def _requests(call: _Call) -> str:
    ends = str(call.options["caller"]), str(call.options["callee"])
    return str(await call.caller.controls.services.count_requests(*ends))


async def _description(_: _Call) -> str:
    return DESCRIPTION.read_text(encoding="utf-8")


_ENDS = ("caller", "callee")

ROUTES = (
    Route("GET", "/nodes", _nodes, "application/json"),
    Route("GET", "/nodes/{node}/host", _host),
    Route("GET", "/nodes/{node}/logs", _logs),
    Route("POST", "/nodes/{node}/kill", _kill, is_essential=True),
    Route("POST", "/nodes/{node}/start", _start),
    Route("POST", "/nodes/{node}/run", _run, "application/json", ("argv",), ("timeout",)),
    Route("POST", "/faults/{nemesis}", _inject, optional=None, is_essential=True),
    Route("POST", "/faults/{fault}/heal", _heal, is_essential=True),
    Route("GET", "/faults/{fault}/matched", _matched),
    Route("POST", "/intercept", _intercept, required=_ENDS, optional=("containing", "action"), is_essential=True),
    Route("POST", "/stop-faults", _stop_faults, is_essential=True),
    Route("GET", "/requests", _requests, required=_ENDS),
    Route("GET", "/openapi.yaml", _description, "application/yaml"),
)


async def answer(caller: Caller, method: str, path: str, query: str, body: bytes) -> Reply:
    """Executes a request. `path` is the part after the command's URL."""
    path = "/" + path.strip("/")
    caller.last_refusal = None
    for route in ROUTES:
        if (subject := route.subject_in(path)) is not None:
            break
    else:
        paths = [route.path for route in ROUTES]
        unknown = NotFound(f"there is no such call: {did_you_mean(path, paths)}GET /openapi.yaml lists the calls")
        return _refuse(caller, f"{method} {path}", unknown, is_essential=method != "GET")
    if method != route.method:
        wrong = UsageError(f"use the method {route.method}, as in curl -X {route.method}")
        reply = _refuse(caller, f"{method} {path}", wrong, is_essential=route.is_essential)
        return reply._replace(status=HTTPStatus.METHOD_NOT_ALLOWED, allow=route.method)
    try:
        options = request_options.read(query, body)
        if route.optional is not None:
            request_options.check(options, route.required, route.optional)
        return Reply(HTTPStatus.OK, _as_lines(await route.handle(_Call(caller, subject, options))), route.media_type)
    except Exception as problem:
        return _refuse(caller, f"{method} {path}", problem, is_essential=route.is_essential)


def reject(caller: Caller, method: str, path: str, why: str) -> None:
    """Counts a request that is too large, or is not valid HTTP, like any other invalid call."""
    path = "/" + path.strip("/")
    of_routes = (route.is_essential for route in ROUTES if route.subject_in(path) is not None)
    _refuse(caller, f"{method} {path}", UsageError(why), is_essential=next(of_routes, method != "GET"))


def _as_lines(text: str) -> str:
    """Ends a result with a newline. Otherwise, what curl prints would spoil the next line of a test's report."""
    return text if not text or text.endswith("\n") else text + "\n"


def _refuse(caller: Caller, request: str, problem: Exception, *, is_essential: bool) -> Reply:
    """Returns the reply for an error. Unless the system is its cause, it counts against the command."""
    text = str(problem) if isinstance(problem, SplitbrainError) else f"{type(problem).__name__}: {problem}"
    statuses = (status for error, status in _STATUSES.items() if isinstance(problem, error))
    if not isinstance(problem, FaultNotApplied | NodeError):
        caller.last_refusal = UsageError(f"{request:.200}: {text}")
        if is_essential:
            caller.mistake = caller.mistake or caller.last_refusal
    return Reply(next(statuses, HTTPStatus.INTERNAL_SERVER_ERROR), text + "\n")
