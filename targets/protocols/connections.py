"""Connections to real servers: the base classes of protocol clients, and TLS."""

import asyncio
import os
import re
import socket
import ssl
import struct
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from functools import lru_cache
from typing import Any, Self

from splitbrain.harness.basics.errors import UsageError
from splitbrain.targets.protocols.request_errors import LOST, Broken, Malformed, NotSent, Refusal, plain

# Base classes for the connections of protocol clients. A connection closes if a response is not read completely.


Dial = Callable[[], Awaitable[socket.socket]]

LINE_BYTES_DEFAULT = 1 << 16
"""The default buffer limit of `asyncio.StreamReader`, in bytes."""


@dataclass(frozen=True, slots=True)
class Encrypted:
    """A `Dial` for a server that speaks TLS from the first byte. `streams_of` performs the handshake with `encrypt`."""

    dial: Dial
    encrypt: Callable[[asyncio.StreamWriter], Awaitable[None]]

    async def __call__(self) -> socket.socket:
        return await self.dial()


async def streams_of(dial: Dial, limit: int = LINE_BYTES_DEFAULT) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    """Like `open_streams`, but raises `OSError` if the node is unreachable."""
    reader, writer = await asyncio.open_connection(sock=await dial(), limit=limit)
    if isinstance(dial, Encrypted):
        await dial.encrypt(writer)
    return reader, writer


async def open_streams(
    dial: Callable[[], Awaitable[socket.socket]], limit: int = LINE_BYTES_DEFAULT
) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    """Opens a connection, and returns its reader and writer. Raises `NotSent` on failure.

    The reader accepts lines of up to `limit` bytes.
    """
    try:
        return await streams_of(dial, limit)
    except OSError as problem:
        raise NotSent(plain(str(problem))) from problem


async def start_tls(writer: asyncio.StreamWriter, context: ssl.SSLContext, server_name: str | None = None) -> None:
    """Performs a TLS handshake. Raises `OSError`. Any error also closes the connection."""
    try:
        await writer.start_tls(context, server_hostname=server_name)
    except BaseException:
        with suppress(OSError, RuntimeError):
            writer.transport.abort()
        raise


class OnDemand:
    """A connection that opens on the first request, and reopens on the next request after being closed."""

    def __init__(self, dial: Callable[[], Awaitable[socket.socket]]) -> None:
        self._dial = dial
        self._reader: asyncio.StreamReader | None = None
        self._writer: asyncio.StreamWriter | None = None

    async def open(self) -> None:
        """Opens the connection. Raises `NotSent` on failure."""
        self._reader, self._writer = await open_streams(self._dial)

    def drop(self) -> None:
        """Closes the connection without waiting. Does nothing if the connection is not open."""
        writer, self._reader, self._writer = self._writer, None, None
        if writer is not None:
            with suppress(OSError, RuntimeError):
                writer.transport.abort()

    async def _streams(self) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        """Returns the reader and writer, opening the connection first if necessary. Raises `NotSent` on failure."""
        if self._reader is None or self._reader.at_eof():
            self.drop()
            await self.open()
        assert self._reader is not None and self._writer is not None, "open"
        return self._reader, self._writer


class Wire:
    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer

    @classmethod
    async def connected(cls, dial: Callable[[], Awaitable[socket.socket]]) -> Self:
        """Opens a connection without performing a handshake. Raises `NotSent`."""
        return cls(*await open_streams(dial))

    @property
    def ended(self) -> bool:
        """Whether either side has closed the connection."""
        return self._reader.at_eof() or self._writer.is_closing()

    def close(self) -> None:
        """Closes the connection without waiting."""
        with suppress(OSError, RuntimeError):
            self._writer.transport.abort()

    async def start_tls(self, context: ssl.SSLContext, server_name: str | None = None) -> None:
        """Performs a TLS handshake. Raises `OSError`. Any error also closes the connection."""
        await start_tls(self._writer, context, server_name)

    async def whole[Said](self, talk: Callable[[], Awaitable[Said]]) -> Said:
        """Calls `talk` and returns its result. `talk` must send one request and read the whole response.

        Raises `Unanswered` if the exchange fails. Any error except a `Refusal` also closes the connection.
        """
        whole = False
        try:
            result = await talk()
            whole = True
        except Refusal:
            whole = True
            raise
        except LOST as problem:
            raise Broken(plain(f"{type(problem).__name__}: {problem}")) from problem
        except (struct.error, ValueError, IndexError) as problem:
            raise Malformed(plain(str(problem))) from problem
        finally:
            if not whole:
                self.close()
        return result


# The option `tls` of a protocol, and the start of TLS on a connection.

TlsOption = bool | Mapping[str, str] | None

_PEM_FIELDS = ("ca", "certificate", "key")

_CERTIFICATE_ALERTS = ("CERTIFICATE", "UNKNOWN_CA")

_TOO_WEAK = {
    "EE_KEY_TOO_SMALL": "has a key that is too short; issue one with at least 2,048 bits of RSA",
    "CA_KEY_TOO_SMALL": "has an issuer whose key is too short; issue one with at least 2,048 bits of RSA",
    "CA_MD_TOO_WEAK": "is signed with a weak digest, such as SHA-1; sign it with SHA-256",
}
"""OpenSSL's reasons for refusing a matching pair."""

_HOST_NAME = re.compile(r"(?=.*[a-z])(?!-)[a-z0-9-]{1,63}(?<!-)(?:\.(?!-)[a-z0-9-]{1,63}(?<!-))*", re.IGNORECASE)
"""A name that TLS may carry. Java's servers end a handshake that has any other, such as one with an underscore."""

