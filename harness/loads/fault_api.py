"""The fault API: the HTTP endpoint that a test command finds in `SPLITBRAIN_URL`.

`openapi.yaml` describes it. `FaultApi` gives each execution of a command a URL of its own, behind which is a
`Caller`. `ROUTES` turns requests into calls.
"""

import asyncio
import json
import re
import secrets
import socket
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Iterable, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from functools import cached_property, partial
from http import HTTPStatus
from itertools import count
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple, get_args
from urllib.parse import parse_qs, unquote

import h11

from splitbrain.harness.basics.errors import (
    HarnessError,
    NodeError,
    SplitbrainError,
    UnknownName,
    Unsupported,
    UsageError,
)
from splitbrain.harness.basics.text import did_you_mean, name_list, no_such
from splitbrain.harness.basics.units import duration_s
from splitbrain.harness.clusters.linux.forwarding import LocalListener
from splitbrain.harness.contracts.abilities import (
    CALLS_URL,
    SIMULATED_ADDRESS,
    Line,
    Listener,
)
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.scenario import Action, Attempts, FaultNotApplied, interception, name_of, name_of_kill
from splitbrain.harness.contracts.target import DRIVERS, SuiteCommand
from splitbrain.harness.history.faults import family_of
from splitbrain.harness.history.operation import Type
from splitbrain.harness.interpreter.journal import Spawn
from splitbrain.harness.loads.control import Controls, Session
from splitbrain.harness.loads.load import PlannedFaults
from splitbrain.harness.test_output.results import BAD_REPORT

if TYPE_CHECKING:
    from splitbrain.harness.loads.load import Stage


# One execution of a test command, as the fault API sees it: its faults, its calls in progress, and its refusals.


class NotFound(UsageError):
    """The error for a path, node or fault that does not exist."""


class Caller:
    """The command `name` on `node`. Unless it is part of the load (`may_inject`), it can only look at the system.

    The server sets `mistake` to the first invalid request for a change, and `last_refusal` to the error of the latest
    request if that was invalid. `printed_bytes` returns the current size of the command's output.
    """

    def __init__(
        self, controls: Controls, name: str, node: str, printed_bytes: Callable[[], int], *, may_inject: bool
    ) -> None:
        self.controls = controls
        self.calls: dict[asyncio.Task[None], None] = {}
        self.mistake: UsageError | None = None
        self.last_refusal: UsageError | None = None
        self.has_asked_for_faults = False
        self._may_inject = may_inject
        self._session = Session(controls, name, node)
        self._attempts = Attempts()
        self._printed_bytes = printed_bytes
        self._printed_before: dict[str, int] = {}
        self._names: dict[str, str] = {}
        self._refused_kills: set[str] = set()
        self._refused_families: set[str] = set()

    @property
    def refusals(self) -> int:
        """The number of times that the command has asked for a fault in vain."""
        return self._attempts.refused.total()

    @property
    def printed_before_refusals(self) -> int:
        """The size of the output when the command first asked for one of the faults that it was refused."""
        return min((self._printed_before.get(name, 0) for name in self._attempts.refused), default=0)

    async def inject(self, family: str, options: Mapping[str, Any]) -> str:
        try:
            return await self._attempt(name_of(family, options), lambda: self._session.inject(family, options))
        except FaultNotApplied:
            self._refused_families.add(family)
            raise

    async def kill(self, node: str) -> str:
        try:
            id = await self._attempt(name_of_kill(node), lambda: self._session.kill(node))
        except FaultNotApplied:
            self._refused_kills.add(node)
            raise
        self._attempts.applied(name_of_kill(node))
        return id

    async def start(self, node: str) -> None:
        """Undoes a kill. A test may do that in its cleanup, so it is no mistake after a kill that was refused."""
        try:
            await self._session.start(node)
        except UsageError:
            if node in self._refused_kills:
                raise FaultNotApplied(f"start undoes kill, but {name_of_kill(node)} was not applied") from None
            raise

    async def heal(self, fault: str) -> None:
        id = self._id_of(fault)
        with self._attempts.attempt(self._names[id]):
            await self._session.heal(id)
        self._attempts.applied(self._names[id])

    async def has_matched(self, fault: str) -> bool:
        return await self.controls.has_matched(self._id_of(fault))

    async def stop_faults(self) -> None:
        if self._may_inject:  # before and after the load, the plan has no faults
            self.has_asked_for_faults = True
            await self.controls.stop_planned_faults()

    async def end(self, *, has_failed: bool) -> SplitbrainError | None:
        """Ends the calls of a command that has exited. Returns the error because of which its exit status is void."""
        await self._abandon_calls()
        for id, refusal in (await self._session.disarm()).items():
            if not refusal:
                self._attempts.applied(self._names.get(id, id))
                continue
            with suppress(FaultNotApplied), self._attempts.attempt(self._names.get(id, id)):
                raise FaultNotApplied(refusal)
        if misuse := self.mistake or (self.last_refusal if has_failed else None):
            return misuse
        try:
            self._attempts.check()
        except SplitbrainError as problem:
            return problem
        return None

    async def close(self) -> None:
        """Heals the faults that the command has left active, and gives the nodes time to recover for the next."""
        await self._abandon_calls()
        await self.controls.services.are_ready(await self._session.close())

    async def _attempt(self, name: str, inject: Callable[[], Awaitable[str]]) -> str:
        self._printed_before.setdefault(name, self._printed_bytes())
        with self._attempts.attempt(name):
            if not self._may_inject:
                raise UsageError(
                    "only the commands of the load can inject faults, because the others prepare or check the healed "
                    "system: give this command `when: once`"
                )
            self.has_asked_for_faults = True
            id = await inject()
        self._names[id] = name
        return id

    def _id_of(self, fault: str) -> str:
        """Returns the ID of one of the command's faults. The name of a nemesis stands for its latest active fault."""
        if fault in self._names:
            return fault
        of_family = [id for id in self._names if family_of(id) == fault]
        if candidates := [id for id in of_family if id in self._session.active] or of_family:
            return candidates[-1]
        if fault in self._refused_families:
            raise FaultNotApplied(f"the command's {fault} was not applied")
        active = (
            f"its active faults are {name_list(self._session.active)}" if self._session.active else "none is active"
        )
        raise NotFound(f"this execution of the command has injected no fault {fault!r:.80}: {active}")

    async def _abandon_calls(self) -> None:
        for call in self.calls:
            call.cancel()
        if self.calls:
            await asyncio.wait(self.calls)


