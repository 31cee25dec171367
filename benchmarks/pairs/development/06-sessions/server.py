"""Sessions in Redis, behind web servers that each have a pool of connections."""

import socket

from web import BAD, serve

TIMEOUT_SECONDS = 3
POOL_SIZE = 8


class Connection:
    def __init__(self):
        self.socket = socket.create_connection(("redis", 6379), timeout=TIMEOUT_SECONDS)
        self.received = b""

    def send(self, words):
        encoded = [word.encode() for word in words]
        self.socket.sendall(b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(w), w) for w in encoded))

    def receive_more(self):
        data = self.socket.recv(65536)
        if not data:
            raise ConnectionError("Redis closed the connection")
        self.received += data

    def reply(self):
        while b"\r\n" not in self.received:
            self.receive_more()
        line, self.received = self.received.split(b"\r\n", 1)
        if line.startswith(b"-"):
            raise ConnectionError(line.decode())
        if not line.startswith(b"$"):
            return line[1:].decode()
        size = int(line[1:])
        if size < 0:
            return None
        while len(self.received) < size + 2:
            self.receive_more()
        value, self.received = self.received[:size], self.received[size + 2 :]
        return value.decode()


idle = []


def release(connection):
    if len(idle) < POOL_SIZE:
        idle.append(connection)
    else:
        connection.socket.close()


def redis(*words):
    try:
        connection = idle.pop()
    except IndexError:
        connection = Connection()
    try:
        connection.send(words)
        result = connection.reply()
    except OSError as error:
        if BAD and isinstance(error, TimeoutError):  # The bug: the reply may still arrive, for the next borrower.
            release(connection)
        else:
            connection.socket.close()
        raise
    release(connection)
    return result


def load(session, _body):
    value = redis("GET", f"session:{session}")
    return (404, "") if value is None else (200, value)


def save(session, body):
    redis("SET", f"session:{session}", body)
    return 200, ""


serve({"GET /sessions": load, "PUT /sessions": save})
