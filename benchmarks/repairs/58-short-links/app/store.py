"""A key-value server. Each request and each reply is one line of JSON."""

import json
import logging
import os
from socketserver import StreamRequestHandler, ThreadingTCPServer

from database import Database

database = Database("store.db", "CREATE TABLE IF NOT EXISTS items (key TEXT PRIMARY KEY, value TEXT NOT NULL);")


def get(key):
    rows = database.query("SELECT value FROM items WHERE key = ?", key)
    return json.loads(rows[0][0]) if rows else None


def put(key, value):
    with database.transaction() as connection:
        connection.execute("REPLACE INTO items VALUES (?, ?)", (key, json.dumps(value)))


COMMANDS = {"get": get, "put": put}


class Session(StreamRequestHandler):
    def handle(self):
        try:
            while (line := self.rfile.readline()).endswith(b"\n"):
                command, *arguments = json.loads(line)
                self.wfile.write(json.dumps(COMMANDS[command](*arguments)).encode() + b"\n")
        except Exception as error:
            logging.warning("closing the connection of %s: %r", self.client_address[0], error)


class Server(ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True
    request_queue_size = 128


logging.basicConfig(level=logging.INFO)
logging.info("store starting")
Server((os.environ["ADDRESS"], 7000), Session).serve_forever()
