"""The cache of unpacked images, keyed by image ID.

An image is unpacked into a temporary directory under a lock, and the directory is then renamed. Concurrent runs
therefore unpack an image only once. A killed run may leave the temporary directory, which is removed when the next
image is added.
"""

from __future__ import annotations

import fcntl
import hashlib
import os
import shutil
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from splitbrain.harness.contracts import files
from splitbrain.harness.contracts.errors import HarnessError
from splitbrain.harness.images.archives import DIGEST, Archive

UNUSED_S_MAX = 30 * 86400
"""The time for which an unused image stays in the cache."""

_PARTIAL = ".partial"


def directory() -> Path:
    """Returns the directory of the cache."""
    return files.cache() / "images"


def root(image: str) -> Path:
    """Returns the root file system of a cached image. Nothing may write to it."""
    return _entry(image) / "root"


def config(image: str) -> Path:
    """Returns the JSON configuration of a cached image."""
    return _entry(image) / "config.json"


def has(image: str) -> bool:
    """Returns whether an image is cached, and records its use."""
    with suppress(OSError):  # the cache may be read-only
        os.utime(_entry(image))
    return _entry(image).is_dir()


def add(archive: Archive) -> str:
    """Unpacks an image unless it is cached, and returns its ID. Raises `HarnessError` or the errors of `unpack`."""
    image = archive.id
    if has(image):
        return image
    entry = _entry(image)
    with locked(entry.name):
        if not entry.is_dir():
            _drop_unused()
            partial = entry.with_suffix(_PARTIAL)
            shutil.rmtree(partial, ignore_errors=True)
            try:
                (partial / "root").mkdir(parents=True)
                (partial / "root").chmod(0o755)
                archive.unpack(partial / "root")
                (partial / "config.json").write_bytes(archive.config)
                partial.rename(entry)
            finally:
                shutil.rmtree(partial, ignore_errors=True)
    return image


def named(name: str) -> str | None:
    """Returns the ID of the cached image that `remember` stored under a name, or None."""
    try:
        image = _name_file(name).read_text(encoding="ascii")
    except (OSError, ValueError):
        return None
    return image if DIGEST.fullmatch(image) and has(image) else None


def remember(name: str, image: str) -> None:
    """Stores an image's ID under a name. The caller holds the lock of that name. Raises `RecordingError`."""
    files.write(_name_file(name), image)


@contextmanager
def locked(name: str, *, wait: bool = True) -> Iterator[None]:
    """Holds the file lock for a name. The kernel releases the lock if the process dies. Converts OSError in the block
    to `HarnessError`."""
    try:
        directory().mkdir(mode=0o700, parents=True, exist_ok=True)
        _name_file(name).parent.mkdir(exist_ok=True)
        with _name_file(name).with_suffix(".lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX | (0 if wait else fcntl.LOCK_NB))
            yield
    except OSError as problem:
        subject = f"{problem.filename}: " if problem.filename else ""
        raise HarnessError(f"cannot unpack an image in {directory()}: {subject}{problem.strerror or problem}") from None


def _drop_unused() -> None:
    """Removes the temporary directories of killed runs, and the images that have not been used for a long time."""
    for entry in list(directory().iterdir()):
        if DIGEST.fullmatch(f"sha256:{entry.stem}"):
            with suppress(HarnessError), locked(entry.stem, wait=False):
                partial = entry.with_suffix(_PARTIAL)
                if entry != partial and entry.stat().st_mtime < time.time() - UNUSED_S_MAX:
                    entry.rename(partial)
                shutil.rmtree(partial, ignore_errors=True)


def _entry(image: str) -> Path:
    assert DIGEST.fullmatch(image), f"{image!r} is not an image ID"
    return directory() / image.removeprefix("sha256:")


def _name_file(name: str) -> Path:
    return directory() / "names" / hashlib.sha256(os.fsencode(name)).hexdigest()
