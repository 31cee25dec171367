"""Keeps the secrets of runs in the user's state directory, so that a replay on this machine needs no variable.

A run directory is meant to be shared, so it records only the key of each value. A key reveals nothing about its value,
because it is an HMAC under a random salt that never leaves the store.
"""

from __future__ import annotations

import hmac
import os
import tempfile
from contextlib import suppress
from pathlib import Path

KEY = "[0-9a-f]{24}"
"""The pattern of a key."""


def directory() -> Path:
    """Returns the directory of the store, under `XDG_STATE_HOME` or `~/.local/state`."""
    given = Path(os.environ.get("XDG_STATE_HOME", ""))
    return (given if given.is_absolute() else Path.home() / ".local" / "state") / "splitbrain" / "secrets"


def put(value: str) -> str:
    """Stores a value and returns its key. Equal values have the same key. Raises `OSError`."""
    folder, content = directory(), os.fsencode(value)
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    _create(folder / "salt", os.urandom(32))
    key = hmac.digest((folder / "salt").read_bytes(), content, "sha256").hex()[:24]
    _create(folder / key, content)
    return key


def get(key: str) -> str | None:
    """Returns the value of a key that matches `KEY`, or None if this machine does not have it."""
    try:
        return os.fsdecode((directory() / key).read_bytes())
    except OSError:
        return None


def _create(path: Path, content: bytes) -> None:
    """Creates a file that only its owner can read, unless it exists. No process ever sees the file incomplete."""
    if path.exists():
        return
    with tempfile.NamedTemporaryFile(dir=path.parent) as draft, suppress(FileExistsError):
        draft.write(content)
        draft.flush()
        os.link(draft.name, path)
