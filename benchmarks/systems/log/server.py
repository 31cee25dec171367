"""server.py PORT FILE: sets in a log with one line of JSON for each element. Correct unless `BUG` names a bug."""

import json
import os
import sys
import threading
from collections import defaultdict
from pathlib import Path
from socketserver import StreamRequestHandler, ThreadingTCPServer

PORT, FILE, BUG = int(sys.argv[1]), Path(sys.argv[2]), os.environ.get("BUG", "")
log = os.open(FILE, os.O_WRONLY | os.O_CREAT | os.O_APPEND)
sets, lock = defaultdict(list), threading.Lock()


def recover():
    size = 0
    for line in FILE.read_bytes().splitlines(keepends=True):
        is_torn = not line.endswith(b"\n") or b"\0" in line
        if is_torn and BUG != "torn-record":  # it was never acknowledged
            break
        key, value = json.loads(line)
        sets[key].append(value)
        size += len(line)
    # After a failed sync, the last record may be only in the cache. Writing it again makes its pages dirty.
    with FILE.open("r+b") as file:
        kept = file.read(size)
        file.seek(start := kept.rfind(b"\n", 0, -1) + 1)
        file.write(kept[start:])
        file.truncate()
    os.fsync(log)
    os.fsync(os.open(FILE.parent, os.O_RDONLY))


def append(key, value):
    record = json.dumps([key, value]).encode() + b"\n"
    try:
        while record:
            written = os.write(log, record)
            record = b"" if BUG == "short-write" else record[written:]
        os.fdatasync(log)
    except OSError as error:
        print("cannot write:", error, flush=True)
        os._exit(1)
    sets[key].append(value)


class Handler(StreamRequestHandler):
    def handle(self):
        while request := self.rfile.readline().decode().split():
            headers = dict(line.lower().split(b":", 1) for line in iter(lambda: self.rfile.readline().strip(), b""))
            body = self.rfile.read(int(headers.get(b"content-length", 0)))
            method, key, _ = request
            with lock:
                reply = json.dumps(append(key, json.loads(body)["value"]) if method == "POST" else sets[key]).encode()
            self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(reply), reply))


recover()
ThreadingTCPServer.allow_reuse_address = True
ThreadingTCPServer.request_queue_size = 128
ThreadingTCPServer(("", PORT), Handler).serve_forever()
