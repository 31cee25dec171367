"""Waits for the servers before a load, and refuses those that a protocol's clients cannot test."""

import asyncio
import re
import ssl
import struct
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Any

from splitbrain.harness.basics.errors import NodeError, UsageError
from splitbrain.harness.contracts.protocol import Servers
from splitbrain.targets.protocols.access import Access, LoginDemanded, LoginRefused, Security, TlsStart
from splitbrain.targets.protocols.connections import (
    TRY_S_MAX,
    Dial,
    Encrypted,
    Untrusted,
    demands_certificate,
    open_streams,
)
from splitbrain.targets.protocols.request_errors import LOST, NotSent, Unanswered

# Tells a server that speaks another protocol, or only TLS, from one that is still starting.
#
# A server that is starting refuses connections, closes them, or stays silent. Only an answer proves anything else.

ANSWER_S_MAX = 2.0

_LINE_BYTES_MAX = 1 << 16
_ANSWER_BYTES_MAX = 200
_ANSWER_BYTES_MIN = 16
"""The number of bytes by which each protocol's answer can be recognized."""

_HTTP_REQUEST = b"GET / HTTP/1.0\r\n\r\n"
_POSTGRESQL_REQUEST = struct.pack(">ii", 8, 80877103)
"""PostgreSQL's question whether the server has TLS. PostgreSQL answers none of the other requests."""

_TLS_RECORDS = (b"\x15\x03", b"\x16\x03")
"""The first bytes of an alert and of a handshake message."""

_HTTP2_SETTINGS = b"\x04\0\0\0\0\0"
"""The type, flags and stream of the frame with which an HTTP/2 server begins. They follow three bytes of length."""


@dataclass(frozen=True, slots=True)
class Greeting:
    """Harmless first requests of a protocol, and a test of whether an answer belongs to the protocol."""

    requests: Sequence[bytes]
    recognizes: Callable[[bytes], bool]
    tls_notice: re.Pattern[bytes] | None = None
    """Matches the demand for TLS, if servers usually greet with a line in the clear and start TLS afterwards."""

    async def answer(self, dial: Dial) -> bytes:
        """Returns the beginning of the node's first answer, which is empty if there is none. Raises `NotSent`."""
        return await _first_answer(dial, self.requests, self._is_enough)

    def _is_enough(self, answer: bytes) -> bool:
        if self.tls_notice and self.recognizes(answer):
            return b"\n" in answer or len(answer) >= _LINE_BYTES_MAX
        return _is_recognizable(answer)


async def answer_to_others(dial: Dial) -> bytes:
    """Returns the node's first answer to the requests of some common protocols, if any. Raises `NotSent`."""
    return await _first_answer(dial, (_client_hello(), _HTTP_REQUEST, _POSTGRESQL_REQUEST), _is_recognizable)


def is_tls(answer: bytes) -> bool:
    return answer.startswith(_TLS_RECORDS) or (answer.startswith(b"HTTP/") and b"HTTPS" in answer)


def is_http2(answer: bytes) -> bool:
    return answer[3:].startswith(_HTTP2_SETTINGS)


def _is_recognizable(answer: bytes) -> bool:
    return len(answer) >= _ANSWER_BYTES_MIN


async def _first_answer(dial: Dial, requests: Sequence[bytes], is_enough: Callable[[bytes], bool]) -> bytes:
    for request in requests:
        if answer := await _answer(dial, request, is_enough):
            return answer
    return b""


async def _answer(dial: Dial, request: bytes, is_enough: Callable[[bytes], bool]) -> bytes:
    reader, writer = await open_streams(dial)
    answer = b""
    try:
        async with asyncio.timeout(ANSWER_S_MAX):
            writer.write(request)
            while not is_enough(answer) and (part := await reader.read(_ANSWER_BYTES_MAX)):
                answer += part
    except LOST as problem:  # includes the timeout
        if demands_certificate(problem):  # since TLS 1.3, this alert follows the handshake
            raise NotSent(str(problem)) from problem
    finally:
        writer.transport.abort()
    return answer


def _client_hello() -> bytes:
    outgoing = ssl.MemoryBIO()
    with suppress(ssl.SSLWantReadError):
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_bio(ssl.MemoryBIO(), outgoing, False, "splitbrain").do_handshake()
    return outgoing.read()


