"""Reads image archives: the OCI image layout, as a directory or a tar file, and the output of `docker save`."""

import gzip
import hashlib
import io
import json
import logging
import re
import shutil
import tarfile
import tempfile
import zlib
from collections.abc import Callable, Iterable, Iterator, Mapping
from compression import zstd
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Any, cast

from splitbrain.harness.basics import arch
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.text import name_list
from splitbrain.harness.images import engines
from splitbrain.harness.images.layers import Tree

ARCHITECTURE = arch.image_name(arch.HOST_NAME)
"""This machine's architecture, under the name that images use, such as `amd64`."""

DIGEST = re.compile(r"sha256:[0-9a-f]{64}")

JSON_BYTES_MAX = 8 << 20
INDEXES_MAX = 4
"""The maximum nesting of image indexes."""

_QUIET_BYTES_MAX = 8_000_000
"""The size from which unpacking a layer is announced."""

_PROGRESS_BYTES = 100_000_000
"""The amount of unpacked data between two lines of progress."""

_ATTESTATION = "unknown/unknown"
"""The platform of the entries of an index that are not images."""

_NAMES = ("org.opencontainers.image.ref.name", "io.containerd.image.name")
_GZIP, _ZSTD = b"\x1f\x8b", b"\x28\xb5\x2f\xfd"
_MALFORMED = (tarfile.TarError, gzip.BadGzipFile, zlib.error, zstd.ZstdError, EOFError, ValueError, RecursionError)
_MISSHAPEN = (LookupError, TypeError, AttributeError)

_log = logging.getLogger(__name__)

_Open = Callable[[str], IO[bytes]]
"""A function that opens a file of an archive by name. Raises ValueError if there is no such file."""


class _OtherPlatform(Exception):
    """An intact image that this machine cannot run. The argument names its platforms."""


@dataclass(frozen=True, slots=True)
class Archive:
    """One image in an open archive. `config` is the image's JSON configuration, and `layers` holds the names of the
    image's layers. `label` names the image in messages."""

    config: bytes
    layers: tuple[str, ...]
    open: _Open
    label: str = "the image"

    @property
    def id(self) -> str:
        """The image's ID: the digest of its configuration, which lists the digest of every layer."""
        return f"sha256:{hashlib.sha256(self.config).hexdigest()}"

    @property
    def digests(self) -> list[str]:
        """The digest of each uncompressed layer. Raises ValueError if they do not match the list of layers."""
        digests: list[str] = parse_metadata(self.config)["rootfs"].get("diff_ids", [])
        if len(digests) != len(self.layers):
            raise ValueError(
                f"the manifest lists {len(self.layers)} layers, but the configuration lists {len(digests)}"
            )
        return [_checked(digest) for digest in digests]

    def apply(self, tree: Tree, places: Iterable[int]) -> None:
        """Applies and verifies some layers, given by their places, and then finishes `tree`."""
        digests = self.digests
        for place in places:
            step = f"unpacking layer {place + 1} of {len(digests)} of {self.label}"
            with self.open(self.layers[place]) as stored:
                size = stored.seek(0, io.SEEK_END)
                stored.seek(0)
                if size >= _QUIET_BYTES_MAX:
                    _log.warning("%s (%d MB)", step, size / 1e6)
                with _decompressed(stored) as plain:
                    layer = _Hashed(plain, step)
                    try:
                        tree.apply(cast("IO[bytes]", layer))
                    except tarfile.ReadError:
                        if layer.size:  # Docker accepts a layer without any tar block
                            raise
                    if (found := layer.digest()) != digests[place]:
                        raise ValueError(f"the layer {self.layers[place]} has the digest {found}, not {digests[place]}")
        tree.finish()

    def write(self, stream: IO[bytes], tag: str) -> None:
        """Writes the image in the format that every version of `docker load` reads."""
        names = [f"{place}.tar" for place in range(len(self.layers))]
        manifest = json.dumps([{"Config": "config.json", "Layers": names, "RepoTags": [tag]}]).encode()
        with tarfile.open(fileobj=stream, mode="w|") as output:
            _add(output, "manifest.json", io.BytesIO(manifest))
            _add(output, "config.json", io.BytesIO(self.config))
            for name, layer in zip(names, self.layers, strict=True):
                with self.open(layer) as stored, _without_zstd(stored) as loadable:
                    _add(output, name, loadable)


