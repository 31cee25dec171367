"""A key-value store over HTTP: the first node has the data, and the others forward requests to it.

python3 server.py ADDRESS PORT FIRST-ADDRESS LOG-FILE
"""

import os
import sys
from http.client import HTTPConnection, HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Lock

address, port, first, file = sys.argv[1:]
values: dict[str, str] = {}
lock = Lock()

if address == first:
    log = os.open(file, os.O_RDWR | os.O_APPEND | os.O_CREAT)
    for line in Path(file).read_text().splitlines():
        words = line.split()
        if len(words) == 3:  # skip records truncated by a crash
            values[words[0]] = words[1]


class Server(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        if address != first:
            self.forward(None)
            return
        with lock:
            value = values.get(self.path.removeprefix("/kv/"))
        self.reply(404 if value is None else 200, (value or "").encode())

    def do_PUT(self) -> None:
        length = int(self.headers["Content-Length"])
        value = self.rfile.read(length)
        if len(value) < length:  # the sender was killed in the middle of the request
            return
        if address != first:
            self.forward(value)
            return
        key = self.path.removeprefix("/kv/")
        with lock:
            record = f"\n{key} {value.decode()} .".encode()
            written = os.write(log, record)
            if written < len(record):
                raise OSError("the disk is full")
            os.fsync(log)  # To plant a bug, remove this line: a power loss then loses acknowledged writes.
            values[key] = value.decode()
        self.reply(200, b"")

    def forward(self, body: bytes | None) -> None:
        there = HTTPConnection(first, int(port))
        try:
            there.request(self.command, self.path, body)
            answer = there.getresponse()
            self.reply(answer.status, answer.read())
        except (OSError, HTTPException) as problem:
            self.reply(502, str(problem).encode())
        finally:
            there.close()

    def reply(self, status: int, body: bytes) -> None:
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: object) -> None:
        """Suppresses the per-request log line."""


ThreadingHTTPServer((address, int(port)), Server).serve_forever()
