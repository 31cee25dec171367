"""The client's side of MySQL's password methods."""

from __future__ import annotations

import hashlib
from itertools import cycle

from splitbrain.targets._protocols.sql.session import CannotLogIn, Login

NATIVE, CACHING_SHA2 = "mysql_native_password", "caching_sha2_password"
SHA256, CLEAR_TEXT = "sha256_password", "mysql_clear_password"
_METHODS = (NATIVE, CACHING_SHA2, SHA256, CLEAR_TEXT)

_CACHED, _NOT_CACHED = b"\x03", b"\x04"
"""The replies of `caching_sha2_password`. After each start, the server needs the password itself once."""

_KEY_REQUESTS = {SHA256: b"\x01", CACHING_SHA2: b"\x02"}


class Authentication:
    """The replies to the authentication requests of one login. The methods raise `CannotLogIn`."""

    def __init__(self, login: Login) -> None:
        self._password = login.password.encode()
        self._is_encrypted = bool(login.tls.wanted)
        self._method = NATIVE
        self._salt = b""

    def first(self, default: str, salt: bytes) -> tuple[str, bytes]:
        """Returns a method and its proof. The server switches to the account's own method if that is another one."""
        method = CACHING_SHA2 if default == CACHING_SHA2 else NATIVE
        return method, self.switch(method, salt)

    def switch(self, method: str, salt: bytes) -> bytes:
        """Returns the first message of a method."""
        if method not in _METHODS:
            raise CannotLogIn(
                f"the server asks for the authentication method {method or 'mysql_old_password':.80}; "
                f"the client supports {', '.join(_METHODS)}"
            )
        self._method, self._salt = method, salt
        if method in (SHA256, CLEAR_TEXT):
            return self._password_or_key_request()
        if not self._password:
            return b""
        if method == NATIVE:
            hashed = _sha1(self._password)
            return _masked(hashed, _sha1(salt + _sha1(hashed)))
        hashed = _sha256(self._password)
        return _masked(hashed, _sha256(_sha256(hashed) + salt))

    def reply_to(self, request: bytes) -> bytes | None:
        """Returns the reply to a later request of the method, if it needs one."""
        if request == _CACHED:
            return None
        if request == _NOT_CACHED:
            return self._password_or_key_request()
        return _encrypted(_masked(self._password + b"\0", self._salt), request)

    def _password_or_key_request(self) -> bytes:
        if self._is_encrypted or not self._password or self._method not in _KEY_REQUESTS:
            return self._password + b"\0"
        return _KEY_REQUESTS[self._method]


def _encrypted(message: bytes, pem: bytes) -> bytes:
    """Encrypts a message with the server's public key. In a simulation, the padding follows from the seed."""
    # Imported here, because it loads another copy of OpenSSL, and most logins do not need it.
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives import hashes, serialization
    from cryptography.hazmat.primitives.asymmetric import padding, rsa

    try:
        key = serialization.load_pem_public_key(pem)
        if isinstance(key, rsa.RSAPublicKey):
            return key.encrypt(message, padding.OAEP(padding.MGF1(hashes.SHA1()), hashes.SHA1(), None))
    except ValueError, UnsupportedAlgorithm:
        pass
    raise CannotLogIn("the server needs the password itself, but has neither TLS nor an RSA key that can encrypt it")


def _masked(data: bytes, mask: bytes) -> bytes:
    return bytes(left ^ right for left, right in zip(data, cycle(mask)))


def _sha1(data: bytes) -> bytes:
    return hashlib.sha1(data, usedforsecurity=False).digest()


def _sha256(data: bytes) -> bytes:
    return hashlib.sha256(data).digest()