_NO_CHECK_TIME = 0x200000
"""OpenSSL's `X509_V_FLAG_NO_CHECK_TIME`. A simulation's clock may be earlier than any certificate."""


class Untrusted(NotSent):
    """The server's certificate is not signed by `ca`. Another attempt cannot succeed."""


@dataclass(frozen=True, slots=True)
class Tls:
    """Whether and how connections are encrypted.

    The server's certificate is verified only if `ca` is given. Its names and dates are never verified, because a node's
    address and clock depend on the cluster.
    """

    wanted: bool | None = None
    """None if the probe decides."""

    ca: str | None = None
    certificate: str | None = None
    key: str | None = field(default=None, repr=False)

    server_name: str | None = field(default=None, compare=False)
    """The name that the handshake announces. A proxy may route by it, and a server may choose its certificate."""

    @classmethod
    def of(cls, protocol: str, option: Any) -> Tls:
        """Parses the option `tls`. Raises `UsageError`."""
        if option is None or isinstance(option, bool):
            return cls(option)
        if not isinstance(option, Mapping):
            raise UsageError(f"{protocol}: tls must be true, false, or a mapping with ca, certificate or key")
        for name, text in option.items():
            if name not in _PEM_FIELDS:
                raise UsageError(f"{protocol}: tls has no field {name!r:.40}; expected ca, certificate or key")
            if not isinstance(text, str) or "-----BEGIN " not in text:
                raise UsageError(f"{protocol}: tls.{name} must be PEM text; to read a file, write {{from: FILE}}")
        if ("certificate" in option) != ("key" in option):
            raise UsageError(f"{protocol}: tls.certificate and tls.key must be given together")
        tls = cls(True, **{name: _ascii(text) for name, text in option.items()})
        try:
            _context(tls)
        except ValueError as problem:
            raise UsageError(f"{protocol}: {problem}") from None
        return tls

    def to(self, node: str) -> Tls:
        """Returns the settings for a connection to a node."""
        return replace(self, server_name=node if _HOST_NAME.fullmatch(node) else None)

    async def start(self, wire: Wire) -> None:
        """Encrypts the rest of a connection, which may be new or already in use.

        Raises `Untrusted`, or `NotSent` if the handshake fails for another reason. Either closes the connection.
        """
        with _handshake():
            await wire.start_tls(_context(self), self.server_name)

    async def encrypt(self, writer: asyncio.StreamWriter) -> None:
        """Like `start`, for the connection of a stream."""
        with _handshake():
            await start_tls(writer, _context(self), self.server_name)


def demands_certificate(problem: Exception) -> bool:
    """Returns whether an error is the alert of a server that has received no client certificate which it trusts."""
    return any(alert in str(problem) for alert in _CERTIFICATE_ALERTS)


@contextmanager
def _handshake() -> Iterator[None]:
    try:
        yield
    except ssl.SSLCertVerificationError as problem:
        raise Untrusted(f"tls.ca does not verify the server's certificate: {problem.verify_message}") from problem
    except LOST as problem:
        reason = getattr(problem, "reason", None) or type(problem).__name__  # the text varies with Python's build
        raise NotSent(plain(f"the TLS handshake failed: {reason}")) from problem


def _ascii(pem: str) -> str:
    """Drops a byte order mark and non-ASCII comments, which `ssl` rejects."""
    return pem.encode("ascii", "ignore").decode()


@lru_cache(maxsize=16)
def _context(tls: Tls) -> ssl.SSLContext:
    """Raises ValueError if a PEM text is unusable."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    if tls.ca is None:
        context.verify_mode = ssl.CERT_NONE
    else:
        context.verify_flags |= _NO_CHECK_TIME | ssl.VERIFY_X509_PARTIAL_CHAIN
        try:
            context.load_verify_locations(cadata=tls.ca)
        except ssl.SSLError:
            raise ValueError("tls.ca holds no valid certificate") from None
    if tls.certificate is not None and tls.key is not None:
        try:
            with _piped(tls.certificate) as certificate, _piped(tls.key) as key:
                context.load_cert_chain(certificate, key, password=_refuse_passphrase)
        except OSError as problem:
            raise ValueError(_why_unusable(problem)) from None
    return context


def _why_unusable(problem: OSError) -> str:
    reason = getattr(problem, "reason", None) or ""
    quoted = f" (OpenSSL: {reason.lower().replace('_', ' ')})" if reason else ""
    if reason in _TOO_WEAK:
        return f"tls.certificate {_TOO_WEAK[reason]}{quoted}"
    remedy = "give the key for which the certificate was issued"
    return f"tls.certificate and tls.key are not a certificate and its private key{quoted}; {remedy}"


def _refuse_passphrase() -> str:
    """Keeps OpenSSL from prompting on the terminal."""
    raise ValueError("tls.key is encrypted; decrypt it with `openssl pkey`")


@contextmanager
def _piped(text: str) -> Iterator[str]:
    """Yields a path from which `text` can be read once. `ssl` needs a path, and keys must not reach a disk."""
    source, sink = os.pipe()
    try:
        try:
            os.set_blocking(sink, False)
            written = os.write(sink, text.encode())
        finally:
            os.close(sink)
        if written < len(text):
            raise ValueError(f"tls.certificate and tls.key may each have at most {written:,} bytes")
        yield f"/dev/fd/{source}"
    finally:
        os.close(source)


TRY_S_MAX = 20.0
"""The time limit for one attempt to use servers before the load."""