# The calls of the fault API. Results and errors are plain text where one value suffices, so no client needs JSON.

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
        raise UsageError(f"action must be one of {name_list(get_args(Action))}, not {call.options['action']!r:.80}")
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


async def answer_request(caller: Caller, method: str, path: str, query: str, body: bytes) -> Reply:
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
        options = read_options(query, body)
        if route.optional is not None:
            check_options(options, route.required, route.optional)
        return Reply(HTTPStatus.OK, _as_lines(await route.handle(_Call(caller, subject, options))), route.media_type)
    except Exception as problem:
        return _refuse(caller, f"{method} {path}", problem, is_essential=route.is_essential)


def reject_request(caller: Caller, method: str, path: str, why: str) -> None:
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


# Gives each execution of a test command its URL, and takes it back when the command has ended.

_CONNECTIONS_MAX = 256
"""The open connections of one listener. It is well below the usual limit of 1,024 open files."""

_NAMES_MAX = 5


@dataclass(slots=True)
class Access:
    """What one execution of a command gets: the variables in `env`. Without a `caller`, there are none."""

    env: dict[str, str] = field(default_factory=dict)
    caller: Caller | None = None
    problem: SplitbrainError | None = None

    @property
    def printed_before_missing_fault(self) -> int:
        """The size of the output that no missing fault can have influenced, if `outcome` has found one. Otherwise 0."""
        return self.caller.printed_before_refusals if self.caller and isinstance(self.problem, FaultNotApplied) else 0

    @property
    def advice(self) -> dict[str, str]:
        """The field that a failure gets if the command's faults overlap with those of the plan."""
        advice = self.caller and self.caller.controls.advice("/stop-faults")
        return {"advice": advice} if advice else {}

    async def outcome(self, type: Type, error: Any, failed_tests: Sequence[str]) -> tuple[Type, Any]:
        """Returns the outcome of the command, given that of its process.

        A command that went without a fault has not passed. Nor has it failed: the refusal may have ended it, and may
        have left a fault behind for the next test. If more tests failed than faults were refused, no other execution
        can make up for this one.
        """
        if self.caller is None:
            return type, error
        self.problem = await self.caller.end(has_failed=type is Type.FAIL)
        if self.problem is None and type is Type.FAIL and self.caller.has_asked_for_faults:
            return type, error | self.advice
        if self.problem is None or type is Type.INFO:
            return type, error
        if not isinstance(self.problem, FaultNotApplied):
            return Type.INFO, {"type": "broken", "text": str(self.problem)}
        if len(failed_tests) > self.caller.refusals:
            names = name_list(failed_tests[:_NAMES_MAX])
            text = f"{self.problem}; more tests failed than that explains, such as {names}: run them separately"
            return Type.INFO, {"type": BAD_REPORT, "text": text}
        return Type.INFO, {"type": "undecided", "text": str(self.problem)}


