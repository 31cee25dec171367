"""Runs real servers on loopback, for the reproductions that need no simulator. It uses only the standard library."""

from __future__ import annotations

import socket
import subprocess
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

HOST = "127.0.0.1"

PATIENCE_S = 60
"""The limit of every wait. It only turns a hang into an error."""


def free_port() -> int:
    with socket.create_server((HOST, 0)) as listener:
        return listener.getsockname()[1]


def wait_until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + PATIENCE_S
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited for {PATIENCE_S} s")
        time.sleep(0.05)


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((HOST, port)) == 0


@contextmanager
def running(command: Sequence[object], port: int, **options: Any) -> Iterator[subprocess.Popen[bytes]]:
    """Starts a server, and waits until it listens or exits. The end of the block sends it SIGKILL."""
    options = {"stdout": subprocess.DEVNULL, "stderr": subprocess.STDOUT, **options}
    with subprocess.Popen(list(map(str, command)), **options) as server:
        try:
            wait_until(lambda: server.poll() is not None or is_listening(port))
            yield server
        finally:
            server.kill()


@contextmanager
def mounted(image: Path) -> Iterator[Path]:
    """Mounts the image of a file system on the directory `disk` beside it. That needs root."""
    disk = image.with_name("disk")
    disk.mkdir(exist_ok=True)
    subprocess.run(["mount", "-o", "loop", image, disk], check=True)
    try:
        yield disk
    finally:
        subprocess.run(["umount", disk], check=True)


def terminated_after(calls: str, file: Path) -> list[str]:
    """Returns the prefix of a command that gets SIGTERM when one of these system calls on the file returns."""
    injection = ["-e", f"trace={calls}", "-e", f"inject={calls}:signal=TERM"]
    return ["strace", "--daemonize", "--follow-forks", "--trace-path", str(file), *injection]


def request(
    port: int, method: str, path: str, body: str | None = None, headers: Mapping[str, str] | None = None
) -> tuple[int, str]:
    """Sends an HTTP request, and returns the status and the body of the response."""
    with closing(HTTPConnection(HOST, port, timeout=PATIENCE_S)) as connection:
        connection.request(method, path, body, headers or {})
        response = connection.getresponse()
        return response.status, response.read().decode()
