"""The way into the servers of a protocol: whether its connections use TLS, and with which login."""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import Enum, auto
from functools import partial

from splitbrain.harness.contracts._wire_protocol import Servers
from splitbrain.targets._protocols.logins import Credentials
from splitbrain.targets._protocols.tls import Tls
from splitbrain.targets._protocols.wire import Dial, Encrypted


class TlsStart(Enum):
    NEVER = auto()
    AT_ONCE = auto()
    AFTER_GREETING = auto()


@dataclass(slots=True)
class Security:
    """The options `tls`, `user` and `password`, and the use that clients make of them.

    `preparing.prepared` sets `tls_start` and `login` to what the servers demand. A login that they do not demand stays
    unused, because the variables of a compose service may name a user whom nothing has created.
    """

    tls: Tls = field(default_factory=Tls)
    user: str | None = None
    password: str | None = field(default=None, repr=False)
    realm: str = ""
    """The part of the server that holds the user, if the protocol has such parts."""

    tls_start: TlsStart = TlsStart.NEVER
    login: Credentials | None = None

    def tls_after_greeting(self, node: str) -> Tls | None:
        return self.tls.to(node) if self.tls_start is TlsStart.AFTER_GREETING else None

    def access(self, servers: Servers) -> Access:
        return Access(servers.cluster, servers.system, servers.port_of, self)


@dataclass(frozen=True, slots=True)
class Access(Servers):
    """Servers, with the means to enter them."""

    security: Security = field(default_factory=Security)

    def dialer(self, node: str, port: int | None = None) -> Dial:
        """Returns the function that connects to a node, by default to its port for the protocol."""
        dial = partial(self.dial, node, port)
        is_encrypted = self.security.tls_start is TlsStart.AT_ONCE
        return Encrypted(dial, self.security.tls.to(node).encrypt) if is_encrypted else dial