POLL_S = 0.1

DOUBT_S = 3.0
"""The time after which a symptom that starting servers also show is taken seriously."""

_WAITING_SHARE = 0.75
"""The share of the system's `ready_timeout` for which a protocol waits. The harness's timeout quotes no server."""

_CERTIFICATE = "a client certificate that it trusts; set tls.certificate and tls.key"


class Doubt(Unanswered):
    """A reason to refuse the servers, unless it disappears within `DOUBT_S`."""


class _WeakDoubt(Doubt):
    """A reason to refuse the servers, unless it disappears before the wait for them ends."""


def certificate_doubt(node: str) -> Doubt:
    return Doubt(f"{node} demands {_CERTIFICATE}")


def no_tls_doubt(where: str) -> Doubt:
    return Doubt(f"{where} does not offer TLS; check `port` and the option `tls`")


def lacking(protocol: str, node: str, need: str, said: object) -> UsageError:
    """Returns the error for a server that requires something which the protocol's clients lack."""
    return UsageError(
        f"{protocol}: {node} requires {need}, which the built-in client lacks; the server said: {said}\n"
        "turn that off for the test, or write a client class with the system's own driver (docs/your-store.md)"
    )


def leftovers(protocol: str, what: str) -> UsageError:
    """Returns the error for data that was there before the load."""
    return UsageError(f"{protocol}: {what}, which would spoil the verdict; start the servers without that data")


async def prepared[Result](
    protocol: str, servers: Access, greeting: Greeting, attempt: Callable[[], Awaitable[Result]]
) -> Result:
    """Waits until every node speaks the protocol, and repeats `attempt` until it does not raise `Unanswered`.

    Turns on TLS and the login in `servers.security` as the servers demand. Raises `UsageError` for servers that cannot
    be tested, and `NodeError` on timeout.
    """
    security = servers.security
    usual_start = TlsStart.AFTER_GREETING if greeting.tls_notice else TlsStart.AT_ONCE
    security.tls_start = usual_start if security.tls.wanted else TlsStart.NEVER
    checks = [_Listener(protocol, servers, node, greeting).check for node in servers.nodes]
    result: Result = await until_ready(protocol, servers, *checks, partial(_entering, protocol, security, attempt))
    return result


async def until_ready(protocol: str, servers: Servers, *attempts: Callable[[], Awaitable[Any]]) -> Any:
    """Repeats one attempt after another until it does not raise `Unanswered`, and returns the result of the last.

    Raises `UsageError` if a `Doubt` lasts, and `NodeError` on timeout.
    """
    limit_s = _WAITING_SHARE * servers.system.ready_timeout_s
    end_s = asyncio.get_running_loop().time() + limit_s
    try:
        return [await _repeat(attempt, end_s) for attempt in attempts][-1]
    except (Doubt, Untrusted) as doubt:
        raise UsageError(f"{protocol}: {doubt}") from None
    except Unanswered as problem:
        raise NodeError(f"{protocol}: the servers did not become ready within {limit_s:g} s: {problem}") from None


async def _repeat[Result](attempt: Callable[[], Awaitable[Result]], end_s: float) -> Result:
    clock = asyncio.get_running_loop().time
    doubted_since_s = None
    while True:
        try:
            return await _in_time(attempt)
        except Untrusted:
            raise
        except Doubt as doubt:
            doubted_since_s = doubted_since_s or clock()
            is_confirmed = clock() - doubted_since_s >= DOUBT_S and not isinstance(doubt, _WeakDoubt)
            if is_confirmed or clock() >= end_s:
                raise
        except Unanswered:
            doubted_since_s = None
            if clock() >= end_s:
                raise
        await asyncio.sleep(POLL_S)


async def _in_time[Result](attempt: Callable[[], Awaitable[Result]]) -> Result:
    try:
        async with asyncio.timeout(TRY_S_MAX):
            return await attempt()
    except TimeoutError:
        raise NotSent(f"no response within {TRY_S_MAX:g} s") from None


