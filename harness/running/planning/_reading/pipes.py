"""Documents that come from a pipe, as in `--plan <(cat plan.yaml)` or `--plan /dev/stdin`.

Several parts of a command read the same document, but a pipe yields its contents only once.
"""

from __future__ import annotations

import re
from pathlib import Path

_DESCRIPTOR = re.compile(r"/dev/stdin|/(?:dev|proc/[^/]+)/fd/\d+")

_contents: dict[tuple[int, int], bytes] = {}
"""What was read from each pipe, by its device and inode."""


def is_descriptor(path: Path | str) -> bool:
    """Returns whether a path names an open file of a process, and so says nothing about a directory or a format."""
    return _DESCRIPTOR.fullmatch(str(path)) is not None


def is_pipe(path: Path) -> bool:
    """Returns whether a path yields its contents only once. A terminal and a socket do too."""
    return path.is_fifo() or path.is_char_device() or path.is_socket()


def folder_of(path: Path | str) -> Path:
    """Returns the base of the relative paths in a document. For an open file, it is the working directory."""
    return Path.cwd() if is_descriptor(path) else Path(path).parent


def read_start(path: Path, size: int) -> bytes:
    """Returns the first `size` bytes of a file, or what the first call has read from a pipe. Raises `OSError`."""
    if not is_pipe(path):
        return _read(path, size)
    status = path.stat()
    identity = status.st_dev, status.st_ino
    if identity not in _contents:
        _contents[identity] = _read(path, size)
    return _contents[identity]


def _read(path: Path, size: int) -> bytes:
    with path.open("rb") as file:
        if file.seekable():  # on macOS, /dev/stdin shares its position with standard input
            file.seek(0)
        return file.read(size)