@contextmanager
def opened(source: Path | IO[bytes], label: str, name: str = "") -> Iterator[Archive]:
    """Yields the image called `name` in an archive. If `name` is empty, the archive must hold exactly one image for
    this machine's platform, and that image is yielded.

    Raises `UsageError` if the archive is malformed, even if that is found inside the `with` block. `label` names the
    archive in the message.
    """
    try:
        with ExitStack() as stack:
            if isinstance(source, Path) and source.is_dir():
                open_file = _of_directory(source)
            else:
                file = stack.enter_context(_regular(source)) if isinstance(source, Path) else source
                open_file = _of_tar(stack.enter_context(_tar(file)))
            yield _image(open_file, name, label)
    except _OtherPlatform as offered:
        raise UsageError(
            f"{label} is for {offered}, but this machine needs {engines.NATIVE_PLATFORM}: build or pull the image with "
            f"`--platform {engines.NATIVE_PLATFORM}`, or replace it with the setting `images`"
        ) from None
    except _MALFORMED as problem:
        raise UsageError(f"{label} cannot be read as an image: {problem}") from None
    except _MISSHAPEN as problem:
        raise UsageError(f"{label} cannot be read as an image: its metadata is malformed ({problem!r})") from None


def _regular(path: Path) -> IO[bytes]:
    if not path.is_file():
        raise ValueError(f"there is no file {path}")
    return path.open("rb")


def _tar(file: IO[bytes]) -> tarfile.TarFile:
    try:
        return tarfile.open(fileobj=file)
    except tarfile.ReadError:
        raise ValueError("expected a tar file") from None


def _of_directory(directory: Path) -> _Open:
    def open_file(name: str) -> IO[bytes]:
        if not (directory / name).resolve().is_relative_to(directory.resolve()):
            raise ValueError(f"the file {name} is outside the image's directory")
        return _regular(directory / name)

    return open_file


def _of_tar(archive: tarfile.TarFile) -> _Open:
    entries = {entry.name.removeprefix("./"): entry for entry in archive}

    def open_file(name: str) -> IO[bytes]:
        if name not in entries or (file := archive.extractfile(entries[name])) is None:
            raise ValueError(f"the archive has no file {name}")
        return file

    return open_file


def _image(open_file: _Open, name: str, label: str) -> Archive:
    try:
        open_file("manifest.json").close()
    except ValueError:
        config, layers = _of_index(open_file, name)
    else:
        saved = parse_metadata(_read(open_file, "manifest.json"))
        chosen = _only([(one.get("repotags", []), one) for one in saved], name)
        config, layers = chosen["config"], chosen.get("layers", [])
    image = Archive(_read(open_file, config), tuple(layers), open_file, label)
    described = parse_metadata(image.config)
    if platform_in(described) != engines.NATIVE_PLATFORM:
        raise _OtherPlatform(platform_in(described))
    return image


def _of_index(open_file: _Open, name: str) -> tuple[str, list[str]]:
    """Returns the file names of the configuration and the layers of an image in an OCI layout."""
    found = parse_metadata(_read(open_file, "index.json"))
    for _ in range(INDEXES_MAX):
        fitting = [
            one for one in found["manifests"] if platform_in(one.get("platform") or {}) == engines.NATIVE_PLATFORM
        ]
        if found["manifests"] and not fitting:
            offered = {platform_in(one["platform"]) for one in found["manifests"]} - {_ATTESTATION}
            raise _OtherPlatform(", ".join(sorted(offered)))
        named = [
            ([text for key, text in (one.get("annotations") or {}).items() if key in _NAMES], one) for one in fitting
        ]
        found, name = parse_metadata(_read(open_file, _blob(_only(named, name)))), ""
        if "manifests" not in found:
            return _blob(found["config"]), [_blob(layer) for layer in found["layers"]]
    raise ValueError(f"the archive has more than {INDEXES_MAX} nested indexes")


