"""Starts and stops client programs. The calling process must be in a network namespace from which the nodes are
reachable."""

from __future__ import annotations

import os
import signal
import socket
import subprocess
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from splitbrain.harness.contracts.errors import ClusterError

FOLDER = "clients"
"""The name of the clients' log directory, which is next to the nodes' log directories."""


def ending_with_this_process(argv: Sequence[str]) -> list[str]:
    """Wraps a command line so that the kernel kills the program when the calling process exits.

    The wrapper first requests this behavior from the kernel. If the calling process has already exited by then, the
    wrapper does not start the program.
    """
    started_in_time = '[ "$PPID" = "$1" ] && shift && exec "$@"'
    return ["setpriv", "--pdeathsig", "KILL", "sh", "-c", started_in_time, "sh", str(os.getpid()), *argv]


class ClientPrograms:
    """The running client programs. They start in the directory `logs`, and write standard error to `clients.log`."""

    def __init__(self, logs: Path, environment: Mapping[str, str]) -> None:
        self._logs = logs
        self._environment = environment
        self._running: dict[str, subprocess.Popen[bytes]] = {}

    def start(self, name: str, argv: Sequence[str]) -> socket.socket:
        """Starts a client, and returns a socket connected to its standard input and output. Raises `ClusterError`."""
        ours, theirs = socket.socketpair()
        try:
            self._logs.mkdir(parents=True, exist_ok=True)
            with theirs, (self._logs / "clients.log").open("ab") as log:
                self._running[name] = subprocess.Popen(
                    list(argv),
                    env=self._environment,
                    cwd=self._logs,
                    stdin=theirs.fileno(),
                    stdout=theirs.fileno(),
                    stderr=log,
                    start_new_session=True,
                )
        except OSError as problem:
            ours.close()
            raise ClusterError(f"cannot start the client program {argv[0]}: {problem.strerror}") from problem
        ours.setblocking(False)
        return ours

    def end(self, name: str) -> None:
        """Kills a client and its process group."""
        if process := self._running.pop(name, None):
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()

    def end_all(self) -> None:
        for name in list(self._running):
            self.end(name)
