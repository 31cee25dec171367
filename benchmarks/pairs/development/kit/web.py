"""The HTTP server that the Python programs share."""

import logging
import os
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

BAD = os.environ.get("TWIN") == "bad"

logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s %(message)s")


def serve(routes):
    """Serve routes such as "GET /users": functions from the rest of the path and the body to a status and a text."""

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        wbufsize = -1

        def answer(self):
            size = int(self.headers.get("Content-Length", 0))
            body = self.rfile.read(size)
            resource, _, key = self.path.rpartition("/")
            route = routes.get(f"{self.command} {resource}")
            if route is None or len(body) != size or (self.command != "GET" and not body):
                status, text = 400, ""
            else:
                try:
                    status, text = route(key, body.decode())
                except Exception as error:
                    logging.error("%s %s failed: %r", self.command, self.path, error)
                    status, text = 500, ""
            self.send_response_only(status)
            self.send_header("Content-Length", str(len(text.encode())))
            self.end_headers()
            self.wfile.write(text.encode())

        do_GET = do_POST = do_PUT = answer  # noqa: N815

    ThreadingHTTPServer.request_queue_size = 128
    ThreadingHTTPServer((os.environ["ADDRESS"], int(os.environ["PORT"])), Handler).serve_forever()
