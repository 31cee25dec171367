"""Recognizes certificates and keys in binary forms, and names the command that converts each to PEM."""

from __future__ import annotations

import re
import shlex
from pathlib import Path
from typing import NamedTuple

_SEQUENCE = rb"\x30(?:[\x01-\x80]|\x81.|\x82..|\x83...)"
"""The tag and the length with which every file in DER begins. The first element of the sequence tells them apart."""

_START_BYTES = 16


class _Form(NamedTuple):
    start: bytes
    name: str
    conversion: str


_FORMS = (
    _Form(_SEQUENCE + rb"\x02\x01\x03", "a PKCS #12 archive", "openssl pkcs12 -nodes -in {file} -out {pem}"),
    _Form(_SEQUENCE + rb"\x02\x01[\x00\x01]", "a key in DER", "openssl pkey -inform der -in {file} -out {pem}"),
    _Form(_SEQUENCE + rb"\x06", "a PKCS #7 bundle", "openssl pkcs7 -inform der -print_certs -in {file} -out {pem}"),
    _Form(_SEQUENCE + rb"\x30[\x81-\x83]", "a certificate in DER", "openssl x509 -inform der -in {file} -out {pem}"),
    _Form(_SEQUENCE + rb"\x30.\x06", "an encrypted key in DER", "openssl pkey -inform der -in {file} -out {pem}"),
    _Form(
        rb"\xfe\xed\xfe\xed",
        "a Java key store",
        "keytool -importkeystore -srckeystore {file} -destkeystore store.p12 && "
        "openssl pkcs12 -nodes -in store.p12 -out {pem}",
    ),
)


def refuse_binary(file: Path) -> None:
    """Raises ValueError if a file is in one of the binary forms."""
    with file.open("rb") as opened:
        start = opened.read(_START_BYTES)
    for form in _FORMS:
        if re.match(form.start, start, re.DOTALL):
            command = form.conversion.format(file=shlex.quote(str(file)), pem=shlex.quote(f"{file}.pem"))
            raise ValueError(f"{file} is {form.name}, but PEM text is needed; convert it with `{command}`")
