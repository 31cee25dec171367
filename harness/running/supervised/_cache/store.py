"""The directory of the simulation cache, which has one file for each entry.

A file gets its name only once it is complete, and never changes, so readers need no lock.
"""

from __future__ import annotations

import fcntl
import os
import re
import tempfile
import time
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import IO

from splitbrain.harness.contracts import _steps, files
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.units import size_bytes

DIRECTORY_VARIABLE = "SPLITBRAIN_SIM_CACHE"
SIZE_VARIABLE = "SPLITBRAIN_SIM_CACHE_SIZE"

_DEFAULT_SIZE = "1GB"
_LOCKS = "simulations.lock"
_OWN_FILE = re.compile(r"[0-9a-f]{32}\.simulation(\.\w+\.part)?")
"""Matches entries and their drafts. A directory of the user's choice may hold other files, which must stay."""

_WAIT_S_MAX = 600.0
"""The time after which another process is taken to be stuck or dead. It outlasts a slow start on a busy machine."""

_POLL_S = 0.1


def directory() -> Path:
    return Path(os.environ.get(DIRECTORY_VARIABLE) or files.cache() / "simulations").absolute()


def bytes_max() -> int:
    """Returns the size limit, which is 0 if the cache is turned off. Raises `UsageError`."""
    try:
        return size_bytes(os.environ.get(SIZE_VARIABLE) or _DEFAULT_SIZE)
    except UsageError as problem:
        raise UsageError(f"{SIZE_VARIABLE}: {problem}") from None


def open_entry(name: str) -> IO[bytes]:
    """Opens an entry, and notes its use. Raises OSError."""
    with suppress(OSError):  # the cache may be read-only
        os.utime(_path(name))
    return _path(name).open("rb")


def write(name: str, parts: Iterable[bytes]) -> bool:
    """Adds or replaces an entry. Returns False if it is larger than the whole cache may be. Raises OSError."""
    limit, path = bytes_max(), _path(name)
    path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    descriptor, draft = tempfile.mkstemp(dir=path.parent, prefix=f"{path.name}.", suffix=".part")
    try:
        with os.fdopen(descriptor, "wb") as file:
            for part in parts:
                file.write(part)
                if file.tell() > limit:
                    return False
        Path(draft).replace(path)
        return True
    finally:
        Path(draft).unlink(missing_ok=True)
        _trim(limit)


def clear() -> list[Path]:
    """Removes all entries, and returns their paths. Raises OSError."""
    paths = list(_own_files())
    for path in paths:
        path.unlink(missing_ok=True)
    return paths


@contextmanager
def claimed(name: str) -> Iterator[None]:
    """Makes other processes wait while this one produces an entry, or else waits for the process that does.

    A process that has waited holds nothing. Otherwise, workers would take turns at a result that cannot be cached.
    """
    with ExitStack() as stack:
        with suppress(OSError):  # the lock only saves work
            directory().mkdir(mode=0o700, parents=True, exist_ok=True)
            locks = stack.enter_context((directory() / _LOCKS).open("ab"))
            if not _try_lock(locks, name):
                _await_lock(locks, name)
                stack.close()
        yield


def _try_lock(locks: IO[bytes], name: str) -> bool:
    """Locks the byte that stands for an entry. A lock file for each entry could never be removed safely."""
    try:
        fcntl.lockf(locks, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, int(name[:7], 16))
    except BlockingIOError, PermissionError:
        return False
    return True


def _await_lock(locks: IO[bytes], name: str) -> None:
    deadline = time.monotonic() + _WAIT_S_MAX
    with _steps.step("waiting for another process that simulates the same system"):
        while not _try_lock(locks, name) and time.monotonic() < deadline:
            time.sleep(_POLL_S)


def _trim(limit: int) -> None:
    """Removes the drafts of killed processes, and the least recently used entries that exceed the limit."""
    total = 0
    for path, status in sorted(_own_files().items(), key=lambda item: -item[1].st_mtime_ns):
        is_abandoned = path.suffix == ".part" and status.st_mtime < time.time() - _WAIT_S_MAX
        if is_abandoned or total + status.st_size > limit:
            path.unlink(missing_ok=True)
        else:
            total += status.st_size


def _own_files() -> dict[Path, os.stat_result]:
    statuses = {}
    for path in directory().iterdir() if directory().is_dir() else ():
        with suppress(FileNotFoundError):  # another process has just removed it
            if _OWN_FILE.fullmatch(path.name):
                statuses[path] = path.lstat()
    return statuses


def _path(name: str) -> Path:
    return directory() / f"{name}.simulation"
