"""The handle through which a cluster starts a node's tracer and sends it requests."""

from __future__ import annotations

import json
import os
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import splitbrain
from splitbrain.harness.contracts.errors import ClusterError

_TIMEOUT_S = 60.0


class TracerHandle:
    """A running tracer. Any thread may call the methods, which block and raise `ClusterError`.

    The tracer is a process of its own, so that a node never waits for the controller's interpreter lock.
    """

    def __init__(self) -> None:
        self._started_s = time.monotonic()
        self._lock = threading.Lock()
        self._socket, theirs = socket.socketpair()
        self._socket.settimeout(_TIMEOUT_S)
        self._replies = self._socket.makefile("rb")
        with theirs:
            self._process = subprocess.Popen(
                [sys.executable, "-S", "-P", "-m", __name__.rpartition(".")[0]],
                stdin=theirs.fileno(),
                stdout=theirs.fileno(),
                stderr=subprocess.PIPE,
                env={**os.environ, "PYTHONPATH": str(Path(splitbrain.__file__).parent.parent)},
                start_new_session=True,  # Ctrl-C must not end the nodes before the run has collected their state
            )
        self._failure = ""

    def adopt(self, pids: Sequence[int]) -> bool:
        """Puts processes and their future children on the node's clock. Returns whether any of them was new."""
        return bool(self._ask("adopt", pids))

    def set(self, offset_ns: int | None, ppm: int = 0) -> str:
        """Sets the clock's offset, unless that is None, and its drift.

        If the clock is true and a process cannot follow it, changes nothing and returns the reason.
        """
        return str(self._ask("set", offset_ns, ppm))

    def read(self, pids: Sequence[int]) -> dict[int, int]:
        """Returns the offset in the memory of each of the processes that is patched, all for the same instant."""
        return dict(self._ask("read", pids))

    def flaws(self) -> dict[str, float]:
        """See `harness.contracts._abilities.clocks.ImitatedClocks`."""
        try:
            return dict(self._ask("flaws"))
        except ClusterError as failure:
            return {str(failure): time.monotonic() - self._started_s}  # its record of earlier flaws is lost

    def close(self) -> None:
        """Ends the tracer, which kills the traced processes. Idempotent."""
        self._process.kill()
        with self._lock:
            self._end("it was closed")

    def _ask(self, method: str, *arguments: Any) -> Any:
        with self._lock:
            try:
                self._socket.sendall(json.dumps([method, *arguments]).encode() + b"\n")
                return json.loads(self._replies.readline())
            except (OSError, ValueError) as problem:
                self._end("it did not answer")
                raise ClusterError(f"the node's programs ended with its clock tracer: {self._failure}") from problem

    def _end(self, why: str) -> None:
        if self._failure:
            return
        self._process.kill()
        _, errors = self._process.communicate()
        self._failure = errors.decode(errors="replace").strip().rpartition("\n")[2] or why
        self._replies.close()
        self._socket.close()
