"""Compresses and encrypts a result under a key that is derived from the inputs which produced it.

A node's disk may hold a secret in any encoding, so masks cannot protect it. With such a key, only someone who has all
inputs, including the secrets, can read a result. No key has to be stored, or passed from one CI build to the next.
"""

from __future__ import annotations

import functools
import os
import struct
import zlib
from collections.abc import Iterable, Iterator
from itertools import chain, count
from typing import IO

_NONCE_BYTES = 12
_HEADER = struct.Struct(f"<I{_NONCE_BYTES}s")
"""The length and the nonce of a part."""

_PART_BYTES_MAX = 1 << 27
"""The limit on the memory that a damaged length can demand."""


class Seal:
    """The key for the digest of some inputs. `name` identifies those inputs, and reveals nothing about them."""

    def __init__(self, digest: bytes) -> None:
        from cryptography.hazmat.primitives.ciphers.aead import AESGCM  # slow to import, and most runs need none

        derived = _derive(digest)
        self._cipher = AESGCM(derived[:32])
        self.name = derived[32:].hex()

    def sealed(self, parts: Iterable[bytes]) -> Iterator[bytes]:
        """Yields the bytes to store for `parts`, none of which may be empty."""
        for number, part in enumerate(chain(parts, [b""])):
            nonce = os.urandom(_NONCE_BYTES)
            encrypted = self._cipher.encrypt(nonce, zlib.compress(part, zlib.Z_BEST_SPEED), b"%d" % number)
            yield _HEADER.pack(len(encrypted), nonce) + encrypted

    def opened(self, file: IO[bytes]) -> Iterator[bytes]:
        """Yields the parts that one call of `sealed` stored. Raises ValueError for damage, or for another key."""
        from cryptography.exceptions import InvalidTag

        for number in count():
            try:
                length, nonce = _HEADER.unpack(file.read(_HEADER.size))
                compressed = self._cipher.decrypt(nonce, file.read(min(length, _PART_BYTES_MAX)), b"%d" % number)
            except struct.error, InvalidTag:
                raise ValueError("the entry is damaged, or an input has changed") from None
            if not (part := zlib.decompress(compressed)):
                return
            yield part


@functools.lru_cache(maxsize=64)
def _derive(digest: bytes) -> bytes:
    """Applies scrypt with its costs for interactive logins, because a password may be the only unknown input."""
    from cryptography.hazmat.primitives.kdf.scrypt import Scrypt

    return Scrypt(salt=b"splitbrain simulation 1", length=48, n=1 << 14, r=8, p=1).derive(digest)
