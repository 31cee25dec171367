"""Decides which of a run's files may hold a secret, and must therefore stay out of an export."""

from __future__ import annotations

import mmap
import os
import re
import stat
from pathlib import Path

from splitbrain.harness.running.planning.confidential import Confidential
from splitbrain.harness.running.planning.inputs import File
from splitbrain.harness.running.planning.literal_secrets import withheld

SCANNED_BYTES = 1 << 20

_CREDENTIALS = re.compile(
    r"/etc/(g?shadow|passwd|group|machine-id)-?"
    r"|.*/(\.env(\..*)?|\.netrc|\.pgpass|\.my\.cnf|\.erlang\.cookie|[^/]*\.(env|key|der|p8|p12|pfx|jks|keystore|keytab))"
    r"|.*/\.(ssh|gnupg|aws|kube|docker)/.*"
)
_LITERAL = re.compile(r"""-----BEGIN (?s:.+?)-----END [A-Z0-9 ]+-----|^.*["'].*$""", re.MULTILINE)
"""Matches the parts of source code that may contain a secret: a PEM block, or a line with a string literal."""

_QUOTED_REFERENCE = re.compile(r"""["'](?:[^"'\n]*:)?\$\{secret:[^}]*\}["'@]|^\$\{secret:""")


def reason(path: str, file: File, confidential: Confidential) -> str | None:
    """Returns the reason to suspect that a file contains a secret, or None. Raises `OSError`.

    Every file is searched for the secrets that the plan refers to. Installed software is otherwise considered public.
    """
    if file.size and confidential.values:
        with Path(path).open("rb") as opened, mmap.mmap(opened.fileno(), 0, access=mmap.ACCESS_READ) as content:
            if any(content.find(os.fsencode(secret)) >= 0 for secret in confidential.values.values()):
                return "it contains a secret of the plan"
    if _CREDENTIALS.fullmatch(path):
        return "files of this name hold accounts or keys"
    if file.origin != "target" and file.kind == "data" and not file.mode & stat.S_IROTH:
        return "other users cannot read it"
    is_public = file.origin != "target" and (file.kind != "data" or "/lib/" in path or path.startswith("/usr/"))
    return None if is_public or not _has_literal_secret(Path(path), file) else "it seems to contain a password or a key"


def _has_literal_secret(path: Path, file: File) -> bool:
    # A compiled module has the literals of its source.
    if path.parent.name == "__pycache__":
        path = path.parent.with_name(f"{path.name.partition('.')[0]}.py")
    if file.kind == "binary" or not path.is_file():
        return False
    with path.open("rb") as opened:
        text = opened.read(SCANNED_BYTES).decode("utf-8", "replace")
    if "\0" in text:  # an archive or a database, in which the patterns would give false matches
        return "PRIVATE KEY-----" in text
    if file.kind == "data" or path.suffix == ".sh" or re.match(r"#!.*sh\b", text):
        return bool(withheld(text, [path]) != text) or "PRIVATE KEY-----" in text
    # In source code, `password = options.password` is no secret.
    marked = withheld(_LITERAL.findall(text), [path])
    return any(map(_QUOTED_REFERENCE.search, marked))
