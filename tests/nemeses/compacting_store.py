"""compacting_store.py PORT DIRECTORY: sets in a log, which a snapshot replaces after every 40 records.

With `BUG=early-truncate`, the log is emptied before the snapshot has its name. With `BUG=version-in-place`, the first
start writes a file that a crash can leave empty. `WARM_UP_S` is the time after a start in which requests are refused.
"""

import json
import os
import sys
import threading
import time
from pathlib import Path
from socketserver import StreamRequestHandler, ThreadingTCPServer

os.chdir(sys.argv[2])
READY_AT = time.monotonic() + float(os.environ["WARM_UP_S"])
if os.environ["BUG"] == "version-in-place":
    if not Path("version").exists():
        Path("version").write_text("1")
    int(Path("version").read_text())
log, directory = os.open("log", os.O_WRONLY | os.O_CREAT | os.O_APPEND), os.open(".", os.O_RDONLY)
lock = threading.Lock()


def recover():
    records = json.loads(Path("snapshot").read_text()) if Path("snapshot").exists() else []
    size = 0
    for line in Path("log").read_bytes().splitlines(keepends=True):
        if not line.endswith(b"\n") or b"\0" in line:
            break
        records.append(json.loads(line))
        size += len(line)
    os.ftruncate(log, size)
    os.fsync(log)
    os.fsync(directory)
    return dict.fromkeys(map(tuple, records))


def compact():
    for part in (b"compac", b"ting now\n"):
        os.write(1, part)
    with Path(f"next-{len(elements)}").open("w") as file:
        json.dump(list(elements), file)
        file.flush()
        os.fsync(file)
    if os.environ["BUG"] == "early-truncate":
        os.ftruncate(log, 0)
    Path(file.name).rename("snapshot")
    os.fsync(directory)
    os.ftruncate(log, 0)
    os.fsync(log)
    os.write(1, b"compacted\n")


def add(key, value):
    record = json.dumps([key, value]).encode() + b"\n"
    try:
        while record:
            record = record[os.write(log, record) :]
        os.fsync(log)
        elements[key, value] = None
        if len(elements) % 40 == 0:
            compact()
    except OSError:
        os._exit(1)


def answer(method, key, body):
    if time.monotonic() < READY_AT:
        return 503, None
    if method == "POST":
        return 200, add(key, json.loads(body)["value"])
    return 200, [value for owner, value in elements if owner == key]


class Handler(StreamRequestHandler):
    def handle(self):
        while request := self.rfile.readline().decode().split():
            headers = dict(line.lower().split(b":", 1) for line in iter(lambda: self.rfile.readline().strip(), b""))
            body = self.rfile.read(int(headers.get(b"content-length", 0)))
            with lock:
                status, result = answer(*request[:2], body)
            reply = json.dumps(result).encode()
            self.wfile.write(b"HTTP/1.1 %d -\r\nContent-Length: %d\r\n\r\n%s" % (status, len(reply), reply))


elements = recover()
ThreadingTCPServer.allow_reuse_address = True
ThreadingTCPServer.request_queue_size = 128
ThreadingTCPServer(("", int(sys.argv[1])), Handler).serve_forever()
