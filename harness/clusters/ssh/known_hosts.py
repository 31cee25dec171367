"""A parser that extracts one machine's keys from known hosts files (sshd(8), SSH_KNOWN_HOSTS FILE FORMAT).

paramiko's own parser treats a line that starts with a marker, such as `@revoked`, as a malformed key and fails. This
parser supports markers. A `@revoked` key is refused even if another line lists the same key. A `@cert-authority` line
is recorded only for use in an error message, because paramiko cannot verify host certificates. Like ssh, this parser
skips invalid lines.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from pathlib import Path
from typing import TYPE_CHECKING

from splitbrain.harness.clusters.ssh.hosts import PORT, Host

if TYPE_CHECKING:
    from paramiko import PKey

REVOKED, AUTHORITY = "@revoked", "@cert-authority"


@dataclass(slots=True)
class Known:
    """What the known hosts files say about one machine: which keys are trusted and which are revoked.

    If a file lists a certificate authority for the machine, `authority` is the path of that file.
    """

    name: str
    keys: list[PKey] = field(default_factory=list)
    revoked: list[PKey] = field(default_factory=list)
    authority: Path | None = None


def of(host: Host, files: Iterable[Path]) -> Known:
    """Returns a machine's entries from existing known hosts files, read in order. Raises OSError."""
    found = Known(host.name if host.port == PORT else f"[{host.name}]:{host.port}")
    for file in files:
        for line in file.read_text(encoding="utf-8", errors="replace").splitlines():
            _read(line, file, found)
    found.keys = [key for key in found.keys if key not in found.revoked]
    return found


def _read(line: str, file: Path, found: Known) -> None:
    words = line.split()
    marker = words.pop(0) if line.lstrip().startswith("@") else ""
    if len(words) < 3 or words[0].startswith("#") or not _names(words[0], found.name):
        return
    if marker == AUTHORITY:
        found.authority = found.authority or file
        return
    key = _key(words[1], words[2])
    if key is not None and marker in ("", REVOKED):
        (found.revoked if marker else found.keys).append(key)


def _names(patterns: str, name: str) -> bool:
    """Returns whether the first field of a known hosts line matches a host name. The field is a hashed name or a list
    of patterns. A host that matches a pattern starting with `!` is excluded."""
    from paramiko import HostKeys

    if patterns.startswith("|"):
        try:
            return HostKeys.hash_host(name, patterns) == patterns
        except (ValueError, IndexError, AssertionError):
            return False
    wanted = [pattern.lower() for pattern in patterns.split(",")]
    matching = [pattern for pattern in wanted if _matches(pattern.removeprefix("!"), name.lower())]
    return bool(matching) and not any(pattern.startswith("!") for pattern in matching)


def _matches(pattern: str, name: str) -> bool:
    # Brackets are literal, since they enclose a host name that has a port.
    return fnmatchcase(name, pattern.replace("[", "[[]"))


def _key(kind: str, text: str) -> PKey | None:
    from paramiko import SSHException
    from paramiko.hostkeys import HostKeyEntry, InvalidHostKey

    try:
        entry = HostKeyEntry.from_line(f"name {kind} {text}")
    except (InvalidHostKey, SSHException, ValueError, IndexError):
        return None
    return None if entry is None else entry.key  # None for a key type that paramiko does not support