def _only(images: list[tuple[list[str], Any]], name: str) -> Any:
    """Returns the image called `name`. If `name` is empty, returns the archive's only image."""
    matching = [image for names, image in images if not name or name in names or f"{name}:latest" in names]
    known = name_list(one for names, _ in images for one in names)
    if not matching:
        raise ValueError(f"the archive has no image {name or f'for {engines.NATIVE_PLATFORM}'}; it has: {known}")
    if not name and any(names for names, _ in images[1:]):
        raise ValueError(f"the archive has several images: append `:NAME` to its path, with one of {known}")
    return matching[0]


def _blob(descriptor: Mapping[str, Any]) -> str:
    return f"blobs/{_checked(descriptor['digest']).replace(':', '/')}"


def _checked(digest: str) -> str:
    if not DIGEST.fullmatch(digest):
        raise ValueError(f"{digest!r:.80} is not a SHA-256 digest")
    return digest


def _read(open_file: _Open, name: str) -> bytes:
    with open_file(name) as file:
        content = file.read(JSON_BYTES_MAX + 1)
    if len(content) > JSON_BYTES_MAX:
        raise ValueError(f"{name} is larger than {JSON_BYTES_MAX >> 20} MiB")
    return content


def _add(output: tarfile.TarFile, name: str, content: IO[bytes]) -> None:
    entry = tarfile.TarInfo(name)
    entry.size = content.seek(0, io.SEEK_END)
    content.seek(0)
    output.addfile(entry, content)


@contextmanager
def _without_zstd(stored: IO[bytes]) -> Iterator[IO[bytes]]:
    """Yields a layer in a form that Docker can load before version 23."""
    is_zstd = stored.read(len(_ZSTD)) == _ZSTD
    stored.seek(0)
    if not is_zstd:
        yield stored
        return
    with tempfile.TemporaryFile() as copy, _decompressed(stored) as plain:
        shutil.copyfileobj(plain, copy)
        yield copy


@contextmanager
def _decompressed(stored: IO[bytes]) -> Iterator[IO[bytes]]:
    magic = stored.read(len(_ZSTD))
    stored.seek(0)
    if magic.startswith(_GZIP):
        with gzip.GzipFile(fileobj=stored) as plain:
            yield cast("IO[bytes]", plain)
    elif magic == _ZSTD:
        with zstd.ZstdFile(stored) as plain:
            yield cast("IO[bytes]", plain)
    else:
        yield stored


class _Hashed:
    """A stream that computes the digest of everything that is read from it, and logs the progress of `step`."""

    def __init__(self, stream: IO[bytes], step: str) -> None:
        self.size = 0
        self._stream = stream
        self._step = step
        self._hash = hashlib.sha256()

    def read(self, size: int) -> bytes:
        data = self._stream.read(size)
        self._hash.update(data)
        self.size += len(data)
        if self.size % _PROGRESS_BYTES < len(data):
            _log.warning("%s: %d MB so far", self._step, self.size // _PROGRESS_BYTES * _PROGRESS_BYTES / 1e6)
        return data

    def digest(self) -> str:
        """Reads the rest of the stream, and returns the digest of all of it."""
        while self.read(1 << 20):
            pass
        return f"sha256:{self._hash.hexdigest()}"


# Parses the JSON of images as the engines do. Their decoder, Go's, ignores the case of a field's name.

_MAPS = ("labels", "volumes", "annotations")
"""The objects whose keys are data, not fields."""


def parse_metadata(content: bytes) -> Any:
    """Returns a document whose fields are in lower case, without those that are null. Raises ValueError."""
    return _folded(json.loads(content))


def platform_in(described: Mapping[str, str]) -> str:
    """Returns the platform in an image's configuration or index. What is not stated fits this machine."""
    return engines.platform_of(described.get("architecture") or arch.HOST_NAME, described.get("os") or "linux")


def _folded(value: object) -> object:
    if isinstance(value, list):
        return [_folded(item) for item in value]
    if isinstance(value, dict):
        fields = {name.lower(): item for name, item in value.items()}  # the last spelling counts
        return {name: item if name in _MAPS else _folded(item) for name, item in fields.items() if item is not None}
    return value
