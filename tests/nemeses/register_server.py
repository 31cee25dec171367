"""A register server with one defect for each argument. Without an argument, it is correct.

- `expiry`: values expire after 30 days of wall-clock time.
- `ordering`: a write is ignored if its wall-clock time is before that of the stored value.
- `watchdog`: the server takes a long gap between two requests for a restart, and forgets its values.
- `page`: only the first 4096 bytes of a value are stored.
"""

import sys
import time
from http.server import BaseHTTPRequestHandler, HTTPServer

DEFECT = sys.argv[-1]
values: dict[str, tuple[float, bytes]] = {}


class Handler(BaseHTTPRequestHandler):
    last = 0.0

    def do_GET(self) -> None:
        written, value = values.get(self.path, (0, b"null"))
        self.answer(b"null" if DEFECT == "expiry" and time.time() - written > 30 * 86_400 else value)

    def do_PUT(self) -> None:
        value = self.rfile.read(int(self.headers["Content-Length"]))
        if DEFECT != "ordering" or time.time() >= values.get(self.path, (0,))[0]:
            values[self.path] = time.time(), value[:4096] if DEFECT == "page" else value
        self.answer(b"")

    def answer(self, body: bytes) -> None:
        if DEFECT == "watchdog" and Handler.last and time.monotonic() - Handler.last > 0.9:
            values.clear()
        Handler.last = time.monotonic()
        self.wfile.write(b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))


if __name__ == "__main__":
    HTTPServer(("", 8080), Handler).serve_forever()
