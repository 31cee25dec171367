"""Offers GET and PUT /KEY on a FileStorage, and packs it every two seconds."""

import os
import threading
import time
from http.server import BaseHTTPRequestHandler, HTTPServer

import ZODB

database = ZODB.DB("Data.fs")


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        with database.transaction() as connection:
            value = connection.root().get(self.path)
        self.answer(404 if value is None else 200, value or b"")

    def do_PUT(self):
        value = self.rfile.read(int(self.headers["Content-Length"]))
        with database.transaction() as connection:
            connection.root()[self.path] = value
        self.answer(200, b"")

    def answer(self, status, body):
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


def keep_packing():
    while True:
        time.sleep(2)
        database.pack()


threading.Thread(target=keep_packing, daemon=True).start()
HTTPServer((os.environ["ADDRESS"], int(os.environ["PORT"])), Handler).serve_forever()
