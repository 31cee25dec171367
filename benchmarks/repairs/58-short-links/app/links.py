"""Maps short links to their destinations, which are kept in the store."""

import json
import logging
import socket
from threading import Lock

from web import HttpError, serve

STORE = ("store", 7000)
TIMEOUT = 0.5
IDLE_MAX = 8


class Connection:
    def __init__(self):
        self.socket = socket.create_connection(STORE, TIMEOUT)
        self.received = b""

    def execute(self, command):
        self.socket.sendall(json.dumps(command).encode() + b"\n")
        while b"\n" not in self.received:
            if not (data := self.socket.recv(65536)):
                raise ConnectionError("the store closed the connection")
            self.received += data
        line, _, self.received = self.received.partition(b"\n")
        return json.loads(line)


class Pool:
    def __init__(self):
        self.lock = Lock()
        self.idle = []

    def take(self):
        with self.lock:
            if self.idle:
                return self.idle.pop()
        return Connection()

    def give_back(self, connection):
        with self.lock:
            if len(self.idle) < IDLE_MAX:
                self.idle.append(connection)
            else:
                connection.socket.close()

    def discard(self, broken):
        """Closes the idle connections too, which are unlikely to be better."""
        with self.lock:
            for connection in (broken, *self.idle):
                connection.socket.close()
            self.idle.clear()

    def execute(self, *command):
        connection = self.take()
        try:
            result = connection.execute(command)
        except TimeoutError:
            self.give_back(connection)
            raise
        except OSError:
            self.discard(connection)
            raise
        self.give_back(connection)
        return result


pool = Pool()


def resolve(link):
    if (destination := pool.execute("get", f"link:{link}")) is None:
        raise HttpError(404, "no such link")
    return destination


def point(link, body):
    pool.execute("put", f"link:{link}", body["value"])


logging.basicConfig(level=logging.INFO)
logging.info("links starting, with the store at %s:%d", *STORE)
serve({"GET /links": resolve, "PUT /links": point})
