"""The web service. `PUT /ID` accepts an order and queues it for shipping; `GET /ID` returns its status."""

from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from stores import db, queue


def accept(order):
    db("HSETNX", "orders", order, "accepted")
    queue("RPUSH", "to-ship", order)
    return "accepted"


def status(order):
    return db("HGET", "orders", order) or "unknown"


class Handler(BaseHTTPRequestHandler):
    def do_PUT(self):
        self.respond(accept)

    def do_GET(self):
        self.respond(status)

    def respond(self, action):
        try:
            code, body = 200, action(self.path.lstrip("/"))
        except OSError as error:
            code, body = 503, str(error)
        self.send_response(code)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body.encode())


if __name__ == "__main__":
    ThreadingHTTPServer(("", 8080), Handler).serve_forever()
