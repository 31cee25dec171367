"""The cache of unpacked images. Each layer is stored once, by its digest, and an image is a list of layers.

An entry is written into a temporary directory under a lock, and the directory is then renamed. Concurrent runs
therefore unpack a layer only once. A killed run may leave the temporary directory, which is removed when the next
image is added.
"""

from __future__ import annotations

import fcntl
import hashlib
import os
import shutil
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from splitbrain.harness.contracts import files
from splitbrain.harness.contracts.errors import HarnessError
from splitbrain.harness.images import _metadata, _platform, layers
from splitbrain.harness.images.archives import DIGEST, Archive
from splitbrain.harness.images.stack import Stack
from splitbrain.harness.images.unpacking import Tree

UNUSED_S_MAX = 30 * 86400
"""The time for which an unused image or layer stays in the cache."""

_PARTIAL = ".partial"
_IMAGES, _LAYERS = "stacks", "layers"

_MOUNT_OPTION_BYTES = 3300
"""The room for the paths of an image's layers. Linux limits all options of a mount to one page."""


def directory() -> Path:
    """Returns the directory of the cache."""
    return files.cache() / "images"


def stack(image: str) -> Stack:
    """Returns the files of a cached image. Nothing may write to them. Raises OSError."""
    digests = (_entry(_IMAGES, image) / "layers").read_text(encoding="ascii").split()
    return Stack(_entry(_LAYERS, digest) / layers.FILES for digest in digests)


def root(image: str) -> Path:
    """Returns a cached image as one directory, to which nothing may write. The first call copies all of its files."""
    return _stored(_derived("copy", image), lambda entry: stack(image).copy("/", entry / layers.FILES)) / layers.FILES


def config(image: str) -> Path:
    """Returns the JSON configuration of a cached image."""
    return _entry(_IMAGES, image) / "config.json"


def has(image: str) -> bool:
    """Returns whether an image is cached, and records its use."""
    try:
        return _use([_entry(_IMAGES, image), *(layer.parent for layer in stack(image).layers)])
    except OSError:
        return False


def add(archive: Archive) -> str:
    """Unpacks the layers of an image that are not yet cached, and returns the image's ID. Raises `HarnessError` or the
    errors of `Archive.apply`."""
    image = archive.id
    if has(image):
        return image
    entry = _entry(_IMAGES, image)
    with locked(entry.name):
        if not has(image):
            _drop_unused()
            digests = _unpack(archive)
            with _replacing(entry) as partial:
                (partial / "config.json").write_bytes(archive.config)
                (partial / "layers").write_text("\n".join(digests), encoding="ascii")
    return image


