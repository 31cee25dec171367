"""How a client reaches the servers of a protocol: their addresses, whether it uses TLS, and its login."""

import hashlib
import hmac
import re
import secrets
import stringprep
import unicodedata
from base64 import b64decode, b64encode
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from enum import Enum, auto
from functools import lru_cache, partial

from splitbrain.harness.contracts.protocol import Servers
from splitbrain.harness.contracts.service_settings import ServiceSettings, is_variable
from splitbrain.targets.protocols.connections import Dial, Encrypted, Tls
from splitbrain.targets.protocols.request_errors import Malformed, NotSent, Unanswered, plain

# A user's login, and the ways in which it fails.


@dataclass(frozen=True, slots=True)
class Credentials:
    """A user and a password. `method` is the protocol's name for the way in which they are presented."""

    user: str
    password: str = field(repr=False)
    method: str
    realm: str = ""


class LoginDemanded(NotSent):
    """The server has denied a request before the load. `methods` are the ways to log in, the best first."""

    def __init__(self, node: str, said: object, methods: Sequence[str]) -> None:
        super().__init__(str(said))
        self.node = node
        self.methods = methods


class LoginRefused(NotSent):
    """The server has rejected the password, or demands one."""


class CannotLogIn(Malformed):
    """The server asks for something that the client does not have, or fails to prove that it knows the password."""


def first_listed(users: str, passwords: str) -> dict[str, str]:
    """Returns the options for the first login in the lists of a Bitnami image, or none if a list is empty."""
    user, password = (re.split("[,; ]", listed.strip())[0] for listed in (users, passwords))
    return {"user": user, "password": password} if user and password else {}


def first_of(node: ServiceSettings, **names: str) -> dict[str, str]:
    """Returns the first value of the setting for each option, or none unless all of them have one."""
    values = {option: next(iter(node.values(name)), "") for option, name in names.items()}
    return checked_login(node, values) if all(values.values()) else {}


def checked_login(node: ServiceSettings, login: dict[str, str]) -> dict[str, str]:
    """Returns the login of a server, and notes in `node.unread` each part that seems to be an unset variable."""
    for option, value in login.items():
        if is_variable(value):
            node.unread[f"the {option}"] = "it seems to name a variable that the service does not have"
    return login


@contextmanager
def logging_in() -> Iterator[None]:
    """Turns every error of a login into `NotSent`, because the request that needs the login has not been sent."""
    try:
        yield
    except NotSent:
        raise
    except CannotLogIn as problem:
        raise LoginRefused(str(problem)) from problem
    except (Unanswered, ValueError) as problem:
        raise NotSent(plain(f"the login failed: {problem}")) from problem


class TlsStart(Enum):
    NEVER = auto()
    AT_ONCE = auto()
    AFTER_GREETING = auto()


@dataclass(slots=True)
class Security:
    """The options `tls`, `user` and `password`, and the use that clients make of them.

    `preparing.prepared` sets `tls_start` and `login` to what the servers demand. A login that they do not demand stays
    unused, because the variables of a compose service may name a user whom nothing has created. If they demand
    it only later, the connections report that with `note_denial`.
    """

    tls: Tls = field(default_factory=Tls)
    user: str | None = None
    password: str | None = field(default=None, repr=False)
    realm: str = ""
    """The part of the server that holds the user, if the protocol has such parts."""

    tls_start: TlsStart = TlsStart.NEVER
    login: Credentials | None = None
    may_demand_login: bool = False
    """Whether the servers were prepared without a login, so that they may yet begin to demand one."""

    def use(self, method: str | None) -> None:
        """Makes later connections log in with a method, or not at all."""
        if method is None or self.user is None:
            self.login = None
        else:
            self.login = Credentials(self.user, self.password or "", method, self.realm)

    def note_denial(self, used: Credentials | None, methods: Sequence[str]) -> None:
        """Turns to the next of `methods`, because a request or a login with `used` was denied.

        After the last comes no login again, because the user may not exist yet. The denied request is not repeated.
        """
        if not self.may_demand_login or used != self.login:  # another client has already reacted
            return
        later = methods[methods.index(used.method) + 1 :] if used and used.method in methods else methods
        self.use(next(iter(later), None))

    @contextmanager
    def noting_refusal(self, used: Credentials, methods: Sequence[str]) -> Iterator[None]:
        """Calls `note_denial` if the login inside is refused."""
        try:
            yield
        except LoginRefused:
            self.note_denial(used, methods)
            raise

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


# The client's side of SCRAM (RFC 5802 and 7677), without channel binding.
#
# `scramp` is not used, because it refuses or changes logins that servers accept: it normalizes every password, which
# Kafka does not, and refuses an emoji in a password or fewer than 4,096 iterations, which PostgreSQL allows.

