"""The client programs of a `docker` cluster, which run on the host.

Once the cluster's network is removed, packets for a node follow the host's default route. No descendant of a client may
live that long, so each client runs below a `_keeper`.
"""

from __future__ import annotations

import os
import socket
import subprocess
import sys
from collections.abc import Sequence

from splitbrain.harness.clusters.docker import _keeper
from splitbrain.harness.clusters.linux.client_programs import ClientPrograms

_END_TIMEOUT_S = 20.0
"""The time that a keeper gets. It needs milliseconds, unless a process is stuck in the kernel."""


class KeptPrograms(ClientPrograms):
    """Client programs that end with all their descendants, at the latest when the thread that started them exits."""

    def start(self, name: str, argv: Sequence[str]) -> socket.socket:
        return super().start(name, [sys.executable, "-I", "-S", _keeper.__file__, str(os.getpid()), *argv])

    def end(self, name: str) -> None:
        """Kills a client and its descendants, and waits until they are dead."""
        if keeper := self._running.get(name):
            keeper.terminate()
            try:
                keeper.wait(_END_TIMEOUT_S)
            except subprocess.TimeoutExpired:
                super().end(name)
            self._running.pop(name, None)