def _unpack(archive: Archive) -> list[str]:
    """Stores an image's layers, and returns the keys of the directories that make up the image, from the bottom up.

    Layers that cannot be stacked are merged with all layers below them.
    """
    digests = archive.digests

    def unpacked(key: str, kind: type[Tree], places: Sequence[int]) -> Path:
        def write(entry: Path) -> None:
            (entry / layers.FILES).mkdir()
            (entry / layers.FILES).chmod(0o755)
            archive.apply(tree := kind(entry / layers.FILES), places)
            layers.save_notes(entry, tree)

        return _stored(key, write)

    def merged(count: int) -> list[str]:
        unpacked(key := _derived(*digests[:count]), Tree, range(count))
        return [key]

    # If there are too many layers, the lowest are merged in steps of eight, which rarely changes with a new build.
    room = _MOUNT_OPTION_BYTES // len(os.fsencode(_entry(_LAYERS, archive.id) / layers.FILES))
    first = min(len(digests), max(0, len(digests) - room + 8) // 8 * 8)
    keys = merged(first) if first or not digests else []
    has_merged = False
    for place, digest in enumerate(digests[first:], first):
        below = Stack(_entry(_LAYERS, key) / layers.FILES for key in keys)
        with suppress(layers.DependentLayerError):
            was_merged = _entry(_LAYERS, _derived(*digests[: place + 1])).is_dir()
            if not was_merged and layers.fits(unpacked(digest, layers.SeparateLayer, [place]), below):
                keys = [*(key for key in keys if key != digest), digest]  # overlayfs refuses a repeated directory
                continue
        if has_merged:  # merging again and again would take quadratic time
            return merged(len(digests))
        keys, has_merged = merged(place + 1), True
    return keys


def _derived(*parts: str) -> str:
    """Returns the key of a directory that is made from other entries."""
    return f"sha256:{hashlib.sha256(repr(parts).encode()).hexdigest()}"


def _stored(key: str, write: Callable[[Path], None]) -> Path:
    """Returns the entry of a layer. If the entry is missing, `write` first fills its directory."""
    entry = _entry(_LAYERS, key)
    if not _use([entry]):
        with locked(entry.name):
            if not entry.is_dir():
                with _replacing(entry) as partial:
                    write(partial)
    return entry


@contextmanager
def _replacing(entry: Path) -> Iterator[Path]:
    """Yields an empty directory that becomes `entry` if the block succeeds. The caller holds the entry's lock."""
    partial = entry.with_suffix(_PARTIAL)
    shutil.rmtree(partial, ignore_errors=True)
    try:
        partial.mkdir(parents=True)
        yield partial
        shutil.rmtree(entry, ignore_errors=True)
        partial.rename(entry)
    finally:
        shutil.rmtree(partial, ignore_errors=True)


def _use(entries: Sequence[Path]) -> bool:
    """Returns whether all `entries` exist, and records their use."""
    with _eviction(fcntl.LOCK_SH):
        for entry in entries:
            with suppress(OSError):  # the cache may be read-only
                os.utime(entry)
        return all(entry.is_dir() for entry in entries)


@contextmanager
def _eviction(mode: int) -> Iterator[None]:
    """Holds the lock that keeps an entry from being used between the check of its age and its removal."""
    with ExitStack() as held:
        with suppress(OSError):  # some network file systems cannot lock a directory
            held.callback(os.close, descriptor := os.open(directory(), os.O_RDONLY))
            fcntl.flock(descriptor, mode)
        yield


def named(name: str) -> str | None:
    """Returns the ID of the cached image that `remember` stored under a name for this platform, or None."""
    for key in (_with_platform(name), name):  # earlier releases left out the platform
        with suppress(OSError, ValueError):
            image = _name_file(key).read_text(encoding="ascii")
            if DIGEST.fullmatch(image) and has(image) and _is_native(image):
                return image
    return None


def _with_platform(name: str) -> str:
    return f"{name} {_platform.NATIVE}"


def _is_native(image: str) -> bool:
    return _metadata.platform(_metadata.parse(config(image).read_bytes())) == _platform.NATIVE


def remember(name: str, image: str) -> None:
    """Stores an image's ID under a name. The caller holds the lock of that name. Raises `RecordingError`."""
    files.write(_name_file(_with_platform(name)), image)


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
    """Removes the temporary directories of killed runs, and the entries that have not been used for a long time."""
    oldest = time.time() - UNUSED_S_MAX
    for entry in _removable(oldest):
        if DIGEST.fullmatch(f"sha256:{entry.stem}"):
            with suppress(HarnessError), locked(entry.stem, wait=False):
                partial = entry.with_suffix(_PARTIAL)
                with _eviction(fcntl.LOCK_EX):
                    if entry != partial and entry.stat().st_mtime < oldest:
                        entry.rename(partial)
                shutil.rmtree(partial, ignore_errors=True)


def _removable(oldest: float) -> list[Path]:
    """Returns the entries that look temporary or unused. Takes no lock, because most entries are neither."""
    found = []
    for kind in (".", _IMAGES, _LAYERS):  # earlier releases stored whole images at the top
        with suppress(OSError), os.scandir(directory() / kind) as entries:
            for entry in entries:
                with suppress(OSError):  # another run has renamed it
                    if entry.name.endswith(_PARTIAL) or entry.stat().st_mtime < oldest:
                        found.append(Path(entry.path))
    return found


def _entry(kind: str, digest: str) -> Path:
    assert DIGEST.fullmatch(digest), f"{digest!r} is not a digest"
    return directory() / kind / digest.removeprefix("sha256:")


def _name_file(name: str) -> Path:
    return directory() / "names" / hashlib.sha256(os.fsencode(name)).hexdigest()
