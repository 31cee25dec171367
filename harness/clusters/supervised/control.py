"""The control connection from the harness to the supervisor. Each request and response is one JSON line."""

from __future__ import annotations

import json
import socket
from typing import Any

from splitbrain.harness.clusters.supervised._subscription import Subscription
from splitbrain.harness.contracts.errors import ClusterError

ADDRESS = ("10.0.0.254", 1)
"""The supervisor's address, which exists only inside the simulation."""


class Control:
    """A connection to the supervisor, opened by the first request. Requests block, but take no virtual time."""

    def __init__(self, address: tuple[str, int] = ADDRESS) -> None:
        self._address = address
        self._socket: socket.socket | None = None
        self._line: Any = None
        self.subscription = Subscription(address)

    def ask(self, do: str, **fields: Any) -> Any:
        """Sends the command `do` to the supervisor and returns the result. Raises `ClusterError` on failure."""
        try:
            if self._socket is None:
                self._socket = socket.create_connection(self._address)
                self._line = self._socket.makefile("rwb")
            self._line.write(json.dumps({"do": do, **fields}).encode() + b"\n")
            self._line.flush()
            answer = json.loads(self._line.readline())
        except (OSError, ValueError) as problem:
            raise ClusterError(f"the supervisor of the simulation did not respond: {problem}") from problem
        if "error" in answer:
            raise ClusterError(f"the simulator refused to {do}: {answer['error']}")
        return answer.get("ok")

    def close(self) -> None:
        """Closes the connection. The next request reopens it."""
        self.subscription.close()
        if self._socket is not None:
            self._line.close()
            self._socket.close()
            self._socket = None
