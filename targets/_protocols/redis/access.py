"""Connections to the servers, with TLS and a login."""

from __future__ import annotations

from dataclasses import dataclass, field
from functools import partial
from typing import NamedTuple

from splitbrain.harness.contracts._wire_protocol import Servers
from splitbrain.targets._protocols.logins import LoginRefused
from splitbrain.targets._protocols.redis.resp import ErrorReply, Line, Reply, Word
from splitbrain.targets._protocols.tls import Tls
from splitbrain.targets.request_errors import Malformed, NotSent, plain

_OWN_HOSTS = ("", "127.0.0.1", "::1", "localhost")
"""The hosts by which a server refers to its own node."""

_NEEDS_NO_PASSWORD = ("without any password configured", "no password is set")

_UNUSABLE = ("LOADING", "NOAUTH", "DENIED")
"""The replies to `PING` after which no command can succeed. A user may lack the permission for `PING` itself."""


class Endpoint(NamedTuple):
    node: str
    port: int


@dataclass(frozen=True, slots=True)
class Access:
    """The means to reach the servers. `tls` is None for connections without encryption."""

    servers: Servers
    tls: Tls | None
    user: str | None
    password: str | None = field(repr=False)

    def endpoint(self, node: str) -> Endpoint:
        return Endpoint(node, self.servers.port_of(node))

    def beginning_with(self, node: str) -> list[Endpoint]:
        """Returns the endpoints to which clients are bound, that of `node` first."""
        return [self.endpoint(name) for name in dict.fromkeys((node, *self.servers.nodes))]

    def announced(self, by: str, host: Reply, port: Reply) -> Endpoint:
        """Returns the endpoint that the node `by` has named. Raises `Unanswered` unless it belongs to the system."""
        name, digits = text(host), text(port)
        if not (digits.isascii() and digits.isdigit() and len(digits) <= 5 and 0 < int(digits) < 1 << 16):
            raise Malformed(f"{by} announces an invalid port: {digits!r:.20}")
        node = by if name in _OWN_HOSTS else self.servers.node_at(name)
        if node is None:
            raise NotSent(f"{by} announces the host {name!r:.80}, which is not the name or address of a node")
        return Endpoint(node, int(digits))

    async def connect(self, endpoint: Endpoint) -> Line:
        """Opens a connection without logging in. Raises `NotSent`."""
        line = await Line.open(partial(self.servers.dial, *endpoint))
        if self.tls:
            await self.tls.to(endpoint.node).start(line)
        return line

    async def open(self, endpoint: Endpoint) -> Line:
        """Opens a connection that is ready for commands. Raises `LoginRefused` or another `Unanswered`."""
        line = await self.connect(endpoint)
        try:
            await self._log_in(line)
            [pong] = await line.calls([("PING",)])
            if isinstance(pong, ErrorReply) and pong.code in _UNUSABLE:
                raise (NotSent if pong.code == "LOADING" else LoginRefused)(pong.text)
        except BaseException:
            line.close()
            raise
        return line

    async def ask(self, endpoint: Endpoint, *command: Word) -> Reply:
        """Sends one command on a connection of its own. Raises `Unanswered`."""
        line = await self.open(endpoint)
        try:
            return await line.call(*command)
        finally:
            line.close()

    async def _log_in(self, line: Line) -> None:
        """Logs in, unless the server has no password. Sentinels often have none although their servers do."""
        if self.password is None and self.user is None:
            return
        user = [self.user] if self.user else []
        [reply] = await line.calls([("AUTH", *user, self.password or "")])
        if not isinstance(reply, ErrorReply) or any(words in reply.text for words in _NEEDS_NO_PASSWORD):
            return
        if reply.code != "WRONGPASS" and "password" not in reply.text.lower():
            raise NotSent(reply.text)  # such as too many clients
        [role] = await line.calls([("ROLE",)])
        if not isinstance(role, list) or role[:1] != [b"sentinel"]:
            raise LoginRefused(reply.text)


def text(reply: Reply) -> str:
    """Returns a string or a number of a reply as text. Nil is empty."""
    if isinstance(reply, bytes):
        return plain(reply.decode("utf-8", "replace"))
    return str(reply) if isinstance(reply, str | int) else ""
