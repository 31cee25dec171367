"""A key-value store with a protocol of lines. It stands in for your server.

python3 server.py ADDRESS PORT LOG-FILE

`SET KEY VALUE` is answered with `STORED`, and `GET KEY` with `FOUND VALUE` or `MISSING`.
"""

import os
import sys
from pathlib import Path
from socketserver import StreamRequestHandler, ThreadingTCPServer
from threading import Lock

address, port, file = sys.argv[1:]
values: dict[str, str] = {}
lock = Lock()

log = os.open(file, os.O_RDWR | os.O_APPEND | os.O_CREAT)
os.fdatasync(log)  # a killed server may have left a record unsynced
for line in Path(file).read_text().splitlines():
    match line.split():
        case [key, value, "."]:  # a record that a crash has cut off lacks its dot
            values[key] = value


def save(key: str, value: str) -> None:
    record = f"\n{key} {value} .".encode()
    if os.write(log, record) < len(record):
        raise OSError("the disk is full")
    os.fsync(log)  # To plant a bug, remove this line: a power loss then loses acknowledged writes.
    values[key] = value


def answer(request: str) -> str:
    match request.split():
        case ["SET", key, value]:
            save(key, value)
            return "STORED"
        case ["GET", key]:
            return f"FOUND {values[key]}" if key in values else "MISSING"
    return "UNKNOWN-COMMAND"


class Connection(StreamRequestHandler):
    def handle(self) -> None:
        while (request := self.rfile.readline()).endswith(b"\n"):
            with lock:
                reply = answer(request.decode())
            self.wfile.write(f"{reply}\r\n".encode())


ThreadingTCPServer.allow_reuse_address = True
ThreadingTCPServer.request_queue_size = 128
ThreadingTCPServer((address, int(port)), Connection).serve_forever()
