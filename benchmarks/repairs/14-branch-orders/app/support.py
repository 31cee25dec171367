"""A durable journal, and JSON over HTTP."""

import json
import logging
import os
from http.client import HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.request import urlopen

NETWORK_ERRORS = (OSError, HTTPException, ValueError)


class Journal:
    """A list of JSON records on disk. The caller serializes the appends."""

    def __init__(self, name):
        path = Path(os.environ["DATA"], name)
        self.records = []
        for line in path.read_bytes().split(b"\n")[:-1] if path.exists() else []:
            try:
                self.records.append(json.loads(line.decode()))
            except ValueError:
                break
        fresh = path.with_suffix(".new")
        self.file = fresh.open("w")
        self._write(self.records)
        fresh.replace(path)
        directory = os.open(path.parent, os.O_RDONLY)
        os.fsync(directory)
        os.close(directory)

    def append(self, *records):
        self._write(records)
        self.records.extend(records)

    def _write(self, records):
        try:
            self.file.writelines(json.dumps(record) + "\n" for record in records)
            self.file.flush()
            os.fsync(self.file.fileno())
        except OSError as error:
            logging.critical("cannot write the journal: %s", error)
            os._exit(1)


def fetch(address, path, method="GET"):
    with urlopen(f"http://{address}{path}", b"" if method == "POST" else None, timeout=2) as response:
        return json.load(response)


def serve(route):
    """Answers each request with the status and the value of route(method, *segments of the path)."""

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        wbufsize = -1

        def do_GET(self):
            try:
                status, value = route(self.command, *self.path.strip("/").split("/"))
            except NETWORK_ERRORS as error:
                status, value = 502, {"error": str(error)}
            body = json.dumps(value).encode()
            self.send_response_only(status)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def do_POST(self):
            self.do_GET()

    ThreadingHTTPServer.request_queue_size = 128
    ThreadingHTTPServer((os.environ["ADDRESS"], int(os.environ["PORT"])), Handler).serve_forever()
