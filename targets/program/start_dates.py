"""The date at which a simulation of a target begins."""

from __future__ import annotations

import base64
import re
from collections.abc import Iterator
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

from splitbrain.harness.clusters.supervised.configuration import EPOCH_S
from splitbrain.targets.program import templates

YEARS = range(1971, 2200)

MARGIN = timedelta(hours=1)
"""The simulation starts this long after a certificate becomes valid.

This margin keeps the certificate valid when a fault sets a clock back.
"""

_SUFFIXES = (".crt", ".pem", ".cer", ".cert")
_FILE_BYTES_MAX = 1 << 20
_PATH = re.compile(r"/[^\s\"',:;=]+")
_CERTIFICATE = re.compile(r"-----BEGIN CERTIFICATE-----([A-Za-z0-9+/=\s]+)-----END CERTIFICATE-----")
_VALIDITY = re.compile(rb"\x30[\x1e\x20]\x17\x0d(\d{12})Z[\x17\x18]")
"""Matches the validity of a DER certificate (RFC 5280, section 4.1.2.5), and captures its `notBefore` time."""


def normalized(text: str) -> str:
    """Converts a date, a timestamp or `now` to a timestamp in UTC. Raises ValueError."""
    with suppress(ValueError, OverflowError):
        moment = datetime.now(UTC) if text == "now" else datetime.fromisoformat(text)
        moment = moment.astimezone(UTC) if moment.tzinfo else moment
        if moment.year in YEARS:
            return _text(moment)
    raise ValueError(
        f"expected now, or a date from {YEARS[0]} to {YEARS[-1]} such as 2027-03-01 or 2027-03-01T12:00:00Z, "
        f"got {text!r}"
    )


def seconds(date: str) -> int:
    """Converts a timestamp from `normalized` to Unix time."""
    return round(datetime.fromisoformat(date).timestamp())


def after_certificates(fields: Any, folder: Path) -> str | None:
    """Returns a start date at which all PEM certificates are valid.

    The certificates may be in the fields themselves, or in files that are named in the fields. Returns None if the
    certificates are already valid at the default start date.
    """
    texts = [text.replace("{folder}", str(folder)) for _, text in templates.strings_in(fields)]
    paths = {Path(path) for text in texts for path in _PATH.findall(text)} - {folder}
    texts += (text for path in paths for text in _certificate_files(path, folder))
    latest = max((moment for text in texts for moment in _valid_from(text)), default=None)
    return _text(latest + MARGIN) if latest and latest.timestamp() > EPOCH_S else None


def _certificate_files(path: Path, folder: Path) -> Iterator[str]:
    """Yields the text of the certificate file at `path`.

    If `path` is a directory inside `folder`, yields the text of each certificate file in that directory.
    """
    with suppress(OSError, ValueError):
        for file in path.iterdir() if path.is_relative_to(folder) and path.is_dir() else [path]:
            if file.suffix in _SUFFIXES and file.is_file() and file.stat().st_size <= _FILE_BYTES_MAX:
                yield file.read_text(encoding="latin-1")


def _valid_from(text: str) -> Iterator[datetime]:
    for encoded in _CERTIFICATE.findall(text):
        with suppress(ValueError):
            if validity := _VALIDITY.search(base64.b64decode(encoded)):
                yield datetime.strptime(validity[1].decode(), "%y%m%d%H%M%S").replace(tzinfo=UTC)


def _text(moment: datetime) -> str:
    return moment.strftime("%Y-%m-%dT%H:%M:%SZ")