SHA_1, SHA_256, SHA_512 = "SCRAM-SHA-1", "SCRAM-SHA-256", "SCRAM-SHA-512"

_HASHES = {SHA_1: "sha1", SHA_256: "sha256", SHA_512: "sha512"}

_NO_CHANNEL_BINDING = b"n,,"

_ITERATIONS_MAX = 2_000_000
"""About a second of hashing, during which no other client runs. Servers ask for 4,096 to 15,000 by default."""

_PROHIBITED = (
    stringprep.in_table_a1,
    stringprep.in_table_c21_c22,
    stringprep.in_table_c3,
    stringprep.in_table_c4,
    stringprep.in_table_c5,
    stringprep.in_table_c6,
    stringprep.in_table_c7,
    stringprep.in_table_c8,
    stringprep.in_table_c9,
)


class Scram:
    """One exchange. Servers differ in how they normalize a password, so the caller has done that."""

    def __init__(self, mechanism: str, user: str, password: str) -> None:
        self.is_verified = False
        self._hash = _HASHES[mechanism]
        self._password = password.encode()
        self._nonce = b64encode(secrets.token_bytes(18))  # in a simulation, these bytes follow from the seed
        self._first = b"n=" + user.replace("=", "=3D").replace(",", "=2C").encode() + b",r=" + self._nonce
        self._signature: bytes | None = None

    def first(self) -> bytes:
        return _NO_CHANNEL_BINDING + self._first

    def proof(self, challenge: bytes) -> bytes:
        """Returns the reply to the server's first message. Raises `CannotLogIn`, or ValueError if that is invalid."""
        fields = {part[:1]: part[2:] for part in challenge.split(b",")}
        nonce, iterations = fields.get(b"r", b""), int(fields.get(b"i", b"0"))
        if not nonce.startswith(self._nonce) or b"s" not in fields:
            raise ValueError("the server's SCRAM challenge is invalid")
        if not 0 < iterations <= _ITERATIONS_MAX:
            raise CannotLogIn(f"the server asks for {iterations:,} SCRAM iterations; the limit is {_ITERATIONS_MAX:,}")
        salted = _salted(self._hash, self._password, b64decode(fields[b"s"]), iterations)
        final = b"c=" + b64encode(_NO_CHANNEL_BINDING) + b",r=" + nonce
        exchange = b",".join((self._first, challenge, final))
        self._signature = self._hmac(self._hmac(salted, b"Server Key"), exchange)
        key = self._hmac(salted, b"Client Key")
        signature = self._hmac(hashlib.new(self._hash, key).digest(), exchange)
        return final + b",p=" + b64encode(bytes(left ^ right for left, right in zip(key, signature, strict=True)))

    def verify(self, outcome: bytes) -> None:
        """Raises `CannotLogIn` unless the server's last message proves that it knows the password."""
        if self._signature is None or outcome.partition(b",")[0] != b"v=" + b64encode(self._signature):
            raise CannotLogIn("the server's SCRAM signature does not match the password")
        self.is_verified = True

    def _hmac(self, key: bytes, message: bytes) -> bytes:
        return hmac.digest(key, message, self._hash)


def saslprep(password: str) -> str:
    """Normalizes a password (RFC 4013). Like PostgreSQL, returns it unchanged if the rules prohibit it.

    Unlike the RFC, PostgreSQL applies the rules to the text before it is normalized.
    """
    spaced = (" " if stringprep.in_table_c12(letter) else letter for letter in password)
    mapped = "".join(letter for letter in spaced if not stringprep.in_table_b1(letter))
    if not mapped or any(prohibits(letter) for letter in mapped for prohibits in _PROHIBITED):
        return password
    if any(map(stringprep.in_table_d1, mapped)):  # written from right to left
        is_enclosed = stringprep.in_table_d1(mapped[0]) and stringprep.in_table_d1(mapped[-1])
        if not is_enclosed or any(map(stringprep.in_table_d2, mapped)):
            return password
    return unicodedata.normalize("NFKC", mapped)


@lru_cache(maxsize=16)
def _salted(hash_name: str, password: bytes, salt: bytes, iterations: int) -> bytes:
    return hashlib.pbkdf2_hmac(hash_name, password, salt, iterations)


# The nodes behind the addresses that servers announce.

Address = tuple[str, int]
"""A node and one of its ports."""


def announced_node(servers: Servers, host: str, port: int) -> Address | None:
    """Returns the node and port that a server means by an address, or None if the host is not a node.

    A node that serves clients is reached on its own port, because the announced one may be mapped to it.
    """
    node = servers.node_at(host)
    if node is None:
        return None
    return node, servers.port_of(node) if node in servers.nodes else port