class FaultApi:
    """The endpoint of one run. `planned` has the faults that a command of the load may stop."""

    def __init__(self, stage: Stage, planned: PlannedFaults | None = None) -> None:
        self._stage = stage
        self._planned = planned
        self._is_simulated = stage.experiment.cluster_class.is_supervised
        self._listeners: dict[str, Listener] = {}
        self._callers: dict[str, Caller] = {}
        self._closing = 0
        self._has_had_fault_tests = False
        self._numbers = count(1)

    @property
    def has_fault_tests(self) -> bool:
        """Whether a command that has asked for faults is still running, or its faults are being healed."""
        return self._closing > 0 or any(caller.has_asked_for_faults for caller in self._callers.values())

    def supersedes(self, requests: Mapping[str, Sequence[int]]) -> bool:
        """Returns whether the commands' own assertions replace the marker `requests` as evidence.

        As in a scenario, they do if all faults are their own. The system must still have served some request.
        """
        return self._has_had_fault_tests and not self._stage.injectors and any(requests["served"])

    async def await_ports(self) -> None:
        """Waits for the services without a health check, and learns by which port a restarted one is ready."""
        await self._controls.services.await_ports()

    async def open(self, commands: Iterable[SuiteCommand]) -> None:
        """Listens for the calls of these commands, until the run ends."""
        if not (nodes := dict.fromkeys(node for command in commands for node in command.nodes)):
            return
        if self._is_simulated:
            self._listeners = listeners_in_simulator(nodes)
        else:
            self._listeners = await listeners_on_nodes(self._stage.cluster, nodes)
        for listener in dict.fromkeys(self._listeners.values()):
            self._stage.spawn(self._accept(listener))

    @asynccontextmanager
    async def access(self, command: SuiteCommand, node: str) -> AsyncIterator[Access]:
        """Admits one execution of a command. Raises `HarnessError` afterwards if the command has misused the API."""
        if node not in self._listeners:
            yield Access()
            return
        # In the simulator, only commands can connect, and a secret would make each replay differ.
        key = str(next(self._numbers)) if self._is_simulated else secrets.token_hex(16)
        may_inject = command.kind in (*DRIVERS, "anytime")
        url = f"http://{self._listeners[node].address}/{key}"
        printed_bytes = partial(self._printed_bytes, url)
        self._callers[key] = caller = Caller(self._controls, command.name, node, printed_bytes, may_inject=may_inject)
        access = Access({CALLS_URL: url}, caller)
        try:
            yield access
        finally:
            del self._callers[key]
            await self._close(caller)
        if access.problem is not None and not isinstance(access.problem, FaultNotApplied):
            raise HarnessError(f"the test command {command.name} was refused by ${CALLS_URL}: {access.problem}")

    def _printed_bytes(self, url: str) -> int:
        cluster = self._stage.cluster
        return cluster.printed_bytes(url)

    @cached_property
    def _controls(self) -> Controls:
        return Controls(self._stage, self._planned or PlannedFaults(self._stage.cluster, (), 0))

    async def _close(self, caller: Caller) -> None:
        """Heals what a command has left, even if the command's time runs out meanwhile."""
        if not caller.has_asked_for_faults:
            await caller.close()
            return
        self._has_had_fault_tests = True
        self._closing += 1
        try:
            await caller.close()
        except asyncio.CancelledError:
            await caller.close()
            raise
        finally:
            self._closing -= 1

    async def _accept(self, listener: Listener) -> None:
        vacancies = asyncio.Semaphore(_CONNECTIONS_MAX)
        try:
            with suppress(HarnessError):  # the node's agent is lost, which ends its commands too
                while await vacancies.acquire():
                    serving = self._stage.spawn(self._serve(await listener.accept()))
                    serving.add_done_callback(lambda _: vacancies.release())
        finally:
            with suppress(HarnessError):
                await listener.close()

    async def _serve(self, line: Line) -> None:

        try:
            with suppress(OSError, HarnessError):
                await serve_connection(line, self._callers, self._stage.spawn)
        finally:
            with suppress(HarnessError):
                await line.close()


