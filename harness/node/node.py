"""The base class of the bundled stores. Each start of a node creates a new instance, called an incarnation.

    class Echo(Node):
        async def on_echo(self, source, body):
            return {"type": "echo_ok", "echo": body["echo"]}

A node runs unchanged on real or virtual time. Each request is served in its own task, so handlers may use asyncio
freely. Sockets, threads, `time.time()` and the `random` module would bypass the simulator, so use the host instead.
"""

from __future__ import annotations

import asyncio
import traceback
from collections import deque
from collections.abc import Awaitable, Callable, Coroutine
from types import TracebackType
from typing import Any, TypeVar

from splitbrain.harness.node.errors import CRASH, MALFORMED_REQUEST, NOT_SUPPORTED, RpcError
from splitbrain.harness.node.host import Body, Host, TimerHandle

T = TypeVar("T")

TRACEBACK_FRAMES = 30
"""The number of innermost stack frames in a logged traceback. Without a limit, infinite recursion would log a thousand
frames per request."""

EARLY_REQUESTS_MAX = 1000
"""The maximum number of requests that are buffered while `start` runs. The oldest requests are dropped first."""


class Node:
    """A node of a store.

    A subclass defines one handler, `on_<type>(source, body)`, for each type of request. The subclass's constructor must
    call `super().__init__(host)` first.

    A handler returns the body of the reply. A handler that sends no reply, or calls `reply` later, returns None. To
    reject the request, a handler raises `RpcError`. Any other exception is logged and answered with error 13 ("crash"),
    and the node keeps running. Clients must treat error 13 as indeterminate.

    A handler that never awaits may be a plain method, to save the cost of a task. The target's options are passed to
    the constructor as keyword arguments.
    """

    def __init__(self, host: Host) -> None:
        self.name = host.name
        self.nodes = host.nodes
        self.peers = tuple(name for name in host.nodes if name != host.name)
        self.clock = host.clock
        self.disk = host.disk
        self.random = host.random
        self.send: Callable[[str, Body], None] = host.send
        """The function `send(dest, body)`, which sends a message without waiting for a reply. `body` may be reused."""
        self._host = host
        self._handlers: dict[str, Callable[[str, Body], Any]] = {}
        self._overridden = type(self).on_message is not Node.on_message
        # Ids start at a random value, so that a reply to an earlier incarnation cannot match a new request.
        self._last_id = host.random.getrandbits(32) << 16
        self._replies: dict[int, asyncio.Future[Body | None]] = {}
        self._early: deque[tuple[str, Body]] | None = deque(maxlen=EARLY_REQUESTS_MAX)
        # asyncio references tasks weakly, so these collections keep them alive until they finish.
        self._serving: dict[int, asyncio.Task[None]] = {}
        self._spawned: set[asyncio.Task[Any]] = set()

    # Methods to override

    async def start(self) -> None:
        """Recovers state from disk and starts timers.

        Incoming requests are buffered until this method returns. Replies are not buffered, so this method may call
        `rpc`.
        """

    async def on_message(self, source: str, body: Body) -> None:
        """Serves a request. By default, a request of type `read` goes to `on_read`, and so on."""
        reply = self._handler(body)(source, body)
        if reply is not None and not isinstance(reply, dict):
            reply = await reply
        if reply is not None:
            self.reply(source, body, reply)

    def on_node_status(self, source: str, body: Body) -> Body:
        """Replies with the node's name and clock readings. Every bundled store supports this request."""
        return {
            "type": "node_status_ok",
            "name": self.name,
            "wall": self.clock.wall(),
            "monotonic": self.clock.monotonic(),
        }

    # Methods for subclasses to call

    def reply(self, source: str, request: Body, body: Body) -> None:
        """Sends the reply to a request, unless the request has no `msg_id`."""
        msg_id = request.get("msg_id")
        if msg_id is not None:
            self.send(source, {**body, "in_reply_to": msg_id})

    async def rpc(self, dest: str, body: Body, timeout_s: float) -> Body:
        """Sends a request to another node and returns the reply. Raises `TimeoutError` if no reply arrives in time, and
        `RpcError` for an error reply."""
        self._last_id = msg_id = self._last_id + 1
        # A timeout sets the result None, because an exception in a future that is never awaited is reported as a bug.
        future: asyncio.Future[Body | None] = asyncio.get_running_loop().create_future()
        self._replies[msg_id] = future
        timer = self._host.call_later(timeout_s, lambda: _expire(future))
        self.send(dest, {**body, "msg_id": msg_id})
        try:
            reply = await future
        finally:
            timer.cancel()
            self._replies.pop(msg_id, None)
        if reply is None:
            raise TimeoutError(f"{dest} did not answer {body.get('type')!r} within {timeout_s} s")
        if reply.get("type") == "error":
            raise RpcError.from_body(reply)
        return reply

    def after(self, seconds: float, callback: Callable[[], object]) -> TimerHandle:
        """Schedules `callback` to run once after `seconds` of monotonic time. An exception in the callback is only
        logged."""
        return self._host.call_later(seconds, callback)

    def spawn(self, coroutine: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        """Runs a coroutine as a background task. An exception in the task is only logged."""
        task = asyncio.get_running_loop().create_task(coroutine)
        self._spawned.add(task)
        task.add_done_callback(self._spawn_done)
        return task

    def log(self, text: str) -> None:
        self._host.log(text)

    # Called by the host

    async def boot(self) -> None:
        """Starts the node, and then handles the requests that arrived during startup."""
        await self.start()
        early, self._early = self._early or (), None
        for source, body in early:
            asyncio.get_running_loop().call_soon(self.receive, source, body)

    def receive(self, source: str, body: Body) -> None:
        """Handles a message from the network. `body["in_reply_to"]`, if present, must be hashable."""
        in_reply_to = body.get("in_reply_to")
        if in_reply_to is not None:
            future = self._replies.pop(in_reply_to, None)
            if future is not None and not future.done():
                future.set_result(body)
            return
        if self._early is not None:
            self._early.append((source, body))
            return
        try:
            reply = self.on_message(source, body) if self._overridden else self._handler(body)(source, body)
            if isinstance(reply, dict):
                self.reply(source, body, reply)
                return
        except Exception as error:
            self.reply(source, body, self._failure(error))
            return
        if reply is not None:
            self._last_id = serial = self._last_id + 1
            task = self._host.run(self._serve(serial, source, body, reply))
            if not task.done():
                self._serving[serial] = task

    async def _serve(self, serial: int, source: str, body: Body, answer: Awaitable[Body | None]) -> None:
        try:
            reply = await answer
            if reply is not None:
                self.reply(source, body, reply)
        except Exception as error:
            self.reply(source, body, self._failure(error))
        finally:
            self._serving.pop(serial, None)

    def _handler(self, body: Body) -> Callable[[str, Body], Any]:
        kind = body.get("type")
        if not isinstance(kind, str):
            raise RpcError(MALFORMED_REQUEST, "the type of a message body must be a string")
        handler = self._handlers.get(kind)
        if handler is None:
            handler = getattr(self, "on_" + kind, None)
            if handler is None or kind == "message":
                raise RpcError(NOT_SUPPORTED, f"no such request: {kind}")
            self._handlers[kind] = handler
        return handler

    def _failure(self, error: Exception) -> Body:
        if isinstance(error, RpcError):
            return error.to_body()
        self.log(_traceback(error))
        return RpcError(CRASH, f"{type(error).__name__}: {error}").to_body()

    def _spawn_done(self, task: asyncio.Task[Any]) -> None:
        self._spawned.discard(task)
        if not task.cancelled() and (error := task.exception()) is not None:
            self.log(_traceback(error))


def _traceback(error: BaseException) -> str:
    calls: deque[TracebackType] = deque(maxlen=TRACEBACK_FRAMES)
    call = error.__traceback__
    while call is not None:
        calls.append(call)
        call = call.tb_next
    return "".join(traceback.format_exception(type(error), error, calls[0] if calls else None)).rstrip()


def _expire(reply: asyncio.Future[Body | None]) -> None:
    if not reply.done():
        reply.set_result(None)
