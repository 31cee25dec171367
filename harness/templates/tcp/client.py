"""A client for a server with its own protocol. Each test client gets one instance, with one method per operation.

If your server has a client library, connect with it in `__init__`, call it in the operations, and delete `ask`.
Install the library beside splitbrain, and turn off its retries: a request that is sent twice can take effect twice.

A method's return value is the result of its operation. An exception means that the operation may or may not have
happened, and splitbrain then connects again. Raise `splitbrain.Failed` only if it certainly did not happen.
splitbrain limits the time of each operation, so the client needs no timeout.
"""

import json
import socket
from typing import Any


class Client:
    def __init__(self, host: str, port: int) -> None:
        self.socket = socket.create_connection((host, port))
        self.replies = self.socket.makefile("rb")

    def write(self, key: int, value: Any) -> None:
        self.ask(f"SET {key} {json.dumps(value)}", "STORED")

    def read(self, key: int) -> Any:
        words = self.ask(f"GET {key}", "FOUND", "MISSING")
        return json.loads(words[1]) if words[0] == "FOUND" else None

    def close(self) -> None:
        self.replies.close()
        self.socket.close()

    def ask(self, request: str, *expected: str) -> list[str]:
        """Sends a request, and returns the words of the reply, which must begin with one of the expected words."""
        self.socket.sendall(f"{request}\r\n".encode())
        reply = self.replies.readline()
        if not reply.endswith(b"\n"):
            raise ConnectionError("the connection ended before the reply was complete")
        words = reply.decode().split()
        if not words or words[0] not in expected:
            raise ValueError(f"the server answered {reply!r} to {request!r}")
        return words
