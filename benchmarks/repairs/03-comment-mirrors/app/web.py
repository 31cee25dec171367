"""A small JSON-over-HTTP toolkit."""

import json
import sys
from http.client import HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.request import Request, urlopen


class Status(Exception):
    def __init__(self, code, message):
        self.code, self.message = code, message


def call(method, url, body=None, timeout=2):
    data = None if body is None else json.dumps(body).encode()
    try:
        with urlopen(Request(url, data, method=method), timeout=timeout) as reply:
            return json.load(reply)
    except (HTTPException, ValueError) as error:
        raise OSError(f"bad reply: {error!r}") from error


def serve(routes, port=8080):
    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        wbufsize = -1

        def answer(self):
            _, resource, *args = self.path.split("/")
            if length := int(self.headers.get("Content-Length", 0)):
                args.append(json.loads(self.rfile.read(length)))
            try:
                if (route := routes.get(f"{self.command} /{resource}")) is None:
                    raise Status(404, "no such route")
                code, result = 200, route(*args)
            except Status as status:
                code, result = status.code, {"error": status.message}
            except OSError as error:
                code, result = 503, {"error": str(error)}
            body = json.dumps(result).encode()
            self.send_response_only(code)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        do_GET = do_PUT = do_POST = do_DELETE = answer

    class Server(ThreadingHTTPServer):
        request_queue_size = 128

        def handle_error(self, request, address):
            if not isinstance(sys.exc_info()[1], ConnectionError):
                super().handle_error(request, address)

    Server(("", port), Handler).serve_forever()
