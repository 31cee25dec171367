"""Counters in one file each. A request changes a counter while it holds that counter's TemporaryFileLock."""

import os
import tempfile
from pathlib import Path

import portalocker
import web


def load(file: Path) -> int:
    return int(file.read_text()) if file.exists() else 0


def sync_directory() -> None:
    directory = os.open(".", os.O_RDONLY)
    try:
        os.fsync(directory)
    finally:
        os.close(directory)


def store(file: Path, count: int) -> None:
    with tempfile.NamedTemporaryFile("w", dir=".", delete=False) as stream:
        stream.write(str(count))
        stream.flush()
        os.fsync(stream.fileno())
    Path(stream.name).replace(file)
    sync_directory()


def application(method: str, path: list[str], body: bytes) -> tuple[int, object]:
    file = Path(f"{int(path[1])}.count")
    lock = str(file.with_suffix(".lock"))
    with portalocker.TemporaryFileLock(lock, timeout=1, check_interval=0.01, fail_when_locked=False):
        count = load(file)
        if method == "POST":
            count += int(body)
            store(file, count)
    return 200, {"count": count}


sync_directory()
web.serve(application)
