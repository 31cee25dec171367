"""A small Redis client with a pool of connections."""

import socket
from collections import deque

TIMEOUT_SECONDS = 0.5


class RedisError(Exception):
    pass


class Connection:
    def __init__(self, address):
        self.socket = socket.create_connection(address, TIMEOUT_SECONDS)
        self.buffer = b""
        self.closed = False

    def close(self):
        self.closed = True
        self.socket.close()

    def read_line(self):
        while b"\r\n" not in self.buffer:
            data = self.socket.recv(4096)
            if not data:
                raise ConnectionResetError("Redis closed the connection")
            self.buffer += data
        line, self.buffer = self.buffer.split(b"\r\n", 1)
        return line.decode()

    def call(self, *words):
        """Sends a command whose words and reply are single lines of ASCII."""
        request = f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)
        self.socket.sendall(request.encode())
        line = self.read_line()
        if line.startswith("-"):
            raise RedisError(line[1:])
        if line.startswith("$"):
            return None if line == "$-1" else self.read_line()
        return line[1:]


class Pool:
    def __init__(self, host, port):
        self.address = (host, port)
        self.idle = deque()

    def take(self):
        try:
            return self.idle.pop()
        except IndexError:
            return Connection(self.address)

    def call(self, *words):
        connection = self.take()
        try:
            return connection.call(*words)
        except ConnectionError:
            connection.close()
            raise
        finally:
            if not connection.closed:
                self.idle.append(connection)