async def _entering[Result](protocol: str, security: Security, attempt: Callable[[], Awaitable[Result]]) -> Result:
    """Makes the attempt without a login, and then with each method that the servers offer if they demand one."""
    security.use(None)
    security.may_demand_login = False
    try:
        result = await attempt()
    except LoginDemanded as demanded:
        demand = demanded
    else:
        security.may_demand_login = True
        return result
    if not demand.methods:
        raise Doubt(f"{demand.node} denies a request, and offers no login; the server said: {demand}")
    if security.user is None:
        raise UsageError(
            f"{protocol}: {demand.node} requires a login; the server said: {demand}\n"
            "set the options `user` and `password`"
        )
    refusals = []
    for method in demand.methods:
        security.use(method)
        try:
            return await attempt()
        except (LoginDemanded, LoginRefused) as refusal:
            refusals.append(f"  {method}: {refusal}\n")
    raise Doubt(
        f"{demand.node} refuses the login of {security.user}, or denies that user a request:\n{''.join(refusals)}"
        "check the options `user` and `password`, and the user's permissions"
    )


class _Listener:
    """The port of one node, whose protocol is not known yet."""

    def __init__(self, protocol: str, servers: Access, node: str, greeting: Greeting) -> None:
        self._protocol = protocol
        self._node = node
        self._port = f"port {servers.port_of(node)} of {node}"
        self._security = servers.security
        self._greeting = greeting
        self._dial = partial(servers.dial, node)
        self._next_try_s: float | None = None

    async def check(self) -> None:
        """Raises `UsageError` if the port speaks another protocol, and `NotSent` if it does not answer yet."""
        is_encrypted = self._security.tls_start is TlsStart.AT_ONCE
        answer = b"" if is_encrypted else await self._answer_in_clear()
        if is_encrypted or is_tls(answer):
            self._use_tls(TlsStart.AT_ONCE)
            answer = await self._encrypted_answer()
        elif self._greeting.tls_notice and self._greeting.tls_notice.search(answer):
            self._use_tls(TlsStart.AFTER_GREETING)
        if self._greeting.recognizes(answer):
            return
        if is_http2(answer):
            raise lacking(self._protocol, self._node, "gRPC or HTTP/2", repr(answer[:20]))
        raise UsageError(
            f"{self._protocol}: {self._port} speaks another protocol; the server said: {answer[:80]!r}\n"
            "set `port`, or list only the servers under `clients`"
        )

    def _use_tls(self, start: TlsStart) -> None:
        if self._security.tls.wanted is False:
            raise UsageError(f"{self._protocol}: {self._node} requires TLS; remove `tls: false`")
        self._security.tls_start = start

    async def _answer_in_clear(self) -> bytes:
        try:
            answer = await self._greeting.answer(self._dial) or await self._answer_after_silence()
        except NotSent as problem:
            raise NotSent(f"{self._port}: {problem}") from problem
        if not answer:
            raise NotSent(f"{self._port} accepts connections, but does not answer; is it the port for clients?")
        return answer

    async def _encrypted_answer(self) -> bytes:
        try:
            answer = await self._greeting.answer(Encrypted(self._dial, self._handshake))
        except Untrusted:
            raise
        except NotSent as problem:
            if demands_certificate(problem):
                raise certificate_doubt(self._node) from problem
            with suppress(NotSent):
                if self._greeting.recognizes(clear := await self._greeting.answer(self._dial)) and not is_tls(clear):
                    raise no_tls_doubt(self._port) from problem
            raise NotSent(f"{self._port}, with TLS: {problem}") from problem
        if not answer:  # MongoDB sends no alert, but a proxy whose server is starting does the same
            raise _WeakDoubt(f"{self._port} accepts TLS, but does not answer; it may demand {_CERTIFICATE}")
        return answer

    async def _handshake(self, writer: asyncio.StreamWriter) -> None:
        """A server without TLS may wait for the rest of what it takes for a request."""
        try:
            async with asyncio.timeout(ANSWER_S_MAX):
                await self._security.tls.to(self._node).encrypt(writer)
        except TimeoutError:
            raise NotSent("the TLS handshake got no answer") from None

    async def _answer_after_silence(self) -> bytes:
        """Tries other protocols, but only every `DOUBT_S`, because a server logs their requests as errors."""
        now_s = asyncio.get_running_loop().time()
        self._next_try_s = self._next_try_s or now_s + DOUBT_S
        if now_s < self._next_try_s:
            return b""
        self._next_try_s = None
        other = await answer_to_others(self._dial)
        return other and (await self._greeting.answer(self._dial) or other)  # it may have become ready meanwhile
