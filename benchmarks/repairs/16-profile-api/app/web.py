"""Stores which avatar each user has chosen."""

import logging
import os
import re
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from store import Pool, RedisError

ROUTE = re.compile(r"/users/(\d+)/avatar")
redis = Pool(sys.argv[1], 6379)


def get_avatar(key):
    avatar = redis.call("GET", key)
    return (404, "no avatar") if avatar is None else (200, int(avatar))


def set_avatar(key, body):
    if not body.isdigit():
        return 400, "an avatar is a number"
    redis.call("SET", key, body.decode())
    return 200, "saved"


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def do_GET(self):
        self.answer(get_avatar)

    def do_PUT(self):
        length = int(self.headers.get("Content-Length", 0))
        body = self.rfile.read(length)
        if len(body) == length:
            self.answer(set_avatar, body)

    def answer(self, action, *arguments):
        match = ROUTE.fullmatch(self.path)
        try:
            status, text = action(f"avatar:{match[1]}", *arguments) if match else (400, "unknown path")
        except (OSError, RedisError, ValueError) as error:
            logging.warning("%s %s failed: %s", self.command, self.path, error)
            status, text = 503, "try again later"
        body = f"{text}\n".encode()
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


if __name__ == "__main__":
    ThreadingHTTPServer.request_queue_size = 128
    ThreadingHTTPServer((os.environ["ADDRESS"], int(os.environ["PORT"])), Handler).serve_forever()