# Speaks HTTP/1.1 on one connection. An offer to upgrade, such as Java's to HTTP/2, is ignored.

_BYTES_MAX = 64 << 10
"""The limit of a request's head, and of its body. Options take a few hundred bytes."""

_BEGINNING_BYTES = 512
"""Enough of a request's first line for the method and the path."""

_UNKNOWN = Reply(HTTPStatus.FORBIDDEN, f"the path must begin with that of ${CALLS_URL}, which ends with its command\n")


async def serve_connection(line: Line, callers: Mapping[str, Caller], spawn: Spawn) -> None:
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
                reject_request(callers[key], method.decode("latin-1"), path, why)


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
        reply = await answer_request(caller, request.method.decode(), path, query, body)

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


# Reads the options of a request from its query and its body. The body is a JSON object, or has the form of a query.

_TEXTS = ("containing", "caller", "callee", "argv")
"""The options whose value in a query is always text, even if it looks like JSON."""


def read_options(query: str, body: bytes) -> dict[str, Any]:
    """Returns the options. Raises `UsageError`."""
    try:
        text = body.decode("utf-8-sig").strip()
        in_query = _of_query(query)
        in_body = json.loads(text) if text.startswith(("{", "[")) else _of_query(text)
    except (ValueError, RecursionError) as problem:
        raise UsageError(f"options are written as a=1&b=2, or as a JSON object: {problem!s:.200}") from None
    if not isinstance(in_body, dict):
        raise UsageError('a JSON body must be an object of options, such as {"targets": ["db"]}')
    if twice := sorted(in_query.keys() & in_body.keys()):
        raise UsageError(f"the option {twice[0]!r:.80} is given both in the query and in the body")
    return in_query | in_body


def check_options(options: Mapping[str, Any], required: Collection[str], optional: Collection[str]) -> None:
    """Raises `UsageError` if an option is unknown or missing."""
    known = [*required, *optional]
    for name in options:
        if name not in known:
            expected = f"{did_you_mean(name, known)}it takes {name_list(known)}" if known else "it takes none"
            raise UsageError(f"this call has no option {name!r:.80}: {expected}")
    for name in required:
        if name not in options:
            raise UsageError(f"this call needs the option {name}, as in ?{name}=VALUE")


def _of_query(query: str) -> dict[str, Any]:
    """An option that is repeated is a list."""
    options = {}
    for name, texts in parse_qs(query.strip("&"), keep_blank_values=True, strict_parsing=True, errors="strict").items():
        values = texts if name in _TEXTS else list(map(_value, texts))
        options[name] = values if len(values) > 1 else values[0]
    return options


def _value(text: str) -> Any:
    try:
        return json.loads(text, parse_constant=str)
    except ValueError:
        return text


# Accepts the connections of test commands. They never cross a link, so no fault touches them.


def listeners_in_simulator(nodes: Iterable[str]) -> dict[str, Listener]:
    """Returns the listener for the commands of each node. Only a harness inside a simulation may call this."""
    listening = socket.socket()
    listening.bind(SIMULATED_ADDRESS)
    listening.listen(socket.SOMAXCONN)
    return dict.fromkeys(nodes, LocalListener(listening))


async def listeners_on_nodes(cluster: Cluster, nodes: Iterable[str]) -> dict[str, Listener]:
    """Returns a listener inside each node that can have one. The commands on the others run without the API."""
    listeners = {}
    for node in nodes:
        with suppress(HarnessError, Unsupported):
            listeners[node] = await cluster.listen_for_commands(node)
    return listeners
