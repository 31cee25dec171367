"""HTTP front for the user profiles that are kept in Redis."""

import json
import socket
from contextlib import contextmanager

from web import serve

TIMEOUT = 0.8
idle = []


class Connection:
    def __init__(self):
        self.socket = socket.create_connection(("redis", 6379), TIMEOUT)
        self.buffer = b""

    def receive(self):
        chunk = self.socket.recv(65536)
        if not chunk:
            raise ConnectionResetError("redis closed the connection")
        self.buffer += chunk

    def command(self, *words):
        parts = [b"$%d\r\n%s\r\n" % (len(word), word) for word in map(str.encode, words)]
        self.socket.sendall(b"*%d\r\n" % len(parts) + b"".join(parts))
        while b"\r\n" not in self.buffer:
            self.receive()
        line, self.buffer = self.buffer.split(b"\r\n", 1)
        if line.startswith(b"-"):
            raise OSError(line[1:].decode())
        if not line.startswith(b"$") or line == b"$-1":
            return None
        size = int(line[1:])
        while len(self.buffer) < size + 2:
            self.receive()
        data, self.buffer = self.buffer[:size], self.buffer[size + 2 :]
        return data.decode()


@contextmanager
def redis():
    try:
        connection = idle.pop()
    except IndexError:
        connection = Connection()
    try:
        yield connection
    except ConnectionError:
        connection.socket.close()
        connection = None
        raise
    finally:
        if connection:
            idle.append(connection)


def load(user):
    try:
        with redis() as connection:
            text = connection.command("GET", f"profile:{user}")
    except OSError as error:
        print(f"cannot load profile {user}: {error}", flush=True)
        raise
    return json.loads(text) if text else {"value": None}


def save(user, profile):
    try:
        with redis() as connection:
            connection.command("SET", f"profile:{user}", json.dumps(profile))
    except OSError as error:
        print(f"cannot save profile {user}: {error}", flush=True)
        raise


serve({"GET /profiles": load, "PUT /profiles": save})
