"""The test's end of the connection to the harness (`harness.running.execution._loads.scenario.protocol`)."""

from __future__ import annotations

import os
import socket
import threading
from collections.abc import Callable
from itertools import count
from json import dumps, loads  # bound now, so that a test may mock the module's functions
from queue import SimpleQueue
from typing import Any

from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.running.execution._loads.scenario.protocol import ERRORS


class Connection:
    """Takes over the socket on standard input and output, which the test may then use as it likes."""

    def __init__(self) -> None:
        self._socket = socket.socket(fileno=os.dup(0))
        self._lines = self._socket.makefile("rb")
        with open(os.devnull, "rb") as nothing:  # noqa: PTH123
            os.dup2(nothing.fileno(), 0)
        os.dup2(2, 1)
        self._pid = os.getpid()
        self._ids = count(1)
        self._sending = threading.Lock()
        self._answers: dict[int, SimpleQueue[dict[str, Any]]] = {}
        self.greeting: dict[str, Any] = loads(self._lines.readline())

    def listen(self, on_interrupt: Callable[[str], None]) -> None:
        threading.Thread(target=self._receive, args=(on_interrupt,), name="splitbrain", daemon=True).start()

    def call(self, name: str, /, **arguments: Any) -> Any:
        """Has the harness do something, and returns the result. Any thread may call this."""
        __tracebackhide__ = True
        if os.getpid() != self._pid:
            raise UsageError("`system` works in the threads of a test, but not in a process that the test has forked")
        id = next(self._ids)
        try:
            line = dumps({"id": id, "call": name, "arguments": arguments})
        except (TypeError, ValueError) as problem:
            raise UsageError(f"`system` takes only values that a plan could hold, such as lists: {problem}") from None
        self._answers[id] = answers = SimpleQueue[dict[str, Any]]()
        with self._sending:
            self._socket.sendall(line.encode() + b"\n")
        answer = answers.get()
        if "error" in answer:
            raise ERRORS[answer["error"]](answer["text"])
        return answer["result"]

    def close(self) -> None:
        """Tells the harness that the test is over, even if a forked process still has the socket."""
        self._socket.shutdown(socket.SHUT_WR)

    def _receive(self, on_interrupt: Callable[[str], None]) -> None:
        try:
            for message in map(loads, self._lines):
                if "interrupt" in message:
                    on_interrupt(message["interrupt"])
                else:
                    self._answers.pop(message["id"]).put(message)
        finally:
            os._exit(1)  # the harness has gone
