"""Counters of page views in Redis, behind a pool of connections."""

import select
import socket
from collections import deque

import web

TIMEOUT_SECONDS = 1
POOL_SIZE = 8
FATAL_ERRORS = ConnectionError if web.BAD else Exception


class Connection:
    def __init__(self) -> None:
        self.socket = socket.create_connection(("redis", 6379), timeout=TIMEOUT_SECONDS)
        self.buffer = b""

    def is_clean(self) -> bool:
        """An idle connection with something to read was closed by Redis, or is out of step."""
        poller = select.poll()
        poller.register(self.socket, select.POLLIN)
        return not self.buffer and not poller.poll(0)

    def send(self, words: tuple[str, ...]) -> None:
        self.socket.sendall((f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)).encode())

    def line(self) -> str:
        while b"\r\n" not in self.buffer:
            received = self.socket.recv(65536)
            if not received:
                raise ConnectionError("Redis closed the connection")
            self.buffer += received
        line, _, self.buffer = self.buffer.partition(b"\r\n")
        return line.decode()

    def reply(self) -> int:
        """All replies are numbers. A counter that does not exist is 0."""
        line = self.line()
        if line[0] == ":":
            return int(line[1:])
        if line[0] == "$":
            return 0 if line == "$-1" else int(self.line())
        raise ConnectionError(f"Redis said {line}")


idle: deque[Connection] = deque()


def borrow() -> Connection:
    while True:
        try:
            connection = idle.pop()
        except IndexError:
            return Connection()
        if connection.is_clean():
            return connection
        connection.socket.close()


def redis(*words: str) -> int:
    connection = borrow()
    broken = False
    try:
        connection.send(words)
        return connection.reply()
    except FATAL_ERRORS:
        broken = True
        raise
    finally:
        if broken or len(idle) >= POOL_SIZE:
            connection.socket.close()
        else:
            idle.append(connection)


def application(method: str, path: list[str], body: bytes) -> tuple[int, object]:
    counter = f"views:{int(path[1])}"
    if method == "GET":
        return 200, {"views": redis("GET", counter)}
    return 200, {"views": redis("INCRBY", counter, str(int(body)))}


web.serve(application)
