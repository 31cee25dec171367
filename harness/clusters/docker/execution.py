"""Runs a program in a running container through the Docker engine's exec API. The container needs no shell."""

from __future__ import annotations

import socket
import threading
import time
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

from splitbrain.harness.clusters.docker import engine
from splitbrain.harness.clusters.linux import processes
from splitbrain.harness.contracts.errors import ClusterError
from splitbrain.harness.contracts.system import NOT_FOUND

if TYPE_CHECKING:
    from docker import APIClient

POLL_S = 0.005

DRAIN_S = 3.0
"""The time to wait for more output after a program exits. One of its child processes may keep the pipe open."""

_HEADER_BYTES = 8


class Execution:
    """A program started in a container. `pid` is its process ID on this machine, or 0 if it could not be executed.

    `request` holds the arguments of the client library's `exec_create`. Standard output and standard error are appended
    to the file `output`, or discarded if that is None. Raises `ClusterError` and the client library's errors.
    """

    def __init__(self, client: APIClient, container: str, request: Mapping[str, Any], output: Path | None) -> None:
        self._client = client
        self._id = client.exec_create(container, stdout=bool(output), stderr=bool(output), **request)["Id"]
        self._status: int | None = None
        self._copying: threading.Thread | None = None
        if output is None:
            client.exec_start(self._id, detach=True)
        else:
            try:
                connection = engine.upgraded(client, f"/exec/{self._id}/start", {"Detach": False, "Tty": False})
            except OSError as problem:
                raise ClusterError(f"cannot start a program in the container {container}: {problem}") from problem
            self._copying = threading.Thread(target=_copy, args=(connection, output), daemon=True)
            self._copying.start()
        self.pid = int(self._state_with("Pid")["Pid"])

    def status(self) -> int | None:
        """Returns the exit status once the output is complete, or None while the program runs. Raises
        `ClusterError`."""
        if self._status is None and not (self.pid and processes.alive(self.pid)):
            with engine.explained("reading the exit status of a program"):
                self._status = int(self._state_with("ExitCode")["ExitCode"]) if self.pid else NOT_FOUND
            if self._copying:
                self._copying.join(DRAIN_S)
        return self._status

    def _state_with(self, field: str) -> Mapping[str, Any]:
        """Polls `exec_inspect` until `field` is set or the program has exited, and returns the last response."""
        deadline = time.monotonic() + engine.TIMEOUT_S
        while time.monotonic() < deadline:
            state: Mapping[str, Any] = self._client.exec_inspect(self._id)
            if state[field] or state["ExitCode"] is not None:
                return state
            time.sleep(POLL_S)
        raise ClusterError(f"the Docker engine did not report the {field} of a program within {engine.TIMEOUT_S} s")


def _copy(connection: socket.socket, output: Path) -> None:
    """Copies the program's output until the program or its container ends.

    The output arrives in frames. The last four bytes of a frame's header hold the frame's size.
    """
    connection.settimeout(None)
    with suppress(OSError), connection, connection.makefile("rb") as frames, output.open("ab", buffering=0) as file:
        while len(header := frames.read(_HEADER_BYTES)) == _HEADER_BYTES:
            file.write(frames.read(int.from_bytes(header[4:], "big")))
