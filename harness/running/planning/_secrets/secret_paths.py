"""Recognises secrets files by their paths."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from itertools import islice
from pathlib import Path

from splitbrain.harness.running.planning._secrets.literal_secrets import is_secret_name

FILES_MAX = 20_000
"""The maximum number of files to examine in one directory tree."""

_CREDENTIALS = re.compile(
    r".*/(\.env(\.(?!example$|sample$|template$|dist$).*)?|\.netrc|\.pgpass|\.my\.cnf|\.npmrc|\.pypirc|id_(rsa|ecdsa|ed25519))"
    r"|.*\.(env|key|der|p8|p12|pfx|jks|keystore|keytab|secret)"
    r"|.*/\.?(secrets|credentials)(\.(json|ya?ml|toml|ini|txt|properties))?"
    r"|.*/\.(ssh|gnupg|aws|kube)/.*|.*/\.docker/config\.json"
)
_DIRECTORIES = frozenset({"secret", "secrets", ".secrets", "credentials"})
_NOT_DATA = re.compile(r".*\.(pyc?|[cm]?js|ts|go|rs|rb|java|class|sh|md)|\.git\w+")


def is_credentials(path: Path) -> bool:
    """Returns whether a file has a name that is reserved for keys or passwords, such as `.env` or `tls.key`."""
    return bool(_CREDENTIALS.fullmatch(str(path)))


def is_secret(path: Path, project: Path | None = None) -> bool:
    """Returns whether a file's name or directory marks it as a secrets file, as in `secrets/db` or `db_password.txt`.

    The directories above `project` do not count.
    """
    if is_credentials(path):
        return True
    if _NOT_DATA.fullmatch(path.name) or str(path) == "/etc/passwd":
        return False
    is_inside = project is not None and path.is_relative_to(project)
    directories = path.relative_to(project).parts[:-1] if project and is_inside else [path.parent.name]
    is_named = is_secret_name(path.name.removesuffix(".txt")) and not (path.suffix == "" and _is_program(path))
    return is_named or not _DIRECTORIES.isdisjoint(directories)


def _is_program(path: Path) -> bool:
    try:
        with path.open("rb") as file:
            return file.read(4).startswith((b"\x7fELF", b"#!"))
    except OSError:
        return False


def files_at(path: Path) -> Iterator[Path]:
    """Yields `path` if it is a regular file, or else the regular files below it."""
    below = (Path(parent, name) for parent, children, names in os.walk(path) for name in _pruned(children, names))
    return (file for file in (path, *islice(below, FILES_MAX)) if os.path.isfile(file))  # noqa: PTH113 - never raises


def _pruned(children: list[str], names: list[str]) -> list[str]:
    children[:] = sorted(name for name in children if name not in ("runs", ".git", "node_modules", "site-packages"))
    return sorted(names)
