"""The HTTP server that the Python services share."""

import json
import logging
import os
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

Application = Callable[[str, list[str], bytes], tuple[int, object]]


def serve(application: Application) -> None:
    """Calls the application with the method, the parts of the path and the body, and sends its result as JSON."""

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        wbufsize = -1

        def answer(self) -> None:
            size = int(self.headers.get("Content-Length", 0))
            body = self.rfile.read(size)
            if len(body) < size:
                self.close_connection = True
                return
            try:
                status, result = application(self.command, self.path.split("/")[1:], body)
            except Exception as error:
                logging.error("%s %s failed: %r", self.command, self.path, error)
                status, result = 500, {"error": "internal error"}
            text = json.dumps(result).encode()
            self.send_response_only(status)
            self.send_header("Content-Length", str(len(text)))
            self.end_headers()
            self.wfile.write(text)

        do_GET = do_POST = do_PUT = do_DELETE = answer  # noqa: N815

    class Server(ThreadingHTTPServer):
        request_queue_size = 128

        def handle_error(self, request: object, client_address: object) -> None:
            logging.info("the connection from %s broke", client_address)

    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s %(message)s")
    Server((os.environ["ADDRESS"], int(os.environ["PORT"])), Handler).serve_forever()
